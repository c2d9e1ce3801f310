package import RedlockCore

/// Turns the replies of one connection into answers. A reply has a meaning only with its command, so it keeps what was sent.
package struct AnswerReader {
    /// The commands without an answer, from ``oldest`` on.
    private var expected: [Command.Operation] = []
    private var oldest = 0
    /// The replies so far to the oldest command, if that is a question.
    private var gathered: [Reply] = []
    /// How many answers come before a reply that answers no command; negative if there is no such reply.
    private var answersBeforeSkip = -1
    /// Whether a release may have been sent as a ``DeleteCommand``.
    package var expectsDeletes = false
    private var hasDeleteFailed = false

    package init() {}

    /// Drops the reply that follows those of all expected commands. False if an earlier one is still to be dropped.
    mutating func skipNextExpected() -> Bool {
        guard answersBeforeSkip < 0 else { return false }
        answersBeforeSkip = expected.count - oldest
        return true
    }

    package mutating func expect(_ operations: [Command.Operation]) {
        // Usually all nodes share one array.
        guard !expected.isEmpty else { return expected = operations }
        if oldest > expected.count / 2 {
            expected.removeFirst(oldest)
            oldest = 0
        }
        expected += operations
    }

    /// Reads a reply, and all that have come after it. Returns whether a ``DeleteCommand`` may have failed on this connection.
    mutating func read(_ first: Reply, andAllOf reader: ReplyReader, into answers: inout [Answer]) throws(ReplyReader
        .ProtocolError) -> Bool
    {
        if let answer = try read(first) { answers.append(answer) }
        while let reply = try reader.next() {
            if let answer = try read(reply) { answers.append(answer) }
        }
        return hasDeleteFailed
    }

    /// Returns the answer that the reply completes; nil if more replies belong to it.
    package mutating func read(_ reply: Reply) throws(ReplyReader.ProtocolError) -> Answer? {
        guard answersBeforeSkip != 0 else {
            answersBeforeSkip = -1
            return nil
        }
        guard oldest < expected.count else {
            throw ReplyReader.ProtocolError(description: "it answered what was not asked")
        }
        let answer: Answer
        switch expected[oldest] {
        case .verb(.release(.nothing)) where expectsDeletes:
            answer = readRelease(reply)
        case .verb(let verb):
            answer = Answer(reply, to: verb)
        case .announce:
            answer = if case .integer(0...) = reply { .granted } else { .failed(NodeError(reply)) }
        case .ask(let question):
            gathered.append(reply)
            guard gathered.count == question.replies else { return nil }
            answer = Answer(gathered, to: question)
            gathered = []
        }
        oldest += 1
        if answersBeforeSkip > 0 { answersBeforeSkip -= 1 }
        if oldest == expected.count { (expected, oldest) = ([], 0) }
        return answer
    }

    /// Asks for the script if a release fails. The user may lack the right to the delete command, or a proxy may not know
    /// it, and each has its own words for that. If the cause is another, the script reports it. An error that names a
    /// line of a script is not one of the delete command.
    private mutating func readRelease(_ reply: Reply) -> Answer {
        let answer = Answer(reply, to: .release())
        guard case .failed(let error) = answer, error.kind != .replica, error.kind != .unknownScript,
            !error.text.contains("@user_script")
        else { return answer }
        hasDeleteFailed = true
        return .failed(.unknownScript, error.text)
    }
}
