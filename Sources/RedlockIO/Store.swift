package import RedlockCore
internal import RedlockPlatform

/// A kind of server that can be a node.
package enum Store: Hashable, Sendable, CaseIterable {
    case redis
    case postgreSQL
    /// Also MySQL, which has the same protocol.
    case mariaDB
    case etcd

    /// The store of a URL other than Redis'; nil for an unknown scheme.
    init?(scheme: String) {
        // Frameworks add the name of their driver.
        switch scheme.prefix(while: { $0 != "+" }) {
        case "postgres", "postgresql": self = .postgreSQL
        case "mysql", "mysql2", "mariadb": self = .mariaDB
        case "etcd": self = .etcd
        default: return nil
        }
    }

    package var name: String { capabilities.store }

    package var capabilities: Capabilities {
        switch self {
        case .redis: .redis
        case .postgreSQL: .postgreSQL
        case .mariaDB: .mariaDB
        case .etcd: .etcd
        }
    }

    /// Whether this build can connect to it.
    package var isBuilt: Bool {
        switch self {
        case .redis: return true
        case .postgreSQL:
            #if PostgreSQL
            return true
            #else
            return false
            #endif
        case .mariaDB:
            #if MySQL
            return true
            #else
            return false
            #endif
        case .etcd:
            #if Etcd
            return true
            #else
            return false
            #endif
        }
    }

    /// How to get a build that can connect to it.
    fileprivate var missing: String {
        let (trait, library) =
            switch self {
            case .redis: ("", "libhiredis-dev")
            case .postgreSQL: ("PostgreSQL", "libpq-dev")
            case .mariaDB: ("MySQL", "libmariadb-dev")
            case .etcd: ("Etcd", "libcurl4-openssl-dev")
            }
        return "this build has no support for \(name); build with the package trait \(trait) "
            + "(swift build --traits \(trait); it needs \(library))"
    }

    fileprivate var defaultPort: UInt16 {
        switch self {
        case .redis: NodeAddress.defaultPort
        case .postgreSQL: 5_432
        case .mariaDB: 3_306
        case .etcd: 2_379
        }
    }

    var scheme: String {
        switch self {
        case .redis: "redis"
        case .postgreSQL: "postgres"
        case .mariaDB: "mysql"
        case .etcd: "etcd"
        }
    }
}

// MARK: - URLs

extension NodeAddress {
    /// The most members in one URL, and the most addresses that are tried for each.
    package static let mostMembers = 9

    /// The node and the database that holds its keys, fit to be printed.
    package var databaseDescription: String {
        "\(self)/\(databaseName?.printable ?? String(database))" + (schema.map { ".\($0)" } ?? "")
    }

    /// Parses `[user[:password]@]host[:port]/database[?options for TLS]`. etcd has no databases, and may have several
    /// hosts with commas between them.
    static func parse(_ rest: Substring, of store: Store, url: String) throws(ParseError) -> NodeAddress {
        guard store.isBuilt else { throw error(url, store.missing) }
        // Otherwise the end of a password would be taken for the host, and be printed.
        guard !optionsHoldAt(rest) else {
            throw error(url, "write the password before the host, and %40 for an @ in an option (\(writing))")
        }
        let (credentials, location) = splitAtLastAt(rest)
        let mark = location.firstIndex(of: "?") ?? location.endIndex
        let slash = location[..<mark].firstIndex(of: "/") ?? mark
        var address = try NodeAddress(members: location[..<slash], defaultPort: store.defaultPort, url: url)
        guard address.otherMembers.isEmpty || store == .etcd else {
            throw error(url, "name one host, the primary; each node has a URL of its own")
        }
        address.store = store
        if let credentials, !credentials.contains(":") {
            // The client libraries know other ways to sign in: certificates, a file with passwords.
            address.user = try percentDecoded(credentials, url: url)
        } else {
            (address.user, address.password) = try parseCredentials(credentials, url: url)
        }
        let path = try percentDecoded(location[slash..<mark].dropFirst(), url: url)
        if store == .etcd {
            guard path.isEmpty else { throw error(url, "etcd has no databases; write etcd://host[:port]") }
            guard credentials == nil || address.password != nil else {
                throw error(url, "the password is missing; write etcd://user:password@host")
            }
        } else {
            guard !path.isEmpty, !path.utf8.contains(0) else {
                throw error(url, "the database is missing; write \(store.scheme)://user:password@host/database")
            }
            address.databaseName = path
        }
        try address.readOptions(location[mark...].dropFirst(), url: url)
        guard store != .mariaDB || address.tls?.serverName == nil else {
            throw error(url, "mysql:// has no option name: the certificate must be for the host of the URL")
        }
        return address
    }
}
