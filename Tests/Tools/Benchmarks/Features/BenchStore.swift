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
            return Server(url: server.url, port: server.port) {
                Double(try server.administrate("SELECT sum(idx_scan) FROM pg_stat_user_tables"))
            } stop: {
                server.kill()
            }
        #endif
        #if MySQL
        case .mariaDB:
            let server = try MySQLServer.started(.mariaDB)
            return Server(url: server.url, port: server.port) {
                let query =
                    "SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'QUESTIONS'"
                return Double(try server.administrate(query))
            } stop: {
                server.kill()
            }
        #endif
        #if Etcd
        case .etcd:
            let server = try EtcdServer.started()
            return Server(url: server.url, port: server.port) {
                try ChildProcess.run(["curl", "--silent", "http://\(server.name)/metrics"]).lines
                    .filter { $0.hasPrefix("grpc_server_started_total") }
                    .compactMap { $0.split(separator: " ").last.flatMap { Double($0) } }.reduce(0, +)
            } stop: {
                server.kill()
            }
        #endif
        }
    }
}
