import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import Redlock
@testable import RedlockCore

@Suite("What events and errors say", .timeLimit(.minutes(1)), .throttled(.tasks))
struct EventFieldTests {
    private let clock = ManualClock()
    private let nodes: InMemoryNodes
    private let redlock: Redlock
    private let events = Locked<[Redlock.Event]>([])

    init() throws {
        nodes = InMemoryNodes(1, clock: clock)
        redlock = try Redlock(nodes: nodes)
        redlock.observe { [events] event in events.withLock { $0.append(event) } }
    }

    private func first(_ kind: Redlock.Event.Kind) throws -> Redlock.Event {
        try #require(events.withLock { $0.first { $0.kind == kind } }, "no event \(kind)")
    }

    @Test("The events of a lease have its token, its validity, the votes and the reasons")
    func lease() async throws {
        let lease = try await redlock.acquire("r", .fenced, waitingUpTo: .zero)
        await clock.advance(by: .seconds(5))
        nodes[0].refuse(with: "MISCONF")
        await clock.advance(by: .seconds(28))
        await lease.release()
        #expect(try first(.attempt).attempt == 1 && first(.vote).votes.map(\.kind) == [.granted])
        #expect(try first(.acquired).fencingToken == lease.fencingToken)
        #expect(try first(.renewed).expiresIn == .milliseconds(29_698))
        let failure = try first(.renewalFailed)
        #expect(failure.expiresIn == .milliseconds(24_698) && failure.votes.map(\.detail) == ["MISCONF"])
        #expect(failure.reason == "the lease keeps its previous expiry: the node is unavailable")
        #expect(try first(.lost).expiresIn == .seconds(3))
        #expect(try first(.lost).reason == "could not renew it in time: the node is unavailable")
    }

    @Test("A release that no node confirms is reported with the time held")
    func release() async throws {
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        await clock.advance(by: .seconds(1))
        nodes[0].refuse(with: "MISCONF")
        await lease.release()
        #expect(try first(.releaseFailed).held == .seconds(1) && first(.releaseFailed).reason != nil)
    }

    @Test("A refusal has the votes, the wait and the time of the retry")
    func refusal() async throws {
        nodes.holdAsAnotherClient("r", for: .seconds(60))
        let call = immediateTask { try? await redlock.acquire("r", waitingUpTo: .seconds(2)) }
        await clock.advance(by: .seconds(2))
        #expect(await call.value == nil)
        #expect(try first(.refused).waited == .seconds(2) && first(.refused).votes.map(\.kind) == [.heldByAnother])
        #expect(try first(.retry).retryIn != nil)
    }

    @Test("The events of a node give the cause")
    func node() async throws {
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        nodes[0].hang()
        await clock.advance(by: .seconds(6))
        nodes[0].resume()
        // Let the overdue renewal finish. On in-memory nodes, a flush just after its probe looks like a deleted key.
        await clock.advance(by: .zero)
        nodes[0].deleteAllKeys()
        await clock.advance(by: .seconds(6))
        nodes[0].stop()
        await clock.advance(by: .seconds(1))
        for kind in [Redlock.Event.Kind.nodeStalled, .nodeQuarantined, .nodeDisconnected] {
            #expect(try first(kind).node == "memory-1" && first(kind).reason != nil)
        }
        #expect(try first(.nodeDisconnected).retryIn != nil)
        withExtendedLifetime(lease) {}
    }

    @Test("The events of a job name the job, the run and the lease")
    func job() async throws {
        struct Broken: Error {}
        var id = ""
        try? await redlock.once("job", run: "v1", waitingUpTo: .zero) { run in
            id = run.lease.id
            throw Broken()
        }
        let retry = Task { try await redlock.once("job", run: "v1", waitingUpTo: .zero) { _ in } }
        try await eventually("it waits") { events.withLock { $0.contains { $0.kind == .runDelayed } } }
        retry.cancel()
        let failure = try first(.runFailed)
        #expect(failure.resource == "job" && failure.run == "v1" && failure.lease == id)
        var delay = try first(.runDelayed)
        _ = delay.publish()
        #expect(
            delay.kind == .stillWaiting && delay.severity == .info && delay.resource == "job" && delay.reason != nil)
    }

    private static func refusal(
        _ reason: Refusal.Reason, _ votes: [Vote] = [], _ change: (inout Refusal) -> Void = { _ in }
    ) -> Refusal {
        var refusal = Refusal(reason: reason, attempts: 1, votes: votes)
        change(&refusal)
        return refusal
    }

    private static let down: Vote = .failed(.timedOut)
    private static let quarantined: Vote = .failed(
        .quarantined(Quarantine(.eviction, since: .distantPast, until: .distantFuture), at: .distantPast))

    private static let refusals: [(Refusal, String)] = [
        (refusal(.heldByAnother), "lock 'r' is held by another client"),
        (refusal(.heldByAnother) { $0.ahead = .holder }, "lock 'r' is held by this process"),
        (refusal(.heldByAnother) { $0.isReserved = true }, "has waited longer"),
        (refusal(.heldByAnother) { $0.isSplit = true }, "is contended"),
        (refusal(.heldByAnother) { $0.waitersAhead = 2 }, "waiters ahead: 2"),
        (refusal(.unavailable) { $0.isSplit = true }, "keys of dead clients must expire first"),
        (refusal(.unavailable, [.failed(.overloaded)]), "reduce concurrency"),
        (refusal(.unavailable, [.pending]), "too few nodes confirmed it"),
        (refusal(.unavailable, [down]), "could not acquire lock 'r': the node is unavailable"),
        (refusal(.unavailable, [quarantined, quarantined, .granted]), "2 of 3 nodes are in quarantine"),
        (refusal(.unavailable, [down, quarantined, .granted]), "1 of 3 nodes is unavailable, and 1 is in quarantine"),
    ]

    @Test("An error says what kept the lock from its caller", arguments: refusals)
    func messages(refusal: Refusal, ending: String) {
        #expect(refusal.message(on: "r").hasSuffix(ending))
    }

    @Test(
        "A loss names a restart only if a node has lost data, and the key is gone",
        arguments: [
            (Loss.Reason.taken, false, "or overwritten"), (.taken, true, "restored in time"),
            (.expired, true, "the lease expired"),
        ])
    func losses(reason: Loss.Reason, followsDataLoss: Bool, ending: String) {
        var loss = Loss(reason, validUntil: .distantPast)
        loss.followsDataLoss = followsDataLoss
        let text = loss.error(of: "r", votes: []).description
        #expect(text.hasPrefix("lost lock 'r': ") && text.hasSuffix(ending))
    }
}
