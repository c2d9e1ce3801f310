package import RedlockCore
package import RedlockIO

/// Links to Redis nodes over TCP, TLS or Unix sockets.
package final class RedisLinks: NodeLinks {
    package enum Purpose {
        case locks
        /// Opening a link writes nothing.
        case reading
    }

    private struct Node {
        var address: NodeAddress
        let known: KnownServers
        var links = LinkSet<RedisLink>()
        var listener: NodeConnection?
    }

    private var nodes: [Node]
    private let identity: ClientIdentity
    private let keys: KeySpace
    private let purpose: Purpose
    private let checksRecord: Bool
    private var sendBuffer: SendBuffer
    private var scripts = ScriptCache()
    /// The nodes that do not share the bytes of the send buffer, because their keys have a hash tag.
    private var clusters = NodeSet()
    /// The nodes with bytes that were written past the send buffer.
    private var unflushed = NodeSet()

    /// - Parameter checksRecord: Whether answers pass a ``RecordCheck``.
    package init(
        to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity = .anonymous,
        keys: KeySpace = KeySpace(), for purpose: Purpose = .locks, checksRecord: Bool = false
    ) {
        self.checksRecord = checksRecord
        self.identity = identity
        self.keys = keys
        self.purpose = purpose
        sendBuffer = SendBuffer(label: identity.label, keys: keys)
        nodes = addresses.map { Node(address: $0, known: KnownServers(loop: loop)) }
        for node in nodes.indices where purpose == .locks {
            nodes[node].known.onSwitch = { [unowned self] primary in
                for link in nodes[node].links.all { link.handleSwitch(to: primary) }
            }
        }
    }

    /// Where the open link of a node has led; nil if it leads to the single server of the URL.
    package func location(of node: Int) -> (servers: Servers, keys: KeySpace)? {
        guard let link = nodes[node].links.current, let servers = link.servers, let keys = link.connection?.keys else {
            return nil
        }
        return (servers, keys)
    }

    // MARK: Opening and closing

    package func connect(_ node: Int, id: ConnectionID, _ handler: @escaping (LinkEvent) -> Void) {
        let known = nodes[node].known
        let link = RedisLink(to: nodes[node].address, keys: keys, known: known, for: purpose) {
            [self] server, keys, handler in
            NodeConnection(
                to: signingIn(server, as: node), keys: keys, by: known.connectors, identity: identity,
                checksRecord: checksRecord,
                addressOfMember: { [self] endpoint in
                    nodes[node].address.server(
                        endpoint, hostName: known.members.first { $0.endpoint == endpoint }?.hostName)
                }, onFailedBatch: { [self] in sendBuffer.refusingBatches.insert(node) }, handler: handler)
        }
        nodes[node].links.add(link, as: id)
        link.open { [self] event in
            scripts.observe(event, of: node)
            handler(event)
        }
    }

    package func select(_ node: Int, id: ConnectionID) {
        nodes[node].links.select(id)
        sendBuffer.drop(node)
        scripts.forget(node)
        if nodes[node].links.current?.connection?.keys.isOnCluster == true { clusters.insert(node) }
    }

    package func disconnect(_ node: Int, id: ConnectionID, discardUnsent: Bool) {
        nodes[node].links.remove(id)?.close(discardUnsent: discardUnsent)
    }

    package func use(_ credentials: Secret, at node: Int) {
        nodes[node].address.use(credentials)
        nodes[node].links.current?.connection?.signInAgain(with: credentials)
    }

    /// The address of a server, with the credentials that the node has now.
    private func signingIn(_ server: NodeAddress, as node: Int) -> NodeAddress {
        var server = server
        server.user = nodes[node].address.user
        server.password = nodes[node].address.password
        return server
    }

    /// Subscribes on the server that gets the commands.
    package func listen(_ node: Int, _ handler: @escaping (LinkEvent) -> Void) {
        let commands = nodes[node].links.current?.connection
        let server = signingIn(commands?.address ?? nodes[node].address, as: node)
        let listener = NodeConnection(
            to: server, keys: commands?.keys ?? keys, by: nodes[node].known.connectors, identity: identity,
            isListener: true, handler: handler)
        nodes[node].listener = listener
        listener.open()
    }

    package func stopListening(_ node: Int) {
        nodes[node].listener.take()?.close(discardUnsent: true)
    }

    package func close() {
        for node in nodes.indices {
            nodes[node].links = LinkSet()
            nodes[node].listener = nil
            nodes[node].known.close()
        }
    }

    // MARK: Sending

    package func send(_ command: Command, to targets: NodeSet) {
        let command = scripts.prepare(command, for: targets)
        sendBuffer.add(command, for: targets.subtracting(clusters))
        for node in targets.intersection(clusters) {
            nodes[node].links.current?.connection?.take(command)
            unflushed.insert(node)
        }
    }

    package func subscribe(_ isWanted: Bool, to key: [UInt8], at node: Int) {
        nodes[node].listener?.subscribe(isWanted, to: key)
        unflushed.insert(node)
    }

    package func flush() {
        // A failed write ends the connection, and the engine may then send more commands.
        while !sendBuffer.isEmpty || !unflushed.isEmpty {
            // One check for exclusive access, and not two for each node.
            let nodes = nodes
            let others = exchange(&unflushed, with: NodeSet())
            let written = sendBuffer.handOut { nodes[$0].links.current?.connection?.take($1, of: $2) }
            for node in written.union(others) { nodes[node].links.current?.connection?.flush() }
            for node in others { nodes[node].listener?.flush() }
        }
    }
}
