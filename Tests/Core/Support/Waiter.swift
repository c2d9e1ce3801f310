import Testing

@testable import RedlockCore

/// Plays a script with a waiter that five nodes refused. It is subscribed to some of them, and has asked once more
/// since. The holder's keys live for another minute, so only the script makes the waiter try again before that.
func playWaiter(
    fallback: Nanoseconds = .seconds(3_000), wait: Nanoseconds = .seconds(100_000), attempts: Int? = nil,
    wallClock: Int64? = nil, listening: Range<Int> = 0..<5, _ body: (Script, SessionID) throws -> Void
) rethrows {
    try play(nodes: 5) {
        $0.fallbackDelay = fallback
        $0.retryDelay = .seconds(1_000)
    } script: { script in
        let id = script.acquire(wait: wait, attempts: attempts, wallClock: wallClock)
        for _ in 1...3 { script.refuseAll() }
        for node in listening { script.listening(node) }
        for _ in 1...4 { script.refuseAll() }
        try body(script, id)
    }
}

extension Script {
    /// Answers all commands as nodes do that refuse every acquire with this answer.
    func refuseAll(_ answer: (_ node: Int) -> Answer = { _ in .refused(milliseconds: 60_000) }) {
        // Only what has been sent so far, because a refusal may cause the next attempt.
        let counts = (0..<nodeCount).map { unanswered($0).count }
        for node in 0..<nodeCount {
            for command in unanswered(node).prefix(counts[node]) {
                reply(node, command.isAcquire ? answer(node) : execute(command, on: node))
            }
        }
    }

    /// The last acquire that node 0 was sent.
    var lastAcquire: Command? { sent(0).last(where: \.isAcquire) }

    /// How often each node was asked for a lock.
    var asked: [Int] {
        (0..<nodeCount).map { node in sent(node).count(where: \.setsKey) }
    }

    func isGranted(_ id: SessionID) -> Bool {
        told.contains { if case .granted(id, _) = $0 { true } else { false } }
    }

    /// How many reports are of this case, such as `vote`.
    func reportCount(_ name: String) -> Int { reports.count { "\($0)".prefix { $0 != "(" } == name } }

    /// The refusal of the last attempt, final or not.
    var lastRefusal: Refusal? {
        for case .refused(_, let refusal, _, _) in reports.reversed() { return refusal }
        return nil
    }

    /// The refusal that the caller got; nil if it was not refused.
    func refusal(of id: SessionID) -> Refusal? {
        for case .refused(id, let refusal) in told { return refusal }
        return nil
    }
}
