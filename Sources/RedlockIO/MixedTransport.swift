#if PostgreSQL || MySQL || Etcd
package import RedlockCore

/// A transport for nodes of different stores, such as Redis and etcd. Forwards each call to the transport of the node's
/// store.
package final class MixedTransport: Transport {
    /// The transport of one store, and the nodes that use it.
    package struct Part {
        let transport: any Transport
        let nodes: NodeSet

        /// Pairs a store's transport with the nodes that it serves.
        ///
        /// - Parameters:
        ///   - transport: The store's transport. It is called only for `nodes`, and each node keeps its index in the
        ///     full configuration.
        ///   - nodes: The nodes of the store.
        package init(_ transport: any Transport, for nodes: NodeSet) {
            self.transport = transport
            self.nodes = nodes
        }
    }

    private let parts: [Part]
    /// For each node, the index of its entry in `parts`.
    private let partOfNode: [Int]
    /// Whether a command or subscription has been buffered since the last ``flush()``.
    private var isUnflushed = false

    /// Combines the transports of several stores into one.
    ///
    /// - Parameter parts: The transports of all stores. Every node, numbered from 0, must be in exactly one part.
    package init(_ parts: [Part]) {
        self.parts = parts
        partOfNode = (0..<parts.reduce(0) { $0 + $1.nodes.count }).map { node in
            parts.firstIndex { $0.nodes.contains(node) }!
        }
    }

    private subscript(node: Int) -> any Transport { parts[partOfNode[node]].transport }

    package func connect(_ node: Int, id: ConnectionID, _ handler: @escaping (ConnectionEvent) -> Void) {
        self[node].connect(node, id: id, handler)
    }

    package func select(_ node: Int, id: ConnectionID) { self[node].select(node, id: id) }

    package func disconnect(_ node: Int, id: ConnectionID, discardUnsent: Bool) {
        self[node].disconnect(node, id: id, discardUnsent: discardUnsent)
    }

    package func use(_ credentials: Secret, at node: Int) { self[node].use(credentials, at: node) }

    package func listen(_ node: Int, _ handler: @escaping (ConnectionEvent) -> Void) {
        self[node].listen(node, handler)
    }

    package func stopListening(_ node: Int) { self[node].stopListening(node) }

    package func send(_ command: Command, to nodes: NodeSet) {
        isUnflushed = true
        for part in parts {
            let targets = nodes.intersection(part.nodes)
            if !targets.isEmpty { part.transport.send(command, to: targets) }
        }
    }

    package func subscribe(_ isWanted: Bool, to key: [UInt8], topic: Channel.Topic, at node: Int) {
        isUnflushed = true
        self[node].subscribe(isWanted, to: key, topic: topic, at: node)
    }

    package func flush() {
        // Repeat until nothing is buffered: a failed write closes its connection, and the engine may react by sending
        // more commands to other nodes.
        repeat {
            isUnflushed = false
            for part in parts { part.transport.flush() }
        } while isUnflushed
    }

    package var deadline: Int64? { parts.compactMap(\.transport.deadline).min() }

    package func handleTimer() {
        for part in parts { part.transport.handleTimer() }
    }

    package func close() {
        for part in parts { part.transport.close() }
    }
}
#endif
