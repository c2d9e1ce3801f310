internal import RedlockCore

/// The bytes of the commands that are sent at the end of the turn, gathered for each node.
///
/// A command usually goes to all nodes, so nodes share their bytes while they are to get the same commands.
///
/// It is one struct for speed: Swift checks each use of a class's variable for exclusive access.
struct Outbox {
    /// Nodes that are to get the same bytes.
    private struct Stream {
        var nodes = NodeSet()
        var bytes: [UInt8] = []
        /// What the bytes ask, for the reader of the replies.
        var operations: [Command.Operation] = []
    }

    private var formatter: CommandFormatter
    /// Each node is in at most one stream.
    private var streams: [Stream] = []
    /// Buffers that were handed out, kept for their capacity. There are as many as streams in one turn: at most one
    /// for each node.
    private var spare: [Stream] = []
    /// The nodes that have each ``DeleteCommand``.
    private var deleting = (delifeq: NodeSet(), delex: NodeSet())

    /// - Parameter label: See ``CommandFormatter/init(label:)``.
    init(label: String = "") {
        formatter = CommandFormatter(label: label)
    }

    var isEmpty: Bool { streams.isEmpty }

    /// Adds a command. It is formatted once for all targets that get the same bytes.
    mutating func add(_ command: Command, for targets: NodeSet) {
        let rest = command.isRelease ? addDeletes(for: command, targets) : targets
        if !rest.isEmpty { add(formatter.format(command), command.operation, for: rest) }
    }

    /// Adds a release for the nodes that need no script for it. Returns the others.
    private mutating func addDeletes(for release: Command, _ targets: NodeSet) -> NodeSet {
        guard DeleteCommand.canReplace(release) else { return targets }
        let (delifeq, delex) = (targets.intersection(deleting.delifeq), targets.intersection(deleting.delex))
        if !delifeq.isEmpty { add(formatter.format(release, as: .delifeq), release.operation, for: delifeq) }
        if !delex.isEmpty { add(formatter.format(release, as: .delex), release.operation, for: delex) }
        return targets.subtracting(delifeq).subtracting(delex)
    }

    /// Sets how a node is sent releases from now on; nil for the script.
    mutating func use(_ delete: DeleteCommand?, at node: Int) {
        if delete == .delifeq { deleting.delifeq.insert(node) } else { deleting.delifeq.remove(node) }
        if delete == .delex { deleting.delex.insert(node) } else { deleting.delex.remove(node) }
    }

    mutating func add(subscription isWanted: Bool, to key: [UInt8], for node: Int) {
        add(formatter.format(subscription: isWanted, to: key), nil, for: NodeSet(node))
    }

    private mutating func add(_ words: WireCommand, _ operation: Command.Operation?, for targets: NodeSet) {
        var others = targets
        for index in streams.indices {
            let nodes = streams[index].nodes
            let apart = nodes.subtracting(targets)
            guard apart != nodes else { continue }
            others = others.subtracting(nodes)
            if !apart.isEmpty {
                streams[index].nodes = nodes.subtracting(apart)
                begin(for: apart)
                streams[streams.count - 1].bytes += streams[index].bytes
                streams[streams.count - 1].operations += streams[index].operations
            }
            words.append(to: &streams[index].bytes)
            if let operation { streams[index].operations.append(operation) }
        }
        guard !others.isEmpty else { return }
        begin(for: others)
        words.append(to: &streams[streams.count - 1].bytes)
        if let operation { streams[streams.count - 1].operations.append(operation) }
    }

    private mutating func begin(for nodes: NodeSet) {
        var stream = spare.popLast() ?? Stream()
        stream.nodes = nodes
        // Clear the buffer only now: while a connection still sent its bytes, clearing it would have copied it.
        stream.bytes.removeAll(keepingCapacity: true)
        stream.operations.removeAll(keepingCapacity: true)
        streams.append(stream)
    }

    /// Drops the bytes for a node. Call it when the node gets a new connection: bytes for the old one must not reach
    /// the new one.
    mutating func drop(_ node: Int) {
        for index in streams.indices { streams[index].nodes.remove(node) }
        streams.removeAll { $0.nodes.isEmpty }
    }

    /// Passes each node its bytes. Returns the nodes that got some.
    mutating func handOut(_ take: (_ node: Int, _ bytes: [UInt8], [Command.Operation]) -> Void) -> NodeSet {
        var all = NodeSet()
        for stream in streams {
            for node in stream.nodes { take(node, stream.bytes, stream.operations) }
            all = all.union(stream.nodes)
            if stream.bytes.capacity <= Limits.keptBytes { spare.append(stream) }
        }
        streams.removeAll(keepingCapacity: true)
        return all
    }
}
