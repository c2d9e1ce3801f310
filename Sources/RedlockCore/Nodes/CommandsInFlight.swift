/// The commands that were sent on a node's connection and have no reply yet.
///
/// Replies arrive in the order of the commands. So each reply belongs to the oldest command, and commands need no IDs.
/// A command that times out is called *late*. A late command stays in the queue, because its reply may still arrive.
struct CommandsInFlight: Sendable {
    /// The commands in flight, oldest first. Their deadlines are in ascending order too.
    private var all = Deque<PendingCommand>()
    /// The number of commands at the front of the queue that have timed out.
    private var timedOut = 0
    /// The number of commands in flight that have timed out, excluding releases.
    private var lateVotes = 0
    private(set) var releases = 0
    private(set) var lastAnswerAt = Instant(nanoseconds: 0)
    /// The round-trip time of the last command that was answered.
    private(set) var lastDelay = Nanoseconds.zero

    /// When the node became *stalled*; nil if it is not stalled. A node stalls when a command times out. It is then
    /// asked for no new votes until it has answered the timed-out commands.
    ///
    /// Releases are an exception, because they are sent even to a stalled node, and could keep a slow node stalled
    /// forever. So a timed-out release stalls the node only if the node has been completely silent since the release
    /// was sent.
    private var stalledSince: Instant?

    var isStalled: Bool { stalledSince != nil }
    var count: Int { all.count }
    var commands: [PendingCommand] { (0..<count).map { all[$0] } }

    /// When the node stopped replying in time; nil if it is not stalled. A stall is noticed only when a command times
    /// out, so this is one node timeout before ``stalledSince``.
    func outageStart(_ policy: Policy) -> Instant? { stalledSince.map { $0 - policy.nodeTimeout } }

    /// Whether the oldest command has timed out.
    var hasLate: Bool { timedOut > 0 }

    /// When the oldest command was sent; the distant future if there is none.
    var waitingSince: Instant { all.isEmpty ? .distantFuture : all[0].sentAt }

    /// When the node's current silence began: at the last reply, or when the oldest command was sent, whichever is
    /// later. The distant future if no command is in flight.
    var silentSince: Instant { max(waitingSince, lastAnswerAt) }

    var nextTimeout: Instant { timedOut < all.count ? all[timedOut].deadline : .distantFuture }

    /// The reply delay that is still considered normal for a slow server. The client waits this long before it suspects
    /// a hang and dials again, because a new connection adds to the server's load.
    func usualDelay(_ policy: Policy) -> Nanoseconds { min(lastDelay, policy.lateReplyTimeout) * 2 }

    /// The time at which the connection is considered dead, unless a reply arrives first.
    func silenceDeadline(_ policy: Policy) -> Instant {
        silentSince + policy.silenceTimeout
    }

    /// Whether a background write is in flight, that is, a write whose reply no broadcast waits for. It may be a
    /// release, a job's record, or the data-loss marker.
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
        // If these are the only commands in flight, measure the node's silence from now. They have only just been
        // written to the connection, so the node had nothing to answer before.
        if index == 0 { lastAnswerAt = now }
    }
}
