import Redlock
import RedlockAdmin
import RedlockCore
import RedlockIO
import RedlockRedis
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A set of Sentinels as one node", .timeLimit(.minutes(5)), .throttled(.servers))
struct SentinelTests {
    private static let hour = Duration.seconds(3_600)

    @Test("The subcommands work on the primary that the Sentinels name")
    func subcommands() async throws {
        let set = try await LocalSentinels.start()
        try await set.expect(
            "set -e; $R init --never-used; t=$($ACQUIRE --ttl 30s --fencing held); $R status $LOOK --prefix h; "
                + "$R break $LOOK -y --owner ${t:9:8} held; "
                + "$R doctor --time-limit 60s || test $? = 1",
            saying: "held", "a set of Sentinels",
            "down-after-milliseconds")
    }

    /// Slow: Sentinels find each other by messages every 2 s.
    @Test(
        "A holder follows a failover, and reclaims a lock that the replica never got",
        arguments: ["planned", "killed", "hung"])
    func failover(how: String) async throws {
        let set = try await LocalSentinels.start(downAfter: how == "planned" ? 600_000 : 2_000)
        try await onOwnThread { try set.waitUntilWatched() }
        let (primary, replica) = (set.servers.nodes[0], set.servers.nodes[1])
        let (redlock, events) = try Redlock.withQuarantine([set.url])
        let lease = try await redlock.acquire("r", ttl: Self.hour, waitingUpTo: .zero, autoRenew: false)
        try await eventually("the replica has the key") { replica.command("EXISTS", "r") == .integer(1) }
        replica.command("CONFIG", "SET", "replica-read-only", "no")
        replica.command("DEL", "r")
        switch how {
        case "killed": primary.kill()
        case "hung": primary.pause()
        default: try await onOwnThread { try set.failOver() }
        }
        await events.wait(for: .nodeQuarantined)
        try await eventually("the key is back") { replica.command("EXISTS", "r") == .integer(1) }
        try await eventually("the holder renews") { (try? await lease.extend()) != nil }
        #expect(try await Redlock.firstAnswer(of: set.url).hasPrefix("quarantined"))
        await lease.release()
        await redlock.shutdown()
    }

    @Test("A client that holds nothing leaves the primary when a Sentinel announces another")
    func announcement() async throws {
        let set = try await LocalSentinels.start()
        try await onOwnThread { try set.waitUntilWatched() }
        let (redlock, events) = try Redlock.observed([set.url])
        await events.nodesConnected(1)
        try await onOwnThread { try set.failOver() }
        await events.wait(for: .nodeDisconnected)
        #expect(events.events.contains { $0.reason?.contains("as the new primary") == true })
        await redlock.shutdown()
    }

    @Test(
        "One Sentinel that is down, hung or out of date delays nobody; two stop the node",
        arguments: ["down", "hung", "wrong"])
    func minority(how: String) async throws {
        let set = try await LocalSentinels.start()
        let stranger = try await startCluster(nodes: 2)
        func spoil(_ index: Int) {
            let sentinel = set.sentinels.nodes[index]
            if how == "down" { sentinel.kill() } else if how == "hung" { sentinel.pause() }
            guard how == "wrong" else { return }
            sentinel.command("SENTINEL", "REMOVE", "main")
            sentinel.command("SENTINEL", "MONITOR", "main", "127.0.0.1", "\(stranger.nodes[index].port)", "2")
        }
        spoil(0)
        try await set.expect("$ACQUIRE --ttl 30s -n r")
        #expect(set.servers.hasKey("r") && !stranger.hasKey("r"))
        spoil(1)
        try await set.expect("$R run -n s -- true", exits: 69)
    }

    @Test("A connection to a Sentinel that has ended is replaced")
    func endedConnections() async throws {
        let set = try await LocalSentinels.start()
        let (redlock, events) = try Redlock.observed([set.url]) { $0.connectTimeout = .seconds(60) }
        await events.nodesConnected(1)
        set.sentinels.onAll("CLIENT", "KILL", "TYPE", "normal")
        set.servers.onAll("CLIENT", "KILL", "TYPE", "normal")
        try await redlock.withLock("r", waitingUpTo: .seconds(30)) { _ in }
        await redlock.shutdown()
    }

    @Test("The failover of another primary of the same Sentinels ends no connection")
    func otherPrimary() async throws {
        let set = try await LocalSentinels.start()
        let other = try await startCluster(nodes: 1)
        let sentinel = set.sentinels.nodes[0]
        set.sentinels.onAll("SENTINEL", "MONITOR", "other", "127.0.0.1", "\(other.nodes[0].port)", "2")
        let (bystander, events) = try Redlock.observed(["redis+sentinel://127.0.0.1:\(sentinel.port)/other"])
        await events.nodesConnected(1)
        try await onOwnThread { try set.failOver() }
        try await eventually("the failover is announced") {
            sentinel.text("INFO", "sentinel").contains("address=127.0.0.1:\(set.servers.nodes[1].port)")
        }
        try await bystander.withLock("r", waitingUpTo: .zero) { _ in }
        #expect(!events.events.contains { $0.kind == .nodeDisconnected })
        await bystander.shutdown()
    }

    @Test("Failover checks reuse the open connections to the Sentinels")
    func openConnections() async throws {
        let set = try await LocalSentinels.start()
        set.servers.nodes[1].kill()
        @Sendable func connections(of node: LocalNode) -> Int {
            InfoText(node.text("INFO"))["total_connections_received"].flatMap { Int($0) } ?? 0
        }
        // Without the others, only this test and the client connect to it.
        let sentinel = set.sentinels.nodes[0]
        for other in set.sentinels.nodes.dropFirst() { other.kill() }
        let (redlock, events) = try Redlock.withQuarantine(["redis+sentinel://127.0.0.1:\(sentinel.port)/main"])
        try await redlock.withLock("r", ttl: .seconds(12), waitingUpTo: .zero) { _ in
            let before = connections(of: sentinel)
            await events.wait(for: .renewed)
            #expect(connections(of: sentinel) == before + 1)
        }
        await redlock.shutdown()
    }

    @Test("While the Sentinels know a replica that is gone, a holder needs them, but no new connections to the primary")
    func forgottenReplica() async throws {
        let set = try await LocalSentinels.start()
        try await onOwnThread { try set.waitUntilWatched() }
        let primary = set.servers.nodes[0]
        set.servers.nodes[1].kill()
        try await eventually("it is not listed") { primary.text("INFO", "replication").contains("connected_slaves:0") }
        let (redlock, events) = try Redlock.withQuarantine([set.url])
        let lease = try await redlock.acquire("r", ttl: .seconds(12), waitingUpTo: .seconds(30))
        primary.command("CONFIG", "SET", "maxclients", "1")
        try await eventually("it renews without dials") { events.events.count { $0.kind == .renewed } >= 2 }
        for sentinel in set.sentinels.nodes.dropFirst() { sentinel.pause() }
        #expect(await lease.waitForLoss()?.code == .lost)
        await lease.release()
        await redlock.shutdown()
    }

    @Test("An isolated Sentinel is trusted only while all replicas are connected, or after SENTINEL RESET")
    func cutOff() async throws {
        let set = try await LocalSentinels.start(downAfter: 2_000)
        try await onOwnThread { try set.waitUntilWatched() }
        let sentinel = set.sentinels.nodes[0]
        let url = "redis+sentinel://127.0.0.1:\(sentinel.port)/main"
        for other in set.sentinels.nodes.dropFirst() { other.kill() }
        try await eventually("it misses the others") {
            "\(sentinel.command("SENTINEL", "CKQUORUM", "main") as Any)".contains("NOQUORUM")
        }
        try await eventually("it is believed") { try await Redlock.firstAnswer(of: url) == "granted" }
        set.servers.nodes[1].kill()
        try await set.expect("$R run -n --node \(url) r -- true", exits: 69, saying: "SENTINEL RESET")
        sentinel.command("SENTINEL", "RESET", "main")
        #expect(try await Redlock.firstAnswer(of: url) == "granted")
    }

    @Test("A lock that changes hands between the promotion and its announcement stays with its new holder")
    func handOverInFailover() async throws {
        let set = try await LocalSentinels.start()
        try await onOwnThread { try set.waitUntilWatched() }
        let replica = set.servers.nodes[1]
        let (first, _) = try Redlock.withQuarantine([set.url])
        let (second, events) = try Redlock.withQuarantine([set.url])
        let earlier = try await first.acquire("r", ttl: Self.hour, waitingUpTo: .zero)
        try await eventually("the replica has the key") { replica.command("EXISTS", "r") == .integer(1) }
        replica.command("REPLICAOF", "NO", "ONE")
        await earlier.release()
        let lease = try await second.acquire("r", ttl: Self.hour, waitingUpTo: .zero)
        async let exit: Void = first.shutdown()
        set.sentinels.onAll("SENTINEL", "REMOVE", "main")
        set.sentinels.onAll("SENTINEL", "MONITOR", "main", "127.0.0.1", "\(replica.port)", "2")
        set.servers.nodes[0].kill()
        await exit
        await events.wait(for: .nodeQuarantined)
        try await eventually("the new holder renews") { (try? await lease.extend()) != nil }
        await lease.release()
        await second.shutdown()
    }

    @Test("Sentinels have no password, that of the primary, or their own")
    func passwords() async throws {
        let set = try await LocalSentinels.start()
        set.servers.nodes[0].command("CONFIG", "SET", "requirepass", "data")
        let url = "valkey+sentinel://:data@\(set.hosts)/main/2"
        try await set.expect("$RUN --node \(url) r -- true")
        set.sentinels.onAll("ACL", "SETUSER", "own", "on", ">other", "+@all", "&*")
        set.sentinels.onAll("ACL", "SETUSER", "default", ">data")
        try await set.expect("$RUN --node \(url) r -- true")
        for node in set.sentinels.nodes {
            let client = try BlockingClient(port: node.port)
            _ = [["AUTH", "data"], ["ACL", "SETUSER", "default", "resetpass", ">third"]].map(client.command)
        }
        try await set.expect("$RUN --node \(url) -n r -- true", exits: 69, saying: "?sentinel-password=")
        try await set.expect("$RUN -n r -- true", exits: 69, saying: "?sentinel-password=")
        try await set.expect("$RUN --node '\(url)?sentinel-password=third' r -- true")
        try await set.expect("$RUN --node '\(url)?sentinel-user=own&sentinel-password=other' r -- true")
    }

    @Test("A standby waits for Sentinels that do not monitor the primary yet")
    func unconfigured() async throws {
        let set = try await LocalSentinels.start()
        let standby = try set.servers.start(
            "$RUN --node redis+sentinel://\(set.hosts)/later --forever r -- echo leading")
        await standby.skip(to: "does not monitor")
        set.sentinels.onAll("SENTINEL", "MONITOR", "later", "127.0.0.1", "\(set.servers.nodes[0].port)", "2")
        await standby.expect(exit: 0, ["leading"])
    }

    @Test("A URL with the wrong scheme or primary name for its servers fails with a specific hint")
    func mistakes() async throws {
        let set = try await LocalSentinels.start()
        for (url, advice) in [
            (set.sentinels.urls[0], "write redis+sentinel://"),
            ("redis+sentinel://\(set.hosts)/other", "does not monitor a primary named 'other'"),
            ("redis+sentinel://127.0.0.1:\(set.servers.nodes[0].port)/main", "for a server, write redis://"),
            ("redis+cluster://127.0.0.1:\(set.servers.nodes[0].port)", "cluster support disabled"),
        ] {
            try await set.expect("$RUN --node \(url) -n r -- true", exits: 69, saying: advice)
        }
    }
}
