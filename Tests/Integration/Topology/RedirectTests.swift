import RedlockCore
import RedlockIO
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport
@testable import RedlockRedis

/// The test plays the slot's owner, because a real one cannot be made to send these replies in one write.
@Suite("Commands that the owner of a slot sends elsewhere", .timeLimit(.minutes(2)), .throttled(.servers))
struct RedirectTests {
    private let servers: LocalCluster
    private let movedAgain = "the slot is moving to another server"

    init() async throws { servers = try await startCluster(nodes: 2) }

    private func ask(_ server: Int) -> String { "-ASK 1 :\(servers.nodes[server].port)" }

    /// What the client gets for as many `INCR` commands as the owner has answers. It closes the connection after
    /// `count` replies.
    private func replies(after answers: [String], count: Int) async throws -> [Reply] {
        let owner = try NodeAddress("redis://127.0.0.1:1/1")
        var replies: [Reply] = []
        try await EventLoop.withLoop { loop in
            let connectors = Connectors(loop: loop)
            let source = RedisSocket(to: owner, by: connectors)
            let redirects = Redirects(from: source, at: owner.endpoint, by: connectors) { owner.server($0) }
            redirects.onReplies = { redirects in
                while let reply = redirects.next() { replies.append(reply) }
                if replies.count >= count { source.close() }
            }
            try await loop.evaluate {
                let reader = ReplyReader()
                for answer in answers {
                    redirects.expectReply(to: Array("INCR n\r\n".utf8), mayFollow: true)
                    try unsafe Array("\(answer)\r\n".utf8).withUnsafeBytes { try unsafe reader.feed($0) }
                }
                try redirects.read(reader)
            }
            try await eventually("the connection ends") { try await loop.evaluate { source.isClosed } }
            try await loop.evaluate { redirects.close(discardUnsent: true) }
        }
        return replies
    }

    @Test("ASK redirects share one connection with one handshake, and the replies keep their order")
    func order() async throws {
        #expect(try await replies(after: [ask(0), ":7", ask(0)], count: 3) == [.integer(1), .integer(7), .integer(2)])
        #expect(servers.nodes[0].text("INFO", "commandstats").contains("cmdstat_select:calls=1,"))
    }

    @Test("If the slot moves to yet another server, earlier commands fail and later ones go there")
    func newTarget() async throws {
        let failure = Reply.error("TRYAGAIN 127.0.0.1:\(servers.nodes[0].port): \(movedAgain)")
        #expect(try await replies(after: [ask(0), ask(1)], count: 2) == [failure, .integer(1)])
        #expect(servers.nodes[1].text("INFO", "keyspace").contains("db1:keys=1"))
    }

    @Test("ASK redirects deliver no more replies after the client has closed the connection")
    func closed() async throws {
        #expect(try await replies(after: [ask(0), ask(1), ask(0)], count: 1).count == 1)
    }

    @Test("An ordinary error that ends in an address is not followed as a redirect")
    func otherError() async throws {
        let error = "ERR 1 :\(servers.nodes[0].port)"
        #expect(try await replies(after: ["-\(error)"], count: 1) == [.error(error)])
    }

    @Test(
        "Replies that arrive before MOVED or CLUSTERDOWN are still delivered",
        arguments: ["-MOVED 1 :2", "-CLUSTERDOWN now"])
    func lostSlot(error: String) async throws {
        #expect(try await replies(after: [":7", error], count: 2) == [.integer(7)])
    }
}
