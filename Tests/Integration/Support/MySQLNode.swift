#if MySQL
import RedlockServers
import RedlockTestSupport

extension MySQLServer: SQLTestServer {
    static func start(
        _ product: Product, keepsKeys: Bool = true, settings: [String] = [], isInitialized: Bool = true
    ) async throws -> MySQLServer {
        let server = try await onOwnThread {
            Result { try MySQLServer.started(product, keepsKeys: keepsKeys, settings: settings) }
        }.get()
        if isInitialized { try await initialize([server.url]) }
        return server
    }

    /// Returns when the replica has caught up. The replica begins with the template's data, and without the data-loss
    /// marker it would look like a new server.
    func standby() async throws -> any SQLTestServer {
        let server = try await Self.start(product, settings: ["--read-only"], isInitialized: false)
        try server.administrate(
            product(
                mariaDB: """
                    CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = \(port), MASTER_USER = 'admin',
                    MASTER_PASSWORD = '\(SQLUser.admin.password)'; START SLAVE
                    """,
                mySQL: """
                    CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = \(port), SOURCE_USER = 'admin',
                    SOURCE_PASSWORD = '\(SQLUser.admin.password)', GET_SOURCE_PUBLIC_KEY = 1; START REPLICA
                    """))
        let checksum = "CHECKSUM TABLE redlock"
        try await eventually("the replica has caught up") {
            try server.administrate(checksum) == self.administrate(checksum)
        }
        return server
    }

    func promote() throws {
        try administrate("STOP \(product(mariaDB: "SLAVE", mySQL: "REPLICA")); SET GLOBAL read_only = 0")
    }

    static func literal(_ key: String) -> String {
        "x'" + key.utf8.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined() + "'"
    }

    func lifetime(of key: String) -> Duration {
        let time = value("TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(6), expires)", of: key).flatMap { Int64($0) }
        return .microseconds(time ?? 0)
    }

    @discardableResult
    func occupy(_ key: String, for time: Duration) -> String {
        _ = try? administrate(
            """
            INSERT INTO redlock (resource, owner, expires) VALUES (\(Self.literal(key)), 'other',
            UTC_TIMESTAMP(6) + INTERVAL \(Int64(time / .microseconds(1))) MICROSECOND)
            ON DUPLICATE KEY UPDATE owner = IF(redlock.expires <= UTC_TIMESTAMP(6), VALUES(owner), owner),
            expires = IF(redlock.expires <= UTC_TIMESTAMP(6), VALUES(expires), redlock.expires)
            """)
        return "other"
    }

    func setFencingCounter(of key: String, to number: Int64) {
        _ = try? administrate(
            """
            INSERT INTO redlock (resource, owner, expires, fencing_token) VALUES (\(Self.literal(key)), '', '1970-01-01', \(number))
            ON DUPLICATE KEY UPDATE fencing_token = VALUES(fencing_token)
            """)
    }

    func subscribers(to key: String) -> Int? { nil }

    func transactionCount() throws -> Int64? {
        let row = try administrate("SHOW GLOBAL STATUS LIKE 'Com_commit'")
        return row.split(separator: "\t").last.flatMap { Int64($0) }
    }

    func refuse(_ refusal: Refusal) {
        switch refusal {
        case .readOnly: _ = try? administrate("SET GLOBAL read_only = 1")
        case .outOfMemory, .tooFewReplicas:
            _ = try? administrate("REVOKE INSERT, UPDATE ON redlock FROM client@'%'")
        }
    }

    func accept() {
        _ = try? administrate("SET GLOBAL read_only = 0")
        _ = try? administrate("GRANT INSERT, UPDATE ON redlock TO client@'%'")
    }
}
#endif
