internal import NodeLinks
internal import Platform
internal import RedlockCore

/// Checks the loss signals of this process at their deadlines, on a thread that runs no code of the user.
///
/// Extensions do not reach it: it reads the new deadline when the old one comes. Its thread ends if it wakes and finds no
/// signal, so short leases neither start it nor wake it more than once in a ttl.
enum Watchdog {
    private struct State {
        var signals = Agenda<LossSignal>()
        /// When the thread wakes at the latest; nil if there is no thread.
        var wakeTime: Instant?
    }

    private static let state = Locked(State())
    /// Whether the time to wake has become earlier.
    private static let isEarlier = Monitor(false)

    /// If the system refuses the thread, the next call tries again. Until then, only coordinators report losses.
    static func add(_ signal: LossSignal, at deadline: Instant) {
        let wakeTime = state.withLock { state in
            state.signals.add(signal, at: deadline)
            defer { state.wakeTime = min(state.wakeTime ?? deadline, deadline) }
            return state.wakeTime
        }
        if let wakeTime {
            if deadline < wakeTime { isEarlier.update { $0 = true } }
        } else {
            do { try startThread(watch) } catch { state.withLock { $0.wakeTime = nil } }
        }
    }

    static func remove(_ signal: LossSignal) {
        state.withLock { $0.signals.remove(signal) }
    }

    private static var now: Instant { Instant(nanoseconds: BootClock.nanoseconds) }

    @Sendable private static func watch() {
        while let wakeTime = state.withLock({ $0.wakeTime }) {
            let isEarlier = isEarlier.wait(atMost: max((wakeTime - now).count, 0)) { isEarlier -> Bool? in
                defer { isEarlier = false }
                return isEarlier ? true : nil
            }
            if isEarlier == nil, !checkSignals() { return }
        }
    }

    /// Checks the signals that are due. Returns false if none is left; then the thread must end.
    private static func checkSignals() -> Bool {
        let now = now
        while let signal = state.withLock({ $0.signals.take(dueAt: now) }) {
            if let deadline = signal.check(at: now) { state.withLock { $0.signals.add(signal, at: deadline) } }
        }
        return state.withLock { state in
            state.wakeTime = state.signals.nextTime
            return state.wakeTime != nil
        }
    }
}
