internal import RedlockIO

/// The state that is reused across connections to one server: a DNS lookup that may still be running, and the TLS
/// session.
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

/// A pool of the idle ``Connector`` objects of one node.
final class Connectors {
    /// Maximum number of idle connectors. Beyond this limit, the oldest connector is discarded.
    private static let maximumIdle = 32

    let loop: EventLoop
    /// Whether a connection to this node has ever completed its handshake. Until then, error messages may include setup
    /// hints, such as using `rediss://`.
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
