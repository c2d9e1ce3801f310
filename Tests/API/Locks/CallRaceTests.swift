import RedlockIO
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import Redlock
@testable import RedlockCore

@Suite("Calls that overlap", .timeLimit(.minutes(1)), .throttled(.tasks))
struct CallRaceTests {
    private let clock = ManualClock()
    private let nodes: InMemoryNodes
    private let redlock: Redlock

    init() throws {
        nodes = InMemoryNodes(1, clock: clock)
        redlock = try Redlock(nodes: nodes)
    }

    /// Makes calls while the event loop is blocked, so that it handles all of them in one batch.
    private func inOneBatch<Value>(_ calls: () -> Value) async -> Value {
        let (isBlocked, mayContinue) = (Locked(false), Monitor(false))
        redlock.driver.loop.perform {
            isBlocked.withLock { $0 = true }
            _ = mayContinue.wait { $0 ? () : nil }
        }
        try? await eventually("the loop is blocked") { isBlocked.withLock { $0 } }
        defer { mayContinue.update { $0 = true } }
        return calls()
    }

    @Test("Each of two extensions, two releases and two reads gets its answer")
    func twice() async throws {
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        for call in await inOneBatch({ (1...2).map { _ in immediateTask { try await lease.extend() } } }) {
            #expect(try await call.value == lease.validUntil)
        }
        for call in await inOneBatch({ (1...2).map { _ in immediateTask { await redlock.readKeys(at: [[1]]) } } }) {
            #expect(await call.value.count == 1)
        }
        for call in await inOneBatch({ (1...2).map { _ in immediateTask { await lease.release() } } }) {
            #expect(await call.value)
        }
    }

    @Test("Two calls of detach give one ticket, and the lease is then invalid")
    func twoTickets() async throws {
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        let calls = await inOneBatch {
            (1...2).map { _ in immediateTask { try? await lease.detachWithoutExtension() } }
        }
        #expect(await calls[0].value != nil)
        #expect(await calls[1].value == nil)
        #expect(!lease.isValid && nodes.isHeld("r"))
    }

    @Test("A request that is cancelled before the driver sees it asks no node")
    func cancelledEarly() async throws {
        let events = redlock.events()
        let call = await inOneBatch {
            let call = immediateTask { try await redlock.acquire("r", waitingUpTo: .seconds(60)) }
            call.cancel()
            return call
        }
        await #expect(throws: CancellationError.self) { try await call.value }
        await redlock.shutdown()
        #expect(await events.allSatisfy { $0.request == nil })
    }

    @Test("A request that is cancelled at its grant leaves no key")
    func cancelledAtGrant() async throws {
        let call = Locked<Task<Lease, any Error>?>(nil)
        redlock.observe { if $0.kind == .acquired { call.withLock { $0 }?.cancel() } }
        await inOneBatch {
            call.withLock { $0 = immediateTask { try await redlock.acquire("r", waitingUpTo: .zero) } }
        }
        await #expect(throws: CancellationError.self) { try await call.withLock { $0 }?.value }
        #expect(!nodes.hasKey("r"))
    }

    @Test("A message about an ended session does not reach the session that reuses its index")
    func staleSession() {
        var callers = Callers()
        callers.insert(LockRequest(), of: "new", as: SessionID(generation: 2, index: 0))
        #expect(callers[SessionID(generation: 2, index: 0)]?.resource == "new")
        #expect(callers[SessionID(generation: 1, index: 0)] == nil)
        #expect(callers[SessionID(generation: 2, index: 1)] == nil)
    }

    @Test("A shutdown ends a sleep, even one that begins during the shutdown or after it")
    func sleeps() async throws {
        let driver = redlock.driver
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        let before = immediateTask { await Sleep(until: .distantFuture).wait(on: driver) }
        let protected = immediateTask { await Sleep(until: .distantFuture, isInterruptible: false).wait(on: driver) }
        let shutdown = immediateTask { await redlock.shutdown() }
        await before.value
        await Sleep(until: .distantFuture).wait(on: driver)
        await lease.release()
        await shutdown.value
        await protected.value
        await Sleep(until: .distantFuture, isInterruptible: false).wait(on: driver)
    }

    @Test("The end of a scope ends each of its waits, and a cancellation is still thrown", arguments: [false, true])
    func scope(isCancelled: Bool) async throws {
        nodes.holdAsAnotherClient("r", for: .seconds(60))
        let (signal, sender) = AsyncStream.makeStream(of: Void.self)
        let endedWaits = Locked(0)
        let service = Task {
            try await redlock.withWaitsEnding {
                for await _ in signal {}
            } _: {
                let waits = (1...2).map { _ in
                    immediateTask { try? await redlock.acquire("r", waitingUpTo: .seconds(600)) }
                }
                sender.finish()
                for wait in waits where await wait.value == nil { endedWaits.withLock { $0 += 1 } }
                if isCancelled { unsafe withUnsafeCurrentTask { unsafe $0?.cancel() } }
                try await redlock.withLock("free", waitingUpTo: .zero) { _ in _ = Issue.record("the scope has ended") }
            }
        }
        #expect(await ((try? service.value) == nil) == isCancelled)
        #expect(endedWaits.withLock { $0 } == 2)
    }
}
