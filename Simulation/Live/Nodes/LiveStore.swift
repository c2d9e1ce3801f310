internal import RedlockIO
internal import RedlockPlatform
internal import RedlockServers
package import RedlockSimulation

/// A SQL or etcd server in a live run. The server's keys are not read until the run ends, so the checker relies on the
/// results that clients received.
final class LiveStore: LiveServer {
    private let server: any LocalServer

    /// Starts the server. It has the table that clients need.
    init(_ store: NodeStore) throws {
        switch store {
        #if PostgreSQL
        case .postgresql: server = try PostgreSQLServer.started()
        #endif
        #if MySQL
        case .mariadb: server = try MySQLServer.started(.mariaDB)
        #endif
        #if Etcd
        case .etcd: server = try EtcdServer.started()
        #endif
        default:
            throw LiveError("this build has no support for \(store.rawValue) nodes; see docs/support.md#package-traits")
        }
    }

    var port: UInt16 { server.port }
    var hasEnded: Bool { server.process.hasEnded }
    var usage: ProcessUsage? { nil }
    var keyCount: Int? { server.keyCount }

    /// The URL of a client that connects through a proxy on another port.
    func url(through port: UInt16) -> String { server.url.replacing(":\(server.port)", with: ":\(port)") }

    func launch() throws { try server.launch() }
    func kill() { server.kill() }
    func pause() { server.pause() }
    func resume() { server.resume() }
    func command(_ words: String...) -> BlockingClient.Answer? { nil }
}

extension NodeStore {
    /// Whether this build can connect to such nodes.
    var isBuilt: Bool {
        let store: Store =
            switch self {
            case .redis: .redis
            case .postgresql: .postgreSQL
            case .mariadb: .mariaDB
            case .etcd: .etcd
            }
        return store.isBuilt
    }

    /// The programs that a server needs, and the Debian packages that have them.
    private var requirements: (programs: [String], packages: String) {
        switch self {
        #if PostgreSQL
        case .postgresql: (PostgreSQLServer.programs, "postgresql")
        #endif
        #if MySQL
        case .mariadb: (MySQLServer.mariaDBPrograms, "mariadb-server")
        #endif
        case .etcd: (["etcd", "curl"], "etcd-server curl")
        default: (["redis-server"], "redis-server")
        }
    }

    /// Throws if the server is not installed. A command calls this before it prints or starts anything.
    package func requireServer() throws {
        let folders = (environmentVariable("PATH") ?? "").split(separator: ":")
        for program in requirements.programs {
            let paths = program.hasPrefix("/") ? [program] : folders.map { "\($0)/\(program)" }
            guard paths.contains(where: { unsafe access($0, X_OK) == 0 }) else {
                throw LiveError("\(program) was not found; install it with `apt-get install \(requirements.packages)`")
            }
        }
    }
}

extension FaultSchedule {
    /// Faults that only Redis servers of a live run can have.
    private static let needRedis: Set<Fault.Kind> = Set(Fault.Kind.allCases).filter {
        $0.target == .node && ![.killNode, .pauseNode, .slow].contains($0) || $0 == .skewClient
    }

    /// The schedule without the faults that other stores cannot have.
    package var forStores: FaultSchedule { forDurableNodes(without: Self.needRedis) }

    /// Throws if the server of a node is not installed.
    package func requireServers() throws {
        for node in 0..<options.nodes { try options.store(ofNode: node).requireServer() }
    }
}
