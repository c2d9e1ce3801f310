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

    var isEmpty: Bool { pauses.isEmpty }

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

extension Requests {
    /// The shortest pause that explains the end of a lease. The loss margin covers shorter delays.
    private func shortestPause(of request: AcquireRequest) -> Nanoseconds {
        max(Limits.shortestPause, min(policy.parameters.lossMargin ?? .forever, request.ttl / 10))
    }

    /// The shortest pause that explains why a node did not answer in time.
    private var shortestPauseOfNode: Nanoseconds { max(Limits.shortestPause, policy.parameters.nodeTimeout) }

    /// The pauses since the round that a lease has its validity from.
    private func pauses(in index: Int) -> Pauses.Sum? {
        guard !pauses.isEmpty, let hold = locks[index].hold?.value else { return nil }
        return pauses.sum(since: hold.guarding.keys.start, atLeast: shortestPause(of: locks[index].request))
    }

    func explain(_ loss: inout Loss, _ index: Int) {
        guard let pause = pauses(in: index), let hold = locks[index].hold?.value else { return }
        switch loss.reason {
        case .expired, .notExtended:
            loss.votes = hold.votes(on: pause.end)
        case .taken:
            // Answers to commands that were sent before the pause do not depend on it.
            guard hold.votesAskedAt >= pause.end else { return }
        case .clockJumped, .keyGone, .clockGained, .maximumHold, .shutDown:
            return
        }
        loss.pause = pause.length
    }

    func explain(_ risk: inout RiskReport, _ index: Int) {
        guard risk.risk == .notExtended, let pause = pauses(in: index), let hold = locks[index].hold?.value else {
            return
        }
        risk.votes = hold.votes(on: pause.end)
        risk.pause = pause.length
    }

    func explain(_ refusal: inout ExtensionRefusal, _ index: Int) {
        switch refusal.reason {
        case .expired, .lost:
            guard refusal.reason == .expired || locks[index].lossReason == .notExtended, let pause = pauses(in: index),
                let hold = locks[index].hold?.value
            else { return }
            refusal.votes = hold.votes(on: pause.end)
            refusal.pause = pause.length
        case .notExtended:
            guard !pauses.isEmpty, let hold = locks[index].hold?.value else { return }
            refusal.pause = pauses.sum(since: hold.votesAskedAt, atLeast: shortestPauseOfNode)?.length
        case .released:
            return
        }
    }

    func explain(_ refusal: inout Refusal, _ index: Int) {
        guard !pauses.isEmpty, let attempt = locks[index].attempt else { return }
        switch refusal.reason {
        case .expired:
            let shortest = shortestPause(of: locks[index].request)
            guard let pause = pauses.sum(since: attempt.start, atLeast: shortest) else { return }
            refusal.votes = attempt.votes(on: pause.end)
            refusal.pause = pause.length
        case .unavailable:
            refusal.pause = pauses.sum(since: attempt.start, atLeast: shortestPauseOfNode)?.length
        case .heldByAnother, .denied, .cancelled, .shutDown, .alreadyDone, .otherPermits:
            return
        }
    }
}
