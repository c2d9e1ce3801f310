internal import RedlockCore

/// The bytes of the commands that are sent at the end of the loop iteration, gathered for each node.
///
/// A command usually goes to all nodes, so nodes share their bytes while they are to get the same commands.
struct SendBuffer {
    /// Nodes that are to get the same bytes.
    private struct Stream {
        var nodes = NodeSet()
        var bytes: [UInt8] = []
        /// What the bytes ask, for the reader of the replies.
        var expected: [AnswerReader.Expectation] = []
        /// The last commands, which are not in ``bytes`` yet.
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
    /// Each node is in at most one stream.
    private var streams: [Stream] = []
    /// Buffers that were handed out, kept for their capacity. There are as many as streams in one loop iteration: at most one
    /// for each node.
    private var spare: [Stream] = []
    /// The nodes that have refused a ``BatchScript``. They never get another: a new connection begins with the releases that are owed, and
    /// a batch script of them that fails would come after the next acquires.
    var refusingBatches = NodeSet()
    /// The nodes whose last command, a question for their clock, is in no stream yet. The engine asks them one by one. That would
    /// split their stream, and each later command of the loop iteration would be formatted for each of them.
    private var askedForClock = NodeSet()

    /// See ``CommandFormatter/init(label:keys:)``.
    init(label: String = "", keys: KeySpace = KeySpace()) {
        formatter = CommandFormatter(label: label, keys: keys)
    }

    var isEmpty: Bool { streams.isEmpty && askedForClock.isEmpty }

    /// Adds a command. It is formatted once for all targets that get the same bytes.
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

    /// Adds a command to the batch scripts of the streams that have only these nodes. Returns the other nodes. So the first command of a
    /// loop iteration is written at once, and a single caller pays nothing for batch scripts.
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

    /// Appends the bytes to the stream of each target. Targets without a stream share a new one.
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

    /// Moves some nodes of a stream to a new one, which begins with a copy of the bytes so far.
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

    /// Drops the bytes for a node. Call it when the node gets a new connection: bytes for the old one must not reach
    /// the new one.
    mutating func drop(_ node: Int) {
        askedForClock.remove(node)
        for index in streams.indices { streams[index].nodes.remove(node) }
        streams.removeAll { $0.nodes.isEmpty }
    }

    /// Passes each node its bytes. Returns the nodes that got some.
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
