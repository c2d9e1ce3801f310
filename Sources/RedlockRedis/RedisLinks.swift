package import NodeLinks
package import RedlockCore

/// Links to Redis nodes over TCP, TLS or Unix sockets.
package final class RedisLinks: NodeLinks {
    private struct Node {
        var address: NodeAddress
        let resolver: Resolver
        let listenerResolver: Resolver
        let connector: TLSConnector?
        let listenerConnector: TLSConnector?
        var connection: NodeConnection?
        var listener: NodeConnection?
        var dials: UInt64 = 0
        /// False for good once a connection took no runs. A new connection begins with the releases that are owed, and a run of
        /// them that fails would come after the next acquires.
        var mayRun = true
    }

    private let loop: EventLoop
    private var nodes: [Node]
    private let identity: ClientIdentity
    private let recordKey: [UInt8]
    private var outbox: Outbox
    private var listenerOutbox = Outbox()

    package init(
        to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity = .anonymous, keyPrefix: [UInt8] = []
    ) {
        recordKey = keyPrefix + NodeRecord.name.utf8
        self.loop = loop
        self.identity = identity
        outbox = Outbox(label: identity.label, keyPrefix: keyPrefix)
        nodes = addresses.map {
            Node(
                address: $0, resolver: Resolver($0.endpoint, loop: loop),
                listenerResolver: Resolver($0.endpoint, loop: loop),
                connector: TLSConnector(for: $0),
                listenerConnector: TLSConnector(for: $0))
        }
    }

    // MARK: Opening and closing

    package func connect(_ node: Int, _ handler: @escaping (LinkEvent) -> Void) {
        func use(_ shortcuts: Shortcuts) {
            outbox.use(shortcuts, at: node)
            nodes[node].mayRun = shortcuts.takesRuns
        }
        let connection = NodeConnection(
            to: nodes[node].address, loop: loop, resolver: nodes[node].resolver, connector: nodes[node].connector,
            name: identity.connectionName, recordKey: recordKey, mayRun: nodes[node].mayRun, use: use, handler: handler)
        nodes[node].connection = connection
        outbox.drop(node)
        connection.open(attempt: nodes[node].dials)
        nodes[node].dials += 1
    }

    package func disconnect(_ node: Int, discardUnsent: Bool) {
        nodes[node].connection?.close(discardUnsent: discardUnsent)
        nodes[node].connection = nil
    }

    package func use(_ credentials: Secret, at node: Int) {
        nodes[node].address.use(credentials)
        nodes[node].connection?.signInAgain(as: nodes[node].address)
    }

    package func listen(_ node: Int, _ handler: @escaping (LinkEvent) -> Void) {
        let listener = NodeConnection(
            to: nodes[node].address, loop: loop, resolver: nodes[node].listenerResolver,
            connector: nodes[node].listenerConnector, name: identity.connectionName, recordKey: recordKey,
            isListener: true, handler: handler)
        nodes[node].listener = listener
        listenerOutbox.drop(node)
        listener.open(attempt: nodes[node].dials)
    }

    package func stopListening(_ node: Int) {
        nodes[node].listener?.close(discardUnsent: true)
        nodes[node].listener = nil
    }

    package func close() {
        for node in nodes.indices {
            nodes[node].connection = nil
            nodes[node].listener = nil
        }
    }

    // MARK: Sending

    package func send(_ command: Command, to nodes: NodeSet) {
        outbox.add(command, for: nodes)
    }

    package func subscribe(_ isWanted: Bool, to key: [UInt8], at node: Int) {
        listenerOutbox.add(subscription: isWanted, to: key, for: node)
    }

    package func flush() {
        // A failed write ends the connection, and the engine may then send more commands.
        while !outbox.isEmpty || !listenerOutbox.isEmpty {
            // One check for exclusive access, and not two for each node.
            let nodes = nodes
            let written = outbox.handOut { nodes[$0].connection?.take($1, of: $2) }
            let listenersWritten =
                listenerOutbox.isEmpty ? NodeSet() : listenerOutbox.handOut { nodes[$0].listener?.take($1, of: $2) }
            for node in written { nodes[node].connection?.flush() }
            for node in listenersWritten { nodes[node].listener?.flush() }
        }
    }
}
