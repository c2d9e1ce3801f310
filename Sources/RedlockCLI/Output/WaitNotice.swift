import Redlock

/// Decides when to tell the user why the program is still waiting for a lock.
struct WaitNotice: Sendable {
    /// The delay before the user is told that too few nodes are available. This leaves time for a retry, which may show
    /// that the real cause of the wait is another client holding the lock.
    private static let outageNoticeDelay = Duration.milliseconds(400)
    /// The minimum interval between two "waiting" messages that give different causes. A message with the same cause is
    /// repeated only after `repetition`.
    private static let shortestInterval = Duration.seconds(10)
    private static let repetition = Duration.seconds(300)

    private enum Cause: Equatable {
        case holder
        /// Enough nodes are reachable, but some cannot vote because they are in quarantine. The set contains the
        /// reasons.
        case quarantine(Set<String>)
        /// Too few nodes are available. The set contains their errors, such as a wrong password.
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

    /// Records an event, and returns the message to print for it, if any.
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

    /// Returns the message for a long wait; nil if a message was already printed.
    ///
    /// Cron mails any output, and waiting for another holder is normal. So such a wait gets a message only on a
    /// terminal, or if the wait has no time limit.
    ///
    /// - Parameter isWatched: Whether standard error is a terminal.
    mutating func reminder(isWatched: Bool, at now: ContinuousClock.Instant) -> String? {
        printed == nil && (cause != .holder || isWatched || isEndless) ? text(at: now) : nil
    }

    var isBehindHolder: Bool { cause == .holder }

    /// The time until enough nodes have left their quarantine; nil unless a message has named that as the cause.
    var quarantineLeft: Duration? {
        guard let refusal, refusal.kind == .retry, case .quarantine = cause, case .quarantine = printed?.cause else {
            return nil
        }
        return refusal.votes.quarantineLeft
    }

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
        // Report a new quarantine immediately, because it changes how long the user has to wait.
        if case .quarantine = cause { return true }
        return now - printed.at >= Self.shortestInterval
    }

    private mutating func text(at now: ContinuousClock.Instant) -> String {
        printed = (cause, now)
        guard let refusal else { return "too few nodes have responded" }
        return (refusal.reason ?? "") + refusal.votes.failuresText
    }
}
