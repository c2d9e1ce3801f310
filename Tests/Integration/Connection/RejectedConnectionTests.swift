import Redlock
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Nodes that answer but give no locks, and what a client reports about them.
@Suite("Nodes that turn a client away", .throttled(.servers))
struct RejectedConnectionTests {
    private static let info = """
        run_id:a\r\nuptime_in_seconds:500000\r\nloading:0\r\naof_enabled:0\r\nrole:master\r\n
        """

    /// The vote of a node, and the reason of its disconnection.
    private static func told(_ url: String, connectTimeout: Duration = .seconds(10)) async throws -> (
        vote: NodeVote, reason: String
    ) {
        let (redlock, events) = try Redlock.observed([url]) { $0.connectTimeout = connectTimeout }
        await events.wait { $0.kind == .nodeDisconnected }
        let error = await #expect(throws: RedlockError.self) {
            _ = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        }
        await redlock.shutdown()
        #expect([.unavailable, .accessDenied].contains(error?.code))
        let reasons = events.events.filter { $0.kind == .nodeDisconnected }.compactMap(\.reason)
        return (try #require(error?.votes.first), try #require(reasons.first))
    }

    @Test(
        "an error before the server closes the connection is the reported reason",
        arguments: [
            ("-ERR max number of clients reached\r\n", "ERR max number of clients reached"),
            ("-DENIED Redis is running in protected mode\r\n", "DENIED Redis is running in protected mode"),
            ("-ERR too many connections for this tenant\r\n", "PING: ERR too many connections for this tenant"),
            ("-ERR \u{1b}[31m\u{202e}no\r\n", #"PING: ERR \u{1b}[31m\u{202e}no"#),
        ], Wire.tested)
    func errorAndEnd(_ answer: (sent: String, reason: String), _ wire: Wire) async throws {
        let (sent, reason) = answer
        let server = try await HostileServer.start(.turnsAway(sent), by: wire)
        let told = try await Self.told(server.url)
        #expect(told.vote.kind == .unreachable)
        #expect(told.vote.detail == reason)
        #expect(told.reason == reason)
    }

    @Test("an error without a further reply is reported with the timeout", arguments: Wire.tested)
    func errorAndSilence(_ wire: Wire) async throws {
        let server = try await HostileServer.start(.complains("-ERR no room\r\n"), by: wire)
        let expected = "PING: ERR no room; connection timed out"
        // If this process stalls, so does its server, and a dial rightly times out before the error has come.
        try await eventually("the vote and the event say '\(expected)'") {
            let told = try await Self.told(server.url, connectTimeout: .seconds(2))
            return told.vote.detail == expected && told.reason == expected
        }
    }

    @Test("a client with a password in its URL gets the same message, without the password", arguments: Wire.tested)
    func withPassword(_ wire: Wire) async throws {
        func reason(_ text: String) async throws -> String {
            let server = try await HostileServer.start(.turnsAway(text), by: wire)
            return try await Self.told(server.url(credentials: ":hunter2@")).reason
        }
        #expect(try await reason("-ERR max number of clients reached\r\n") == "ERR max number of clients reached")
        #expect(try await reason("-ERR no hunter2 here\r\n") == "AUTH: refused")
    }

    @Test("the error of a real server with too many clients is reported")
    func maximumClients() async throws {
        let cluster = try await startCluster(nodes: 1)
        let (first, events) = try Redlock.observed(cluster.urls)
        await events.nodesConnected(1)
        cluster.nodes[0].command("CONFIG", "SET", "maxclients", "1")
        let told = try await Self.told(cluster.urls[0])
        #expect(told.vote.detail == "ERR max number of clients reached")
        #expect(told.reason == "ERR max number of clients reached")
        await first.shutdown()
    }

    @Test("a replica is reported as a replica without a quarantine, and is asked again after its promotion")
    func replica() async throws {
        let cluster = try await startCluster(nodes: 2)
        cluster.nodes[1].command("REPLICAOF", "127.0.0.1", "\(cluster.nodes[0].port)")
        let (redlock, events) = try Redlock.withQuarantine([cluster.urls[1]])
        await events.wait { $0.kind == .nodeDisconnected }
        let error = await #expect(throws: RedlockError.self) {
            _ = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        }
        #expect(error?.votes.map(\.detail) == ["the server is a replica; only the primary accepts writes"])
        #expect(events.events.map(\.kind).contains(.nodeQuarantined) == false)
        cluster.nodes[1].command("REPLICAOF", "NO", "ONE")
        await events.wait(for: .nodeQuarantined)
        await redlock.shutdown()
    }

    @Test("a Sentinel is reported as a Sentinel")
    func sentinel() async throws {
        let server = try HostileServer(.says(info: "redis_mode:sentinel\r\nrun_id:a\r\nuptime_in_seconds:5\r\n"))
        let told = try await Self.told(server.url)
        #expect(told.vote.detail == "this is a Sentinel; write redis+sentinel://HOST:PORT/NAME")
        #expect(told.reason == "this is a Sentinel; write redis+sentinel://HOST:PORT/NAME")
    }

    @Test("several names of one server have one vote, and the other votes refer to the first name")
    func sameServer() async throws {
        let cluster = try await startCluster(nodes: 2)
        let port = cluster.nodes[0].port
        // Another database is still the same server.
        let names = ["redis://127.0.0.1:\(port)", "redis://localhost:\(port)/1", "redis://127.1:\(port)"]
        let (redlock, events) = try Redlock.observed(names)
        await events.nodesConnected(3)
        let error = await #expect(throws: RedlockError.self) {
            _ = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        }
        #expect(error?.code == .unavailable)
        let aliases = error?.votes.filter { $0.kind == .sameServer } ?? []
        #expect(aliases.count == 2)
        let told = events.events.filter { $0.kind == .sameServer }
        #expect(told.compactMap(\.node).sorted() == aliases.map(\.node).sorted())
        let first = try #require(error?.votes.first { $0.kind != .sameServer }).node
        #expect(aliases.allSatisfy { $0.detail == "the same server as \(first)" })
        #expect(
            told.allSatisfy {
                $0.reason?.hasPrefix("same server as \(first), so its vote does not count") == true
            })
        await redlock.shutdown()

        // With enough other servers, an extra name does no harm.
        let (other, _) = try Redlock.observed([names[0], cluster.urls[1], names[1]])
        let lease = try await other.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        try await lease.extend()
        await lease.release()
        await other.shutdown()
    }

    @Test("a server that answers and then closes is dialled less and less often", arguments: Wire.tested)
    func answersAndCloses(_ wire: Wire) async throws {
        let server = try await HostileServer.start(.answersAndCloses(info: Self.info), by: wire)
        let (redlock, events) = try Redlock.observed([server.url])
        try await eventually("nine connections") { server.connections.count >= 9 }
        let connections = server.connections
        try #require(connections.count >= 9)
        // The shortest backoffs between nine connections: half of 10, 20, 40 … ms, and half of one second.
        let shortest = [5, 10, 20, 40, 80, 160, 320, 500].reduce(0, +)
        #expect(connections[8] - connections[0] >= .milliseconds(shortest))
        #expect(events.events.contains { $0.kind == .nodeConnected })
        await redlock.shutdown()
    }
}
