import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("Waiting for late nodes", .throttled(.computation))
struct LateReplyTests {
    private let lateReplyTimeout = Policy(nodes: 1).lateReplyTimeout

    @Test("The late-reply timeout is six node timeouts, up to 3 s, and never less than one")
    func length() {
        let lengths = [100, 500, 1_500, 10_000].map { Rules.lateReplyTimeout(nodeTimeout: .milliseconds($0)) }
        #expect(lengths == [600, 3_000, 3_000, 10_000].map { .milliseconds($0) })
    }

    @Test("Late grants win an attempt until it has lasted for a quarantine", arguments: [false, true])
    func lateGrants(areInTime: Bool) {
        play { script in
            script.acquire(attempts: 1)
            script.advance(by: script.policy.longestAttempt - Nanoseconds(areInTime ? 1 : 0))
            script.run()
            #expect(script.hasKey(0) == areInTime)
        }
    }

    @Test("Split votes do not wait for a late minority")
    func splitVotes() {
        play { script in
            let lock = script.acquire(wait: .seconds(5))
            script.reply(0, .granted)
            script.refuse(1)
            script.advance(by: script.policy.nodeTimeout)
            #expect(script.machine(of: lock).attempt.number == 2)
        }
    }

    @Test("A slow node gets a renewal once, and its late answer extends the lease from the start, without a warning")
    func lateRenewal() {
        play(nodes: 1) { script in
            let lock = script.hold(ttl: .seconds(30), autoRenew: true)
            let validUntil = script.machine(of: lock).lease.validUntil
            script.advance(by: .milliseconds(6_900))
            #expect(script.unanswered(0).count == 1)
            script.reply(0, .granted)
            #expect(script.machine(of: lock).lease.validUntil == validUntil + .seconds(5))
            #expect(!script.reports.contains { if case .notExtended = $0 { true } else { false } })
        }
    }

    @Test("A renewal that waits for a late node asks a failed node again")
    func retryBesideLateNode() {
        play { script in
            let lock = script.hold(ttl: .seconds(30), autoRenew: true)
            let validUntil = script.machine(of: lock).lease.validUntil
            script.advance(by: .seconds(5))
            script.reply(0, .granted)
            script.reply(1, .failed(.other, "BUSY"))
            script.advance(by: .milliseconds(750))
            script.reply(1, .granted)
            #expect(script.machine(of: lock).lease.validUntil == validUntil + .seconds(5))
            #expect(script.unanswered(0).isEmpty, "no further renewal follows")
        }
    }

    @Test("An extension and an admin request wait until a stalled node has caught up")
    func queuedBehindStall() {
        play(nodes: 1) { script in
            let lock = script.acquire()
            script.run()
            _ = script.adminRequest(.trialWrite)
            script.advance(by: .seconds(1))
            let caller = script.extend(lock)
            let request = script.adminRequest(.trialWrite)
            #expect(script.unanswered(0).count == 1)
            script.run()
            #expect(script.told.last == .extended(lock, until: script.machine(of: lock).lease.validUntil, [caller]))
            #expect(script.answers(request)?[0].isSuccess == true)
            #expect(!script.reports.contains { if case .vote(_, _, .pending) = $0 { true } else { false } })
        }
    }

    @Test("A slow node is reported once, and is healthy until it has been silent for the late-reply timeout")
    func health() {
        play(nodes: 1) { script in
            for _ in 0..<5 {
                _ = script.adminRequest(.trialWrite)
                script.advance(by: .milliseconds(750))
                #expect(script.engine.health(at: script.now).hasQuorum)
                script.run()
            }
            #expect(script.reports.count { if case .stalled = $0 { true } else { false } } == 1)
            _ = script.adminRequest(.trialWrite)
            script.advance(by: lateReplyTimeout)
            #expect(!script.engine.health(at: script.now).hasQuorum)
        }
    }

    @Test("Slow answers halve the in-flight limit once per round trip, down to 4, and timely ones raise it slowly")
    func inFlightLimit() {
        let policy = Policy(nodes: 1)
        var limit = InFlightLimit()
        func size(sentAt: Int64, answeredAt: Int64, inFlight: Int) -> Int {
            let origin = Instant(nanoseconds: 0)
            let context = Context(now: origin + .milliseconds(answeredAt), policy: policy)
            limit.recordAnswer(sentAt: origin + .milliseconds(sentAt), inFlight: inFlight, at: context)
            return limit.size
        }
        #expect(size(sentAt: 0, answeredAt: 2_000, inFlight: 21) == 64)
        #expect(size(sentAt: 0, answeredAt: 2_001, inFlight: 20) == 10)
        #expect(size(sentAt: 0, answeredAt: 2_500, inFlight: 10) == 10)
        #expect(size(sentAt: 2_500, answeredAt: 5_000, inFlight: 2) == 4)
        let rising = (1...9).map { _ in size(sentAt: 5_000, answeredAt: 7_000, inFlight: 1) }
        #expect(rising == [4, 4, 4, 5, 5, 5, 5, 5, 6])
    }

    @Test("An attempt that never left the client is not released on the node")
    func unsentAttempt() {
        QuarantineTests.play { script in
            script.run(for: .seconds(10))
            script.cancel(script.acquire())
            script.run()
            #expect(!script.sent(0).contains { $0.isAcquire || $0.isRelease })
        }
    }

    @Test("Only a waiter that gives up its place counts as leaving the queue")
    func leavingEntry() {
        let order = WaitQueue.Order(arrival: .seconds(1))
        #expect(WaitQueue.Entry(order: order).leavesQueue)
        #expect(!WaitQueue.Entry().leavesQueue)
        #expect(!WaitQueue.Entry(order: order, milliseconds: 1).leavesQueue)
    }

    @Test(
        "A retried write of a job's record waits for a late answer beyond the late-reply timeout",
        arguments: [false, true])
    func lateRecord(waitsForLateReplies: Bool) {
        play(nodes: 1) { script in
            var request = AdminRequest.trialWrite
            request.waitsForLateReplies = waitsForLateReplies
            let id = script.adminRequest(request)
            script.advance(by: lateReplyTimeout + .seconds(1))
            script.reply(0, .granted)
            #expect(script.answers(id)?.map(\.isSuccess) == [waitsForLateReplies])
        }
    }
}
