package import NodeLinks
package import RedlockCore

/// The links to nodes that are SQL servers.
package final class SQLLinks: NodeLinks {
    /// Subscriptions of one client at one node. Each takes a place in the server's table of locks, which is shared with all others.
    static let subscriptions = 1_000

    private struct Node {
        let server: SQLServer
        let listenerServer: SQLServer
        var link: SQLLink?
        var listener: SQLLink?
        var subscriptions = 0
        /// Asks the listener for releases, if the store tells nobody of them.
        var poller: SQLPoller?
    }

    private let loop: EventLoop
    private let label: String
    private var nodes: [Node]

    /// - Parameter addresses: Those of other stores are never used.
    package init(to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity = .anonymous) {
        self.loop = loop
        label = identity.label
        nodes = addresses.map {
            Node(
                server: SQLServer($0, name: identity.connectionName, loop: loop),
                listenerServer: SQLServer($0, name: identity.connectionName, loop: loop))
        }
    }

    // MARK: Opening and closing

    private static func link(
        to server: SQLServer, _ loop: EventLoop, _ handler: @escaping (LinkEvent) -> Void
    ) -> SQLLink {
        SQLLink(loop: loop, by: { server.connection(loop, $0) }, handler: handler)
    }

    package func connect(_ node: Int, _ handler: @escaping (LinkEvent) -> Void) {
        let link = Self.link(to: nodes[node].server, loop, handler)
        nodes[node].link = link
        link.open()
    }

    package func disconnect(_ node: Int, discardUnsent: Bool) {
        nodes[node].link?.close(discardUnsent: discardUnsent)
        nodes[node].link = nil
    }

    package func listen(_ node: Int, _ handler: @escaping (LinkEvent) -> Void) {
        let server = nodes[node].listenerServer
        let poller = server.notifies ? nil : SQLPoller(handler: handler)
        let listener = Self.link(to: server, loop, poller?.handle ?? { handler($0.ofListener) })
        nodes[node].listener = listener
        nodes[node].poller = poller
        nodes[node].subscriptions = 0
        listener.open()
    }

    package func stopListening(_ node: Int) {
        nodes[node].listener?.close(discardUnsent: true)
        nodes[node].listener = nil
        nodes[node].poller = nil
    }

    package func close() {
        for node in nodes.indices {
            nodes[node].link = nil
            nodes[node].listener = nil
            nodes[node].poller = nil
        }
    }

    // MARK: Sending

    package func send(_ command: Command, to nodes: NodeSet) {
        for node in nodes {
            if command.setsKey { self.nodes[node].poller?.assumeHeld(command.key) }
            let server = self.nodes[node].server
            self.nodes[node].link?.take(SQLScript(command, of: server.store.capabilities, label: label))
        }
    }

    package func subscribe(_ isWanted: Bool, to key: [UInt8], at node: Int) {
        if let poller = nodes[node].poller { return poller.subscribe(isWanted, to: key) }
        nodes[node].subscriptions += isWanted ? 1 : -1
        let isRefused = isWanted && nodes[node].subscriptions > Self.subscriptions
        nodes[node].listener?.take(
            isRefused
                ? .refusedSubscription("more than \(Self.subscriptions) subscriptions")
                : .subscription(isWanted, to: key))
    }

    package func flush() {
        // Answers may come at once, and lead to more commands for a node that has had its turn.
        repeat { flushEach() } while nodes.contains(where: { $0.link?.hasWork == true || $0.listener?.hasWork == true })
    }

    private func flushEach() {
        for node in nodes.indices {
            nodes[node].link?.flush()
            for script in nodes[node].poller?.questions(at: loop.time.nanoseconds) ?? [] {
                nodes[node].listener?.take(script)
            }
            nodes[node].listener?.flush()
        }
    }

    /// ``flush()`` asks what is due then.
    package var deadline: Int64? { nodes.compactMap { $0.poller?.deadline }.min() }
}
