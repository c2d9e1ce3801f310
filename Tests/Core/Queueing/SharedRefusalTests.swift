import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("Which queued requests an outcome answers", .throttled(.computation))
struct SharedRefusalTests {
    private static let twoPermits = Mode.permit(0, of: 2)
    private static let eightPermits = Mode.permit(0, of: 8)

    /// Lets the only node answer until it has nothing left to do. It grants these kinds of lock, and refuses the
    /// others.
    private func serve(_ script: Script, granting modes: [Mode] = []) {
        while let command = script.unanswered(0).first {
            let isGranted = command.isRelease || modes.map(Want.init).contains(Want(command.mode))
            script.reply(0, isGranted ? .granted : .refused(milliseconds: 60_000, owner: OwnerID(number: 7)))
            script.advance(by: .zero)
        }
    }

    @Test(
        "A refusal does not answer another kind of request, which asks for itself",
        arguments: [
            (Mode.exclusive, Mode.shared), (.exclusive, twoPermits), (twoPermits, eightPermits), (.shared, twoPermits),
        ])
    func otherKind(first: Mode, second: Mode) {
        play(nodes: 1) { script in
            let refused = script.acquire(mode: first)
            let granted = script.acquire(mode: second)
            serve(script, granting: [second])
            #expect(script.refusal(of: refused)?.reason == .heldByAnother && script.isGranted(granted))
        }
    }

    @Test("One attempt for each kind answers all requests without a wait")
    func sameKind() {
        play(nodes: 1) { script in
            let locks = (1...10).flatMap { _ in [Mode.exclusive, .shared].map { script.acquire(mode: $0) } }
            serve(script)
            #expect(locks.allSatisfy { script.refusal(of: $0)?.reason == .heldByAnother })
            #expect(script.asked[0] == 3, "the plain SET is repeated to find the holder")
        }
    }

    @Test("An outage answers every kind of request")
    func outage() {
        play(nodes: 1) { script in
            script.acquire()
            let reader = script.acquire(mode: .shared)
            script.reply(0, .error("OOM"))
            #expect(script.refusal(of: reader)?.reason == .unavailable && script.asked[0] == 1)
        }
    }

    @Test(
        "An outage from before the call answers no request, and one new attempt answers all", arguments: [false, true])
    func oldOutage(hasRecovered: Bool) {
        play(nodes: 1) { script in
            script.acquire(wait: .seconds(60))
            script.acquire(wait: .seconds(60))
            while !script.unanswered(0).isEmpty { script.reply(0, .error("NOREPLICAS")) }
            script.advance(by: .milliseconds(10))
            let before = script.asked[0]
            let late = (1...5).map { _ in script.acquire() }
            #expect(late.allSatisfy { script.refusal(of: $0) == nil })
            script.advance(by: .zero)
            script.reply(0, hasRecovered ? .granted : .error("NOREPLICAS"))
            #expect(
                late.allSatisfy { script.refusal(of: $0)?.reason == (hasRecovered ? .heldByAnother : .unavailable) })
            #expect(script.asked[0] - before == 1)
        }
    }

    @Test("A writer that makes its last attempt keeps no reader out")
    func lastAttempt() {
        play(nodes: 1) { script in
            script.acquire(wait: .milliseconds(100))
            serve(script)
            script.advance(by: .milliseconds(100))
            let reader = script.acquire(mode: .shared)
            serve(script, granting: [.shared])
            #expect(script.isGranted(reader))
        }
    }

    @Test(
        "A grant to a reader refuses the writer behind it, and not the reader behind that",
        arguments: [Mode.shared, eightPermits])
    func grant(mode: Mode) {
        play(nodes: 1) { script in
            let locks = [mode, .exclusive, mode].map { script.acquire(mode: $0) }
            serve(script, granting: [mode])
            #expect(locks.map(script.isGranted) == [true, false, true])
            #expect(script.refusal(of: locks[1])?.ahead == .holder)
        }
    }

    @Test(
        "A waiting writer keeps a reader without a wait out, wherever it is ahead",
        arguments: [nil, Mode.shared, .exclusive])
    func waitingWriter(behind first: Mode?) {
        play(nodes: 1) { script in
            if let first { script.acquire(mode: first) }
            script.acquire(wait: .seconds(60))
            let reader = script.acquire(mode: .shared)
            serve(script, granting: [.shared])
            #expect(script.refusal(of: reader)?.reason == .heldByAnother && script.refusal(of: reader)?.attempts == 0)
        }
    }

    @Test("A waiter that has been refused answers a request that it keeps out at once")
    func atOnce() {
        for (waiter, later) in [
            (Mode.exclusive, Mode.shared), (Self.twoPermits, Self.twoPermits), (Self.eightPermits, Self.twoPermits),
        ] {
            play(nodes: 1) { script in
                script.acquire(wait: .seconds(60), mode: waiter)
                serve(script)
                script.advance(by: .milliseconds(10))
                #expect(script.refusal(of: script.acquire(mode: later))?.reason == .heldByAnother)
            }
        }
    }

    @Test("A writer that waits behind a reader does not keep that reader out")
    func laterWriter() {
        play(nodes: 1) { script in
            script.acquire()
            let reader = script.acquire(mode: .shared)
            script.acquire(wait: .seconds(60))
            serve(script, granting: [.shared])
            #expect(script.isGranted(reader))
        }
    }

    @Test(
        "A refusal from before the call answers no reader, and one new attempt answers all", arguments: [false, true])
    func oldRefusal(isFree: Bool) {
        play(nodes: 1) { script in
            script.acquire(wait: .seconds(60), mode: .shared)
            serve(script)
            script.advance(by: .milliseconds(10))
            let before = script.asked[0]
            let readers = (1...5).map { _ in script.acquire(mode: .shared) }
            script.advance(by: .zero)
            serve(script, granting: isFree ? [.shared] : [])
            #expect(readers.allSatisfy { isFree ? script.isGranted($0) : script.refusal(of: $0) != nil })
            #expect(script.asked[0] - before == (isFree ? 6 : 1))
        }
    }

    @Test("A refusal that was already on its way answers no later request, because the lock may be free by then")
    func refusalInFlight() {
        play(nodes: 1) { script in
            let first = script.acquire(mode: Self.twoPermits)
            script.advance(by: .milliseconds(10))
            script.acquire(mode: Self.twoPermits)
            script.advance(by: .milliseconds(10))
            let later = script.acquire(mode: Self.twoPermits)
            script.refuseAll { _ in .refused(milliseconds: 60_000, owner: OwnerID(number: 7)) }
            serve(script, granting: [Self.twoPermits])
            #expect(script.refusal(of: first)?.reason == .heldByAnother && script.isGranted(later))
        }
    }

    @Test("A reader whose wait ends gets the refusal that an earlier reader got meanwhile")
    func refusalDuringCall() {
        play(nodes: 1) { script in
            script.acquire(wait: .seconds(60), mode: .shared)
            let reader = script.acquire(wait: .milliseconds(100), mode: .shared)
            serve(script)
            script.advance(by: .milliseconds(100))
            #expect(script.refusal(of: reader)?.reason == .heldByAnother && script.asked[0] == 2)
        }
    }

    @Test("A waiter for few permits does not keep out a request that may use more")
    func morePermits() {
        play(nodes: 1) { script in
            script.acquire(wait: .seconds(60), mode: Self.twoPermits)
            serve(script)
            let lock = script.acquire(mode: Self.eightPermits)
            script.advance(by: .zero)
            serve(script, granting: [Self.eightPermits])
            #expect(script.isGranted(lock))
        }
    }

    @Test("Requests without a wait are refused once as many ask as there are permits")
    func allPermitsTaken() {
        play(nodes: 1) { script in
            let locks = (1...5).map { _ in script.acquire(mode: Self.twoPermits) }
            serve(script, granting: [Self.twoPermits])
            #expect(locks.map(script.isGranted) == [true, true, false, false, false])
            #expect(locks.suffix(3).allSatisfy { script.refusal(of: $0)?.reason == .heldByAnother })
        }
    }
}
