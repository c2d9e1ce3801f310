package import RedlockCore
internal import RedlockPlatform

/// A kind of server that can be a node.
package enum Store: Hashable, Sendable, CaseIterable {
    case redis
    case postgreSQL
    /// MariaDB or MySQL, which use the same protocol.
    case mariaDB
    case etcd

    package var name: String { capabilities.store }

    package var capabilities: Capabilities {
        switch self {
        case .redis: .redis
        case .postgreSQL: .postgreSQL
        case .mariaDB: .mariaDB
        case .etcd: .etcd
        }
    }

    /// Whether this build includes support for the store.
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

    /// The error message for a build without this store, with advice on how to enable it.
    var missing: String {
        let (trait, library) =
            switch self {
            case .redis: ("", "libhiredis-dev")
            case .postgreSQL: ("PostgreSQL", "libpq-dev")
            case .mariaDB: ("MySQL", "libmariadb-dev")
            case .etcd: ("Etcd", "libcurl4-openssl-dev")
            }
        return "this build has no support for \(name); "
            + InstallAdvice.enableStore(trait: trait, debianPackage: library)
    }

    var defaultPort: UInt16 {
        switch self {
        case .redis: NodeAddress.defaultPort
        case .postgreSQL: 5_432
        case .mariaDB: 3_306
        case .etcd: 2_379
        }
    }

    package var scheme: String {
        switch self {
        case .redis: "redis"
        case .postgreSQL: "postgres"
        case .mariaDB: "mysql"
        case .etcd: "etcd"
        }
    }
}

extension NodeAddress {
    /// Maximum number of hosts in one URL. Also limits how many IP addresses are tried for each etcd host.
    package static let mostMembers = 9

    /// The node's address and the database that holds the lock keys, safe to print.
    package var databaseDescription: String {
        "\(self)/\(databaseName?.printable ?? String(database))" + (schema.map { ".\($0)" } ?? "")
    }
}
