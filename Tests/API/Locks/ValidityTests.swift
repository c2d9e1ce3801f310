import RedlockIO
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import Redlock

@Suite("A lease is valid only while it excludes others", .timeLimit(.minutes(1)), .throttled(.tasks))
struct ValidityTests {
    private let clock = ManualClock()
    private let nodes: InMemoryNodes
    private let redlock: Redlock

    init() throws {
        nodes = InMemoryNodes(1, clock: clock)
        redlock = try Redlock(nodes: nodes)
    }

    /// Suspends the machine for longer than the TTL. The node does not answer the renewal that follows.
    private func suspendMachine() async {
        nodes[0].hang()
        clock.time.stepWallClock(byMicroseconds: 40_000_000)
        await clock.advance(by: .zero)
    }

    @Test("A lease is invalid from the beginning of its release")
    func releasing() async throws {
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        nodes[0].hang()
        let release = immediateTask { await lease.release() }
        #expect(!lease.isValid && lease.remaining == .zero)
        nodes[0].resume()
        _ = await release.value
    }

    @Test("A lease expires even if the event loop does not run")
    func stoppedLoop() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1))
        let lease = try await redlock.acquire("r", ttl: .seconds(2), waitingUpTo: .seconds(30), autoRenew: false)
        let mayContinue = Monitor(false)
        redlock.driver.loop.perform { _ = mayContinue.wait { $0 ? () : nil } }
        try await Task.sleep(until: lease.validUntil + .milliseconds(1))
        #expect(!lease.isValid && lease.remaining == .zero)
        mayContinue.update { $0 = true }
    }

    @Test("After a suspension of the machine, a lease is invalid until a renewal succeeds")
    func suspended() async throws {
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        // The node's clock did not run either, so the key is still there.
        nodes[0].setClock(ahead: .seconds(-40))
        await suspendMachine()
        #expect(!lease.isValid && lease.loss == nil)
        let check = immediateTask { await lease.isValidAfterCheck() }
        nodes[0].resume()
        #expect(await check.value)
    }

    @Test("After a suspension of the machine, a nested body does not start under a lock that has expired")
    func nestedAfterSuspension() async throws {
        var hasStarted = false
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.withLock("r", waitingUpTo: .zero) { _ in
                await suspendMachine()
                // No event shows that a call is waiting.
                Task {
                    try await Task.sleep(for: .milliseconds(200))
                    nodes[0].resume()
                }
                try await redlock.withLock("r", waitingUpTo: .zero, reentrant: true) { _ in hasStarted = true }
            }
        }
        #expect(error?.code == .lost && !hasStarted)
    }

    @Test("A body that outlasts a shutdown keeps its lock, and fails if that expires", arguments: [false, true])
    func duringShutdown(expires: Bool) async throws {
        let outcome: Void? = try? await redlock.withLock("r", waitingUpTo: .zero) { _ in
            await redlock.shutdown()
            if expires { nodes[0].stop() }
            await clock.advance(by: .seconds(60))
            #expect(nodes.isHeld("r") != expires)
        }
        #expect((outcome == nil) == expires)
    }

    @Test("A lease was exclusive until its expiry, unless its key is gone", arguments: [false, true])
    func exclusive(isKeyDeleted: Bool) async throws {
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        if isKeyDeleted { nodes.deleteKey("r") } else { nodes[0].hang() }
        await clock.advance(by: .seconds(28))
        #expect(lease.loss != nil && !lease.wasExclusive(until: lease.validUntil))
        #expect(lease.wasExclusive(until: lease.validUntil - .milliseconds(1)) != isKeyDeleted)
    }

    @Test("A lease cannot be extended once its release has begun")
    func extendWhileReleasing() async throws {
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        await lease.release()
        #expect(await #expect(throws: RedlockError.self) { try await lease.extend() }?.code == .released)
        #expect(lease.description == "lease of 'r', over")
    }

    @Test("A minimum hold begins with the work, in a body and with a lease", arguments: [false, true])
    func minimumHold(inBody: Bool) async throws {
        let kind = LockKind.exclusive(holdingAtLeast: .seconds(600))
        if inBody {
            try await redlock.withLock("r", kind, waitingUpTo: .zero) { _ in }
        } else {
            try await redlock.acquire("r", kind, waitingUpTo: .zero).release()
        }
        await clock.advance(by: .seconds(599))
        #expect(nodes.isHeld("r"))
    }

    @Test("A ticket has a whole TTL, and its adopter renews it only if asked to", arguments: [false, true])
    func ticket(autoRenew: Bool) async throws {
        let lease = try await redlock.acquire(Resource(bytes: [1, 0x41]), waitingUpTo: .zero, autoRenew: false)
        await clock.advance(by: .seconds(20))
        let ticket = try #require(await LeaseTicket(lease.detach().description))
        await clock.advance(by: .seconds(20))
        let adopted = try await redlock.adopt(ticket, autoRenew: autoRenew)
        await clock.advance(by: .seconds(60))
        #expect(adopted.isValid == autoRenew)
    }

    @Test(
        "A ticket with a field out of range is not parsed",
        arguments: [
            (2, "86400001"), (4, String(repeating: "41", count: 1_025)), (6, ""), (6, "1_2_3"), (6, "1_x"), (6, "2-1"),
        ])
    func malformedTicket(field: Int, text: String) async throws {
        var fields = try await redlock.acquire("r", waitingUpTo: .zero).detach().description.split(
            separator: ".", omittingEmptySubsequences: false)
        #expect(LeaseTicket(fields.joined(separator: ".")) != nil)
        fields[field] = text[...]
        #expect(LeaseTicket(fields.joined(separator: ".")) == nil)
    }

    @Test("A task that holds one name and asks for a group with that name is refused, instead of deadlocking")
    func nestedGroup() async throws {
        try await redlock.withLock("a", waitingUpTo: .zero) { _ in
            let error = await #expect(throws: RedlockError.self) { try await redlock.tryAcquire(["a", "b"]) }
            #expect(error?.code == .alreadyHeld)
        }
    }
}
