#if PostgreSQL || MySQL
import RedlockServers
import RedlockIO
import RedlockSQL
import RedlockTestSupport
import Testing

/// A SQL server that a test administers.
protocol SQLTestServer: LocalSQLServer, StoreServer {
    /// The expression for a key in the column `resource`.
    static func literal(_ key: String) -> String

    /// Starts a server that replicates this one.
    func standby() async throws -> any SQLTestServer
    /// Makes a standby a primary.
    func promote() throws
}

// MARK: - As a node of a test

extension SQLTestServer {
    /// A column of a key that has not expired; nil if there is none.
    func value(_ column: String, of key: String) -> String? {
        let rows = try? administrate(
            "SELECT \(column) FROM redlock WHERE resource = \(Self.literal(key)) AND expires > \(Self.now)")
        return rows.flatMap { $0.isEmpty ? nil : $0 }
    }

    func value(of key: String) -> String? { value("owner", of: key) }

    func delete(_ key: String) {
        _ = try? administrate("UPDATE redlock SET expires = '1970-01-01' WHERE resource = \(Self.literal(key))")
    }

    var lowWaterMark: Int64? { fencingCounter(of: "") }

    func setLowWaterMark(to number: Int64) { setFencingCounter(of: "", to: number) }

    func deleteAll() { _ = try? administrate("DELETE FROM redlock WHERE resource <> ''") }

    func fencingCounter(of key: String) -> Int64? {
        (try? administrate(
            "SELECT fencing_token FROM redlock WHERE fencing_token > 0 AND resource = \(Self.literal(key))"))
            .flatMap { Int64($0) }
    }

    /// SQL servers have prepared statements, which belong to a connection.
    func forgetScripts() {}

    func start() async throws { try await onOwnThread { Result { try self.launch() } }.get() }
}

/// The SQL servers of this build.
enum SQLStore: CaseIterable, Sendable, CustomTestStringConvertible {
    #if PostgreSQL
    case postgreSQL
    #endif
    #if MySQL
    case mariaDB
    case mySQL
    #endif

    static let allCases: [SQLStore] = {
        var all: [SQLStore] = []
        #if PostgreSQL
        all.append(.postgreSQL)
        #endif
        #if MySQL
        all.append(.mariaDB)
        if MySQLServer.Product.mySQL.isInstalled { all.append(.mySQL) }
        #endif
        return all
    }()

    var testDescription: String { "on \(self)" }

    /// - Parameter settings: More settings, as on the command line of the server.
    func start(settings: [String] = [], isInitialized: Bool = true) async throws -> any SQLTestServer {
        switch self {
        #if PostgreSQL
        case .postgreSQL: return try await PostgreSQLServer.start(settings: settings, isInitialized: isInitialized)
        #endif
        #if MySQL
        case .mariaDB: return try await MySQLServer.start(.mariaDB, settings: settings, isInitialized: isInitialized)
        case .mySQL: return try await MySQLServer.start(.mySQL, settings: settings, isInitialized: isInitialized)
        #endif
        }
    }

    /// The value for this store.
    ///
    /// - Parameter mySQL: The value for MySQL, if it differs from that for MariaDB.
    func callAsFunction<Value>(postgreSQL: Value, mariaDB: Value, mySQL: Value? = nil) -> Value {
        switch self {
        #if PostgreSQL
        case .postgreSQL: return postgreSQL
        #endif
        #if MySQL
        case .mariaDB: return mariaDB
        case .mySQL: return mySQL ?? mariaDB
        #endif
        }
    }

    /// The statements that create the table.
    var table: String? {
        get throws {
            SQLTable.statements(for: try NodeAddress(self(postgreSQL: "postgres", mariaDB: "mysql") + "://db/locks"))
        }
    }
}
#endif
