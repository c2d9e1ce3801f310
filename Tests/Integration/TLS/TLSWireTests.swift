import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

#if TLS
/// What may happen to the records of a TLS connection.
@Suite("TLS on the wire", .throttled(.servers))
struct TLSWireTests {
    /// A real server behind a proxy that ends TLS.
    private final class Network: Sendable {
        let cluster: LocalCluster
        let proxy: LinkProxy

        private init() throws {
            cluster = try LocalCluster(nodes: 1, tls: { try LocalTLS(in: $0) })
            let server = cluster.tls!.server
            proxy = try LinkProxy(
                links: [LinkSettings(port: cluster.nodes[0].port)],
                certificate: ProxyCertificate(certificate: server.certificate, key: server.key))
            try proxy.start()
        }

        deinit { proxy.stop() }

        static func start() async throws -> Network {
            let network = try await onOwnThread { try Network() }
            try await initialize(network.cluster.urls)
            return network
        }

        var url: String { cluster.tls!.url(port: proxy.ports[0]) }
    }

    @Test("TLS key updates on an open connection do not disturb locks")
    func renewedKeys() async throws {
        let network = try await Network.start()
        let (redlock, events) = try Redlock.observed([network.url])
        await events.nodesConnected(1)
        for _ in 1...20 {
            network.proxy.renewKeys(0)
            let lease = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
            network.proxy.renewKeys(0)
            try await lease.extend()
            await lease.release()
        }
        #expect(!events.events.contains { $0.kind == .nodeDisconnected })
        await redlock.shutdown()
    }

    @Test("a client reconnects after a disconnect during the TLS handshake", arguments: [true, false])
    func cutHandshake(byReset: Bool) async throws {
        let network = try await Network.start()
        network.proxy.cut(0, after: 100, byReset: byReset)
        let (redlock, events) = try Redlock.observed([network.url])
        await events.wait(for: .nodeDisconnected)
        await events.nodesConnected(1)
        await redlock.shutdown()
    }

    @Test(
        "a client reconnects after a disconnect in the middle of a TLS record, and leaves no key",
        arguments: [true, false]
    )
    func cutReply(byReset: Bool) async throws {
        let network = try await Network.start()
        let (redlock, events) = try Redlock.observed([network.url])
        await events.nodesConnected(1)
        // A record is longer.
        network.proxy.cut(0, after: 10, byReset: byReset)
        let lease = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .seconds(60))
        await events.wait(for: .nodeDisconnected)
        await lease.release()
        try await eventually("no key is left") { !network.cluster.hasKey("resource") }
        await redlock.shutdown()
    }

    @Test("a clean TLS shutdown by the server is reported as a closed connection, and the client reconnects")
    func closeNotify() async throws {
        let network = try await Network.start()
        let node = network.cluster.nodes[0]
        for url in [network.url, network.cluster.secureURLs[0]] {
            let (redlock, events) = try Redlock.observed([url])
            await events.nodesConnected(1)
            node.command("CLIENT", "KILL", "TYPE", "normal")
            await events.wait { $0.kind == .nodeDisconnected && $0.reason == "the node closed the connection" }
            try await eventually("it is connected again") { events.events.count { $0.kind == .nodeConnected } == 2 }
            await redlock.shutdown()
        }
    }

    @Test(
        "invalid replies cause the same protocol error with and without TLS",
        arguments: [HostileServer.Behaviour.floods, .sends("*1000000000\r\n"), .sends("HTTP/1.1 400 Bad Request\r\n")])
    func refusedReplies(_ behaviour: HostileServer.Behaviour) async throws {
        func reason(_ wire: Wire) async throws -> String? {
            let server = try await HostileServer.start(behaviour, by: wire)
            let (redlock, events) = try Redlock.observed([server.url])
            await events.wait(for: .nodeDisconnected)
            await redlock.shutdown()
            return events.events.first { $0.kind == .nodeDisconnected }?.reason
        }
        let plain = try await reason(.plain)
        #expect(plain?.hasPrefix("protocol error") == true)
        #expect(try await reason(.tls) == plain)
    }

    /// Slow: each connection has a handshake.
    @Test("a coordinator that reconnects 200 times leaks no descriptor and no memory", .timeLimit(.minutes(5)))
    func reconnects() async throws {
        // The reconnect backoff grows to a second, so 15 names of one server reconnect at the same time.
        let names = 15
        let cluster = try await startCluster(nodes: 1, by: .tls)
        let node = cluster.nodes[0]
        let proxy = try LinkProxy(links: Array(repeating: LinkSettings(port: node.tlsPort!), count: names))
        try proxy.start()
        defer { proxy.stop() }
        let urls = proxy.ports.map { cluster.tls!.url(port: $0) }
        let worker = try Conversation([Programs.worker, "load", urls.joined(separator: ","), "resource", "0"])
        await worker.expect("started")

        /// The numbers of the connections that have been identified.
        @Sendable func identified() -> [Int] {
            guard case .string(let clients) = node.command("CLIENT", "LIST") else { return [] }
            return clients.split(separator: "\n").filter { !$0.contains("cmd=NULL") && !$0.contains("cmd=client") }
                .compactMap { Int($0.dropFirst("id=".count).prefix { $0.isNumber }) }
        }
        func reconnect(_ times: Int) async throws -> (descriptors: Int, kibibytes: Int) {
            for _ in 0..<times {
                let last = identified().max() ?? 0
                for link in 0..<names { proxy.reset(link) }
                try await eventually("all are connected again") { identified().count { $0 > last } == names }
            }
            let numbers = await worker.ask("report")?.split(separator: " ").compactMap { Int($0) } ?? []
            return (try #require(numbers.first), try #require(numbers.last))
        }

        try await eventually("all are connected") { identified().count == names }
        // By now one-time allocations are usually done; a leak grows in every round.
        var reports = [try await reconnect(3)]
        for _ in 1...4 { reports.append(try await reconnect(3)) }
        // A late dial stays open beside its successor for a moment. What leaks stays open for good.
        try await eventually("no descriptor is left over") {
            try await reconnect(0).descriptors <= reports[0].descriptors
        }
        let growth = zip(reports, reports.dropFirst()).map { $1.kibibytes - $0.kibibytes }
        #expect(
            growth.contains { $0 < 256 } || Sanitizer.isActive,
            "resident memory grew by \(growth) KiB, \(3 * names) connections each")
        _ = await worker.finish()
    }
}
#endif
