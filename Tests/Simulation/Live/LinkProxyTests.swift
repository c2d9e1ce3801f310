import RedlockPlatform
import RedlockServers
import RedlockSimulation
import RedlockTestSupport
import Testing

@testable import RedlockLive
@testable import RedlockSimulationTests

/// The network of one client, in front of a real server.
@Suite("The proxy", .throttled(.servers))
struct LinkProxyTests {
    private final class Network: Sendable {
        let cluster: LocalCluster
        let proxy: LinkProxy
        let sights = Locked<[LinkProxy.WireEvent]>([])

        init() throws {
            cluster = try LocalCluster(nodes: 1)
            proxy = try LinkProxy(links: [LinkSettings(port: cluster.nodes[0].port)])
            try proxy.start(of: 0, seed: 1, resources: LiveKeys.resourcesByKey(count: 1)) { [sights] sight, _ in
                sights.withLock { $0.append(sight) }
            }
        }

        deinit { proxy.stop() }

        /// A client behind the proxy, with a timeout of two seconds.
        func client() throws -> BlockingClient { try BlockingClient(port: proxy.ports[0]) }
        var node: LocalNode { cluster.nodes[0] }
        var lateCommands: Int {
            sights.withLock { $0.count { if case .late = $0 { true } else { false } } }
        }
    }

    private static let token = String(repeating: "a", count: WireOwnerID.length)

    @Test("the proxy passes commands and answers, and records owner IDs")
    func passes() async throws {
        try await onOwnThread {
            let network = try Network()
            let client = try network.client()
            #expect(client.command("SET", LiveKeys.key(of: 0), Self.token) == .status("OK"))
            #expect(network.node.command("GET", LiveKeys.key(of: 0)) == .string(Self.token))
            guard case .ownerID(let sight, node: 0)? = network.sights.withLock({ $0.first }) else {
                throw Unexpected("the token was not seen")
            }
            #expect(sight.ownerID == Self.token)
            // More than a socket takes at once.
            let long = String(repeating: "x", count: 3 << 20)
            #expect(client.command("SET", "long", long) == .status("OK"))
            #expect(client.command("GET", "long") == .string(long))
        }
    }

    @Test("a delay applies in both directions, and keeps the order")
    func delay() async throws {
        try await onOwnThread {
            let network = try Network()
            let client = try network.client()
            network.proxy.change(0) { $0.delay = 50_000_000 }
            let start = MachineClock.now()
            #expect(client.command("INCR", "count") == .integer(1))
            #expect(MachineClock.now() - start >= 100_000_000)
            network.proxy.change(0) {
                $0.delay = 0
                $0.jitter = 20_000_000
            }
            for number in 2..<20 { #expect(client.command("INCR", "count") == .integer(Int64(number))) }
        }
    }

    @Test("a partition of one direction lets the other pass, and nothing is lost")
    func oneWay() async throws {
        try await onOwnThread {
            let network = try Network()
            let client = try network.client()
            #expect(client.command("PING") == .status("PONG"))
            network.proxy.block(0, direction: .toClient)
            #expect(client.command("SET", "key", "value") == nil, "the answer does not come")
            #expect(network.node.command("GET", "key") == .string("value"), "the command did")
            network.proxy.unblock(0, direction: .toClient)
            #expect(try network.client().command("GET", "key") == .string("value"))
        }
    }

    @Test("a command sent into a partition arrives after it, even if the client has given up")
    func partition() async throws {
        let network = try await onOwnThread {
            let network = try Network()
            do {
                let client = try network.client()
                #expect(client.command("PING") == .status("PONG"))
                network.proxy.block(0)
                #expect(client.command("SET", LiveKeys.key(of: 0), Self.token) == nil)
                #expect(try network.client().command("PING") == nil, "a new connection is a black hole too")
            }
            #expect(network.node.command("GET", LiveKeys.key(of: 0)) == .null)
            #expect(network.lateCommands == 0)
            network.proxy.unblock(0)
            return network
        }
        try await eventually("the command arrives") {
            network.node.command("GET", LiveKeys.key(of: 0)) == .string(Self.token)
        }
        try await eventually("the proxy sees that it is late") { network.lateCommands == 1 }
    }

    @Test("a stopped node is reported, and is reached again after its restart")
    func nodeGone() async throws {
        try await onOwnThread {
            let network = try Network()
            let client = try network.client()
            #expect(client.command("PING") == .status("PONG"))
            network.node.kill()
            #expect(client.command("PING") == nil)
            #expect(try network.client().command("PING") == nil)
            try network.node.start()
            #expect(try network.client().command("PING") == .status("PONG"))
        }
    }

    @Test("a reset ends connections, and new ones can be made")
    func reset() async throws {
        try await onOwnThread {
            let network = try Network()
            let client = try network.client()
            #expect(client.command("PING") == .status("PONG"))
            network.proxy.reset(0)
            #expect((0..<10_000).contains { _ in client.command("PING") == nil })
            #expect(try network.client().command("PING") == .status("PONG"))
        }
    }
}
