import RedlockJSON
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

#if PostgreSQL || MySQL
extension LocalSQLServer {
    /// The server's URL for clients, with other hosts.
    fileprivate func url(at hosts: String = "\(Network.name):\(Network.port)") -> String {
        url.replacing(name, with: hosts)
    }
}
#endif

#if PostgreSQL
extension PostgreSQLServer: Stoppable {}

/// A PostgreSQL primary and its standby.
struct ReplicatedPostgreSQL: Deployment {
    /// How clients find the primary.
    enum Access {
        /// An address moves.
        case address
        /// The URL lists both servers.
        case list
        /// An address moves from the primary's PgBouncer to that of the standby.
        case pooler
    }

    private let old: PostgreSQLServer
    private let new: PostgreSQLServer
    private let access: Access
    private var poolers: [ServerProcess] = []

    init(_ access: Access) async throws {
        self.access = access
        old = try PostgreSQLServer.started()
        new = try old.startedStandby()
        // The firewall cannot hold up replication over a Unix socket.
        let source = "host=127.0.0.1 port=\(old.port) user=admin password=\(SQLUser.admin.password)"
        try new.administrate("ALTER SYSTEM SET primary_conninfo = '\(source)'")
        try new.administrate("SELECT pg_reload_conf()")
        try await eventually("the standby follows over TCP") { [old] in
            try old.administrate("SELECT client_addr, state FROM pg_stat_replication") == "127.0.0.1|streaming"
        }
        for server in [old, new] where access == .pooler { poolers.append(try await server.startPooler()) }
    }

    var url: String { access == .list ? old.url(at: "\(old.name),\(new.name)") : old.url() }
    var primary: any Stoppable { old }
    var successor: any Stoppable { new }
    var machine: [UInt16] { [old.port] + poolers.prefix(1).map(\.port) }
    var successorHasKey: Bool { new.value(of: Contender.resource) != nil }

    var move: (old: UInt16, new: UInt16)? {
        switch access {
        case .address: (old.port, new.port)
        case .list: nil
        case .pooler: (poolers[0].port, poolers[1].port)
        }
    }

    func failOver(after event: Failover.Event) async throws {
        if event == .planned { old.process.end(by: SIGINT) }
        try new.promote()
        try #require(new.administrate("SELECT pg_is_in_recovery()") == "f")
    }
}
#endif

#if MySQL
extension MySQLServer: Stoppable {}

/// A MariaDB or MySQL primary and its replica, behind an address that moves.
struct ReplicatedMySQL: Deployment {
    private let old: MySQLServer
    private let new: MySQLServer
    private let usesTLS: Bool

    /// - Parameter usesTLS: Only for MySQL, which makes its own certificate.
    init(_ product: MySQLServer.Product, usesTLS: Bool = false) async throws {
        self.usesTLS = usesTLS
        old = try MySQLServer.started(product, settings: ["--log-bin"])
        let standby = try await old.standby()
        new = try #require(standby as? MySQLServer)
    }

    var url: String { old.url() + (usesTLS ? "?ssl-mode=REQUIRED" : "") }
    var primary: any Stoppable { old }
    var successor: any Stoppable { new }
    var successorHasKey: Bool { new.value(of: Contender.resource) != nil }
    var move: (old: UInt16, new: UInt16)? { (old.port, new.port) }

    func failOver(after event: Failover.Event) async throws {
        if event == .planned { try old.administrate("SET GLOBAL read_only = 1") }
        try new.promote()
    }
}

/// Two members of a Galera cluster, behind an address that moves. The second one has a majority by itself.
struct GaleraCluster: Deployment {
    private let old: GaleraMember
    private let new: GaleraMember

    init() async throws {
        old = try await GaleraMember()
        new = try await GaleraMember(joining: old, weight: 2)
    }

    var url: String { old.server.url() }
    var primary: any Stoppable { old.server }
    var successor: any Stoppable { new.server }
    var machine: [UInt16] { [old.server.port] + old.ports }
    var peers: [UInt16] { [new.server.port] + new.ports }
    var successorHasKey: Bool { new.server.value(of: Contender.resource) != nil }
    var move: (old: UInt16, new: UInt16)? { (old.server.port, new.server.port) }

    func failOver(after event: Failover.Event) async throws {
        if event == .planned { old.server.process.end(by: SIGTERM) }
        try await eventually("the second member goes on alone", within: Failover.longestOutage) {
            try await Task.sleep(for: .milliseconds(200))
            return try new.server.administrate("SHOW STATUS LIKE 'wsrep_cluster_size'").hasSuffix("\t1")
        }
    }
}
#endif

#if Etcd
extension EtcdServer: Stoppable {}

/// Three members of an etcd cluster. The leader counts as the primary.
struct EtcdMembers: Deployment {
    private let leader: EtcdServer
    private let followers: [EtcdServer]
    private let isBehindService: Bool
    private let network: Network

    /// - Parameter isBehindService: Whether one address leads to a random member. Otherwise the URL lists all three.
    init(isBehindService: Bool, in network: Network) throws {
        self.isBehindService = isBehindService
        self.network = network
        let members = try EtcdServer.startedMembers(3)
        leader = try #require(members.first(where: Self.leads))
        followers = members.filter { [leader] in $0 !== leader }
        try network.forward(host: 1, to: members.map(\.port))
        try network.resolveName(to: [1])
    }

    private static func leads(_ member: EtcdServer) -> Bool {
        guard let status = try? member.ask("/v3/maintenance/status", request: .record([:])) else { return false }
        return status["leader"] == status["header"]?["member_id"]
    }

    var url: String {
        let hosts = ([leader] + followers).map(\.name).joined(separator: ",")
        return "etcd://" + (isBehindService ? "\(Network.name):\(Network.port)" : hosts)
    }

    var primary: any Stoppable { leader }
    var successor: any Stoppable { followers[0] }
    var machine: [UInt16] { [leader.port, leader.peerPort] }
    var peers: [UInt16] { followers.flatMap { [$0.port, $0.peerPort] } }
    var successorHasKey: Bool { followers[0].value(of: Contender.resource) != nil }

    func connectHolder(_ connect: () async throws -> Void) async throws {
        if !isBehindService { try network.distance(followers.map(\.port)) }
        try network.forward(host: 1, to: [leader.port])
        try await connect()
        try network.forward(host: 1, to: ([leader] + followers).map(\.port))
    }

    func failOver(after event: Failover.Event) async throws {
        if event == .planned { leader.process.end(by: SIGTERM) }
        try await eventually("another member leads", within: Failover.longestOutage) {
            followers.contains(where: Self.leads)
        }
        // A Service stops using a member that does not reply. A member that is cut off still replies.
        guard event != .cutOff else { return }
        try await Task.sleep(for: .seconds(5))
        try network.forward(host: 1, to: followers.map(\.port))
    }
}
#endif
