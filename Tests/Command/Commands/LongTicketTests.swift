import Redlock
import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Tickets that outlast the quarantine", .throttled(.servers))
struct LongTicketTests {
    @Test(
        "A server that cannot keep the key gives no ticket, unless the quarantine covers the TTL or is off",
        arguments: [
            (["--appendonly", "no"], "set `appendonly yes`"), (["--appendfsync", "no"], "set `appendfsync everysec`"),
            (["--maxmemory", "100mb", "--maxmemory-policy", "volatile-lru"], "set `maxmemory-policy noeviction`"),
            (["--appendonly", "no", "--rename-command", "CONFIG", ""], "may have no setting"),
        ])
    func refused(options: [String], reason: String) async throws {
        let cluster = try await startCluster(nodes: 1, options: options)
        try await cluster.expect("$ACQUIRE r", exits: 64, saying: reason, "redlock run", "`quarantine` of 3641 s")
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

    @Test("Without CONFIG, only WAITAOF can confirm a ticket", arguments: [true, false])
    func withoutConfig(mayWait: Bool) async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .everySecond)
        let hasCommand = cluster.nodes[0].command("WAITAOF", "0", "0", "1").map { !"\($0)".contains("ERR") } == true
        cluster.onAll("ACL", "SETUSER", "default", "-config", hasCommand && !mayWait ? "-waitaof" : "-config")
        guard hasCommand, mayWait else {
            try await cluster.expect("$ACQUIRE r", exits: 64, saying: "allow `CONFIG GET`, or `WAITAOF`")
            return #expect(!cluster.hasKey("r"))
        }
        let ticket = try await cluster.expect("$ACQUIRE r")[0]
        try await cluster.restart()
        try await cluster.expect("$R release $LOOK \(ticket)")
    }

    @Test(
        "A log that has been switched on again gives no ticket before it is written",
        .slowInCI("it waits for the time limit"))
    func incompleteLog() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll("BGREWRITEAOF")
        try await eventually("it has a rewrite behind it") {
            cluster.nodes[0].text("INFO").contains("rewrite_time_sec:0")
        }
        cluster.onAll("EVAL", "for i = 1, 600 do redis.call('set', i, 'x') end", "0")
        cluster.onAll("CONFIG", "SET", "appendonly", "no")
        cluster.onAll("CONFIG", "SET", "rdb-key-save-delay", "500000")
        cluster.onAll("CONFIG", "SET", "appendonly", "yes")
        try await cluster.expect("$ACQUIRE r", exits: 69, saying: "Retry")
        // This ends the process that writes the log.
        cluster.onAll("CONFIG", "SET", "appendonly", "no")
    }

    @Test(
        "After a restart from an older snapshot, a late adopter cannot release the lock of the next",
        .slowInCI("it waits for a quarantine"))
    func lateAdopter() async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .none)
        let proxy = try LinkProxy(links: [LinkSettings(port: cluster.nodes[0].port)])
        try proxy.start()
        defer { proxy.stop() }
        var configuration = Redlock.Configuration.forTest
        configuration.quarantine = .fixed(.seconds(8))
        let first = try Redlock(nodes: ["redis://127.0.0.1:\(proxy.ports[0])"], configuration: configuration)
        let second = try Redlock(nodes: cluster.urls, configuration: configuration)
        let line = try await cluster.expect("$ACQUIRE --quarantine off r")[0]
        let ticket = try #require(LeaseTicket(line))
        cluster.onAll("SAVE")
        let late = try await first.adopt(ticket)
        proxy.change(0) { $0.port = 1 }
        try await cluster.restart()
        let next = try await second.adopt(ticket)
        proxy.change(0) { [port = cluster.nodes[0].port] in $0.port = port }
        try await eventually("the first is back") { await first.health.voting == 1 }
        #expect(await !late.release())
        try await next.extend()
        for client in [first, second] { await client.shutdown() }
    }

    #if PostgreSQL
    @Test("A database that can lose commits is told its own setting")
    func databaseAdvice() async throws {
        let server = try await PostgreSQLServer.start(settings: ["-c", "full_page_writes=off"])
        let text = try await CLI.run(["acquire", "r"], on: [server.url]).lines.joined()
        #expect(text.contains("set `full_page_writes = on`") && !text.contains("appendonly"), "\(text)")
    }

    @Test("A user who may not read the position of standbys gets a ticket")
    func hiddenStandbys() async throws {
        let server = try await PostgreSQLServer.start()
        try server.administrate("REVOKE EXECUTE ON FUNCTION pg_current_wal_flush_lsn() FROM PUBLIC")
        #expect(try await CLI.run(["acquire", "r"], on: [server.url]).status == .exited(0))
    }

    @Test(
        "A standby whose position can be read must have the key", .slowInCI("it waits for the time limit"),
        arguments: [true, false])
    func standby(hasSlot: Bool) async throws {
        let primary = try await PostgreSQLServer.start()
        let standby = try await primary.standby()
        if hasSlot {
            try primary.administrate("SELECT pg_create_physical_replication_slot('standby', true)")
            try standby.administrate("ALTER SYSTEM SET primary_slot_name = 'standby'")
            try standby.administrate("SELECT pg_reload_conf()")
        } else {
            try primary.administrate("GRANT pg_monitor TO client")
        }
        let slot = hasSlot ? "AND pid IN (SELECT active_pid FROM pg_replication_slots)" : ""
        try await eventually("it streams") {
            try primary.administrate("SELECT count(*) FROM pg_stat_replication WHERE replay_lsn IS NOT NULL \(slot)")
                == "1"
        }
        #expect(try await CLI.run(["acquire", "first"], on: [primary.url]).status == .exited(0))
        let receiver = try standby.administrate("SELECT pid FROM pg_stat_wal_receiver")
        _ = try await Programs.run(["sh", "-c", "kill -STOP \(receiver)"])
        let outcome = try await CLI.run(["acquire", "second"], on: [primary.url])
        _ = try await Programs.run(["sh", "-c", "kill -CONT \(receiver)"])
        #expect(outcome.status == .exited(69) && outcome.lines.joined().contains("a replica has not received the key"))
        withExtendedLifetime(standby) {}
    }
    #endif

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
