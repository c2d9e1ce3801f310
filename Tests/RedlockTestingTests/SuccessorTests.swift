import Redlock
import RedlockTesting
import Testing

@Suite("Instances that follow each other when the nodes change", .timeLimit(.minutes(1)))
struct SuccessorTests {
    private let nodes = InMemoryNodes(3, clock: ManualClock())

    @Test("the instance two steps back takes no lock, adopts no ticket, and has no other successor")
    func retired() async throws {
        let old = try Redlock(nodes: nodes)
        let both = try await old.replacingNodes(inMemory: nodes)
        let ticket = try await old.acquire("ticket", ttl: .seconds(10)).detach()
        let next = try await both.replacingNodes(inMemory: nodes)
        let errors = [
            await #expect(throws: RedlockError.self) { try await old.acquire("a", ttl: .seconds(10)) },
            await #expect(throws: RedlockError.self) { try await old.adopt(ticket) },
            await #expect(throws: RedlockError.self) { try await old.replacingNodes(inMemory: nodes) },
        ]
        #expect(errors.map { $0?.code } == [.shutDown, .shutDown, .shutDown])
        for redlock in [both, next] { try await redlock.withLock("b") { _ in } }
    }

    @Test("a step that is refused retires no instance")
    func refusedStep() async throws {
        let old = try Redlock(nodes: nodes)
        let both = try await old.replacingNodes(inMemory: nodes)
        try await old.withLock("a") { _ in
            _ = await #expect(throws: RedlockError.self) { try await both.replacingNodes(inMemory: nodes) }
        }
        try await old.withLock("b") { _ in }
    }

    @Test("a lease that is lost and still valid keeps the second step out")
    func lostLease() async throws {
        let old = try Redlock(nodes: nodes)
        let both = try await old.replacingNodes(inMemory: nodes)
        let lease = try await old.acquire("a", ttl: .seconds(10))
        let ending = Task { await old.shutdown() }
        while await old.health.leases > 0 { await Task.yield() }
        let error = await #expect(throws: RedlockError.self) { try await both.replacingNodes(inMemory: nodes) }
        #expect(error?.code == .alreadyHeld)
        await lease.release()
        await ending.value
        _ = try await both.replacingNodes(inMemory: nodes)
    }

    @Test("a call on the next instance finds the lease of the outer body")
    func reentrant() async throws {
        let old = try Redlock(nodes: nodes)
        try await old.withLock("a") { outer in
            let both = try await old.replacingNodes(inMemory: nodes)
            let inner = try await both.withLock("a", reentrant: true) { $0 }
            #expect(inner === outer)
            let error = await #expect(throws: RedlockError.self) { try await both.withLock("a") { _ in } }
            #expect(error?.code == .alreadyHeld)
        }
    }
}
