import RedlockNodeModel
import Testing

@testable import RedlockCore

@Suite struct ProgressTests {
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

    /// Without a limit the engine never returned from the timer event.
    @Test("A lock that stays due does not block the timers of other locks")
    func otherLocks() {
        play(defect: .staleDeadline) { script in
            script.mayStayDue = true
            let begin = script.now
            script.acquire("stale", autoRenew: true)
            for node in 0..<3 { script.reply(node, .granted) }
            script.pause(for: .seconds(2))
            script.acquire("other", autoRenew: true)
            for node in 0..<3 { script.reply(node, .granted) }
            // The first extension of the stale lease fails, which puts its holder at risk.
            script.pause(until: begin + .milliseconds(3_334))
            script.timer()
            for node in 0..<3 { script.reply(node, .error("LOADING")) }
            #expect(script.risks.count == 1)
            script.pause(until: begin + .milliseconds(5_000))
            script.timer()
            #expect(script.nextDeadline <= script.now, "the rule is broken")
            #expect(script.engineDueParts == ["a lock"])
            // The second extension of the stale lease also fails.
            for node in 0..<3 { script.reply(node, .error("LOADING")) }
            // The other lease is due for its extension, behind the stale one.
            let sent = script.extensions(of: "other")
            #expect(sent == 0)
            script.pause(until: begin + .milliseconds(5_334))
            script.timer()
            #expect(script.extensions(of: "other") == 3)
            script.mayStayDue = false
        }
    }

    @Test("An engine without a due deadline reports no due part")
    func nothingDue() {
        play { script in
            _ = script.hold()
            #expect(script.engineDueParts == [])
        }
    }

    @Test("The pause ends as soon as the engine makes progress")
    func pauseEnds() {
        let watch = Watch()
        for _ in 0..<Limits.idleTimers { _ = watch.countTimer(at: start, nextDeadline: start) }
        #expect(watch.wakeTime(for: start) > start)
        _ = watch.countTimer(at: start, nextDeadline: start + Nanoseconds(1))
        #expect(watch.wakeTime(for: start) == start)
    }

    @Test("A lock is named as due from its deadline on")
    func dueAtDeadline() {
        play { script in
            _ = script.hold()
            script.pause(until: script.nextDeadline - Nanoseconds(1))
            #expect(script.engineDueParts == [])
            script.pause(for: Nanoseconds(1))
            #expect(script.engineDueParts == ["a lock"])
        }
    }

    @Test("Nodes and subscriptions are named when they are due")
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
            script.pause(until: script.engine.nodes.subscriptionsDeadline)
            #expect(script.engineDueParts.contains("a subscription"))
        }
    }
}

extension Script {
    fileprivate var engineDueParts: [String] {
        var copy = engine
        return copy.dueParts(at: now)
    }

    /// How many extensions were sent for this key, to all nodes.
    fileprivate func extensions(of key: String) -> Int {
        (0..<nodeCount).reduce(0) { count, node in
            count
                + sent(node).count {
                    guard case .verb(.extend) = $0.operation else { return false }
                    return $0.key == [UInt8](key.utf8)
                }
        }
    }
}
