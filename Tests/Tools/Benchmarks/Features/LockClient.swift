import Redlock
import RedlockJSON
import RedlockServers
import RedlockText

/// One client of a ``BusyName``, with connections of its own.
protocol LockClient: Sendable {
    /// Waits for the lock, and holds it during `work`.
    func hold(during work: () async -> Void) async throws
    func disconnect() async
}

extension Redlock: LockClient {
    func hold(during work: () async -> Void) async throws {
        try await withLock("busy", waitingUpTo: .seconds(120)) { _ in await work() }
    }

    func disconnect() async { await shutdown() }
}

#if PostgreSQL || MySQL
/// Takes a SQL server's own lock, through that server's command-line client.
struct SQLLockClient: LockClient {
    let session: Coprocess
    /// Two statements that each print 1.
    let lock: String
    let unlock: String

    func hold(during work: () async -> Void) async throws {
        try await run(lock)
        await work()
        try await run(unlock)
    }

    func disconnect() { session.end() }

    private func run(_ statement: String) async throws {
        try session.socket.write(statement + ";\n")
        guard await session.socket.line() == "1" else { throw BenchError("the statement has failed: \(statement)") }
    }
}
#endif

#if PostgreSQL
extension SQLLockClient {
    init(of server: PostgreSQLServer) throws {
        let user = SQLUser.client
        session = try Coprocess(
            [PostgreSQLServer.client, "-XAqt", "-v", "ON_ERROR_STOP=1", server.url(user: user.name)],
            environment: ["PGPASSWORD=\(user.password)"])
        lock = "SELECT 1 FROM pg_advisory_lock(1)"
        unlock = "SELECT pg_advisory_unlock(1)::int"
    }
}
#endif

#if MySQL
extension SQLLockClient {
    init(of server: MySQLServer) throws {
        let user = SQLUser.client
        session = try Coprocess(
            [
                "mariadb", "--no-defaults", "--skip-column-names", "--batch", "--unbuffered", "--host=127.0.0.1",
                "--port=\(server.port)", "--user=\(user.name)",
            ], environment: ["MYSQL_PWD=\(user.password)"])
        lock = "SELECT GET_LOCK('busy', 120)"
        unlock = "SELECT RELEASE_LOCK('busy')"
    }
}
#endif

#if Etcd
/// Takes etcd's own lock, through its JSON gateway.
struct EtcdLockClient: LockClient {
    private let port: UInt16
    /// It outlasts the measurement, so nothing renews it.
    private let lease: JSON?

    init(of server: EtcdServer) throws {
        port = server.port
        lease = try server.ask("/v3/lease/grant", request: .record(["TTL": 300]))["ID"]
    }

    func hold(during work: () async -> Void) async throws {
        let name = JSON.string(Base64.encode([UInt8]("busy".utf8)))
        let grant = try await post("/v3/lock/lock", request: .record(["name": name, "lease": lease]))
        await work()
        _ = try await post("/v3/lock/unlock", request: .record(["key": grant["key"]]))
    }

    func disconnect() {}

    /// Starting curl would take as long as a hold. With HTTP 1.0, the body is simply the last line.
    private func post(_ path: String, request: JSON) async throws -> JSON {
        let socket = try LineSocket(port: port)
        try socket.write("POST \(path) HTTP/1.0\r\nContent-Length: \(request.text.utf8.count)\r\n\r\n\(request.text)")
        var body = ""
        while let line = await socket.line() { body = line }
        let answer = try JSON(parsing: body)
        guard answer["error"] == nil else { throw BenchError("\(path) has failed: \(body)") }
        return answer
    }
}
#endif
