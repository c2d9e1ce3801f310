/// The recent periods in which this process, or the thread that calls the engine, did not run.
///
/// The engine tells the driver when to call it next. If that call comes much later, nothing ran in between: the process
/// was stopped, starved or suspended, or its event loop was blocked. The pause began at the requested time or earlier,
/// so the measured length is a lower bound.
struct ProcessPauses: Sendable {
    private struct Pause: Sendable {
        let start: Instant
        let end: Instant

        var length: Nanoseconds { end - start }
    }

    /// The total of several pauses.
    struct Sum: Hashable, Sendable {
        var length: Nanoseconds
        /// The end of the longest pause.
        var end: Instant
    }

    /// The most recent pauses, oldest first; at most ``Limits/keptPauses``.
    private var pauses: [Pause] = []
    /// The deadline for the driver's next call to the engine.
    private var due = Instant.distantFuture
    private var lastCall = Instant(nanoseconds: 0)

    /// Records the deadline for the next call of the engine.
    mutating func expectCall(at instant: Instant) { due = instant }

    /// Records a pause if this call of the engine comes well after its deadline.
    mutating func detectPause(at now: Instant) {
        let start = max(due, lastCall)
        lastCall = now
        if now - start >= Limits.shortestPause { keep(Pause(start: start, end: now)) }
    }

    private mutating func keep(_ pause: Pause) {
        if pauses.count == Limits.keptPauses { pauses.removeFirst() }
        pauses.append(pause)
    }

    /// Adds up the pauses that ended after `instant`; nil if their total is shorter than `length`.
    func sum(since instant: Instant, atLeast length: Nanoseconds) -> Sum? {
        let recent = pauses.filter { $0.end > instant }
        let total = recent.map(\.length).reduce(.zero, +)
        guard total >= length, let longest = recent.reversed().max(by: { $0.length < $1.length }) else { return nil }
        return Sum(length: total, end: longest.end)
    }
}

extension Context {
    /// Adds up the process pauses since `instant`. Returns nil if the total is too short to explain why a lease
    /// expired: ``Settings/lossMargin`` allows for short pauses.
    func pauseExplainingExpiry(since instant: Instant, ttl: Nanoseconds) -> ProcessPauses.Sum? {
        let margin = min(policy.lossMargin ?? .forever, Rules.retryScale(ttl: ttl) / 10)
        return pauses.sum(since: instant, atLeast: max(Limits.shortestPause, margin))
    }

    /// Adds up the process pauses since `instant`. Returns nil if the total is too short to explain a node timeout.
    func pauseExplainingTimeouts(since instant: Instant) -> Nanoseconds? {
        pauses.sum(since: instant, atLeast: max(Limits.shortestPause, policy.nodeTimeout))?.length
    }
}
