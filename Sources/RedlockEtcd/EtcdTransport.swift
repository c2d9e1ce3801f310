#if Etcd
package import RedlockCore
package import RedlockIO
internal import RedlockPlatform

/// The transport for nodes that are etcd clusters.
package final class EtcdTransport: Transport {
    private struct Node {
        var address: NodeAddress
        let resolvers: [Resolver]
        var connections = ConnectionSet<EtcdNodeConnection>()
        var listener: EtcdListener?
        var signIns = SignInBackoff()
    }

    private let loop: EventLoop
    private let identity: EtcdClient
    private let timeLimit: Nanoseconds?
    private let isReadOnlyClient: Bool
    private let listenerClient: HTTPClient
    private var nodes: [Node]
    /// The HTTP clients that are waiting to be closed. Their node connections were closed in this iteration of the
    /// event loop.
    private var retired: [HTTPClient] = []
    /// Whether commands or subscriptions were queued since the last ``flush()``.
    private var isUnflushed = false

    /// Creates the transport without opening any connections.
    ///
    /// - Parameters:
    ///   - addresses: The addresses of all nodes. Only the etcd nodes are used.
    ///   - nodeTimeout: The time allowed per round trip of a command. After a timeout, the transport closes the
    ///     connection. If it knows no other cluster member, it waits at least as long as for a dial. Nil sets no limit.
    ///   - isReadOnlyClient: Whether the client acquires no locks, as with `redlock doctor`. If true, each handshake
    ///     sends extra requests to collect warnings about the cluster.
    package init(
        to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity = .anonymous,
        nodeTimeout: Nanoseconds? = nil, isReadOnlyClient: Bool = false
    ) {
        self.loop = loop
        self.isReadOnlyClient = isReadOnlyClient
        self.identity = EtcdClient(label: identity.label)
        timeLimit = nodeTimeout.map { $0 * Capabilities.etcd.roundTrips }
        listenerClient = HTTPClient(loop: loop)
        nodes = addresses.map { Node(address: $0, resolvers: $0.members.map { Resolver($0, loop: loop) }) }
    }

    /// Loads libcurl and a node's certificates, blocking until done. Returns an error message, or nil on success.
    package static func prepare(_ address: NodeAddress) -> String? {
        guard HTTPClient.isReady else { return libcurlLibrary.failure ?? "cannot initialize libcurl" }
        do throws(EtcdFailure) {
            if let tls = address.tls { try Certificates.cache.read(tls) }
            return nil
        } catch {
            return error.text
        }
    }

    // MARK: Opening and closing

    package func connect(_ node: Int, id: ConnectionID, _ handler: @escaping (ConnectionEvent) -> Void) {
        guard let handler = spacingSignIns(at: node, handler) else { return }
        // Give each connection a new HTTP client, because after a failure the old client's idle TCP connections may be
        // dead too.
        let client = HTTPClient(loop: loop)
        let search = EtcdSearch(client, for: nodes[node].address, resolvers: nodes[node].resolvers)
        search.hasConcurrentSignIn = { [unowned self] in
            nodes[node].connections.all.contains { $0.search.isSigningIn }
        }
        let connection = EtcdNodeConnection(search, loop: loop, handler: handler)
        nodes[node].connections.add(connection, as: id)
        connection.open(timeLimit: timeLimit, isReadOnlyClient: isReadOnlyClient)
    }

    /// Returns a handler that also records the outcome of the sign-in. Fails the dial and returns nil if the
    /// ``SignInBackoff`` allows none now.
    private func spacingSignIns(at node: Int, _ handler: @escaping (ConnectionEvent) -> Void) -> (
        (ConnectionEvent) -> Void
    )? {
        let address = nodes[node].address
        if let reason = nodes[node].signIns.refusal(of: address, at: loop.time.nanoseconds) {
            handler(.closed(reason: reason, kind: .denied))
            return nil
        }
        return { [unowned self] event in
            switch event {
            case .connected: nodes[node].signIns.recordSuccess()
            case .closed(let reason, let kind):
                nodes[node].signIns.recordFailure(reason, kind: kind, of: address, at: loop.time.nanoseconds)
            default: break
            }
            handler(event)
        }
    }

    package func select(_ node: Int, id: ConnectionID) { nodes[node].connections.select(id) }

    /// Closes a connection. Unsent data is discarded even if `discardUnsent` is false. This is safe, because a shutdown
    /// waits for its releases before it disconnects.
    package func disconnect(_ node: Int, id: ConnectionID, discardUnsent: Bool) {
        if nodes[node].connections.isCurrent(id) { nodes[node].signIns.recordDisconnect(at: loop.time.nanoseconds) }
        guard let connection = nodes[node].connections.remove(id) else { return }
        connection.close()
        // Close the HTTP client later. It must not be closed from its own callbacks, and this code may run in one.
        retired.append(connection.client)
        loop.perform { [transport = UncheckedSendable(self)] in
            for client in exchange(&transport.content.retired, with: []) { client.close() }
        }
    }

    package func use(_ credentials: Secret, at node: Int) {
        nodes[node].address.use(credentials)
        nodes[node].connections.current?.session?.use(nodes[node].address)
    }

    package func listen(_ node: Int, _ handler: @escaping (ConnectionEvent) -> Void) {
        guard let handler = spacingSignIns(at: node, handler) else { return }
        let address = nodes[node].address
        let session =
            nodes[node].connections.current?.session.map { EtcdSession(listenerClient, beside: $0) }
            ?? EtcdSession(listenerClient, to: address, member: address.endpoint)
        let listener = EtcdListener(session, of: identity, handler: handler)
        nodes[node].listener = listener
        listener.open()
    }

    package func stopListening(_ node: Int) {
        nodes[node].listener?.close()
        nodes[node].listener = nil
    }

    package func close() {
        for client in clients + exchange(&retired, with: []) { client.close() }
        for node in nodes.indices {
            nodes[node].connections = ConnectionSet()
            nodes[node].listener = nil
        }
    }

    private var clients: [HTTPClient] { nodes.flatMap(\.connections.all).map(\.client) + [listenerClient] }

    // MARK: Sending

    package func send(_ command: Command, to nodes: NodeSet) {
        isUnflushed = true
        let plan = EtcdCommandPlan(command, client: identity)
        for node in nodes { self.nodes[node].connections.current?.take(plan) }
    }

    package func subscribe(_ isWanted: Bool, to key: [UInt8], topic: Channel.Topic, at node: Int) {
        isUnflushed = true
        nodes[node].listener?.take(isWanted, key: key, topic: topic)
    }

    package func flush() {
        // Repeat until no work is left. A flush may deliver replies synchronously, and a reply may cause new commands
        // or allow the next transaction to start.
        repeat {
            isUnflushed = false
            for node in nodes.indices {
                nodes[node].connections.current?.flush()
                nodes[node].listener?.flush()
            }
            for client in clients { client.work() }
        } while isUnflushed || clients.contains(where: \.isDue)
            || nodes.contains(where: { $0.connections.current?.hasWork == true })
    }

    /// The time at which ``flush()`` must next be called.
    package var deadline: Int64? {
        (clients.compactMap(\.deadline) + nodes.compactMap { $0.connections.current?.deadline }).min()
    }
}
#endif
