import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Processes that live for one lock, and nodes that answer late.
@Suite("A short process and a slow node", .timeLimit(.minutes(3)), .throttled(.servers))
struct DistanceTests {
    /// One node behind a proxy.
    private struct Scene {
        let nodes: TestNodes
        let proxy: LinkProxy
        let url: String

        init(on store: Store) async throws {
            nodes = try await startNodes(1, on: store)
            let direct = try #require(nodes.urls.first)
            let port = try #require(direct.split(separator: ":").last).prefix(while: \.isNumber)
            var link = LinkSettings(port: try #require(UInt16(port)))
            link.serverSpeaksFirst = direct.hasPrefix("mysql")
            proxy = try LinkProxy(links: [link])
            try proxy.start()
            url = direct.replacing(":\(port)", with: ":\(proxy.ports[0])")
        }
    }

    private static let stores = Store.available.filter { !["on memory", "on mixed"].contains($0.testDescription) }

    @Test("A first attempt gets a free lock although connecting takes longer than the node timeout", arguments: stores)
    func connecting(on store: Store) async throws {
        let scene = try await Scene(on: store)
        defer { scene.proxy.stop() }
        scene.proxy.change(0) { $0.blocksToClient += 1 }
        let (redlock, events) = try Redlock.observed([scene.url]) {
            ($0.nodeTimeout, $0.connectTimeout) = (.milliseconds(500), .seconds(60))
        }
        async let lease = redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        await events.wait(for: .attempt)
        // Nothing shows that the node timeout has passed.
        try await Task.sleep(for: .milliseconds(2_100))
        scene.proxy.change(0) { $0.blocksToClient -= 1 }
        try await lease.release()
        await redlock.shutdown()
    }

    @Test("An acquire that has timed out leaves no key when its process ends", arguments: stores)
    func orphan(on store: Store) async throws {
        let scene = try await Scene(on: store)
        defer { scene.proxy.stop() }
        let (redlock, events) = try Redlock.observed([scene.url]) { $0.nodeTimeout = .milliseconds(500) }
        // On etcd this also makes the lease that the next key joins.
        let other = try await redlock.acquire("other", ttl: .seconds(600), waitingUpTo: .seconds(60))
        await other.release()
        scene.nodes[0].forgetScripts()
        scene.proxy.change(0) { $0.blocksToClient += 1 }
        let request = Task { try await redlock.acquire("resource", ttl: .seconds(600), waitingUpTo: .zero) }
        await events.wait { $0.resource == "resource" && [.retry, .refused].contains($0.kind) }
        let ending = Task { await redlock.shutdown() }
        // Until the release has timed out too, on all stores but etcd.
        try await Task.sleep(for: .milliseconds(1_600))
        scene.proxy.change(0) { $0.blocksToClient -= 1 }
        await ending.value
        await #expect(throws: RedlockError.self) { try await request.value }
        try await scene.nodes.waitUntilNoneHas("resource")
    }
}
