internal import RedlockCore

/// Turns the replies of one connection into answers. A reply has a meaning only with its command, so it keeps what was sent.
struct AnswerReader {
    /// What one reply answers.
    struct Expectation {
        /// Nil for the read of the ``MarkerCheck``.
        let operation: Command.Operation?
        /// More than one for a ``BatchScript``.
        let count: Int32

        var isVerb: Bool { if case .verb = operation { true } else { false } }

        init(_ operation: Command.Operation?, count: Int = 1) {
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
    /// Whether no ``BatchScript`` has failed. A proxy may refuse a script whose keys are on several of its servers.
    private(set) var takesBatches = true
    var markerCheck: MarkerCheck?

    /// Expects a read of the record, if a command for a lock has none behind it yet. Returns whether to send it.
    mutating func expectMarkerIfNeeded() -> Bool {
        guard expected.last(where: { $0.isVerb || $0.operation == nil })?.isVerb == true else { return false }
        expected.append(Expectation(nil))
        return true
    }

    /// Adds an answer to the oldest command.
    private mutating func add(_ answer: Answer, to answers: inout [Answer]) {
        guard markerCheck != nil else { return answers.append(answer) }
        markerCheck?.add(answer, needsCheck: expected[oldest].isVerb, to: &answers)
    }

    /// Drops the reply that follows those of all expected commands. False if an earlier one is still to be dropped.
    mutating func skipNextExpected() -> Bool {
        guard answersBeforeSkip < 0 else { return false }
        answersBeforeSkip = expected.count - oldest
        return true
    }

    mutating func expect(_ operations: [Expectation]) {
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
            throw ReplyReader.ProtocolError(description: "the server sent an unexpected reply")
        }
        switch expected[oldest].operation {
        case .verb(let verb) where expected[oldest].count > 1:
            readBatch(reply, of: verb, count: Int(expected[oldest].count), into: &answers)
        case .verb(let verb):
            add(Answer(reply, to: verb), to: &answers)
        case nil: try markerCheck?.compare(reply, passingTo: &answers)
        case .write: add(reply == .ok ? .granted : .failed(NodeError(reply)), to: &answers)
        case .replaceMarker:
            switch reply {
            case .integer(1): add(.granted, to: &answers)
            case .integer(0): add(.refused(), to: &answers)
            default: add(.failed(NodeError(reply)), to: &answers)
            }
        case .ask(let question):
            gathered.append(reply)
            guard gathered.count == question.replies else { return }
            let answer = Answer(gathered, to: question)
            // The engine itself notices a change that a probe shows, before it counts the answers that follow.
            if case .identity = answer {
                try markerCheck?.compare(gathered[ServerInfoReader.markerReply], passingTo: &answers)
            }
            add(answer, to: &answers)
            gathered = []
        }
        oldest += 1
        if answersBeforeSkip > 0 { answersBeforeSkip -= 1 }
        if oldest == expected.count {
            expected.empty()
            oldest = 0
        }
    }

    /// Answers each command of a batch. Commands that the batch did not carry out are resent, and then report their own errors.
    private mutating func readBatch(_ reply: Reply, of verb: Verb, count: Int, into answers: inout [Answer]) {
        guard case .list(let results) = reply, results.count == count else {
            takesBatches = false
            for _ in 0..<count { add(.resendUnbatched(reason: NodeError(reply).text), to: &answers) }
            return
        }
        for result in results {
            // See ``Script/releaseBatch``.
            let hasWaiters = result == .integer(2)
            add(hasWaiters ? .resendUnbatched(reason: "the lock has waiters") : Answer(result, to: verb), to: &answers)
        }
    }
}

extension Answer {
    /// Makes the engine send a command of a ``BatchScript`` again, on its own. No script is unknown: the engine responds to that error
    /// by resending the command with its script's source, and such a command is never batched.
    fileprivate static func resendUnbatched(reason: String) -> Answer { .failed(.unknownScript, reason) }
}
