package import RedlockCore
package import RedlockIO
internal import RedlockPlatform

/// The transport for nodes that are SQL servers.
package final class SQLTransport: Transport {
    /// The maximum number of subscriptions of one client on one node. The number is limited because the server searches
    /// all subscriptions for each notification. Further waiters find their turn when they renew their queue entries.
    static let subscriptions = 1_000

    private struct Node {
        var server: SQLServer
        var connections = ConnectionSet<SQLNodeConnection>()
        var listener: SQLNodeConnection?
        var commandOrder = AddressOrder()
        /// The address order for subscriptions. In a shared order, their dials in progress would look like failures.
        var listenerOrder = AddressOrder()
        /// The number of subscribed topics of each key. They share the key's channel.
        var topics: [[UInt8]: Int] = [:]
        /// Polls for releases over the `listener` connection, if that connection does not support subscriptions.
        var poller: SQLPoller?
    }

    private let loop: EventLoop
    private let label: String
    private var nodes: [Node]

    /// Creates the transport without opening any connections.
    ///
    /// - Parameter addresses: The addresses of all nodes. Only the SQL nodes are used.
    package init(to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity = .anonymous) {
        self.loop = loop
        label = identity.label
        nodes = addresses.map { Node(server: SQLServer($0, name: identity.connectionName, loop: loop)) }
    }

    /// Loads the client library for a node, blocking until done. Returns an error message, or nil on success.
    package static func prepare(_ address: NodeAddress) -> String? {
        #if PostgreSQL
        if address.store == .postgreSQL { return libpqLibrary.failure }
        #endif
        #if MySQL
        if address.store == .mariaDB { return libmariadbLibrary.failure }
        #endif
        return nil
    }

    // MARK: Opening and closing

    /// Creates a connection that tries the node's addresses in this `order`.
    private func makeConnection(
        to node: Int, order: WritableKeyPath<Node, AddressOrder>, _ handler: @escaping (ConnectionEvent) -> Void
    ) -> SQLNodeConnection {
        SQLNodeConnection(loop: loop) {
            nodes[node].server.connection(loop, order: nodes[node][keyPath: order], $0)
        } handler: { [self] event in
            nodes[node][keyPath: order].observe(event)
            handler(event)
        }
    }

    package func use(_ credentials: Secret, at node: Int) {
        nodes[node].server.address.use(credentials)
    }

    package func connect(_ node: Int, id: ConnectionID, _ handler: @escaping (ConnectionEvent) -> Void) {
        let connection = makeConnection(to: node, order: \.commandOrder, handler)
        connection.observePlace = { [unowned self] in
            nodes[node].poller?.record($1, for: $0, at: loop.time.nanoseconds)
        }
        nodes[node].connections.add(connection, as: id)
        connection.open()
    }

    package func select(_ node: Int, id: ConnectionID) { nodes[node].connections.select(id) }

    package func disconnect(_ node: Int, id: ConnectionID, discardUnsent: Bool) {
        if nodes[node].connections.isCurrent(id) { nodes[node].server.recordDisconnect(at: loop.time.nanoseconds) }
        nodes[node].connections.remove(id)?.close(discardUnsent: discardUnsent)
    }

    package func listen(_ node: Int, _ handler: @escaping (ConnectionEvent) -> Void) {
        let canListen = nodes[node].connections.current?.canListen ?? nodes[node].server.store.capabilities.hasChannels
        let poller = canListen ? nil : SQLPoller(handler: handler)
        let listener = makeConnection(to: node, order: \.listenerOrder) { [time = loop.time] event in
            if let poller { poller.handle(event, at: time.nanoseconds) } else { handler(event.ofListener) }
        }
        nodes[node].listener = listener
        nodes[node].poller = poller
        nodes[node].topics = [:]
        listener.open()
    }

    package func stopListening(_ node: Int) {
        nodes[node].listener?.close(discardUnsent: true)
        nodes[node].listener = nil
        nodes[node].poller = nil
    }

    package func close() {
        for node in nodes.indices {
            nodes[node].connections = ConnectionSet()
            nodes[node].listener = nil
            nodes[node].poller = nil
        }
    }

    // MARK: Sending

    package func send(_ command: Command, to nodes: NodeSet) {
        for node in nodes {
            let server = self.nodes[node].server
            self.nodes[node].connections.current?.take(
                SQLCommandPlan(command, of: server.store.capabilities, label: label))
        }
    }

    package func subscribe(_ isWanted: Bool, to key: [UInt8], topic: Channel.Topic, at node: Int) {
        if let poller = nodes[node].poller { return poller.subscribe(isWanted, to: key, topic: topic) }
        let topics = nodes[node].topics[key, default: 0] + (isWanted ? 1 : -1)
        nodes[node].topics[key] = topics > 0 ? topics : nil
        if !isWanted {
            if topics <= 0 { nodes[node].listener?.take(.subscription(false, to: key)) }
        } else {
            let isSkipped = topics > 1 || nodes[node].topics.count > Self.subscriptions
            nodes[node].listener?.take(isSkipped ? .skippedSubscription : .subscription(true, to: key))
        }
    }

    package func flush() {
        // Repeat, because replies may be delivered synchronously and queue more commands for a node that was already
        // flushed.
        repeat {
            flushEach()
        } while nodes.contains(where: {
            $0.connections.current?.hasWork == true || $0.listener?.hasWork == true || $0.poller?.hasWork == true
        })
    }

    private func flushEach() {
        for node in nodes.indices {
            nodes[node].connections.current?.flush()
            for plan in nodes[node].poller?.questions(at: loop.time.nanoseconds) ?? [] {
                nodes[node].listener?.take(plan)
            }
            nodes[node].listener?.flush()
            nodes[node].poller?.flush()
        }
    }

    /// The time of the next poll for releases, which ``flush()`` sends.
    package var deadline: Int64? { nodes.compactMap { $0.poller?.deadline }.min() }
}
