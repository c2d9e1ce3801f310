import RedlockCore
import RedlockIO
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockRedis

@Suite("The end of a connection", .timeLimit(.minutes(2)), .throttled(.servers))
struct RedisSocketTests {
    private func clients(of server: LocalNode, named name: String) -> Int {
        guard case .string(let list) = server.command("CLIENT", "LIST") else { return -1 }
        return list.ranges(of: "name=\(name) ").count
    }

    @Test("A closed socket is closed at the server too, and calls no handler", arguments: [false, true])
    func closing(discardUnsent: Bool) async throws {
        let cluster = try LocalCluster(nodes: 1)
        try await EventLoop.withLoop { loop in
            let socket = RedisSocket(to: try NodeAddress(cluster.urls[0]), by: Connectors(loop: loop))
            var formatter = CommandFormatter()
            try await loop.evaluate {
                socket.write(formatter.format(["CLIENT", "SETNAME", "mine"]))
                socket.open { reader throws(ReplyReader.ProtocolError) in
                    _ = try reader.next()
                } onEnd: { reason, _ in
                    Issue.record("ended: \(reason)")
                }
            }
            try await eventually("it is connected") { clients(of: cluster.nodes[0], named: "mine") == 1 }
            try await loop.evaluate { socket.close(discardUnsent: discardUnsent) }
            try await eventually("it is closed") { clients(of: cluster.nodes[0], named: "mine") == 0 }
        }
    }

    @Test("Commands that were buffered for an old connection never reach its successor")
    func successor() async throws {
        let cluster = try LocalCluster(nodes: 1)
        let (old, new) = (ConnectionID(number: 1), ConnectionID(number: 2))
        func acquire(_ key: String) -> Command {
            Command(.verb(.acquire(milliseconds: 60_000)), key: Array(key.utf8), ownerID: OwnerID(number: 1))
        }
        try await EventLoop.withLoop { loop in
            let transport = RedisTransport(to: [try NodeAddress(cluster.urls[0])], loop: loop)
            var connected = 0
            var answers: [Answer] = []
            try await loop.evaluate {
                for id in [old, new] {
                    transport.connect(0, id: id) { event in
                        if case .connected = event { connected += 1 }
                        if case .answers(let more) = event { answers += more }
                    }
                }
            }
            try await eventually("both are connected") { try await loop.evaluate { connected == 2 } }
            try await loop.evaluate {
                transport.select(0, id: old)
                transport.send(acquire("old"), to: NodeSet(0))
                transport.select(0, id: new)
                transport.disconnect(0, id: old, discardUnsent: true)
                transport.send(acquire("new"), to: NodeSet(0))
                transport.flush()
            }
            try await eventually("it is answered") { try await loop.evaluate { !answers.isEmpty } }
            try await loop.evaluate {
                transport.disconnect(0, id: new, discardUnsent: false)
                transport.close()
            }
        }
        #expect(cluster.nodes[0].command("KEYS", "*") == .array([.string("new")]))
    }

    @Test("A refused connection is reported as refused, so that a request does not wait for it")
    func refused() throws {
        let address = try NodeAddress("redis://127.0.0.1:1")
        let transport = try BlockingTransport { RedisTransport(to: [address], loop: $0) }
        defer { transport.end() }
        guard case .closed(_, let kind) = transport.next(until: BootClock.nanoseconds + 60_000_000_000) else {
            Issue.record("the connection did not fail")
            return
        }
        #expect(kind == .refused)
    }
}
