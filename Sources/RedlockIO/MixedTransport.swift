#if PostgreSQL || MySQL || Etcd
package import RedlockCore

/// The links to nodes of several stores: each node is served by the links of its store.
package final class MixedTransport: Transport {
    /// The links to the nodes of one store.
    package struct Part {
        let transport: any Transport
        let nodes: NodeSet

        /// - Parameters:
        ///   - links: Know every node of the set by its number in the configuration, and are asked for `nodes` alone.
        ///   - nodes: The nodes of the store.
        package init(_ transport: any Transport, for nodes: NodeSet) {
            self.transport = transport
            self.nodes = nodes
        }
    }

    private let parts: [Part]
    /// The part of each node.
    private let partOfNode: [Int]
    /// Whether something was taken that ``flush()`` has not passed on.
    private var isUnflushed = false

    /// - Parameter parts: Each node from 0 on is in one of them.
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

    package func subscribe(_ isWanted: Bool, to key: [UInt8], at node: Int) {
        isUnflushed = true
        self[node].subscribe(isWanted, to: key, at: node)
    }

    package func flush() {
        // A link that cannot send ends, and the engine may send more to other nodes because of that.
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
