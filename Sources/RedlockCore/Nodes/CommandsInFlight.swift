/// The commands that were sent on a node's connection, and are not answered.
///
/// Answers come in the order of the commands. So an answer belongs to the oldest command, and commands need no numbers. A command
/// that times out is late, but stays here, because its answer may still come.
struct CommandsInFlight: Sendable {
    /// Oldest first. Their deadlines never fall along the queue.
    private var all = Deque<PendingCommand>()
    /// How many of the oldest have timed out.
    private var timedOut = 0
    /// How many of those are not releases.
    private var lateVotes = 0
    private(set) var releases = 0
    private(set) var lastAnswerAt = Instant(nanoseconds: 0)
    /// How long the last answer took.
    private(set) var lastDelay = Nanoseconds.zero

    /// A stalled node gets no new votes until it has answered the late ones. Releases are always sent, so they stall only a node that is
    /// silent. Otherwise a steady stream of releases would keep a slow node stalled.
    private var stalledSince: Instant?

    var isStalled: Bool { stalledSince != nil }
    var count: Int { all.count }
    var commands: [PendingCommand] { (0..<count).map { all[$0] } }

    /// When a stalled node has stopped answering; nil if it is not stalled.
    func outageStart(_ policy: Policy) -> Instant? { stalledSince.map { $0 - policy.nodeTimeout } }

    /// Whether the oldest command has timed out.
    var hasLate: Bool { timedOut > 0 }

    /// When the oldest command was sent; the distant future if there is none.
    var waitingSince: Instant { all.isEmpty ? .distantFuture : all[0].sentAt }

    /// Since when an answer is due and none has come; the distant future if none is due.
    var silentSince: Instant { max(waitingSince, lastAnswerAt) }

    var nextTimeout: Instant { timedOut < all.count ? all[timedOut].deadline : .distantFuture }

    /// How long a server that is known to be slow may take before it is suspected of hanging. Dials would keep it slow.
    func usualDelay(_ policy: Policy) -> Nanoseconds { min(lastDelay, policy.lateReplyTimeout) * 2 }

    /// When the connection counts as dead.
    func silenceDeadline(_ policy: Policy) -> Instant {
        silentSince + policy.silenceTimeout
    }

    /// Whether a change of the record, or a release that no broadcast waits for, is unanswered.
    func hasUnawaitedWrites(includingLate: Bool) -> Bool {
        let first = includingLate ? 0 : timedOut
        return (first..<all.count).contains { index in
            let isAwaited = all[index].broadcast != nil
            return switch all[index].command.operation {
            case .verb(.release), .write: !isAwaited
            case .replaceMarker: true
            default: false
            }
        }
    }

    mutating func append(_ command: PendingCommand) {
        if command.command.isRelease { releases += 1 }
        all.append(command)
    }

    /// Removes the oldest command, which has been answered; nil if there is none.
    mutating func takeAnswered(at now: Instant) -> PendingCommand? {
        guard let oldest = all.popFirst() else { return nil }
        if oldest.command.isRelease { releases -= 1 }
        if hasLate {
            timedOut -= 1
            if !oldest.command.isRelease { lateVotes -= 1 }
            if lateVotes == 0 { stalledSince = nil }
        }
        lastAnswerAt = now
        lastDelay = now - oldest.sentAt
        return oldest
    }

    /// Returns the command whose ``nextTimeout`` has come. No broadcast waits for it any longer.
    mutating func timeOutNext(at now: Instant) -> PendingCommand {
        let late = all[timedOut]
        all[timedOut].broadcast = nil
        timedOut += 1
        if !late.command.isRelease { lateVotes += 1 }
        if lateVotes > 0 || lastAnswerAt <= late.sentAt { stalledSince = stalledSince ?? now }
        return late
    }

    /// Gives the commands that were sent since `start` the whole node timeout from now. They keep the instant at which
    /// they were sent, because the clock watch needs a lower bound there.
    mutating func restartTimeouts(since start: Instant, at now: Instant, policy: Policy) {
        precondition(start <= now, "the batch's start time is in the future")
        var index = all.count
        while index > timedOut, all[index - 1].sentAt >= start {
            index -= 1
            all[index].deadline = now + policy.nodeTimeout
        }
        // The node had nothing to answer, so it was not silent.
        if index == 0 { lastAnswerAt = now }
    }
}
