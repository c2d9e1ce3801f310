internal import RedlockCore

/// Buffers the encoded commands for each node until the end of the loop iteration.
///
/// A command is usually sent to all nodes, so nodes share one buffer (a *stream*) for as long as they receive the same
/// commands.
struct SendBuffer {
    /// A buffer shared by the nodes that receive the same commands.
    private struct Stream {
        var nodes = NodeSet()
        var bytes: [UInt8] = []
        /// The commands in ``bytes``, which ``AnswerReader`` needs to interpret the replies.
        var expected: [AnswerReader.Expectation] = []
        /// The most recent commands, which are collected for a batch and not yet encoded in ``bytes``.
        var batch = BatchScript()

        mutating func append(_ encoded: [UInt8], operation: Command.Operation) {
            bytes += encoded
            expected.append(AnswerReader.Expectation(operation))
        }

        mutating func endBatch(_ formatter: inout CommandFormatter) {
            guard !batch.commands.isEmpty else { return }
            if BatchScript.lengths.contains(batch.commands.count) {
                bytes += formatter.format(batch)
                expected.append(AnswerReader.Expectation(batch.commands[0].operation, count: batch.commands.count))
            } else {
                for command in batch.commands { append(formatter.format(command), operation: command.operation) }
            }
            batch.removeAll()
        }
    }

    private var formatter: CommandFormatter
    /// The buffers of the current loop iteration. Each node is in at most one stream.
    private var streams: [Stream] = []
    /// Streams that have been flushed, kept to reuse their storage. The array never holds more streams than there are
    /// nodes.
    private var spare: [Stream] = []
    /// The nodes that have rejected a ``BatchScript`` on their current connection.
    var refusingBatches = NodeSet()
    /// The nodes that still need a `TIME` command. The engine requests `TIME` for one node at a time, which would split
    /// the buffer that the nodes share. So the requests are collected here, and added as one command for all these
    /// nodes.
    private var askedForClock = NodeSet()

    /// Creates an empty buffer. The parameters are passed to ``CommandFormatter/init(label:keys:)``.
    init(label: String = "", keys: KeySpace = KeySpace()) {
        formatter = CommandFormatter(label: label, keys: keys)
    }

    var isEmpty: Bool { streams.isEmpty && askedForClock.isEmpty }

    /// Buffers a command. The command is encoded once for all targets that receive the same bytes.
    mutating func add(_ command: Command, for targets: NodeSet) {
        if case .ask(.clock) = command.operation, askedForClock.intersection(targets).isEmpty {
            askedForClock = askedForClock.union(targets)
            return
        }
        addClockQuestions()
        guard let form = BatchScript.Form(command) else { return addAlone(command, for: targets) }
        let unbatched = addToBatches(command, form: form, for: targets.subtracting(refusingBatches))
        addAlone(command, for: unbatched)
        addAlone(command, for: targets.intersection(refusingBatches))
    }

    private mutating func addClockQuestions() {
        guard !askedForClock.isEmpty else { return }
        addAlone(Command(asking: .clock), for: askedForClock)
        askedForClock = NodeSet()
    }

    private mutating func addAlone(_ command: borrowing Command, for targets: NodeSet) {
        if !targets.isEmpty { append(formatter.format(command), operation: command.operation, for: targets) }
    }

    /// Adds a command to the batch of each stream (shared buffer) whose nodes are all in `targets`. Returns the
    /// remaining targets.
    ///
    /// No stream exists yet for the first command of a loop iteration, so that command is never batched. A client that
    /// sends one command at a time therefore pays nothing for batching.
    private mutating func addToBatches(_ command: borrowing Command, form: BatchScript.Form, for targets: NodeSet)
        -> NodeSet
    {
        var others = targets
        for index in streams.indices where streams[index].nodes.subtracting(targets).isEmpty {
            if !streams[index].batch.takes(form) { streams[index].endBatch(&formatter) }
            streams[index].batch.append(copy command, form: form)
            others = others.subtracting(streams[index].nodes)
        }
        return others
    }

    /// Appends the bytes to the stream of each target. Targets without a stream share a new stream.
    private mutating func append(_ encoded: [UInt8], operation: Command.Operation, for targets: NodeSet) {
        var withoutStream = targets
        for index in streams.indices where !streams[index].nodes.intersection(targets).isEmpty {
            streams[index].endBatch(&formatter)
            let untargeted = streams[index].nodes.subtracting(targets)
            if !untargeted.isEmpty { splitOff(untargeted, fromStreamAt: index) }
            streams[index].append(encoded, operation: operation)
            withoutStream = withoutStream.subtracting(streams[index].nodes)
        }
        guard !withoutStream.isEmpty else { return }
        let index = addStream(for: withoutStream)
        streams[index].append(encoded, operation: operation)
    }

    /// Gives `nodes` their own copy of the stream (shared buffer) at `index`.
    private mutating func splitOff(_ nodes: NodeSet, fromStreamAt index: Int) {
        streams[index].nodes = streams[index].nodes.subtracting(nodes)
        let newIndex = addStream(for: nodes)
        streams[newIndex].bytes += streams[index].bytes
        streams[newIndex].expected += streams[index].expected
    }

    /// Adds an empty stream, and returns its index.
    private mutating func addStream(for nodes: NodeSet) -> Int {
        var stream = spare.popLast() ?? Stream()
        stream.nodes = nodes
        stream.bytes.removeAll(keepingCapacity: true)
        stream.expected.removeAll(keepingCapacity: true)
        streams.append(stream)
        return streams.count - 1
    }

    /// Forgets a node's old connection: the commands that were meant for it, and whether it rejected a batch. Call this
    /// when the node gets a new connection.
    mutating func drop(_ node: Int) {
        refusingBatches.remove(node)
        askedForClock.remove(node)
        for index in streams.indices { streams[index].nodes.remove(node) }
        streams.removeAll { $0.nodes.isEmpty }
    }

    /// Calls `take` with the buffered bytes of each node, and empties the buffer. Returns the nodes that had bytes to
    /// send.
    mutating func handOut(_ take: (_ node: Int, _ bytes: [UInt8], [AnswerReader.Expectation]) -> Void) -> NodeSet {
        addClockQuestions()
        for index in streams.indices { streams[index].endBatch(&formatter) }
        var all = NodeSet()
        for stream in streams {
            for node in stream.nodes { take(node, stream.bytes, stream.expected) }
            all = all.union(stream.nodes)
            if stream.bytes.capacity <= Limits.keptBytes { spare.append(stream) }
        }
        streams.removeAll(keepingCapacity: true)
        return all
    }
}
