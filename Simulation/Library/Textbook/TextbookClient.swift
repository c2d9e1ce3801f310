import RedlockCore

/// Replaces the library's `Engine` in a simulated process, and connects each ``TextbookLock`` to the nodes.
///
/// Like an ordinary Redis client, this client connects to a node when it has a command to send, and closes the
/// connection when a reply times out.
struct TextbookClient {
    private struct Pending {
        let command: Command
        let session: SessionID
        let round: Int
        let deadline: Instant
    }

    private struct NodeState {
        var connection: ConnectionID?
        var isReady = false
        var pending: ArraySlice<Pending> = []
    }

    private let options: SimulationOptions
    private var nodeStates: [NodeState]
    private var locks: [TextbookLock] = []
    /// A counter that generates session IDs and connection IDs.
    private var serial: UInt32 = 0
    private var now = Instant.distantPast
    private var directives: [Directive] = []

    init(nodes: Int, options: SimulationOptions) {
        self.options = options
        nodeStates = Array(repeating: NodeState(), count: nodes)
    }

    var nextDeadline: Instant {
        (locks.map(\.deadline) + nodeStates.compactMap(\.pending.first?.deadline)).reduce(.distantFuture, min)
    }

    mutating func newSession() -> SessionID {
        serial += 1
        return SessionID(generation: serial, index: 0)
    }

    mutating func handle(_ input: Input, at now: Instant, using random: inout any RandomNumberGenerator) -> [Directive]
    {
        self.now = now
        switch input {
        case .start: for node in nodeStates.indices { dial(node) }
        case .acquire(let id, let request):
            locks.append(
                TextbookLock(id, request: request, nodes: nodeStates.count, options: options, seed: random.next()))
            update(id) { $0.wake(at: now) }
        case .extend(let id, _, _): update(id) { $0.extend(at: now) }
        case .release(let id): update(id) { $0.release() }
        case .cancel(let id): update(id) { $0.giveUp(.cancelled) }
        case .connected(let node, let id, _):
            directives.append(.select(node: node, id))
            nodeStates[node].isReady = true
            directives += nodeStates[node].pending.map { .send($0.command, to: node) }
        case .answers(let node, _, let answers):
            for answer in answers { count(answer.vote, for: nodeStates[node].pending.removeFirst()) }
        case .disconnected(let node, _, _, _): close(node)
        case .timer:
            for node in nodeStates.indices where nodeStates[node].pending.first?.deadline ?? .distantFuture <= now {
                close(node)
            }
            for lock in locks where lock.deadline <= now { update(lock.id) { $0.wake(at: now) } }
        case .shutdown: directives.append(.closed)
        default: break
        }
        return exchange(&directives, with: [])
    }

    private mutating func update(_ id: SessionID, by step: (inout TextbookLock) -> [TextbookLock.Action]) {
        guard let index = locks.firstIndex(where: { $0.id == id }) else { return }
        for action in step(&locks[index]) {
            switch action {
            case .tell(let answer): directives.append(.answer(answer))
            case .broadcast(let verb): broadcast(verb, for: locks[index])
            }
        }
        if locks[index].isOver { locks.remove(at: index) }
    }

    private mutating func broadcast(_ verb: Verb, for lock: TextbookLock) {
        var command = Command(.verb(verb), key: lock.request.key, ownerID: lock.value)
        command.scriptMode = .source
        for node in nodeStates.indices {
            if nodeStates[node].connection == nil { dial(node) }
            if nodeStates[node].isReady { directives.append(.send(command, to: node)) }
            let timeout = Nanoseconds(nodeStates[node].isReady ? options.nodeTimeout : options.connectTimeout)
            nodeStates[node].pending.append(
                Pending(command: command, session: lock.id, round: lock.round, deadline: now + timeout))
        }
    }

    private mutating func count(_ vote: Vote, for pending: Pending) {
        update(pending.session) { [now] in $0.count(vote, in: pending.round, at: now) }
    }

    private mutating func dial(_ node: Int) {
        serial += 1
        let connection = ConnectionID(number: UInt64(serial))
        nodeStates[node].connection = connection
        directives.append(.dial(node: node, connection))
    }

    private mutating func close(_ node: Int) {
        let state = exchange(&nodeStates[node], with: NodeState())
        if let connection = state.connection {
            directives.append(.disconnect(node: node, connection, discardUnsent: true))
        }
        for pending in state.pending { count(.failed(.unreachable("")), for: pending) }
    }
}
