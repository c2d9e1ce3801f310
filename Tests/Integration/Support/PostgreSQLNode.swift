#if PostgreSQL
import RedlockServers
import RedlockSQL
import RedlockTestSupport

extension PostgreSQLServer: SQLTestServer {
    static func start(keepsKeys: Bool = true, settings: [String] = [], isInitialized: Bool = true) async throws
        -> PostgreSQLServer
    {
        let server = try await onOwnThread {
            Result { try PostgreSQLServer.started(keepsKeys: keepsKeys, settings: settings) }
        }
        .get()
        if isInitialized { try await initialize([server.url]) }
        return server
    }

    func standby() async throws -> any SQLTestServer {
        try await onOwnThread { Result { try self.startedStandby() } }.get()
    }

    func promote() throws { try administrate("SELECT pg_promote()") }

    /// Starts a PgBouncer before this server, with this many sessions.
    func startPooler(_ mode: String = "transaction", sessions: Int = 20, user: SQLUser = .client) async throws
        -> ServerProcess
    {
        let pooler = try ServerProcess()
        let settings = """
            [databases]
            locks = host=127.0.0.1 port=\(port) user=\(user.name) password=\(user.password)
            [pgbouncer]
            listen_addr = 127.0.0.1
            listen_port = \(pooler.port)
            unix_socket_dir =
            auth_type = any
            admin_users = client
            pool_mode = \(mode)
            default_pool_size = \(sessions)
            server_reset_query =
            """
        let script = "printf '%s\\n' \"$1\" >\"$0\" && PATH=$PATH:/usr/sbin exec pgbouncer \"$0\""
        try await onOwnThread {
            try pooler.start(["sh", "-c", script, "\(pooler.folder)/settings", settings]) { true }
        }
        return pooler
    }

    static func literal(_ key: String) -> String {
        "'\\x" + key.utf8.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined() + "'::bytea"
    }

    func lifetime(of key: String) -> Duration {
        let seconds = value("extract(epoch FROM expires - clock_timestamp())", of: key).flatMap { Double($0) }
        return .seconds(seconds ?? 0)
    }

    @discardableResult
    func occupy(_ key: String, for time: Duration) -> String {
        _ = try? administrate(
            """
            INSERT INTO redlock (resource, owner, expires)
            VALUES (\(Self.literal(key)), 'other', clock_timestamp() + interval '\(time / .milliseconds(1)) ms')
            ON CONFLICT (resource) DO UPDATE SET owner = excluded.owner, expires = excluded.expires
            WHERE redlock.expires <= clock_timestamp()
            """)
        return "other"
    }

    func setFencingCounter(of key: String, to number: Int64) {
        _ = try? administrate(
            """
            INSERT INTO redlock (resource, owner, expires, fencing_token) VALUES (\(Self.literal(key)), '', 'epoch', \(number))
            ON CONFLICT (resource) DO UPDATE SET fencing_token = excluded.fencing_token
            """)
    }

    func subscribers(to key: String) -> Int? {
        let lock = PostgreSQLChannel([UInt8](key.utf8)).number
        let count = try? administrate(
            """
            SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND mode = 'ShareLock'
            AND (classid::bigint << 32 | objid::bigint) = \(lock)
            """)
        return count.flatMap { Int($0) } ?? 0
    }

    func transactionCount() throws -> Int64? { Int64(try administrate("SELECT txid_current()")) }

    func refuse(_ refusal: Refusal) {
        switch refusal {
        case .readOnly:
            _ = try? administrate("ALTER SYSTEM SET default_transaction_read_only = on")
            reloadSettings()
        case .outOfMemory, .tooFewReplicas:
            _ = try? administrate("REVOKE INSERT, UPDATE ON redlock FROM client")
        }
    }

    /// `pg_reload_conf` only sends a signal. A new connection shows that the server has passed it on.
    private func reloadSettings() {
        func loadTime() -> String? { try? administrate("SELECT pg_conf_load_time()") }
        guard let before = loadTime() else { return }
        _ = try? administrate("SELECT pg_reload_conf()")
        _ = (1...1_000).contains { _ in loadTime() != before }
    }

    func accept() {
        _ = try? administrate("ALTER SYSTEM RESET ALL")
        reloadSettings()
        _ = try? administrate("GRANT INSERT, UPDATE ON redlock TO client")
    }
}
#endif
