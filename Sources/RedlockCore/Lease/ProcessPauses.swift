/// Times at which this process, or the thread that calls the engine, did not run.
///
/// An engine names the instant at which it must be called. If the call comes much later, nothing ran in between: the
/// process was stopped, starved or suspended, or its event loop was blocked. The pause began at that instant or
/// earlier, so the measured length is a lower bound.
struct ProcessPauses: Sendable {
    private struct Pause: Sendable {
        let start: Instant
        let end: Instant

        var length: Nanoseconds { end - start }
    }

    /// Several pauses, added up.
    struct Sum: Hashable, Sendable {
        /// The total length.
        var length: Nanoseconds
        /// The end of the longest pause. Votes from before it say nothing about the time after.
        var end: Instant
    }

    /// Oldest first, at most ``Limits/keptPauses``.
    private var pauses: [Pause] = []
    /// The instant at which the engine must be called.
    private var due = Instant.distantFuture
    private var lastCall = Instant(nanoseconds: 0)

    /// Notes that the engine must be called at this instant or earlier.
    mutating func expectCall(at instant: Instant) { due = instant }

    /// Counts the time before a call of the engine as a pause, if the call is late.
    mutating func detectPause(at now: Instant) {
        let start = max(due, lastCall)
        lastCall = now
        if now - start >= Limits.shortestPause { keep(Pause(start: start, end: now)) }
    }

    private mutating func keep(_ pause: Pause) {
        if pauses.count == Limits.keptPauses { pauses.removeFirst() }
        pauses.append(pause)
    }

    /// The pauses that ended after this instant; nil if their total is shorter than `length`.
    func sum(since instant: Instant, atLeast length: Nanoseconds) -> Sum? {
        let recent = pauses.filter { $0.end > instant }
        let total = recent.map(\.length).reduce(.zero, +)
        guard total >= length, let longest = recent.reversed().max(by: { $0.length < $1.length }) else { return nil }
        return Sum(length: total, end: longest.end)
    }
}

extension Context {
    /// The pauses since this instant, if they explain the end of a validity. The loss margin covers shorter delays.
    func pauseExplainingExpiry(since instant: Instant, ttl: Nanoseconds) -> ProcessPauses.Sum? {
        let margin = min(policy.lossMargin ?? .forever, Rules.retryScale(ttl: ttl) / 10)
        return pauses.sum(since: instant, atLeast: max(Limits.shortestPause, margin))
    }

    /// The length of the pauses since this instant, if they explain why nodes did not answer in time.
    func pauseExplainingTimeouts(since instant: Instant) -> Nanoseconds? {
        pauses.sum(since: instant, atLeast: max(Limits.shortestPause, policy.nodeTimeout))?.length
    }
}
