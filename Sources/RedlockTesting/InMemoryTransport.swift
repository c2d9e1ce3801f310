public import Redlock
internal import RedlockCore
internal import RedlockIO
internal import RedlockNodeModel
internal import RedlockPlatform

/// The transport between one `Redlock` and in-memory nodes. Used only on the client's event loop, except for
/// ``nodesChanged()``.
final class InMemoryTransport: Transport, @unchecked Sendable {
    fileprivate enum Request {
        case shakeHands
        case command(Command, on: ResourceKey)
        case subscribe(Bool, channel: [UInt8])
    }

    fileprivate struct Connection {
        var handler: (ConnectionEvent) -> Void
        /// The server's start count when this connection was opened. A different count means that the server has
        /// restarted.
        let run: Int
        var isOpen = false
        var selectedAs: ConnectionID?
        /// The pending requests, oldest first, each with the time at which its reply is due.
        var requests: [(request: Request, due: Int64)] = []
    }

    private enum Kind: Hashable, Comparable {
        case commands
        case subscriptions
        case dial(number: UInt64)
    }

    private static let cutOffReason = "the network is unreachable"

    private let shared: InMemoryNodes
    let loop: EventLoop
    /// Whether no node is reachable for this client. Safe to use from any thread.
    let isCutOff = Locked(false)
    /// The index of this client's label in `InMemoryNodes.State.labels`.
    private let client: UInt32
    /// The connections to each node, by node index.
    private var connections: [[Kind: Connection]]
    /// Whether any request may be waiting for a simulated delay to pass.
    private var isAnyDelayed = false
    /// Nodes with requests that ``flush()`` has not served yet.
    private var touched = NodeSet()

    init(to nodes: InMemoryNodes, loop: EventLoop, label: String) {
        shared = nodes
        self.loop = loop
        connections = Array(repeating: [:], count: nodes.count)
        client = nodes.state.withLock { $0.number(of: label) }
        nodes.state.withLock { state in
            state.transports.removeAll { $0.transport == nil }
            state.transports.append(InMemoryNodes.WeakTransport(transport: self))
        }
    }

    /// Processes all connections again, because a node has changed. Safe to call from any thread.
    func nodesChanged() {
        loop.perform { [weak self] in self?.serveAll() }
    }

    // MARK: Opening and closing

    func connect(_ node: Int, id: ConnectionID, _ handler: @escaping (ConnectionEvent) -> Void) {
        open(node, kind: .dial(number: id.number), handler)
    }

    func select(_ node: Int, id: ConnectionID) {
        connections[node][.commands] = connections[node].removeValue(forKey: .dial(number: id.number))
        connections[node][.commands]?.selectedAs = id
    }

    func disconnect(_ node: Int, id: ConnectionID, discardUnsent: Bool) {
        connections[node][connections[node][.commands]?.selectedAs == id ? .commands : .dial(number: id.number)] = nil
    }

    func listen(_ node: Int, _ handler: @escaping (ConnectionEvent) -> Void) {
        open(node, kind: .subscriptions, handler)
    }

    func stopListening(_ node: Int) {
        connections[node][.subscriptions] = nil
        unsubscribeAll(node)
    }

    private func open(_ node: Int, kind: Kind, _ handler: @escaping (ConnectionEvent) -> Void) {
        let (isRunning, run, delay) = shared.state.withLock {
            ($0.nodes[node].isRunning, $0.nodes[node].run, $0.nodes[node].delay)
        }
        guard !isCutOff.withLock({ $0 }) else { return handler(.closed(reason: Self.cutOffReason, kind: .unreachable)) }
        guard isRunning else { return handler(.closed(reason: "connection refused", kind: .refused)) }
        var connection = Connection(handler: handler, run: run)
        connection.requests.append((.shakeHands, shared.time.nanoseconds + delay))
        isAnyDelayed = isAnyDelayed || delay > 0
        connections[node][kind] = connection
        touched.insert(node)
    }

    // MARK: Sending

    func send(_ command: Command, to nodes: NodeSet) {
        let key = ResourceKey(bytes: command.key)
        for node in nodes { add(.command(command, on: key), node: node, kind: .commands) }
    }

    func subscribe(_ isWanted: Bool, to key: [UInt8], topic: Channel.Topic, at node: Int) {
        add(.subscribe(isWanted, channel: topic.inMemoryChannel(of: key)), node: node, kind: .subscriptions)
    }

    private func add(_ request: Request, node: Int, kind: Kind) {
        guard connections[node][kind]?.isOpen == true else { return }
        connections[node][kind]?.requests.append((request, .min))
        touched.insert(node)
    }

    func flush() {
        while !touched.isEmpty {
            let nodes = touched
            touched = NodeSet()
            // Execute the commands on all nodes before delivering any reply. Otherwise a test could get its lease from
            // a quorum, and then find the key missing on the other nodes.
            let results = shared.state.withLock { state in
                nodes.map { execute($0, kind: .commands, state: &state) }
            }
            for (node, result) in zip(nodes, results) {
                deliver(result, node: node, kind: .commands)
                serveOthers(node)
            }
        }
    }

    var deadline: Int64? {
        guard isAnyDelayed else { return nil }
        // A hung node needs no timer, because `nodesChanged()` is called when the node resumes.
        let hanging = shared.state.withLock { $0.nodes.map(\.hangs) }
        let waiting = connections.indices.filter { !hanging[$0] }
            .flatMap { connections[$0].values }
            .compactMap { $0.requests.first?.due }.filter { $0 > .min }
        isAnyDelayed = !waiting.isEmpty || hanging.contains(true)
        return waiting.min()
    }

    func handleTimer() { serveAll() }

    func close() {
        for index in connections.indices { connections[index] = [:] }
    }

    // MARK: Serving

    private func serveAll() {
        for node in connections.indices { serve(node) }
    }

    private func serve(_ node: Int) {
        // Serve the command connection first. A new connection may replace it in `serveOthers`, and any undelivered
        // replies would then be lost.
        serve(node, kind: .commands)
        serveOthers(node)
    }

    private func serveOthers(_ node: Int) {
        for kind in connections[node].keys.filter({ $0 != .commands }).sorted() { serve(node, kind: kind) }
    }

    private func serve(_ node: Int, kind: Kind) {
        deliver(shared.state.withLock { execute(node, kind: kind, state: &$0) }, node: node, kind: kind)
    }

    /// The events that a node has produced on one connection, to be delivered to the client.
    private struct Output {
        var isOver = false
        var handshake: Handshake?
        var answers: [Answer] = []
        var pushes: [Push] = []
        var messages: [(Channel.Message, [UInt8], [InMemoryTransport])] = []
        var hasWaiters = false
    }

    /// Executes the requests that are due on one connection. Returns nil if the connection does not exist.
    private func execute(_ node: Int, kind: Kind, state: inout InMemoryNodes.State) -> Output? {
        guard connections[node][kind] != nil else { return nil }
        var output = Output(hasWaiters: !state.waiters.isEmpty)
        output.isOver =
            !state.nodes[node].isRunning || state.nodes[node].run != connections[node][kind]!.run
            || isCutOff.withLock { $0 }
        guard !output.isOver, !state.nodes[node].hangs else { return output }
        // Read the time while holding the state lock, so that the node sees the times of all clients in order.
        // Otherwise the node could conclude that its clock was set back, and invalidate wait queue entries.
        let now = shared.now
        // Move the requests out of the connection and back afterwards, so that the array is not copied.
        var requests: [(request: Request, due: Int64)] = []
        swap(&requests, &connections[node][kind]!.requests)
        var answered = 0
        output.answers.reserveCapacity(requests.count)
        let delay = state.nodes[node].delay
        while answered < requests.count {
            if requests[answered].due == .min, delay > 0 {
                for index in answered..<requests.count where requests[index].due == .min {
                    requests[index].due = now.time + delay
                }
                isAnyDelayed = true
            }
            guard requests[answered].due <= now.time else { break }
            state.changes += 1
            switch requests[answered].request {
            case .shakeHands:
                output.handshake = state.nodes[node].handshake(at: now, index: node, of: shared)
            case .command(let command, _) where [.ask(.identity), .ask(.persistence)].contains(command.operation):
                output.answers.append(
                    .identity(state.nodes[node].handshake(at: now, index: node, of: shared)))
            case .command(let command, let key):
                var published: [(message: Channel.Message, name: [UInt8])] = []
                let answer = state.nodes[node].execute(command, on: key, at: now, client: client) {
                    published.append(($0, $1))
                }
                output.answers.append(command.verb == nil ? state.labelled(answer, key: key, node: node) : answer)
                for (message, name) in published {
                    let listeners =
                        state.nodes[node].subscribers[message.topic.inMemoryChannel(of: name)]?.compactMap(\.transport)
                        ?? []
                    output.messages.append((message, name, listeners))
                }
            case .subscribe(let isWanted, let channel):
                state.nodes[node].subscribe(isWanted, transport: self, to: channel)
                output.pushes.append(isWanted ? .subscribed : .unsubscribed)
            }
            answered += 1
        }
        requests.removeFirst(answered)
        swap(&requests, &connections[node][kind]!.requests)
        return output
    }

    private func deliver(_ output: Output?, node: Int, kind: Kind) {
        guard let output else { return }
        defer { if output.hasWaiters { shared.checkWaiters() } }
        if output.isOver { return end(node, kind: kind) }
        if let handshake = output.handshake { handleHandshake(node, kind: kind, handshake: handshake) }
        if !output.answers.isEmpty { connections[node][kind]?.handler(.answers(output.answers)) }
        if !output.pushes.isEmpty { connections[node][kind]?.handler(.pushes(output.pushes)) }
        for (message, name, listeners) in output.messages {
            for listener in listeners {
                listener.deliver(.message(message, key: name), from: node)
            }
        }
    }

    private func handleHandshake(_ node: Int, kind: Kind, handshake: Handshake) {
        connections[node][kind]?.isOpen = true
        connections[node][kind]?.handler(.connected(handshake))
    }

    private func end(_ node: Int, kind: Kind) {
        guard let connection = connections[node][kind] else { return }
        connections[node][kind] = nil
        if kind == .subscriptions { unsubscribeAll(node) }
        let reason = isCutOff.withLock { $0 } ? Self.cutOffReason : "the node closed the connection"
        connection.handler(.closed(reason: reason, kind: .unreachable))
    }

    /// Delivers a published message. Safe to call from any thread.
    private func deliver(_ push: Push, from node: Int) {
        loop.perform { [weak self] in
            guard let self, let connection = self.connections[node][.subscriptions], connection.isOpen else { return }
            connection.handler(.pushes([push]))
        }
    }

    private func unsubscribeAll(_ node: Int) {
        shared.state.withLock { state in
            for channel in state.nodes[node].subscribers.keys {
                state.nodes[node].subscribe(false, transport: self, to: channel)
            }
        }
    }
}

extension Channel.Topic {
    func inMemoryChannel(of key: [UInt8]) -> [UInt8] { key + [self == .leader ? 1 : 0] }
}

extension InMemoryNodes.State {
    /// Returns the index of a client label, and registers the label if it is new. Keys store this index. Clients with
    /// the same label share one index.
    mutating func number(of label: String) -> UInt32 {
        if let index = labels.firstIndex(of: label) { return UInt32(index) }
        labels.append(label)
        return UInt32(labels.count - 1)
    }

    /// Adds the holder's label to a key report, because a real server stores the label with the owner ID.
    func labelled(_ answer: Answer, key: ResourceKey, node: Int) -> Answer {
        guard case .key(var report) = answer else { return answer }
        let label = labels[nodes[node].client(of: key)]
        switch report.value {
        case .lock(let ownerID, _): report.value = .lock(ownerID, label: label)
        case .sharedHolders(let want, var sharedHolders) where !sharedHolders.isEmpty:
            sharedHolders[sharedHolders.count - 1].label = label
            report.value = .sharedHolders(want, sharedHolders)
        case .sharedHolders, .reserved, .other, nil: break
        }
        return .key(report)
    }
}

extension InMemoryNodes.Node {
    /// Adds or removes a subscriber. Also removes transports that have been deallocated.
    mutating func subscribe(_ isWanted: Bool, transport: InMemoryTransport, to channel: [UInt8]) {
        subscribers[channel]?.removeAll { $0.transport == nil || $0.transport === transport }
        if isWanted { subscribers[channel, default: []].append(InMemoryNodes.WeakTransport(transport: transport)) }
        if subscribers[channel]?.isEmpty == true { subscribers[channel] = nil }
    }
}

extension Redlock {
    /// Creates a client of in-memory nodes, for tests. The client runs the production code and uses the nodes' clock.
    /// The client is connected when the initializer returns, unless the nodes are down or slow. Nothing is written to
    /// standard error.
    ///
    /// - Throws: `RedlockError` with the code `invalidArgument` if a setting is out of range, or with `system` if the
    ///   process cannot open the three file descriptors that the event loop needs.
    public convenience init(
        nodes: InMemoryNodes, configuration: Configuration = Configuration()
    ) throws(RedlockError) {
        var configuration = configuration
        configuration.logsWarnings = false
        let names = nodes.map(\.name)
        try self.init(nodes: names, databases: names, configuration: configuration, time: nodes.time) {
            loop, _ in
            InMemoryTransport(to: nodes, loop: loop, label: configuration.holder.identity.label)
        }
        nodes.adopt(keyPrefix: configuration.keyPrefixBytes)
        // Wait for the initial connections. Otherwise a test that stops a node in its next line would race with them.
        waitForEventLoops()
    }

    /// Creates a client of in-memory nodes, runs `body` with it, and shuts it down, even if `body` throws.
    ///
    /// - Returns: The value that `body` returned.
    /// - Throws: The error that `body` threw, or what the initializer throws.
    public static func withClient<Value>(
        nodes: InMemoryNodes, configuration: Configuration = Configuration(),
        isolation: isolated (any Actor)? = #isolation, _ body: (Redlock) async throws -> Value
    ) async throws -> Value {
        let redlock = try Redlock(nodes: nodes, configuration: configuration)
        return try await redlock.shuttingDown { try await body(redlock) }
    }
}
