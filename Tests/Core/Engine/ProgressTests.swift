import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct ProgressTests {
    /// A class, because `#expect` cannot mutate a value.
    private final class Watch {
        private var watch = ProgressWatch()

        func countTimer(at now: Instant, nextDeadline: Instant) -> Bool {
            watch.countTimer(at: now, nextDeadline: nextDeadline)
        }
        func wakeTime(for deadline: Instant) -> Instant { watch.wakeTime(for: deadline) }
    }

    private let start = Instant(nanoseconds: 1_000_000_000)

    @Test("An engine that stays due is reported once")
    func reportedOnce() {
        let watch = Watch()
        for _ in 1..<Limits.idleTimers { #expect(!watch.countTimer(at: start, nextDeadline: start)) }
        #expect(watch.wakeTime(for: start) == start, "so far it may be chance")
        #expect(watch.countTimer(at: start, nextDeadline: start))
        for _ in 0..<100 { #expect(!watch.countTimer(at: start, nextDeadline: start)) }
        // It makes progress, then stays due once more.
        _ = watch.countTimer(at: start, nextDeadline: start + .milliseconds(1))
        for _ in 0..<100 { #expect(!watch.countTimer(at: start, nextDeadline: start)) }
    }

    @Test("An engine that makes progress is not delayed")
    func progress() {
        let watch = Watch()
        for _ in 0..<10 * Limits.idleTimers {
            for _ in 1..<Limits.idleTimers { #expect(!watch.countTimer(at: start, nextDeadline: start)) }
            #expect(!watch.countTimer(at: start, nextDeadline: start + Nanoseconds(1)))
            #expect(watch.wakeTime(for: start) == start)
        }
    }

    @Test("The pause for an engine that stays due doubles up to 10 ms")
    func backOff() {
        let watch = Watch()
        for _ in 1..<Limits.idleTimers { _ = watch.countTimer(at: start, nextDeadline: start) }
        var now = start
        for milliseconds: Int64 in [1, 2, 4, 8, 10, 10, 10] {
            _ = watch.countTimer(at: now, nextDeadline: start)
            #expect(watch.wakeTime(for: start) == now + .milliseconds(milliseconds))
            #expect(watch.wakeTime(for: now + .seconds(1)) == now + .seconds(1), "a later deadline is kept")
            now = watch.wakeTime(for: start)
        }
        _ = watch.countTimer(at: now, nextDeadline: now + .seconds(1))
        #expect(watch.wakeTime(for: now) == now, "the engine gets on again")
    }

    @Test("The engine lists a lock as overdue from its deadline on")
    func dueAtDeadline() {
        play { script in
            _ = script.hold()
            script.advance(to: script.engine.sessions.deadline - Nanoseconds(1))
            #expect(script.engineDueParts == [])
            script.pause(for: Nanoseconds(1))
            #expect(script.engineDueParts == ["a lock"])
        }
    }

    @Test("The engine lists overdue nodes and subscriptions")
    func dueNodes() {
        play(nodes: 2) { script in
            script.acquire()
            script.reply(0, .granted)
            script.pause(until: script.nextDeadline)
            #expect(script.engineDueParts == ["node 1"])
        }
        play(nodes: 1) { script in
            script.acquire(wait: .seconds(60))
            script.refuse(0)
            script.pause(until: script.engine.nodes.subscriptionsDeadline(script.policy))
            #expect(script.engineDueParts.contains("a subscription"))
        }
    }
}

extension Script {
    fileprivate var engineDueParts: [String] {
        var copy = engine
        return copy.dueParts(at: now)
    }

}
