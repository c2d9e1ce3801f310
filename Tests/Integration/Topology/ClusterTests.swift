import Redlock
import RedlockAdmin
import RedlockRedis
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// A member of a new cluster waits for 2 s before it accepts keys.
@Suite("A Redis Cluster as one node", .timeLimit(.minutes(5)), .throttled(.servers))
struct ClusterTests {
    private static let hour = Duration.seconds(3_600)

    @Test("Every subcommand and every kind of lock works through any Redis Cluster member", arguments: [1, 12])
    func everything(partitions: Int) async throws {
        let cluster = try await LocalShards.start(isInitialized: false)
        let hosts = cluster.servers.nodes.map { "127.0.0.1:\($0.port)" }
        try await cluster.expect(
            """
            set -e; export REDLOCK_PARTITIONS=\(partitions)
            $R init --never-used
            for i in $(seq 30); do $R run --node-timeout 10s -n job$i -- true; done
            for kind in --shared '--permits 3' --fencing '--at-least 10ms'; do $RUN $kind 'a}b' -- true; done
            $RUN --fencing '{x}a' '{x}b' -- true
            $RUN --once 2030-01-01T03:00 daily -- true; $RUN --once 2030-01-01T03:00 daily -- false || test $? = 77
            for name in held3 held2 held1; do last=$ticket; ticket=$($ACQUIRE --ttl 30s $name); done
            export REDLOCK_NODES=redis+cluster://\(hosts[1]),\(hosts[2])
            $RUN -n held1 -- true || test $? = 75
            $R release $last
            $R status $LOOK --prefix held
            $R break $LOOK -y --owner ${ticket:9:8} held1; $R status $LOOK held1 || test $? = 1
            $R doctor --time-limit 60s || test $? = 1
            """, saying: "held3", "a cluster of 3 shards", "keys begin with {redlock")
    }

    @Test("A release wakes a waiter, whose fencing token is higher")
    func waiting() async throws {
        let cluster = try await LocalShards.start(shards: 2)
        let (holder, _) = try Redlock.observed([cluster.servers.urls[0]]) { $0.fencing = true }
        let (other, _) = try Redlock.observed([cluster.servers.urls[1]]) {
            // So long that only the release can wake the waiter.
            ($0.fencing, $0.fallbackDelay, $0.retryDelay) = (true, .seconds(3_000), .seconds(60))
        }
        let held = try await holder.acquire("r", ttl: Self.hour, waitingUpTo: .zero, autoRenew: false)
        let waiter = Task { try await other.acquire("r", ttl: Self.hour, waitingUpTo: Self.hour, autoRenew: false) }
        let owner = RedisNode(server: try cluster.owner(of: "{redlock}"))
        try await eventually("it is subscribed") { owner.subscribers(to: "{redlock}r") == 1 }
        await held.release()
        let next = try await waiter.value
        #expect(try #require(next.fencingTokenIfAny) > #require(held.fencingTokenIfAny))
        await next.release()
        for redlock in [holder, other] { await redlock.shutdown() }
    }

    @Test("A user who may not run CLUSTER NODES is refused, and the advice helps")
    func withoutNodes() async throws {
        let cluster = try await LocalShards.start(shards: 1)
        cluster.servers.onAll("ACL", "SETUSER", "default", "-cluster|nodes")
        try await cluster.expect("$RUN r -- true", exits: 69, saying: "add +cluster|nodes")
        cluster.servers.onAll("ACL", "SETUSER", "default", "+cluster|nodes")
        try await cluster.expect("$RUN r -- true")
    }

    @Test("Another client's hash-tagged key blocks the lock on a cluster, even if the user may not run INFO")
    func keys() async throws {
        let cluster = try await LocalShards.start(shards: 2)
        cluster.servers.onAll("ACL", "SETUSER", "blind", "on", ">secret", "~*", "&*", "+@all", "-info")
        for (prefix, key) in [("", "{redlock}r"), ("app:", "{redlock}app:r"), ("{app}:", "{app}:r")] {
            try await initialize([cluster.url], keyPrefix: prefix)
            try cluster.owner(of: key).command("SET", key, "foreign", "EX", "3600")
            for node in cluster.servers.nodes {
                // Clients accept a user without INFO only with the quarantine off.
                for options in [
                    "--node \(node.url)", "--node redis://blind:secret@127.0.0.1:\(node.port) --quarantine off",
                ] {
                    try await cluster.expect("$RUN \(options) --key-prefix '\(prefix)' -n r -- true", exits: 75)
                }
            }
        }
    }

    @Test("Holders renew while their slot moves, and new locks wait for the quarantine")
    func slotMoves() async throws {
        let cluster = try await LocalShards.start(shards: 2)
        let (redlock, events) = try Redlock.withQuarantine([cluster.url])
        var leases: [Lease] = []
        for (name, kind) in [("r", .exclusive), ("s", .shared), (["a", "b"], .exclusive)] as [(Resource, LockKind)] {
            leases.append(try await redlock.acquire(name, kind, ttl: Self.hour, waitingUpTo: .zero, autoRenew: false))
        }
        let finish = try await onOwnThread { try cluster.beginToMove(slotOf: "{redlock}") }
        for lease in leases { try await lease.extend() }
        #expect(await redlock.answer().contains("the hash slot is being moved"))
        try await cluster.expect("$R status $LOOK --prefix r", exits: 69, saying: "is being moved")
        try await cluster.expect("$R doctor --time-limit 60s", exits: 69, saying: "--cluster fix")
        let (newcomer, _) = try Redlock.withQuarantine([cluster.url])
        #expect(try await newcomer.status(of: "r").state == .held)

        finish()
        await events.wait(for: .nodeQuarantined)
        for lease in leases { try await lease.extend() }
        #expect(try await Redlock.firstAnswer(of: cluster.url).hasPrefix("quarantined"))
        for lease in leases { await lease.release() }
        #expect(try cluster.owner(of: "{redlock}").command("EXISTS", "{redlock}r") == .integer(0))
        for redlock in [redlock, newcomer] { await redlock.shutdown() }
    }

    @Test(
        "A holder keeps its lock when the only member that it was given fails over",
        arguments: ["planned", "killed", "hung"])
    func failover(how: String) async throws {
        let cluster = try await LocalShards.start(hasReplicas: true)
        let primary = try cluster.owner(of: "{redlock}")
        let replica = try #require(cluster.replica(of: primary))
        // A replica is listed once it has received a write.
        try await eventually("the replica is listed") {
            "\(primary.command("CLUSTER", "SLOTS") as Any)".contains("\(replica.port)")
        }
        let (redlock, events) = try Redlock.observed([primary.url]) {
            ($0.quarantine, $0.connectTimeout) = (.endless, .seconds(2))
        }
        let lease = try await redlock.acquire("r", ttl: Self.hour, waitingUpTo: .seconds(60), autoRenew: false)
        if how == "killed" { primary.kill() } else if how == "hung" { primary.pause() }
        replica.command(["CLUSTER", "FAILOVER"] + (how == "planned" ? [] : ["TAKEOVER"]))
        await events.wait(for: .nodeQuarantined)
        try await eventually("the holder renews") { (try? await lease.extend()) != nil }
        #expect(replica.command("EXISTS", "{redlock}r") == .integer(1))
        await lease.release()
        await redlock.shutdown()
    }

    @Test("Dead members in the URL fail no connection")
    func deadMembers() async throws {
        let cluster = try await LocalShards.start(shards: 1)
        let ports = [cluster.servers.nodes[0].port] + (1...8)
        let url = "redis+cluster://" + ports.map { "127.0.0.1:\($0)" }.joined(separator: ",")
        // The members are asked in random order.
        for _ in 0..<10 {
            let (redlock, events) = try Redlock.observed([url])
            await events.wait { $0.kind == .nodeConnected || $0.kind == .nodeDisconnected }
            #expect(!events.events.contains { $0.kind == .nodeDisconnected })
            await redlock.shutdown()
        }
    }

    @Test("A client leaves a member that no longer serves its slot", arguments: ["MOVED", "CLUSTERDOWN"])
    func leavesMember(reply: String) async throws {
        let cluster = try await LocalShards.start(shards: 2)
        let (redlock, events) = try Redlock.observed([cluster.url])
        try await redlock.withLock("r", waitingUpTo: .zero) { _ in }
        if reply == "MOVED" {
            try await onOwnThread { try cluster.beginToMove(slotOf: "{redlock}")() }
        } else {
            try cluster.owner(of: "{redlock}").command(
                "CLUSTER", "DELSLOTS", "\(KeySpace(prefix: Array("{redlock}".utf8)).slot)")
        }
        async let _ = redlock.withLock("r", waitingUpTo: .zero) { _ in }
        await events.wait { $0.kind == .nodeDisconnected && $0.reason?.contains(reply) == true }
        await redlock.shutdown()
    }

    @Test("Partitions share the shards, and a shard that fails delays only its own")
    func partitions() async throws {
        let cluster = try await LocalShards.start(isInitialized: false)
        cluster.servers.onAll("CONFIG", "SET", "cluster-require-full-coverage", "no")
        try await cluster.expect("$R init --never-used --partitions 12")
        #expect(
            cluster.servers.nodes.map { $0.command("KEYS", "*redlock:node").map { "\($0)".count { $0 == "{" } } } == [
                4, 4, 4,
            ])
        // This shard also has the number of partitions.
        let dead = try cluster.owner(of: "{redlock}")
        dead.kill()
        let (redlock, _) = try Redlock.observed([try #require(cluster.primaries.first).url]) {
            ($0.quarantine, $0.partitions) = (.endless, 12)
        }
        var granted = 0
        for index in 0..<120 where (try? await redlock.withLock("job\(index)", waitingUpTo: .zero) { _ in }) != nil {
            granted += 1
        }
        #expect((65...95).contains(granted))
        #expect(await !redlock.health.hasQuorum)
        try await cluster.expect(
            "$R doctor --time-limit 60s --partitions 12 --node \(cluster.primaries[0].url)", exits: 1,
            saying: "partitions [0, 1, 2, 3] have no reachable primary")
        for node in cluster.primaries {
            try await eventually("it has a connection for each partition") {
                node.text("INFO", "clients").contains("connected_clients:5\r\n")
            }
        }
        await redlock.shutdown()
    }

    @Test(
        "A client with a different partition count is refused, and status and doctor do not set the count",
        arguments: [(1, 12), (12, 1), (6, 12)])
    func otherCount(first: Int, second: Int) async throws {
        let cluster = try await LocalShards.start(shards: 2, isInitialized: false)
        try await cluster.expect(
            "$R status $LOOK --partitions 7 r; $R doctor --partitions 7; $R init --never-used --partitions \(first) && $RUN --partitions \(first) r -- true"
        )
        for line in ["$RUN -n", "$R status $LOOK"] {
            try await cluster.expect(
                "\(line) --partitions \(second) r \(line.hasPrefix("$RUN") ? "-- true" : "")", exits: 69,
                saying: "uses --partitions \(first), but this client uses \(second)")
        }
        // The procedure in docs/operations/topologies.md.
        try cluster.owner(of: "{redlock}").command("DEL", "{redlock}redlock:partitions")
        try await cluster.expect("$RUN -n --quarantine 3s --partitions \(second) r -- true")
    }

    @Test("The first client after a slot has moved waits, however old the new owner is", arguments: [false, true])
    func firstAfterMove(losesKeys: Bool) async throws {
        let cluster = try await LocalShards.start(shards: 2)
        #expect(try await Redlock.firstAnswer(of: cluster.url, quarantine: .seconds(2)) == "granted")
        if losesKeys { try cluster.owner(of: "{redlock}").command("DEL", "{redlock}redlock:node") }
        try await onOwnThread { try cluster.beginToMove(slotOf: "{redlock}")() }
        #expect(try await Redlock.firstAnswer(of: cluster.url, quarantine: .seconds(2)).hasPrefix("quarantined"))
    }

    @Test("With partitions, names that are locked together need one hash tag, and the prefix must have none")
    func tags() async throws {
        let server = try await startCluster(nodes: 1)
        try await server.expect("$RUN --partitions 2 a b -- true", exits: 64, saying: "need the same hash tag")
        try await server.expect(
            "$RUN --partitions 2 --key-prefix '{x}' a -- true", exits: 64, saying: "remove its braces")
        // A single server has the same keys for any number.
        try await server.expect(
            "$RUN --partitions 2 '{order:7}:items' '{order:7}:total' -- $RUN -n '{order:7}:total' -- true", exits: 75)
    }

    @Test("A single-shard Redis Cluster and a standalone server can form one quorum")
    func amongOthers() async throws {
        let (cluster, plain) = (try await LocalShards.start(shards: 1), try await startCluster(nodes: 1))
        let (redlock, _) = try Redlock.observed([cluster.url, plain.urls[0]])
        try await redlock.withLock("r", waitingUpTo: .zero) { _ in
            #expect(plain.hasKey("r") && cluster.servers.hasKey("{redlock}r"))
        }
        await redlock.shutdown()
    }

    #if TLS
    @Test("The certificate of a member is checked against its announced name", arguments: ["ip", "hostname"])
    func tls(preferred: String) async throws {
        let cluster = try await onOwnThread {
            try LocalShards(
                shards: 2,
                options: [
                    "--tls-cluster", "yes", "--cluster-announce-hostname", "localhost",
                    "--cluster-preferred-endpoint-type", preferred,
                ]
            ) { folder in
                let certificates = try LocalCertificates(in: folder)
                return LocalTLS(
                    authority: certificates.authority, server: try certificates.make("server", for: "DNS:localhost"))
            }
        }
        let authority = try #require(cluster.servers.tls).authority
        try await initialize(["rediss://localhost:\(try #require(cluster.servers.nodes[0].tlsPort))?ca=\(authority)"])
        for port in cluster.servers.nodes.compactMap(\.tlsPort) {
            try await cluster.expect("$RUN --node rediss://localhost:\(port) --tls-ca \(authority) r -- true")
        }
    }
    #endif
}
