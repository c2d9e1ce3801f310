import RedlockHost
import RedlockRedis
import RedlockServers

/// A kind of server on which a ``Feature`` is measured. A store is there only in a build with its trait.
enum BenchStore: String, CaseIterable, Sendable {
    case redis = "Redis"
    #if PostgreSQL
    case postgreSQL = "PostgreSQL"
    #endif
    #if MySQL
    case mariaDB = "MariaDB"
    #endif
    #if Etcd
    case etcd
    #endif

    /// A running server.
    struct Server {
        let url: String
        let port: UInt16
        /// Reads the server's count of requests: reads from sockets on Redis, index scans on PostgreSQL, statements on
        /// MariaDB, and calls on etcd.
        let requests: () throws -> Double?
        let stop: () -> Void
        /// Reads the count of round trips on the open connections; nil if ``requests`` counts round trips already.
        var roundTrips: (() throws -> Double?)?
        /// Reads the server's processor time in seconds. Only etcd has this, because its calls differ most in cost.
        var cpuSeconds: (() throws -> Double)?
        var ownLock: Lock?
    }

    /// An implementation of a lock, for ``BusyName``.
    struct Lock {
        let name: String
        let connect: () throws -> any LockClient
    }

    /// Starts an empty server.
    func start() throws -> Server {
        switch self {
        case .redis:
            let cluster = try LocalCluster(nodes: 1, persistence: .none)
            let node = cluster.nodes[0]
            return Server(url: cluster.urls[0], port: node.port) {
                InfoText(node.text("INFO"))["total_reads_processed"].flatMap { Double($0) }
            } stop: {
                cluster.stop()
            }
        #if PostgreSQL
        case .postgreSQL:
            let server = try PostgreSQLServer.started()
            return Server(
                url: server.url, port: server.port,
                requests: { Double(try server.administrate("SELECT sum(idx_scan) FROM pg_stat_user_tables")) },
                stop: server.kill, roundTrips: { try Self.segmentsReceived(on: server.port) },
                ownLock: Lock(name: "pg_advisory_lock") { try SQLLockClient(of: server) })
        #endif
        #if MySQL
        case .mariaDB:
            let server = try MySQLServer.started(.mariaDB)
            let query = "SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'QUESTIONS'"
            return Server(
                url: server.url, port: server.port, requests: { Double(try server.administrate(query)) },
                stop: server.kill, roundTrips: { try Self.segmentsReceived(on: server.port) },
                ownLock: Lock(name: "GET_LOCK") { try SQLLockClient(of: server) })
        #endif
        #if Etcd
        case .etcd:
            let server = try EtcdServer.started()
            return Server(
                url: server.url, port: server.port,
                requests: { try Self.metric("grpc_server_started_total", on: server.port) }, stop: server.kill,
                cpuSeconds: { try Self.metric("process_cpu_seconds_total", on: server.port) },
                ownLock: Lock(name: "/v3/lock/lock") { try EtcdLockClient(of: server) })
        #endif
        }
    }

    /// One of etcd's metrics, summed over its labels.
    private static func metric(_ name: String, on port: UInt16) throws -> Double {
        try ChildProcess.run(["curl", "--silent", "http://127.0.0.1:\(port)/metrics"]).lines
            .filter { $0.hasPrefix(name) }
            .compactMap { $0.split(separator: " ").last.flatMap { Double($0) } }.reduce(0, +)
    }

    /// The kernel's count of TCP segments with data that the server's open connections have received. On loopback, a
    /// request is one segment.
    ///
    /// The SQL servers have no such count. MariaDB counts each statement of a request, and PostgreSQL counts a
    /// transaction for each listener that a notification wakes.
    private static func segmentsReceived(on port: UInt16) throws -> Double {
        try ChildProcess.run(["ss", "--tcp", "--info", "--numeric", "sport = :\(port)"]).text
            .split(whereSeparator: \.isWhitespace).filter { $0.hasPrefix("data_segs_in:") }
            .compactMap { $0.split(separator: ":").last.flatMap { Double($0) } }.reduce(0, +)
    }
}
