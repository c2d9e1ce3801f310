internal import RedlockCore

/// Turns the replies of one connection into answers. A reply has a meaning only with its command, so it keeps what was sent.
struct AnswerReader {
    /// What one reply answers.
    struct Expectation {
        let operation: Command.Operation
        /// More than one for a ``Run``.
        let count: Int32

        init(_ operation: Command.Operation, count: Int = 1) {
            self.operation = operation
            self.count = Int32(count)
        }
    }

    /// The commands without an answer, from ``oldest`` on.
    private var expected: [Expectation] = []
    private var oldest = 0
    /// The replies so far to the oldest command, if that is a question.
    private var gathered: [Reply] = []
    /// How many answers come before a reply that answers no command; negative if there is no such reply.
    private var answersBeforeSkip = -1
    /// Whether a release may have been sent as a ``DeleteCommand``.
    private let expectsDeletes: Bool
    /// Those that have not failed.
    private(set) var shortcuts: Shortcuts

    init(_ shortcuts: Shortcuts = Shortcuts()) {
        self.shortcuts = shortcuts
        expectsDeletes = shortcuts.delete != nil
    }

    /// Drops the reply that follows those of all expected commands. False if an earlier one is still to be dropped.
    mutating func skipNextExpected() -> Bool {
        guard answersBeforeSkip < 0 else { return false }
        answersBeforeSkip = expected.count - oldest
        return true
    }

    mutating func expect(_ operations: [Expectation]) {
        // Usually all nodes share one array.
        guard !expected.isEmpty else { return expected = operations }
        if oldest > expected.count / 2 {
            expected.removeFirst(oldest)
            oldest = 0
        }
        expected += operations
    }

    /// Reads a reply, and all that have come after it.
    mutating func read(_ first: Reply, andAllOf reader: some ReplySource, into answers: inout [Answer])
        throws(ReplyReader
        .ProtocolError)
    {
        try read(first, into: &answers)
        while let reply = try reader.next() { try read(reply, into: &answers) }
    }

    /// Appends the answers that the reply completes; none if more replies belong to the command.
    mutating func read(_ reply: Reply, into answers: inout [Answer]) throws(ReplyReader.ProtocolError) {
        guard answersBeforeSkip != 0 else { return answersBeforeSkip = -1 }
        guard oldest < expected.count else {
            throw ReplyReader.ProtocolError(description: "it answered what was not asked")
        }
        switch expected[oldest].operation {
        case .verb(let verb) where expected[oldest].count > 1:
            readRun(reply, of: verb, count: Int(expected[oldest].count), into: &answers)
        case .verb(.release(.nothing)) where expectsDeletes:
            answers.append(readRelease(reply))
        case .verb(let verb):
            answers.append(Answer(reply, to: verb))
        case .announce:
            if case .integer(0...) = reply {
                answers.append(.granted)
            } else {
                answers.append(.failed(NodeError(reply)))
            }
        case .replaceRecord:
            answers.append(
                reply == .integer(1) ? .granted : reply == .integer(0) ? .refused() : .failed(NodeError(reply)))
        case .ask(let question):
            gathered.append(reply)
            guard gathered.count == question.replies else { return }
            answers.append(Answer(gathered, to: question))
            gathered = []
        }
        oldest += 1
        if answersBeforeSkip > 0 { answersBeforeSkip -= 1 }
        if oldest == expected.count { (expected, oldest) = ([], 0) }
    }

    /// Asks for the plain script of each command that the run has not done. If there is an error, that script reports it.
    private mutating func readRun(_ reply: Reply, of verb: Verb, count: Int, into answers: inout [Answer]) {
        let isSplit = Run.split(reply, count: count) { reply in
            answers.append(reply.map { Answer($0, to: verb) } ?? .failed(.unknownScript, "the resource has a line"))
        }
        guard !isSplit else { return }
        shortcuts.takesRuns = false
        answers += repeatElement(.failed(.unknownScript, NodeError(reply).text), count: count)
    }

    /// Asks for the script if a release fails. The user may lack the right to the delete command, or a proxy may not know
    /// it, and each has its own words for that. If the cause is another, the script reports it. An error that names a
    /// line of a script is not one of the delete command.
    private mutating func readRelease(_ reply: Reply) -> Answer {
        let answer = Answer(reply, to: .release())
        guard case .failed(let error) = answer, error.kind != .replica, error.kind != .unknownScript,
            !error.text.contains("@user_script")
        else { return answer }
        shortcuts.delete = nil
        return .failed(.unknownScript, error.text)
    }
}
