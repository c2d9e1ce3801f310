import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A minimum hold", .throttled(.servers))
struct MinimumHoldTests {

    @Test("After a release, the key blocks other clients for the rest of the minimum hold", arguments: Store.available)
    func minimumHold(store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (one, other) = (try nodes.client(), try nodes.client())
        try await one.withLock(
            "job", .exclusive(holdingAtLeast: .seconds(600)), ttl: .seconds(5), waitingUpTo: .seconds(60)
        ) { _ in
        }
        // The release is over when a quorum has confirmed it.
        #expect(nodes.count { $0.lifetime(of: "job") > .seconds(300) } >= 2)
        #expect(nodes.allSatisfy { $0.lifetime(of: "job") < .seconds(620) })
        for redlock in [one, other] {
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("job", ttl: .seconds(5), waitingUpTo: .zero) { _ in }
            }
            #expect(error?.code == .heldByAnother)
        }
        // A hold that was longer than the minimum leaves nothing.
        try await one.withLock("other", .exclusive(holdingAtLeast: .zero), ttl: .seconds(5), waitingUpTo: .zero) { _ in
        }
        #expect(nodes.values(of: "other").count { $0 == nil } >= 2)
        await one.shutdown()
        await other.shutdown()
    }

    @Test("The hold is stored before the work begins, so it outlasts a crash", arguments: Store.available)
    func beforeWork(store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.client()
        try await redlock.withLock("job", .exclusive(holdingAtLeast: .seconds(600)), waitingUpTo: .seconds(60)) {
            lease in
            #expect(nodes.count { $0.lifetime(of: "job") > .seconds(300) } >= 2)
            #expect(lease.remaining <= .seconds(60))
        }
        await redlock.shutdown()
    }

    @Test("The hold of a short job reaches a node on which a competing attempt was first")
    func afterContention() async throws {
        let nodes = try await startNodes(3, on: .memory)
        let redlock = try nodes.client()
        nodes[2].occupy("job", for: .milliseconds(200))
        try await redlock.withLock("job", .exclusive(holdingAtLeast: .seconds(600)), waitingUpTo: .zero) { _ in }
        await redlock.shutdown()
        #expect(nodes.allSatisfy { $0.lifetime(of: "job") > .seconds(300) })
    }

    @Test("A minimum hold that is over lets a waiting client in", arguments: Store.all)
    func minimumHoldEnds(store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (one, other) = (try nodes.client(), try nodes.client())
        try await one.withLock(
            "job", .exclusive(holdingAtLeast: .milliseconds(600)), ttl: .seconds(5), waitingUpTo: .seconds(60)
        ) { _ in }
        try await other.withLock("job", ttl: .seconds(5), waitingUpTo: .seconds(60)) { _ in }
        await one.shutdown()
        await other.shutdown()
    }

    @Test("An empty run name, a zero `rememberedFor` and a negative minimum hold are refused")
    func ranges() async throws {
        let redlock = try Redlock(nodes: ["redis://127.0.0.1:1"])
        for body in [
            { _ = try await redlock.once("a", run: "", ttl: .seconds(5), waitingUpTo: .zero) { _ in } },
            {
                _ = try await redlock.once(
                    "a", run: "b", ttl: .seconds(5), waitingUpTo: .zero, rememberedFor: .zero
                ) { _ in }
            },
            {
                try await redlock.withLock(
                    "a", .exclusive(holdingAtLeast: .seconds(-1)), ttl: .seconds(5), waitingUpTo: .zero
                ) { _ in }
            },
        ] as [@Sendable () async throws -> Void] {
            let error = await #expect(throws: RedlockError.self) { try await body() }
            #expect(error?.code == .invalidArgument)
        }
        await redlock.shutdown()
    }
}
