#if Etcd
package import RedlockCore
package import RedlockIO
internal import RedlockPlatform

/// The links to nodes that are etcd clusters.
package final class EtcdLinks: NodeLinks {
    private struct Node {
        var address: NodeAddress
        let resolvers: [Resolver]
        var link: EtcdLink?
        /// Each link has its own. If a link has failed, its idle connections may be dead too.
        var client: HTTPClient?
        var listener: EtcdListener?
    }

    private let loop: EventLoop
    private let label: String
    private let timeLimit: Nanoseconds?
    private let isReadOnlyClient: Bool
    private let listenerClient: HTTPClient
    private var nodes: [Node]
    /// Whether something was taken that ``flush()`` has not passed on.
    private var isUnflushed = false

    /// - Parameters:
    ///   - addresses: Those of other stores are never used.
    ///   - nodeTimeout: A link leaves a member if its vote has timed out; nil to stay.
    ///   - isReadOnlyClient: Whether the client takes no locks. Its handshakes have the remarks that cost a request.
    package init(
        to addresses: [NodeAddress], loop: EventLoop, identity: ClientIdentity = .anonymous,
        nodeTimeout: Nanoseconds? = nil, isReadOnlyClient: Bool = false
    ) {
        self.loop = loop
        self.isReadOnlyClient = isReadOnlyClient
        label = identity.label
        timeLimit = nodeTimeout.map { $0 * Capabilities.etcd.roundTrips }
        listenerClient = HTTPClient(loop: loop)
        nodes = addresses.map { Node(address: $0, resolvers: $0.members.map { Resolver($0, loop: loop) }) }
    }

    /// Loads libcurl and the certificates of a node, and blocks for that long. Returns why they cannot be used.
    package static func prepare(_ address: NodeAddress) -> String? {
        guard HTTPClient.isReady else { return libcurlLibrary.failure ?? "libcurl cannot start" }
        do throws(EtcdFailure) {
            if let tls = address.tls { try Certificates.cache.read(tls) }
            return nil
        } catch {
            return error.text
        }
    }

    // MARK: Opening and closing

    package func connect(_ node: Int, _ handler: @escaping (LinkEvent) -> Void) {
        let client = HTTPClient(loop: loop)
        exchange(&nodes[node].client, with: client)?.close()
        let search = EtcdSearch(client, for: nodes[node].address, resolvers: nodes[node].resolvers)
        let link = EtcdLink(search, loop: loop, handler: handler)
        nodes[node].link = link
        link.open(timeLimit: timeLimit, isReadOnlyClient: isReadOnlyClient)
    }

    /// A shutdown has waited for the releases, so nothing is left to send.
    package func disconnect(_ node: Int, discardUnsent: Bool) { nodes[node].link?.close() }

    package func use(_ credentials: Secret, at node: Int) {
        nodes[node].address.use(credentials)
        nodes[node].link?.session?.use(nodes[node].address)
    }

    package func listen(_ node: Int, _ handler: @escaping (LinkEvent) -> Void) {
        let address = nodes[node].address
        let session =
            nodes[node].link?.session.map { EtcdSession(listenerClient, beside: $0) }
            ?? EtcdSession(listenerClient, to: address, member: address.endpoint)
        let listener = EtcdListener(session, handler: handler)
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
        for client in clients { client.close() }
    }

    private var clients: [HTTPClient] { nodes.compactMap(\.client) + [listenerClient] }

    // MARK: Sending

    package func send(_ command: Command, to nodes: NodeSet) {
        isUnflushed = true
        let script = EtcdScript(command, label: label)
        for node in nodes { self.nodes[node].link?.take(script) }
    }

    package func subscribe(_ isWanted: Bool, to key: [UInt8], at node: Int) {
        isUnflushed = true
        nodes[node].listener?.take(isWanted, key: key)
    }

    package func flush() {
        // Answers may come at once, and lead to more commands or make room for the next transaction.
        repeat {
            isUnflushed = false
            for node in nodes.indices {
                nodes[node].link?.flush()
                nodes[node].listener?.flush()
            }
            for client in clients { client.work() }
        } while isUnflushed || clients.contains(where: \.isDue) || nodes.contains(where: { $0.link?.hasWork == true })
    }

    /// ``flush()`` does what is due then.
    package var deadline: Int64? { (clients.compactMap(\.deadline) + nodes.compactMap { $0.link?.deadline }).min() }
}
#endif
