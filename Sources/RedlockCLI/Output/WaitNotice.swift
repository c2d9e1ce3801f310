import Redlock

/// Decides what to print while the program waits for a lock, so that no wait that needs a person is silent.
struct WaitNotice: Sendable {
    /// How long there must be no quorum before a line says so. A quarantined lock may turn out to be held meanwhile.
    private static let outageNoticeDelay = Duration.milliseconds(400)
    /// The least time between two lines with different causes, and with the same cause.
    private static let shortestInterval = Duration.seconds(10)
    private static let repetition = Duration.seconds(300)

    private enum Cause: Equatable {
        case holder
        /// Enough nodes answer, but they are quarantined from voting, for these reasons.
        case quarantine(Set<String>)
        /// With the reasons of the failures, such as a wrong password.
        case outage(Set<String>)

        func isNew(since other: Cause) -> Bool {
            switch (self, other) {
            case (.quarantine(let now), .quarantine(let before)), (.outage(let now), .outage(let before)):
                !now.isSubset(of: before)
            default: self != other
            }
        }
    }

    let isEndless: Bool
    private var refusal: Redlock.Event?
    private var noQuorumSince: ContinuousClock.Instant?
    private var printed: (cause: Cause, at: ContinuousClock.Instant)?

    init(isEndless: Bool) {
        self.isEndless = isEndless
    }

    /// Notes an event, and returns the text to print because of it, if any.
    mutating func line(after event: Redlock.Event, at now: ContinuousClock.Instant) -> String? {
        switch event.kind {
        case .acquired:
            refusal = nil
            noQuorumSince = nil
            printed = nil
        case .refused: refusal = event
        case .retry:
            refusal = event
            noQuorumSince = cause == .holder ? nil : noQuorumSince ?? now
            return isDue(at: now) ? text(at: now) : nil
        default: break
        }
        return nil
    }

    /// The text for a wait that takes long; nil if one was printed already, or if the wait is expected.
    ///
    /// - Parameter isWatched: Whether standard error is a terminal. Otherwise it is normal to wait for a holder, and cron must not
    ///   send a mail about it.
    mutating func reminder(isWatched: Bool, at now: ContinuousClock.Instant) -> String? {
        printed == nil && (cause != .holder || isWatched || isEndless) ? text(at: now) : nil
    }

    var isBehindHolder: Bool { cause == .holder }

    private var quarantinedVotes: [NodeVote] { refusal?.votes.filter { $0.kind == .quarantined } ?? [] }

    private var cause: Cause {
        guard let refusal else { return .outage([]) }
        guard refusal.code != .heldByAnother else { return .holder }
        let answering = refusal.votes.count { [.granted, .heldByAnother, .pending, .quarantined].contains($0.kind) }
        guard quarantinedVotes.isEmpty || answering * 2 <= refusal.votes.count else {
            return .quarantine(Set(quarantinedVotes.compactMap(\.detail)))
        }
        return .outage(
            Set(refusal.votes.filter { [.unreachable, .errorReply].contains($0.kind) }.compactMap(\.detail)))
    }

    private func isDue(at now: ContinuousClock.Instant) -> Bool {
        guard let since = noQuorumSince else { return printed.map { $0.cause != .holder } ?? false }
        guard now - since >= Self.outageNoticeDelay else { return false }
        guard let printed else { return true }
        guard cause.isNew(since: printed.cause) else { return now - printed.at >= Self.repetition }
        // The line about a quarantine says how long the wait will be, so a correction cannot be postponed.
        if case .quarantine = cause { return true }
        return now - printed.at >= Self.shortestInterval
    }

    private mutating func text(at now: ContinuousClock.Instant) -> String {
        printed = (cause, now)
        guard let refusal else { return "too few nodes have responded" }
        return (refusal.reason ?? "") + refusal.votes.failuresText
    }
}
