import Redlock
import RedlockAdmin
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("A task that asks for what it holds", .throttled(.tasks))
struct NestingTests {
    @Test("a nested request for a lock that the task holds is refused at once, whatever its wait limit")
    func refused() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(3))
        try await redlock.withLock("a", ttl: .seconds(10), waitingUpTo: .zero) { _ in
            for wait in [Duration.zero, .seconds(3_600)] {
                let error = await #expect(throws: RedlockError.self) {
                    try await redlock.withLock("a", ttl: .seconds(10), waitingUpTo: wait) { _ in }
                }
                #expect(error?.code == .alreadyHeld)
            }
            let byHand = await #expect(throws: RedlockError.self) {
                try await redlock.acquire("a", ttl: .seconds(10), waitingUpTo: .seconds(3_600), autoRenew: false)
            }
            #expect(byHand?.code == .alreadyHeld)
            try await redlock.withLock("b", ttl: .seconds(10), waitingUpTo: .zero) { _ in }
        }
        try await redlock.withLock("a", ttl: .seconds(10), waitingUpTo: .seconds(60)) { _ in }
        await redlock.shutdown()
    }

    @Test("a reentrant call reuses the outer lease, and only the outer call releases the lock")
    func joins() async throws {
        let nodes = InMemoryNodes(3)
        let redlock = try Redlock(nodes: nodes)
        let depth = try await redlock.withLock("a", ttl: .seconds(10), waitingUpTo: .zero) { outer in
            try await redlock.withLock("b", ttl: .seconds(10), waitingUpTo: .zero) { _ in
                let depth = try await redlock.withLock("a", ttl: .seconds(10), waitingUpTo: .zero, reentrant: true) {
                    inner in
                    #expect(inner === outer)
                    return 3
                }
                #expect(outer.isValid && nodes.isHeld("a"))
                return depth
            }
        }
        #expect(depth == 3)
        await nodes.wait { !$0.hasKey("a") }
        await redlock.shutdown()
    }

    @Test("a reentrant call acquires the lock if the task does not hold it")
    func acquires() async throws {
        let nodes = InMemoryNodes(3)
        let redlock = try Redlock(nodes: nodes)
        try await redlock.withLock("a", ttl: .seconds(10), waitingUpTo: .zero, reentrant: true) { _ in
            #expect(nodes.isHeld("a"))
        }
        await redlock.shutdown()
    }

    @Test("a reentrant call under a lost lease throws the loss without running its body")
    func joinsLost() async throws {
        let nodes = InMemoryNodes(3)
        let redlock = try Redlock(nodes: nodes)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.withLock("a", ttl: .seconds(10), waitingUpTo: .zero) { lease -> Void in
                nodes.deleteKey("a")
                _ = try? await lease.extend()
                try await redlock.withLock("a", ttl: .seconds(10), waitingUpTo: .zero, reentrant: true) { _ -> Void in
                    Issue.record("the body ran under a lost lease")
                }
            }
        }
        #expect(error?.code == .lost)
        await redlock.shutdown()
    }

    @Test("a task that was started in the body waits for the lock", .timeLimit(.minutes(1)), arguments: [false, true])
    func followUp(reentrant: Bool) async throws {
        try await Redlock.withClient(nodes: InMemoryNodes(3)) { redlock in
            let (first, task) = try await redlock.withLock("a", waitingUpTo: .zero) { lease in
                let task = Task {
                    try await redlock.withLock("a", waitingUpTo: .seconds(60), reentrant: reentrant) { $0.id }
                }
                while await redlock.health.waiting == 0 { await Task.yield() }
                return (lease.id, task)
            }
            #expect(try await task.value != first)
        }
    }

    @Test("a reentrant call for a fenced lock is refused if the outer lease has no fencing token")
    func joinsUnfenced() async throws {
        try await Redlock.withClient(nodes: InMemoryNodes(1)) { redlock in
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("a", waitingUpTo: .zero) { _ in
                    try await redlock.withLock("a", .fenced, waitingUpTo: .zero, reentrant: true) { _ in }
                }
            }
            #expect(error?.code == .alreadyHeld)
        }
    }

    @Test("a nested request for a permit is refused, and the suggested `reentrant: true` works")
    func permits() async throws {
        try await Redlock.withClient(nodes: InMemoryNodes(3, clock: ManualClock())) { redlock in
            try await redlock.withLock("p", .permit(of: 2), waitingUpTo: .zero) { outer in
                let error = await #expect(throws: RedlockError.self) {
                    try await redlock.withLock("p", .permit(of: 2), waitingUpTo: .zero) { _ in }
                }
                #expect(error?.message.hasSuffix("`withLock` with `reentrant: true`") == true)
                try await redlock.withLock("p", .permit(of: 2), waitingUpTo: .zero, reentrant: true) {
                    #expect($0 === outer)
                }
            }
        }
    }

    @Test("a nested request through a second Redlock instance is refused like that of any other client")
    func otherInstance() async throws {
        let nodes = InMemoryNodes(3)
        let (one, two) = (try Redlock(nodes: nodes), try Redlock(nodes: nodes))
        try await one.withLock("a", ttl: .seconds(10), waitingUpTo: .zero) { _ in
            let error = await #expect(throws: RedlockError.self) {
                try await two.acquire("a", ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
            }
            #expect(error?.code == .heldByAnother)
        }
        await one.shutdown()
        await two.shutdown()
    }

    @Test("withLockIfAvailable rethrows the refusal of another lock inside its body")
    func refusalInBody() async throws {
        let nodes = InMemoryNodes(1, clock: ManualClock())
        nodes.holdAsAnotherClient("taken", for: .seconds(60))
        try await Redlock.withClient(nodes: nodes) { redlock in
            let skipped = try await redlock.withLockIfAvailable("taken") { _ in 1 }
            #expect(skipped == nil)
            await #expect(throws: RedlockError.self) {
                try await redlock.withLockIfAvailable("free") { _ in
                    try await redlock.withLock("taken", waitingUpTo: .zero) { _ in }
                }
            }
        }
    }
}
