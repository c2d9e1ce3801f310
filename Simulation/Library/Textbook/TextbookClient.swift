import RedlockCore

/// Takes the place of the library's `Engine` in a simulated process, and connects each ``TextbookLock`` to the nodes.
///
/// Like an ordinary Redis client, it dials a node when it has a command for it, and closes a connection that does not answer in time.
struct TextbookClient {
    private struct Pending {
        let command: Command
        let lock: LockID
        let round: Int
        let deadline: Instant
    }

    private struct Link {
        var connection: ConnectionID?
        var isReady = false
        var pending: ArraySlice<Pending> = []
    }

    private let options: SimulationOptions
    private var links: [Link]
    private var locks: [TextbookLock] = []
    /// Counts the locks and the connections, to name them.
    private var serial: UInt32 = 0
    private var now = Instant.distantPast
    private var directives: [Directive] = []

    init(nodes: Int, options: SimulationOptions) {
        self.options = options
        links = Array(repeating: Link(), count: nodes)
    }

    var nextDeadline: Instant {
        (locks.map(\.deadline) + links.compactMap(\.pending.first?.deadline)).reduce(.distantFuture, min)
    }

    mutating func newLock() -> LockID {
        serial += 1
        return LockID(generation: serial, index: 0)
    }

    mutating func handle(_ input: Input, at now: Instant, using random: inout any RandomNumberGenerator) -> [Directive]
    {
        self.now = now
        switch input {
        case .start: for node in links.indices { dial(node) }
        case .acquire(let id, let request):
            locks.append(TextbookLock(id, request: request, nodes: links.count, options: options, seed: random.next()))
            update(id) { $0.wake(at: now) }
        case .extend(let id, _, _): update(id) { $0.extend(at: now) }
        case .release(let id): update(id) { $0.release() }
        case .cancel(let id): update(id) { $0.giveUp(.cancelled) }
        case .connected(let node, let id, _):
            directives.append(.select(node: node, id))
            links[node].isReady = true
            directives += links[node].pending.map { .send($0.command, to: node) }
        case .answers(let node, _, let answers):
            for answer in answers { count(answer.vote, for: links[node].pending.removeFirst()) }
        case .disconnected(let node, _, _, _): close(node)
        case .timer:
            for node in links.indices where links[node].pending.first?.deadline ?? .distantFuture <= now { close(node) }
            for lock in locks where lock.deadline <= now { update(lock.id) { $0.wake(at: now) } }
        case .shutdown: directives.append(.closed)
        default: break
        }
        return exchange(&directives, with: [])
    }

    private mutating func update(_ id: LockID, by step: (inout TextbookLock) -> [TextbookLock.Action]) {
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
        for node in links.indices {
            if links[node].connection == nil { dial(node) }
            if links[node].isReady { directives.append(.send(command, to: node)) }
            let timeout = Nanoseconds(links[node].isReady ? options.nodeTimeout : options.connectTimeout)
            links[node].pending.append(
                Pending(command: command, lock: lock.id, round: lock.round, deadline: now + timeout))
        }
    }

    private mutating func count(_ vote: Vote, for pending: Pending) {
        update(pending.lock) { [now] in $0.count(vote, in: pending.round, at: now) }
    }

    private mutating func dial(_ node: Int) {
        serial += 1
        let connection = ConnectionID(number: UInt64(serial))
        links[node].connection = connection
        directives.append(.dial(node: node, connection))
    }

    private mutating func close(_ node: Int) {
        let link = exchange(&links[node], with: Link())
        if let connection = link.connection {
            directives.append(.disconnect(node: node, connection, discardUnsent: true))
        }
        for pending in link.pending { count(.failed(.unreachable("")), for: pending) }
    }
}
