internal import RedlockPlatform

/// Where a node is, and how to sign in. The folder URL has the parser.
package struct NodeAddress: Hashable, Sendable {
    package enum Endpoint: Hashable, Sendable {
        case tcp(host: String, port: UInt16)
        case unix(path: String)
    }

    package var endpoint: Endpoint
    /// More members of the same cluster, or more Sentinels.
    package var otherMembers: [Endpoint] = []
    package var topology = Topology.single
    package var user: String?
    package var password: String?
    /// The file that has the password. Parsing does not read it.
    package var passwordFile: String?
    package var database: Int = 0
    package var store = Store.redis
    /// The database of a store that names its databases.
    package var databaseName: String?
    /// The schema of the table on PostgreSQL; nil for `public`.
    package var schema: String?
    /// Nil for a connection without TLS. For stores other than Redis: nil for what their client library does by itself.
    package var tls: TLSSettings?
    /// For MySQL without ``tls``: whether to encrypt if the server offers it.
    package var prefersTLS = false
    /// Options of the URL that libpq gets as they are.
    package var libpqOptions: [String: String] = [:]
    /// The names of the URL's options that are meant for other clients.
    package var ignoredOptions: [String] = []

    package static let defaultPort: UInt16 = 6379
    /// Most bytes of the path of a Unix socket: the size of `sun_path` without the terminating zero.
    package static let pathBytes = MemoryLayout.size(ofValue: sockaddr_un().sun_path) - 1
}

extension NodeAddress: CustomStringConvertible {
    /// The endpoint, safe to print: without user and password.
    package var description: String {
        let hosts = members.map(\.description).joined(separator: ",")
        return if case .sentinel(let name, _) = topology { "\(hosts)/\(name.printable)" } else { hosts }
    }

    package var members: [Endpoint] { [endpoint] + otherMembers }
}

extension NodeAddress.Endpoint: CustomStringConvertible {
    package var description: String {
        switch self {
        case .tcp(let host, let port): host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
        case .unix(let path): path.printable
        }
    }
}
