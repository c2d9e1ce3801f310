internal import RedlockIO

/// What one connection to a server leaves for the next: the DNS lookup that may still run, and the TLS session.
final class Connector {
    fileprivate let endpoint: NodeAddress.Endpoint
    fileprivate let settings: TLSSettings?
    let tls: TLSConnector?
    fileprivate let resolver: Resolver
    /// How many connections to the endpoint have begun before this one.
    fileprivate var turn = 0

    fileprivate init(for address: NodeAddress, loop: EventLoop) {
        endpoint = address.endpoint
        settings = address.tls
        tls = TLSConnector(for: address)
        resolver = Resolver(endpoint, loop: loop)
    }

    /// Each answer begins with another address of the host, so that one that never answers does not hide the others.
    func resolve(_ answer: @escaping (Resolver.Outcome) -> Void) {
        resolver.resolve { [turn] outcome in
            answer(
                outcome.map { addresses in
                    let first = turn % max(addresses.count, 1)
                    return Array(addresses[first...] + addresses[..<first])
                })
        }
    }
}

/// The connectors of one node that no connection is using.
final class Connectors {
    /// More connectors are dropped, the oldest first.
    private static let maximumIdle = 32

    let loop: EventLoop
    private var idle: [Connector] = []
    private var turns: [NodeAddress.Endpoint: Int] = [:]

    init(loop: EventLoop) { self.loop = loop }

    func take(for address: NodeAddress) -> Connector {
        let index = idle.lastIndex { $0.endpoint == address.endpoint && $0.settings == address.tls }
        let connector = index.map { idle.remove(at: $0) } ?? Connector(for: address, loop: loop)
        if turns.count > Self.maximumIdle { turns = [:] }
        connector.turn = turns[address.endpoint, default: 0]
        turns[address.endpoint] = connector.turn + 1
        return connector
    }

    func putBack(_ connector: Connector) {
        connector.resolver.cancel()
        idle = idle.suffix(Self.maximumIdle - 1) + [connector]
    }
}
