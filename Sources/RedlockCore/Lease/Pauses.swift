/// Times at which this process, or the thread that calls the engine, did not run.
///
/// An engine names the instant at which it must be called. If the call comes much later, nothing ran in between: the
/// process was stopped, starved or suspended, or its event loop was blocked. The pause began at that instant or
/// earlier, so the measured length is a lower bound.
struct Pauses: Sendable {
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
        var sum = Sum(length: .zero, end: instant)
        var longest = Nanoseconds.zero
        for pause in pauses where pause.end > instant {
            sum.length = sum.length + pause.length
            if pause.length >= longest {
                longest = pause.length
                sum.end = pause.end
            }
        }
        return sum.length > .zero && sum.length >= length ? sum : nil
    }
}

// How a pause of this process explains an outcome. Decisions never depend on it.

extension LockMachine {
    /// The pauses since this instant, if they explain the end of a validity. The loss margin covers shorter delays.
    private func longPauses(since instant: Instant, at context: borrowing Context) -> Pauses.Sum? {
        let shortest = max(
            Limits.shortestPause,
            min(context.parameters.lossMargin ?? .forever, Rules.retryScale(ttl: request.ttl) / 10))
        return context.pauses.sum(since: instant, atLeast: shortest)
    }

    /// Their length, if they explain why a node did not answer in time.
    private func pauseOfNodes(since instant: Instant, at context: borrowing Context) -> Nanoseconds? {
        context.pauses.sum(since: instant, atLeast: max(Limits.shortestPause, context.parameters.nodeTimeout))?.length
    }

    func explain(_ loss: inout Loss, at context: borrowing Context) {
        guard let pause = longPauses(since: hold.keys.start, at: context) else { return }
        switch loss.reason {
        case .expired, .notExtended: (loss.votes, loss.pause) = (hold.votes(since: pause.end), pause.length)
        // Answers to commands that were sent before the pause do not depend on it.
        case .taken: loss.pause = hold.lastAskedAt >= pause.end ? pause.length : nil
        case .clockJumped, .keyGone, .notReclaimed, .clockGained, .maximumHold, .shutDown: break
        }
    }

    func explain(_ risk: inout RiskReport, at context: borrowing Context) {
        guard risk.risk == .notExtended, let pause = longPauses(since: hold.keys.start, at: context) else { return }
        (risk.votes, risk.pause) = (hold.votes(since: pause.end), pause.length)
    }

    func explain(_ refusal: inout ExtensionRefusal, at context: borrowing Context) {
        if refusal.reason == .notExtended { refusal.pause = pauseOfNodes(since: hold.lastAskedAt, at: context) }
        guard refusal.reason == .expired || state == .lost(.notExtended),
            let pause = longPauses(since: hold.keys.start, at: context)
        else { return }
        (refusal.votes, refusal.pause) = (hold.votes(since: pause.end), pause.length)
    }

    func explain(_ refusal: inout Refusal, at context: borrowing Context) {
        if refusal.reason == .unavailable { refusal.pause = pauseOfNodes(since: attempt.start, at: context) }
        guard refusal.reason == .expired, let pause = longPauses(since: attempt.start, at: context) else { return }
        if attempt.askedAt < pause.end { refusal.votes = refusal.votes.map { _ in .pending } }
        refusal.pause = pause.length
    }
}
