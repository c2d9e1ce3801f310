import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("A waiter that cannot be woken", .throttled(.computation))
struct PollingTests {
    enum Cause: CaseIterable {
        case denied, broken, notAccepted, notAnswered
    }

    private static let held = Answer.refused(milliseconds: 60_000, owner: OwnerID(number: 7))

    /// Lets time pass while the lock is held. Returns the attempts that node 0 gets meanwhile.
    @discardableResult
    private func attempts(during duration: Nanoseconds, _ script: Script) -> [Command] {
        let before = script.sent(0).count
        let end = script.now + duration
        while script.now < end {
            script.advance(to: min(script.nextDeadline, end))
            while !script.unanswered(0).isEmpty { script.refuseAll { _ in Self.held } }
        }
        return script.sent(0)[before...].filter(\.isAcquire)
    }

    private func beginWaiting(_ script: Script) {
        script.acquire(wait: .seconds(600))
        for _ in 1...3 { script.refuseAll { _ in Self.held } }
    }

    private func deny(_ node: Int, _ script: Script) {
        script.listening(node, confirming: false)
        script.push(node, .refused("NOPERM"))
    }

    private func isPolling(_ attempts: [Command]) -> Bool {
        (5...10).contains(attempts.count) && attempts.allSatisfy { $0.entry?.leavesQueue == true }
    }

    @Test("The waiter leaves the node's queue, and polls at the retry delay", arguments: Cause.allCases)
    func polls(cause: Cause) {
        play(nodes: 1) { script in
            beginWaiting(script)
            #expect(script.lastAcquire?.entry?.leavesQueue == false)
            switch cause {
            case .denied: deny(0, script)
            case .broken:
                script.listening(0)
                for _ in 1...2 { script.refuseAll { _ in Self.held } }
                script.dropSubscriber(0)
            case .notAccepted: script.dropSubscriber(0)
            case .notAnswered: attempts(during: script.policy.connectTimeout, script)
            }
            #expect(isPolling(attempts(during: .seconds(1), script)))
        }
    }

    @Test("Behind readers, the waiter polls from a place in the queue, so that new readers cannot starve it")
    func behindReaders() {
        play(nodes: 1) { script in
            beginWaiting(script)
            deny(0, script)
            for _ in 1...2 {
                script.advance(by: .milliseconds(200))
                script.refuseAll { _ in .refused(milliseconds: 60_000, owner: .anonymous) }
            }
            #expect(script.lastAcquire?.entry?.leavesQueue == false)
            #expect(attempts(during: .milliseconds(600), script).last?.entry?.leavesQueue == true)
        }
    }

    @Test("The waiter takes its old place again once a subscription is confirmed")
    func returns() {
        play(nodes: 1) { script in
            beginWaiting(script)
            let order = script.lastAcquire?.entry?.order
            script.dropSubscriber(0)
            attempts(during: .seconds(1), script)
            script.listening(0)
            #expect(script.lastAcquire?.entry?.leavesQueue == false && script.lastAcquire?.entry?.order == order)
            for _ in 1...2 { script.refuseAll { _ in Self.held } }
            #expect(attempts(during: .milliseconds(999), script).isEmpty)
        }
    }

    @Test("The waiter stays in the queues while every quorum has a node that notifies it", arguments: [2, 3])
    func someNodes(denying: Int) {
        play(nodes: 5) { script in
            beginWaiting(script)
            for node in 0..<denying { deny(node, script) }
            #expect(isPolling(attempts(during: .seconds(1), script)) == (denying == 3))
        }
    }

    @Test("A key that stays about to expire, as under a commit that hangs, is asked for less and less often")
    func hangingCommit() {
        play(nodes: 1, stores: [.postgreSQL]) { script in
            /// Refuses the next attempt, and returns the delay until the one after it, in milliseconds.
            func delay(afterReporting remaining: Int64) -> Int64 {
                let start = script.now
                while !script.unanswered(0).isEmpty {
                    script.refuseAll { _ in .refused(milliseconds: remaining, owner: OwnerID(number: 7)) }
                }
                while script.unanswered(0).isEmpty { script.advance(to: script.nextDeadline) }
                return (script.now - start).millisecondsRoundedUp
            }
            beginWaiting(script)
            script.listening(0)
            _ = delay(afterReporting: 60_000)
            let delays = (1...30).map { _ in delay(afterReporting: 5) }
            #expect(delays.prefix(5) == [7, 10, 20, 40, 80])
            #expect(delays.suffix(10).allSatisfy { (1_000...1_500).contains($0) })
            #expect([20, 5].map(delay) == [22, 7], "a key with time left ends the backoff")
        }
    }

    @Test("A node that denies subscriptions is reported once, and asked again every 30 s on the same connection")
    func askedAgain() {
        play(nodes: 1) { script in
            beginWaiting(script)
            deny(0, script)
            let listener = script.listener(0)
            script.acquire("other", wait: .seconds(600))
            for isGranted in [false, true] {
                attempts(during: .seconds(30) - Nanoseconds(1), script)
                #expect(script.subscriptions(0).isEmpty)
                attempts(during: Nanoseconds(1), script)
                #expect(script.subscriptions(0) == ["resource", "other"] && script.listener(0) == listener)
                if !isGranted { for _ in 1...2 { script.push(0, .refused("NOPERM")) } }
            }
            script.confirm(0)
            #expect(script.lastAcquire?.entry?.leavesQueue == false)
            #expect(script.reports.count { if case .notificationsDenied = $0 { true } else { false } } == 1)
        }
    }

    @Test("One denied name is enough, and a later subscription on that connection is not sent twice")
    func oneNameDenied() {
        play(nodes: 1) { script in
            beginWaiting(script)
            script.acquire("other", wait: .seconds(600))
            for _ in 1...3 { script.refuseAll { _ in Self.held } }
            deny(0, script)
            script.confirm(0)
            #expect(attempts(during: .seconds(1), script).allSatisfy { $0.entry?.leavesQueue == true })
            attempts(during: .seconds(30), script)
            #expect(script.subscriptions(0).sorted() == ["other", "resource"])
        }
    }
}
