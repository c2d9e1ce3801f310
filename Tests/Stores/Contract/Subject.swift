import Redlock
import RedlockAdmin
import RedlockCore
import RedlockHost
import RedlockIO
import RedlockLive
import RedlockPlatform
import RedlockServers
import Testing

@testable import RedlockTesting

/// A server that is compared with the model, and what can be done to it.
struct Subject {
    let capabilities: Capabilities
    let makeTransport: (EventLoop, ClientIdentity) -> any Transport
    /// Kills the server, and starts it on its data.
    let restart: () throws -> Void
    /// Sets its wall clock ahead by this time; nil if its keys do not end by that clock.
    var setClock: ((Nanoseconds) -> Void)?
    var setOutOfMemory: ((Bool) -> Void)?
}

/// A new store needs a case here, and nothing else in this suite.
enum Product: CaseIterable, Sendable {
    case memory
    /// The `redis-server` of this machine, which may be Valkey.
    case redis
    case sentinel
    case cluster
    #if PostgreSQL
    case postgreSQL
    #endif
    #if MySQL
    case mariaDB
    case mySQL
    #endif
    #if Etcd
    case etcd
    #endif

    #if MySQL
    static let installed = allCases.filter { $0 != .mySQL || MySQLServer.Product.mySQL.isInstalled }
    #else
    static let installed = allCases
    #endif

    func start() throws -> Subject {
        switch self {
        case .memory: Subject(InMemoryNodes(1, keepsKeys: true))
        case .redis, .sentinel, .cluster: try Subject.redis(self)
        #if PostgreSQL
        case .postgreSQL: try Subject(PostgreSQLServer.started())
        #endif
        #if MySQL
        case .mariaDB: try Subject(MySQLServer.started(.mariaDB))
        case .mySQL: try Subject(MySQLServer.started(.mySQL))
        #endif
        #if Etcd
        case .etcd: try Subject(EtcdServer.started())
        #endif
        }
    }
}

extension Subject {
    fileprivate init(_ nodes: InMemoryNodes) {
        capabilities = .redis
        makeTransport = { InMemoryTransport(to: nodes, loop: $0, label: $1.label) }
        restart = nodes[0].restart
        setClock = { nodes[0].setClock(ahead: .nanoseconds($0.count)) }
        setOutOfMemory = { $0 ? nodes[0].refuse(with: "OOM") : nodes[0].accept() }
    }

    private init(url: String, clock: ClockControl, restart: @escaping () throws -> Void) throws {
        let address = try NodeAddress(url)
        capabilities = address.store.capabilities
        makeTransport = { TransportFactory.make(to: [address], loop: $0, identity: $1) }
        self.restart = restart
        if capabilities.hasWallClock { setClock = { clock.jump(by: $0.count) } }
    }

    fileprivate static func redis(_ product: Product) throws -> Subject {
        let folder = try TemporaryFolder()
        let clock = try ClockControl(path: "\(folder.path)/clock")
        let launcher = ClockShim.launcher(clock)
        let (url, server, owner): (String, LocalNode, AnyObject)
        var waitUntilReady: () throws -> Void = {}
        switch product {
        case .sentinel:
            let set = try LocalSentinels(persistence: .everyWrite, launcher: launcher)
            (url, server, owner) = (set.url, set.servers.nodes[0], set)
        case .cluster:
            // The members must not take the jumps of their clocks for silence.
            let shards = try LocalShards(shards: 2, nodeTimeout: 1 << 40, persistence: .everyWrite, launcher: launcher)
            (url, server, owner) = (shards.url, try shards.owner(of: "{redlock}"), shards)
            waitUntilReady = { try shards.waitUntilWhole() }
        default:
            let cluster = try LocalCluster(nodes: 1, persistence: .everyWrite, launcher: launcher)
            (url, server, owner) = (cluster.urls[0], cluster.nodes[0], cluster)
        }
        var subject = try Subject(url: url, clock: clock) {
            server.kill()
            try withExtendedLifetime((folder, owner)) { try server.start() }
            try waitUntilReady()
        }
        subject.setOutOfMemory = {
            #expect(server.command("CONFIG", "SET", "maxmemory", $0 ? "1" : "0") == .status("OK"))
        }
        return subject
    }

    fileprivate init(_ server: any LocalServer) throws {
        let folder = server.process.folder
        let clock = try ClockControl(path: "\(folder)/clock")
        try self.init(url: server.url, clock: clock) {
            server.kill()
            try server.launch()
        }
        guard setClock != nil else { return }
        server.kill()
        // The user of the server may have no permission to read the build.
        try ServerProcess.run(["cp", ClockShim.path, "\(folder)/shim.so"], as: [])
        try ServerProcess.handOver(folder)
        server.process.wrap(in: ClockShim.launcher(clock, path: "\(folder)/shim.so"))
        try server.launch()
    }
}
