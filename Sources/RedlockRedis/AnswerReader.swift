internal import RedlockCore

/// Converts the Redis replies of one connection into answers for the engine. The reader keeps a queue of the commands
/// in flight, because the meaning of a reply depends on its command.
struct AnswerReader {
    /// A command that has been sent and is waiting for its reply.
    struct Expectation {
        /// The command's operation; nil for the reads that ``MarkerCheck`` needs.
        let operation: Command.Operation?
        /// The number of commands that the reply answers: 1, or more for a ``BatchScript``. For the reads of a
        /// ``MarkerCheck``, the number of replies.
        let count: Int32

        var verb: Verb? { if case .verb(let verb) = operation { verb } else { nil } }

        init(_ operation: Command.Operation?, count: Int = 1) {
            self.operation = operation
            self.count = Int32(count)
        }
    }

    /// The commands that have been sent. Entries before the index ``oldest`` are already answered.
    private var expected: [Expectation] = []
    private var oldest = 0
    /// The replies received so far for the oldest pending command. A ``Question`` can consist of several Redis
    /// commands, such as `GET` and `PTTL`, and is answered once all their replies have arrived.
    private var gathered: [Reply] = []
    /// The number of pending commands ahead of an `AUTH` whose reply must be discarded (see ``skipNextExpected()``).
    /// Negative if no such `AUTH` is pending.
    private var answersBeforeSkip = -1
    /// Whether the server accepts batches. False once a ``BatchScript`` has failed, unless the server was rejecting all
    /// writes. For example, a proxy may reject a script whose keys are on different backend servers.
    private(set) var takesBatches = true
    var markerCheck: MarkerCheck?
    var logSync: LogSync?

    /// Records the reads of the ``MarkerCheck`` as pending, if lock commands were sent since the last ones. Returns
    /// how many the caller must now send: none, that of the marker, or that of the evictions too.
    mutating func expectMarkerIfNeeded() -> Int {
        var reads = 0
        for expectation in expected.reversed() {
            guard expectation.operation != nil else { break }
            if let verb = expectation.verb {
                reads = max(reads, markerCheck?.readsEvictions(after: verb) == true ? 2 : 1)
            }
        }
        if reads > 0 { expected.append(Expectation(nil, count: reads)) }
        return reads
    }

    /// Delivers the answer to the oldest pending command. A ``MarkerCheck`` may delay the delivery until it has ruled
    /// out a data loss.
    private mutating func add(_ answer: Answer, to answers: inout [Answer]) {
        guard markerCheck != nil else { return answers.append(answer) }
        markerCheck?.add(answer, of: expected[oldest].verb, to: &answers)
    }

    /// Arranges to discard the reply to the next command that is sent. Returns false if an earlier reply is still
    /// waiting to be discarded.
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

    /// Processes `first`, and then all other replies that `reader` has available.
    mutating func read(_ first: Reply, andAllOf reader: some ReplySource, into answers: inout [Answer])
        throws(ReplyReader
        .ProtocolError)
    {
        try read(first, into: &answers)
        while let reply = try reader.next() { try read(reply, into: &answers) }
    }

    /// Processes one reply and appends the resulting answers. Appends nothing if the command needs more replies.
    mutating func read(_ reply: Reply, into answers: inout [Answer]) throws(ReplyReader.ProtocolError) {
        guard answersBeforeSkip != 0 else { return answersBeforeSkip = -1 }
        guard oldest < expected.count else {
            throw ReplyReader.ProtocolError(description: "the server sent an unexpected reply")
        }
        switch expected[oldest].operation {
        case .verb(let verb) where expected[oldest].count > 1:
            readBatch(reply, into: &answers) {
                // ``Script/releaseBatch`` returns 2 for a lock that it skipped because of waiters.
                $0 == .integer(2) ? .resendUnbatched(reason: "the lock has waiters") : Answer($0, to: verb)
            }
        case .keepPlace where expected[oldest].count > 1: readBatch(reply, into: &answers, Answer.init(place:))
        case .keepPlace:
            let result: Reply = if case .list(let results) = reply, results.count == 1 { results[0] } else { reply }
            add(Answer(place: result), to: &answers)
        case .verb(let verb):
            add(Answer(reply, to: verb), to: &answers)
        case nil where expected[oldest].count == 1:
            try markerCheck?.compare(marker: reply, stats: nil, passingTo: &answers)
        case nil:
            guard let marker = gathered.popLast() else { return gathered.append(reply) }
            try markerCheck?.compare(marker: marker, stats: reply, passingTo: &answers)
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
            var answer = Answer(gathered, to: question)
            if question == .persistence, let logSync { answer = logSync.complete(answer, from: gathered) }
            if case .identity(let handshake) = answer {
                try markerCheck?.compare(probe: gathered, showing: handshake, passingTo: &answers)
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

    /// Appends an answer for each command of a batch. Commands that the batch did not execute are resent individually,
    /// and then report their own errors.
    private mutating func readBatch(_ reply: Reply, into answers: inout [Answer], _ answer: (Reply) -> Answer) {
        let count = Int(expected[oldest].count)
        guard case .list(let results) = reply, results.count == count else {
            if !reply.rejectsAllWrites { takesBatches = false }
            for _ in 0..<count { add(.resendUnbatched(reason: NodeError(reply).text), to: &answers) }
            return
        }
        for result in results { add(answer(result), to: &answers) }
    }
}

extension Answer {
    /// Returns an answer that makes the engine resend a command outside a ``BatchScript``. The error `unknownScript`
    /// has this effect: the engine resends the command with the script's source, and commands with source are never
    /// batched.
    fileprivate static func resendUnbatched(reason: String) -> Answer { .failed(.unknownScript, reason) }
}
