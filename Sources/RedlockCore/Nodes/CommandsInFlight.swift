/// The commands that were sent on a node's connection, and are not answered.
///
/// Answers come in the order of the commands. So an answer belongs to the oldest command, and commands need no numbers. A command
/// that times out has failed as a vote, but stays here, because its answer may still come.
struct CommandsInFlight: Sendable {
    /// Oldest first. Their deadlines never fall along the queue.
    private(set) var all = Deque<PendingCommand>()
    /// How many of the oldest have timed out.
    private var timedOut = 0
    private var lastAnswerAt = Instant(nanoseconds: 0)
    private(set) var limit: InFlightLimit

    init(limit: InFlightLimit) { self.limit = limit }

    /// A stalled node gets no acquires and renewals until it has answered what timed out.
    var isStalled: Bool { timedOut > 0 }

    var nextTimeout: Instant { timedOut < all.count ? all[timedOut].deadline : .distantFuture }

    /// Whether the connection has worked, and then fallen silent: a command had timed out by this instant, and nothing has been
    /// answered since.
    ///
    /// If even the commands that opened the connection are unanswered, the server is slow. Another connection would only add to its load.
    func hasFallenSilent(by instant: Instant, connectedAt: Instant?) -> Bool {
        isStalled && all[0].sentAt != connectedAt && max(all[0].deadline, lastAnswerAt) <= instant
    }

    /// When the connection counts as dead.
    func silenceDeadline(_ policy: Policy) -> Instant {
        all.isEmpty ? .distantFuture : max(lastAnswerAt, all[0].sentAt) + policy.parameters.silenceTimeout
    }

    /// Whether a change of the record, or a release that no broadcast waits for, is unanswered.
    func hasUnawaitedWrites(includingTimedOut: Bool) -> Bool {
        let first = includingTimedOut ? 0 : timedOut
        return (first..<all.count).contains { index in
            let isAwaited = index >= timedOut && all[index].broadcast != nil
            return switch all[index].command.operation {
            case .verb(.release), .write: !isAwaited
            case .replaceRecord: true
            default: false
            }
        }
    }

    mutating func append(_ command: PendingCommand) { all.append(command) }

    /// Removes the oldest command, which has been answered.
    mutating func takeAnswered(at context: borrowing Context) -> PendingCommand {
        let oldest = all.removeFirst()
        if limit.isUsed(by: all.count + 1) {
            limit.recordAnswer(after: context.now - oldest.sentAt, timeout: context.parameters.nodeTimeout)
        }
        timedOut = max(timedOut - 1, 0)
        lastAnswerAt = context.now
        return oldest
    }

    /// Returns the command whose ``nextTimeout`` has come.
    mutating func timeOutNext() -> PendingCommand {
        if !isStalled { limit.recordStall() }
        timedOut += 1
        return all[timedOut - 1]
    }

    /// Removes all commands, because their connection has ended. The undecided ones are those that had not timed out.
    mutating func removeAll() -> (all: [PendingCommand], undecided: ArraySlice<PendingCommand>) {
        let commands = all.removeAll()
        let undecided = commands.dropFirst(timedOut)
        timedOut = 0
        limit.reset()
        return (commands, undecided)
    }

    /// Gives the commands that were sent since `start` the whole node timeout from now. They keep the instant at which
    /// they were sent, because the clock watch needs a lower bound there.
    mutating func restartTimeouts(since start: Instant, at now: Instant, policy: Policy) {
        precondition(start <= now, "a command is written after its batch")
        var index = all.count
        while index > timedOut, all[index - 1].sentAt >= start {
            index -= 1
            all[index].deadline = now + policy.parameters.nodeTimeout
        }
        // The node had nothing to answer, so it was not silent.
        if index == 0 { lastAnswerAt = now }
    }
}
