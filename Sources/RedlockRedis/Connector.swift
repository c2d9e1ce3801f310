internal import RedlockIO

/// What one connection to a server leaves for the next: the DNS lookup that may still run, and the TLS session.
final class Connector {
    fileprivate let endpoint: NodeAddress.Endpoint
    fileprivate let settings: TLSSettings?
    let tls: TLSConnector?
    let resolver: Resolver

    fileprivate init(for address: NodeAddress, loop: EventLoop) {
        endpoint = address.endpoint
        settings = address.tls
        tls = TLSConnector(for: address)
        resolver = Resolver(endpoint, loop: loop)
    }
}

/// The connectors of one node that no connection is using.
final class Connectors {
    /// More connectors are dropped, the oldest first.
    private static let maximumIdle = 32

    let loop: EventLoop
    /// Whether a connection to this node has ever completed its handshake. Its URL is then not the cause of an outage.
    var hasWorked = false
    private var idle: [Connector] = []

    init(loop: EventLoop) { self.loop = loop }

    func take(for address: NodeAddress) -> Connector {
        let index = idle.lastIndex { $0.endpoint == address.endpoint && $0.settings == address.tls }
        return index.map { idle.remove(at: $0) } ?? Connector(for: address, loop: loop)
    }

    func putBack(_ connector: Connector) {
        connector.resolver.cancel()
        idle = idle.suffix(Self.maximumIdle - 1) + [connector]
    }
}
