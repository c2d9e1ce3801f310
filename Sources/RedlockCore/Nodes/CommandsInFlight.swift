/// The commands that were sent on a node's connection and have no reply yet.
///
/// Replies arrive in the order of the commands. So each reply belongs to the oldest command, and commands need no IDs.
/// A command that times out is called *late*. A late command stays in the queue, because its reply may still arrive.
struct CommandsInFlight: Sendable {
    /// The commands in flight, oldest first. Their deadlines are in ascending order too.
    private var all = Deque<PendingCommand>()
    /// The number of timed-out commands. They come first in ``all``.
    private var timedOut = 0
    /// The number of commands in flight that have timed out, excluding releases.
    private var lateVotes = 0
    private(set) var releases = 0
    private(set) var lastAnswerAt = Instant(nanoseconds: 0)
    /// The round-trip time of the last command that was answered.
    private(set) var lastDelay = Nanoseconds.zero

    /// The time at which the node became *stalled*; nil if it is not stalled. A node stalls when a command times out.
    /// The client then asks it for no new votes until it has answered the timed-out commands.
    ///
    /// The client still sends releases to a stalled node. To let a slow node recover, a timed-out release stalls the
    /// node only if the node has been silent since that release was sent.
    private var stalledSince: Instant?

    var isStalled: Bool { stalledSince != nil }
    var count: Int { all.count }
    var commands: [PendingCommand] { (0..<count).map { all[$0] } }

    /// The estimated start of the node's outage: one node timeout before ``stalledSince``. Nil if that is nil.
    func outageStart(_ policy: Policy) -> Instant? { stalledSince.map { $0 - policy.nodeTimeout } }

    /// Whether the oldest command has timed out.
    var hasLate: Bool { timedOut > 0 }

    /// The send time of the oldest command; the distant future if no command is in flight.
    var waitingSince: Instant { all.isEmpty ? .distantFuture : all[0].sentAt }

    /// The time since which the client has waited without any reply; the distant future if no command is in flight.
    var silentSince: Instant { max(waitingSince, lastAnswerAt) }

    var nextTimeout: Instant { timedOut < all.count ? all[timedOut].deadline : .distantFuture }

    /// The reply delay to tolerate before trying a new connection. The server may just be slow, and connecting would
    /// add to its load.
    func usualDelay(_ policy: Policy) -> Nanoseconds { min(lastDelay, policy.lateReplyTimeout) * 2 }

    /// Whether a release, a job's record or the data-loss marker is being written in the background, with no broadcast
    /// waiting for the reply.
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

    /// Removes and returns the oldest command when a reply arrives; nil if no command is in flight.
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

    /// Marks the next command as timed out, and returns it. Call this at ``nextTimeout``. The command's broadcast no
    /// longer waits for the reply.
    mutating func timeOutNext(at now: Instant) -> PendingCommand {
        let late = all[timedOut]
        all[timedOut].broadcast = nil
        timedOut += 1
        if !late.command.isRelease { lateVotes += 1 }
        if lateVotes > 0 || lastAnswerAt <= late.sentAt { stalledSince = stalledSince ?? now }
        return late
    }

    /// Restarts the timeout of each command that was sent since `start`. `sentAt` is left unchanged, because
    /// ``ClockWatch`` could report a false clock jump if `sentAt` were later than the real send time.
    mutating func restartTimeouts(since start: Instant, at now: Instant, policy: Policy) {
        precondition(start <= now, "the batch's start time is in the future")
        var index = all.count
        while index > timedOut, all[index - 1].sentAt >= start {
            index -= 1
            all[index].deadline = now + policy.nodeTimeout
        }
        // If every command's timeout was restarted, measure the node's silence from now too.
        if index == 0 { lastAnswerAt = now }
    }
}
