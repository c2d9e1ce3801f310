#if Etcd
package import RedlockCore
package import NodeLinks

/// The links to nodes that are etcd clusters.
package final class EtcdLinks: NodeLinks {
    private struct Node {
        let address: NodeAddress
        var link: EtcdLink?
        var listener: EtcdListener?
        /// The data that the last link met.
        var identity: EtcdIdentity?
    }

    private let loop: EventLoop
    private let label: String
    private let client: HTTPClient
    private var nodes: [Node]
    /// Whether something was taken that ``flush()`` has not passed on.
    private var isUnflushed = false

    /// - Parameter addresses: Those of other stores are never used.
    package init(to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity = .anonymous) {
        self.loop = loop
        label = identity.label
        client = HTTPClient(loop: loop)
        nodes = addresses.map { Node(address: $0) }
    }

    // MARK: Opening and closing

    package func connect(_ node: Int, _ handler: @escaping (LinkEvent) -> Void) {
        nodes[node].identity = nodes[node].link?.identity ?? nodes[node].identity
        let session = EtcdSession(client, to: nodes[node].address)
        let link = EtcdLink(session, after: nodes[node].identity, loop: loop, handler: handler)
        nodes[node].link = link
        link.open()
    }

    package func disconnect(_ node: Int, discardUnsent: Bool) {
        nodes[node].link?.close(discardUnsent: discardUnsent)
    }

    package func listen(_ node: Int, _ handler: @escaping (LinkEvent) -> Void) {
        let listener = EtcdListener(EtcdSession(client, to: nodes[node].address), handler: handler)
        nodes[node].listener = listener
        listener.open()
    }

    package func stopListening(_ node: Int) {
        nodes[node].listener?.close()
        nodes[node].listener = nil
    }

    package func close() {
        for node in nodes.indices {
            nodes[node].link = nil
            nodes[node].listener = nil
        }
        client.close()
    }

    // MARK: Sending

    package func send(_ command: Command, to nodes: NodeSet) {
        isUnflushed = true
        let script = EtcdScript(command, label: label)
        for node in nodes { self.nodes[node].link?.take(script) }
    }

    package func subscribe(_ isWanted: Bool, to key: [UInt8], at node: Int) {
        isUnflushed = true
        nodes[node].listener?.take(isWanted, key)
    }

    package func flush() {
        // Answers may come at once, and lead to more commands or make room for the next transaction.
        repeat {
            isUnflushed = false
            for node in nodes.indices {
                nodes[node].link?.flush()
                nodes[node].listener?.flush()
            }
            client.work()
        } while isUnflushed || client.isDue || nodes.contains(where: { $0.link?.hasWork == true })
    }

    /// ``flush()`` does what is due then.
    package var deadline: Int64? { client.deadline }
}
#endif
