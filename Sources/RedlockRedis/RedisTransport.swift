package import RedlockCore
package import RedlockIO

/// The transport for Redis nodes, over TCP, TLS or Unix sockets.
package final class RedisTransport: Transport {
    package enum Purpose {
        case locks
        /// The client only reads, so opening a connection must not write any key.
        case reading
    }

    private struct Node {
        var address: NodeAddress
        let known: KnownServers
        var connections = ConnectionSet<RedisNodeConnection>()
        var listener: RedisServerConnection?
        /// The address order for subscriptions. In a shared order, their dials in progress would look like failures.
        var listenerOrder = AddressOrder()
    }

    private var nodes: [Node]
    private let identity: ClientIdentity
    private let keys: KeySpace
    private let purpose: Purpose
    private let checksMarker: Bool
    private let triesCommands: Bool
    private var sendBuffer: SendBuffer
    private var scripts = ScriptCache()
    /// The nodes that are clusters. Their keys may need a hash tag, so their commands are encoded separately instead of
    /// in the shared send buffer.
    private var clusters = NodeSet()
    /// The nodes with unflushed cluster commands or subscriptions, which bypass the send buffer.
    private var unflushed = NodeSet()

    /// Creates the transport, with one node per address. Does not connect yet.
    ///
    /// - Parameters:
    ///   - checksMarker: Whether to verify answers with a ``MarkerCheck``, which detects `FLUSHALL`.
    ///   - triesCommands: Whether each handshake has a ``CommandTrial``.
    package init(
        to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity = .anonymous,
        keys: KeySpace = KeySpace(), for purpose: Purpose = .locks, checksMarker: Bool = false,
        triesCommands: Bool = false
    ) {
        self.checksMarker = checksMarker
        self.triesCommands = triesCommands
        self.identity = identity
        self.keys = keys
        self.purpose = purpose
        sendBuffer = SendBuffer(label: identity.label, keys: keys)
        nodes = addresses.map { Node(address: $0, known: KnownServers(loop: loop)) }
        for node in nodes.indices where purpose == .locks {
            nodes[node].known.onSwitch = { [unowned self] primary in
                for connection in nodes[node].connections.all { connection.handleSwitch(to: primary) }
            }
        }
    }

    /// Returns the servers and key space that the Sentinel or cluster lookup found for the node's current connection;
    /// nil for a single server.
    package func location(of node: Int) -> (servers: Servers, keys: KeySpace)? {
        guard let connection = nodes[node].connections.current, let servers = connection.servers,
            let keys = connection.serverConnection?.keys
        else {
            return nil
        }
        return (servers, keys)
    }

    // MARK: Opening and closing

    package func connect(_ node: Int, id: ConnectionID, _ handler: @escaping (ConnectionEvent) -> Void) {
        let known = nodes[node].known
        let connection = RedisNodeConnection(to: nodes[node].address, keys: keys, known: known, for: purpose) {
            [self] server, keys, handler in
            RedisServerConnection(
                to: signingIn(server, as: node), keys: keys, by: known.connectors, order: known.addressOrder,
                identity: identity, checksMarker: checksMarker, triesCommands: triesCommands,
                addressOfMember: { [self] endpoint in
                    nodes[node].address.server(
                        endpoint, hostName: known.members.first { $0.endpoint == endpoint }?.hostName)
                }, onFailedBatch: { [self] in sendBuffer.refusingBatches.insert(node) }, handler: handler)
        }
        nodes[node].connections.add(connection, as: id)
        connection.open { [self] event in
            known.addressOrder.observe(event)
            scripts.observe(event, of: node)
            handler(event)
        }
    }

    package func select(_ node: Int, id: ConnectionID) {
        nodes[node].connections.select(id)
        sendBuffer.drop(node)
        scripts.forget(node)
        if nodes[node].connections.current?.serverConnection?.keys.isOnCluster == true { clusters.insert(node) }
    }

    package func disconnect(_ node: Int, id: ConnectionID, discardUnsent: Bool) {
        nodes[node].connections.remove(id)?.close(discardUnsent: discardUnsent)
    }

    package func use(_ credentials: Secret, at node: Int) {
        nodes[node].address.use(credentials)
        nodes[node].connections.current?.serverConnection?.signInAgain(with: credentials)
    }

    /// Returns the server's address with the node's current credentials.
    private func signingIn(_ server: NodeAddress, as node: Int) -> NodeAddress {
        var server = server
        server.user = nodes[node].address.user
        server.password = nodes[node].address.password
        return server
    }

    /// Opens the subscription connection to the same server as the command connection.
    package func listen(_ node: Int, _ handler: @escaping (ConnectionEvent) -> Void) {
        let commands = nodes[node].connections.current?.serverConnection
        let server = signingIn(commands?.address ?? nodes[node].address, as: node)
        let listener = RedisServerConnection(
            to: server, keys: commands?.keys ?? keys, by: nodes[node].known.connectors,
            order: nodes[node].listenerOrder, identity: identity, isListener: true,
            handler: { [self] event in
                nodes[node].listenerOrder.observe(event)
                handler(event)
            })
        nodes[node].listener = listener
        listener.open()
    }

    package func stopListening(_ node: Int) {
        nodes[node].listener.take()?.close(discardUnsent: true)
    }

    package func close() {
        for node in nodes.indices {
            nodes[node].connections = ConnectionSet()
            nodes[node].listener = nil
            nodes[node].known.close()
        }
    }

    // MARK: Sending

    package func send(_ command: Command, to targets: NodeSet) {
        let command = scripts.prepare(command, for: targets)
        sendBuffer.add(command, for: targets.subtracting(clusters))
        for node in targets.intersection(clusters) {
            nodes[node].connections.current?.serverConnection?.take(command)
            unflushed.insert(node)
        }
    }

    package func subscribe(_ isWanted: Bool, to key: [UInt8], topic: Channel.Topic, at node: Int) {
        nodes[node].listener?.subscribe(isWanted, to: key, topic: topic)
        unflushed.insert(node)
    }

    package func flush() {
        // Repeat until nothing is buffered: a failed write closes the connection, and the engine may react by sending
        // more commands.
        while !sendBuffer.isEmpty || !unflushed.isEmpty {
            // Use a local copy of the array for speed: Swift checks for exclusive access each time the property is
            // read, which would be twice per node.
            let nodes = nodes
            let others = exchange(&unflushed, with: NodeSet())
            let written = sendBuffer.handOut { nodes[$0].connections.current?.serverConnection?.take($1, of: $2) }
            for node in written.union(others) { nodes[node].connections.current?.serverConnection?.flush() }
            for node in others { nodes[node].listener?.flush() }
        }
    }
}
