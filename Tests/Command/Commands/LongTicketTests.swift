import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Tickets that outlast the quarantine", .throttled(.servers))
struct LongTicketTests {
    @Test(
        "A server that cannot keep the key gives no ticket, unless the quarantine covers the TTL or is off",
        arguments: [
            (["--appendonly", "no"], "to disk"), (["--appendfsync", "no"], "to disk"),
            (["--maxmemory", "100mb", "--maxmemory-policy", "volatile-lru"], "can evict"),
        ])
    func refused(options: [String], reason: String) async throws {
        let cluster = try await startCluster(nodes: 1, options: options)
        try await cluster.expect("$ACQUIRE r", exits: 64, saying: reason, "redlock run", "appendonly yes")
        #expect(!cluster.hasKey("r"))
        for options in ["--ttl 31s", "--quarantine 66s", "--ttl 30s --quarantine 12s"] {
            try await cluster.expect("$ACQUIRE \(options) r", exits: 64, saying: "outlasts the quarantine")
        }
        try await cluster.expect(
            "$ACQUIRE --ttl 30s a && $ACQUIRE --ttl 60s --quarantine 66s b && $ACQUIRE --quarantine off c")
    }

    @Test(
        "An adoption keeps its ticket alive during a quarantine that outlasts the TTL",
        .slowInCI("it waits for a quarantine"))
    func adoptedInQuarantine() async throws {
        let nodes = try await startNodes(1, on: .redis)
        var configuration = Redlock.Configuration.forTest
        configuration.quarantine = .fixed(.seconds(8))
        let (first, second) = (try nodes.redlock(configuration), try nodes.redlock(configuration))
        let ticket = try await first.acquire("r", ttl: .seconds(5), waitingUpTo: .seconds(60)).detach()
        await first.shutdown()
        try await nodes[0].restart()
        #expect(try await second.adopt(ticket).release())
        await second.shutdown()
    }

    @Test("A quorum of servers with a log is enough", arguments: [1, 2])
    func quorum(withoutLog: Int) async throws {
        let cluster = try await startCluster(nodes: 3)
        for node in cluster.nodes.prefix(withoutLog) { node.command("CONFIG", "SET", "appendonly", "no") }
        try await cluster.expect("$ACQUIRE r", exits: withoutLog == 1 ? 0 : 64)
    }

    @Test("With a sync every second, the ticket's key survives a crash")
    func everySecond() async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .everySecond)
        let ticket = try await cluster.expect("$ACQUIRE r")[0]
        try await cluster.restart()
        try await cluster.expect("$R release $LOOK \(ticket)")
    }

    @Test("A replica that does not get the key holds the ticket back", .slowInCI("it waits for the time limit"))
    func stuckReplica() async throws {
        let cluster = try await startCluster(nodes: 2)
        try await cluster.nodes[1].follow(cluster.nodes[0])
        try await eventually("the replica is listed") { cluster.nodes[0].text("INFO").contains("state=online") }
        let acquire = "$ACQUIRE --node \(cluster.urls[0])"
        try await cluster.expect("\(acquire) first")
        #expect(cluster.values(of: "first")[1] != nil)
        cluster.nodes[1].pause()
        try await cluster.expect("\(acquire) second", exits: 69, saying: "a replica has not received the key")
        #expect(cluster.nodes[0].command("EXISTS", "second") == .integer(0))
    }

    @Test("An existing ticket is still extended on a server without a log, with a warning")
    func extend() async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .none)
        try await cluster.expect("$R extend $LOOK $($ACQUIRE --quarantine 2h r)", saying: "was extended, but")
    }

    @Test(
        "If `detach` refuses, the caller keeps its lease",
        arguments: Store.all.map { ($0, false) } + Store.available.map { ($0, true) })
    func detach(on store: Store, keepsKeys: Bool) async throws {
        let nodes = try await startNodes(1, on: store, keepsKeys: keepsKeys)
        let redlock = try nodes.client()
        let lease = try await redlock.acquire("r", ttl: .seconds(61), waitingUpTo: .seconds(10))
        if keepsKeys {
            #expect(try await lease.detach().ttl == .seconds(61))
        } else {
            let error = await #expect(throws: RedlockError.self) { try await lease.detach() }
            #expect(error?.code == .invalidArgument && lease.isValid)
        }
        await lease.release()
        await redlock.shutdown()
    }
}
