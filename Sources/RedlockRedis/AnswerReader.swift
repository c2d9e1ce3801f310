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

    /// Reads a reply, and all that have come after it.
    mutating func read(_ first: Reply, andAllOf reader: ReplyReader, into answers: inout [Answer]) throws(ReplyReader
        .ProtocolError)
    {
        if let answer = try read(first) { answers.append(answer) }
        while let reply = try reader.next() {
            if let answer = try read(reply) { answers.append(answer) }
        }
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
}
