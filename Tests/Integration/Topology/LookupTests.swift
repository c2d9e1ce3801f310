import RedlockCore
import RedlockIO
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport
@testable import RedlockRedis

@Suite("Whom a client asks for the primary, and whom it believes", .timeLimit(.minutes(2)), .throttled(.servers))
struct LookupTests {
    /// Members are asked in random order, and answer in any order.
    private static let repetitions = 20

    private func withClient(_ body: (KnownServers, EventLoop) async throws -> Void) async throws {
        try await EventLoop.withLoop { loop in
            let known = KnownServers(loop: loop)
            try await body(known, loop)
            try await loop.evaluate { known.close() }
        }
    }

    private func find(by lookup: any Lookup, on loop: EventLoop) async throws -> Servers {
        var result: Result<Servers, ConnectionFailure>?
        try await loop.evaluate { lookup.start { result = $0 } }
        try await eventually("the lookup ends") { try await loop.evaluate { result != nil } }
        try await loop.evaluate { lookup.close() }
        return try #require(result).get()
    }

    private func hosts(of servers: [HostileServer]) -> String {
        servers.map(\.endpoint.description).joined(separator: ",")
    }
}

// MARK: - Cluster

extension LookupTests {
    private func member() throws -> HostileServer { try HostileServer(.redirects(to: "MOVED")) }

    private func clusterLookup(at named: [HostileServer], others: [HostileServer] = [], known: KnownServers) throws
        -> ClusterLookup
    {
        known.members = others.map { SlotMap.Member(endpoint: $0.endpoint, hostName: nil) }
        return ClusterLookup(of: KeySpace(), at: try NodeAddress("cluster://\(hosts(of: named))"), known: known)
    }

    @Test("A cluster lookup asks only the member that answered last time")
    func informant() async throws {
        let members = [try member(), try member()]
        try await withClient { known, loop in
            known.informant = members[1].endpoint
            for _ in 0..<Self.repetitions { _ = try await find(by: clusterLookup(at: members, known: known), on: loop) }
        }
        #expect(members.map(\.connections.count) == [0, Self.repetitions])
    }

    @Test(
        "If the member in the URL fails, another one is asked, but not preferred afterwards",
        arguments: [HostileServer.Behaviour.sends(""), .closesAtOnce])
    func standIn(behaviour: HostileServer.Behaviour) async throws {
        let named = try HostileServer(behaviour)
        let other = try member()
        for _ in 0..<Self.repetitions {
            try await withClient { known, loop in
                let servers = try await find(by: clusterLookup(at: [named], others: [other], known: known), on: loop)
                #expect(servers.informant.endpoint == other.endpoint)
                #expect(known.informant == nil)
            }
        }
    }

    @Test("A member that is cut off has no say, but a new process learns the other members from it")
    func memberIsCutOff() async throws {
        let other = try member()
        let slots = "*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$9\r\n127.0.0.1\r\n:\(other.port)\r\n"
        let nodes = "a :1@2 master - 1700000000000 0 1 connected 0-16383\n"
        let named = try HostileServer(.sends(slots + "$\(nodes.count)\r\n\(nodes)\r\n+OK\r\n"))
        try await withClient { known, loop in
            let servers = try await find(by: clusterLookup(at: [named], known: known), on: loop)
            #expect(servers.informant.endpoint == other.endpoint && known.informant == nil)
        }
    }

    @Test(
        "A member is cut off if more than half of the primaries with slots have not answered its last ping",
        arguments: [
            ([0, 0], false), ([0, 7], false), ([7, 7], true), ([7], false), ([0, 7, 7], false), ([], false),
        ])
    func clusterPeers(pings: [Int], isCutOff: Bool) {
        let lines =
            [
                "a :1@2 myself,master - 7 0 1 connected 0", "b :1@2 slave a 0 0 1 connected",
                "c :1@2 master - 0 0 1 connected",
            ]
            + pings.map { "d :1@2 master - \($0) 0 1 connected 1-9 11" }
        #expect(ClusterPeers(nodes: lines.joined(separator: "\n"), info: .null).isCutOff == isCutOff)
    }

    @Test(
        "For two minutes after a member's start at 100 s, only pongs from 102 s on show that it reaches a primary",
        arguments: [(5, 101_999, 0), (5, 102_000, 1), (119, 100_500, 0), (120, 100_500, 1), (-5, 95_000, 1)])
    func restartedMember(uptime: Int, pong: Int, reached: Int) {
        let info = Reply.text("server_time_usec:\(100 + uptime)900000\r\nuptime_in_seconds:\(uptime)\r\n")
        #expect(ClusterPeers(nodes: "a :1@2 master - 0 \(pong) 1 connected 0", info: info).reached == reached)
    }

    @Test("A member that answers CLUSTER SLOTS while it loads its data is not ready, and does not deny access")
    func loadingMember() async throws {
        let named = try HostileServer(.sends("*0\r\n-LOADING Redis is loading\r\n+OK\r\n"))
        try await withClient { known, loop in
            let lookup = try clusterLookup(at: [named], known: known)
            let failure = await #expect(throws: ConnectionFailure.self) { try await find(by: lookup, on: loop) }
            #expect(failure?.kind == .notReady && failure?.reason.contains("LOADING") == true)
        }
    }

    @Test("If all cluster members fail a lookup, the first failure is reported")
    func firstFailure() async throws {
        let named = try HostileServer(.answers(error: "NOPERM"))
        let other = try HostileServer(.closesAfterCommand)
        try await withClient { known, loop in
            known.informant = named.endpoint
            let lookup = try clusterLookup(at: [named], others: [other], known: known)
            let failure = await #expect(throws: ConnectionFailure.self) { try await find(by: lookup, on: loop) }
            #expect(failure?.kind == .denied)
        }
        #expect([named, other].map(\.connections.count) == [1, 1])
    }

    @Test("A lookup that was closed asks no more members")
    func closed() async throws {
        let named = try HostileServer(.closesAfterCommand)
        let other = try member()
        try await withClient { known, loop in
            weak var remaining: ClusterLookup?
            try await loop.evaluate {
                known.informant = named.endpoint
                let lookup = try clusterLookup(at: [named], others: [other], known: known)
                remaining = lookup
                lookup.start { _ in }
                lookup.close()
            }
            try await eventually("its queries end") { try await loop.evaluate { remaining == nil } }
        }
        #expect([named, other].map(\.connections.count) == [1, 0])
    }
}

// MARK: - Sentinel

extension LookupTests {
    /// One of three Sentinels, which names the primary `a:1`.
    private func sentinel(reaching reached: Int) throws -> HostileServer {
        func list(_ words: String...) -> String {
            "*\(words.count)\r\n" + words.map { "$\($0.count)\r\n\($0)\r\n" }.joined()
        }
        let peers = (2...3).map {
            list("flags", $0 <= reached ? "sentinel" : "s_down", "last-ping-sent", "0", "last-ok-ping-reply", "500")
        }
        return try HostileServer(.sends(list("a", "1") + "*2\r\n" + peers.joined() + list("num-slaves", "1")))
    }

    private func sentinelLookup(at sentinels: [HostileServer], known: KnownServers) throws -> SentinelLookup {
        let address = try NodeAddress("sentinel://\(hosts(of: sentinels))/main")
        return SentinelLookup(of: "main", at: address, known: known)
    }

    @Test(
        "A lookup requires no replica check if one of the agreeing Sentinels can reach the others",
        arguments: [[1, 2], [2, 1], [1, 1]])
    func cutOff(reached: [Int]) async throws {
        let sentinels = try reached.map(sentinel(reaching:)) + [HostileServer(.closesAtOnce)]
        try await withClient { known, loop in
            for _ in 0..<Self.repetitions {
                let servers = try await find(by: sentinelLookup(at: sentinels, known: known), on: loop)
                #expect(servers.isCutOff == !reached.contains(2) && servers.knownReplicas == 1)
            }
        }
        // Only the connection to a Sentinel that reaches its peers is used again.
        #expect(sentinels.prefix(2).map(\.connections.count) == reached.map { $0 == 2 ? 1 : Self.repetitions })
    }

    @Test("The watch asks the Sentinels again and again, until it is closed")
    func polling() async throws {
        let sentinels = [try sentinel(reaching: 2)]
        try await withClient { known, loop in
            let lookups = try (1...100).map { _ in try sentinelLookup(at: sentinels, known: known) }
            var count = 0
            try await loop.evaluate {
                known.sentinelWatch.keepAsking {
                    count += 1
                    return lookups[count]
                }
            }
            try await eventually("they confirm the primary") {
                try await loop.evaluate { known.sentinelWatch.confirms(.tcp(host: "a", port: 1)) && count >= 3 }
            }
            #expect(try await loop.evaluate { known.replicas } == 1)
        }
    }

    @Test("Of two listed Sentinels, the one that reaches its peers decides", arguments: [[1, 2], [2, 1]])
    func twoSentinels(reached: [Int]) async throws {
        let sentinels = try reached.map(sentinel(reaching:))
        try await withClient { known, loop in
            for _ in 0..<Self.repetitions {
                let servers = try await find(by: sentinelLookup(at: sentinels, known: known), on: loop)
                #expect(!servers.isCutOff)
            }
        }
    }

    @Test("A Sentinel that hangs does not hold up two that agree, even if they seem to be cut off")
    func hungSentinel() async throws {
        let sentinels = [try sentinel(reaching: 1), try sentinel(reaching: 1), try HostileServer(.sends(""))]
        try await withClient { known, loop in
            let servers = try await find(by: sentinelLookup(at: sentinels, known: known), on: loop)
            #expect(servers.isCutOff)
        }
    }

    @Test("The connection to a Sentinel that names no primary is not used again")
    func uselessSentinel() async throws {
        let sentinel = try HostileServer(.sends("*-1\r\n*-1\r\n*-1\r\n"))
        try await withClient { known, loop in
            for _ in 1...2 { _ = try? await find(by: sentinelLookup(at: [sentinel], known: known), on: loop) }
        }
        #expect(sentinel.connections.count == 2)
    }

    @Test(
        "A peer counts as reached if it has really replied in the last 3 s, and is not marked as down",
        arguments: [
            ("sentinel", "0", "3", 1), ("sentinel", "2000", "3000", 1), ("sentinel", "5", "3001", 0),
            ("s_down,sentinel", "900", "1000", 0),
            ("sentinel", "2002", "2002", 0), ("sentinel", "2002", "2003", 0), ("sentinel", "-1", "2", 0),
        ])
    func peers(flags: String, pingAge: String, replyAge: String, reached: Int) {
        let fields = ["flags", flags, "last-ping-sent", pingAge, "last-ok-ping-reply", replyAge]
        #expect(SentinelPeers(.list([.list(fields.map(Reply.text))]))?.reached == reached)
    }

    @Test("Access is denied only if most Sentinels deny it", arguments: [1, 2])
    func denied(by count: Int) async throws {
        let sentinels = try (0..<3).map { try HostileServer($0 < count ? .answers(error: "NOAUTH") : .closesAtOnce) }
        try await withClient { known, loop in
            for _ in 0..<Self.repetitions {
                let lookup = try sentinelLookup(at: sentinels, known: known)
                let failure = await #expect(throws: ConnectionFailure.self) { try await find(by: lookup, on: loop) }
                #expect(failure?.kind == (count == 2 ? .denied : .unreachable))
            }
        }
    }

    @Test("A Sentinel connection with a pending reply is replaced, so that a stale reply is never used")
    func owedAnswer() async throws {
        let hung = try HostileServer(.sends(""))
        try await withClient { known, loop in
            for count in 1...2 {
                let lookup = try sentinelLookup(at: [hung], known: known)
                try await loop.evaluate { lookup.start { _ in } }
                try await eventually("it is dialled") { hung.connections.count == count }
                try await loop.evaluate { lookup.close() }
            }
        }
    }

    @Test("An announcement that is malformed, or about another primary, is ignored")
    func announcements() async throws {
        // A real Sentinel lets no client publish.
        let server = try await startCluster(nodes: 1)
        let address = try NodeAddress("sentinel://127.0.0.1:\(server.nodes[0].port)/main")
        var announced: [String] = []
        try await withClient { known, loop in
            known.onSwitch = { announced.append($0.description) }
            let lookup = SentinelLookup(of: "main", at: address, known: known)
            try await loop.evaluate { lookup.start { _ in } }
            for message in ["main a 1", "other a 1 b 2", "main a 1 b 0", "main a 1 c 3"] {
                try await eventually("it has subscribed") {
                    server.nodes[0].command("PUBLISH", "+switch-master", message) == .integer(1)
                }
            }
            try await eventually("it has heard") { try await loop.evaluate { !announced.isEmpty } }
            try await loop.evaluate { lookup.close() }
        }
        #expect(announced == ["c:3"])
    }

    @Test("A lookup finishes although a fresh one has begun beside it", arguments: [false, true])
    func concurrent(isCluster: Bool) async throws {
        let server = try isCluster ? member() : sentinel(reaching: 3)
        try await withClient { known, loop in
            var finished = 0
            try await loop.evaluate {
                for _ in 1...2 {
                    let lookup: any Lookup =
                        try isCluster
                        ? clusterLookup(at: [server], known: known) : sentinelLookup(at: [server], known: known)
                    lookup.start { _ in finished += 1 }
                }
            }
            try await eventually("both have ended") { try await loop.evaluate { finished == 2 } }
        }
    }
}

extension HostileServer {
    fileprivate var endpoint: NodeAddress.Endpoint { .tcp(host: "127.0.0.1", port: port) }
}
