import RedlockServers

@testable import RedlockIntegrationSupport

/// A way to run the servers of one node, and to give clients their address.
struct Topology: Sendable {
    /// How an address that moves leads to the primary.
    enum Route: Sendable {
        /// The name gets another IP address.
        case name
        /// The same, and each server has two.
        case twoAddresses
        /// The IP address moves to another machine.
        case virtualIP
    }

    let name: String
    let events: [Failover.Event]
    var route = Route.name
    /// Whether a successor can lack a key that the primary has granted.
    var canLoseKeys = true
    /// The events after which the URL still leads a new process to a server; nil for all.
    var eventsWithNewProcess: [Failover.Event]?
    var isInstalled = true
    let start: @Sendable (Network) async throws -> any Deployment
}

extension Topology {
    /// The events of servers that an operator or a script fails over. A cut-off primary of this kind stays writable,
    /// which the checklist forbids.
    private static let managed: [Failover.Event] = [.killed, .frozen, .off, .planned]
    private static let partitions: [Failover.Event] = [.cutOff, .cutOffAndRestarted, .frozenAndCutOff]
    private static let proxied = managed + [.proxyFrozen, .proxyClosing]

    /// The topologies of this build.
    static let all = redis + sentinel + cluster + postgreSQL + mySQL + etcd

    private static var redis: [Topology] {
        var all = [
            Topology(name: "redis", events: proxied) { _ in try await ReplicatedRedis() },
            Topology(name: "redis-two-addresses", events: managed, route: .twoAddresses) { _ in
                try await ReplicatedRedis()
            },
            Topology(name: "redis-virtual-ip", events: managed, route: .virtualIP) { _ in
                try await ReplicatedRedis()
            },
            Topology(name: "redis-without-run-id", events: [.killed, .planned]) { _ in
                try await ReplicatedRedis(hidesRunID: true)
            },
        ]
        #if TLS
        all.append(
            Topology(name: "redis-tls", events: proxied) { _ in
                try await ReplicatedRedis(usesTLS: true)
            })
        #endif
        return all
    }

    private static let sentinel = [
        Topology(name: "sentinel", events: managed + partitions) {
            try SentinelSet(.list(3), in: $0)
        },
        Topology(name: "sentinel-two", events: [.off] + partitions) {
            try SentinelSet(.list(2), in: $0)
        },
        Topology(name: "sentinel-service", events: managed + partitions) {
            try SentinelSet(.service, in: $0)
        },
        Topology(name: "sentinel-name", events: [.off] + partitions) {
            try SentinelSet(.name, in: $0)
        },
    ]

    private static let cluster = [
        Topology(name: "cluster", events: managed + partitions) {
            try ShardedRedis(namesOwner: false, in: $0)
        },
        Topology(
            name: "cluster-member", events: managed + partitions,
            eventsWithNewProcess: [.planned] + partitions
        ) { try ShardedRedis(namesOwner: true, in: $0) },
    ]

    private static var postgreSQL: [Topology] {
        #if PostgreSQL
        [
            Topology(name: "postgresql", events: proxied) { _ in
                try await ReplicatedPostgreSQL(.address)
            },
            Topology(name: "postgresql-two-addresses", events: managed, route: .twoAddresses) {
                _ in try await ReplicatedPostgreSQL(.address)
            },
            Topology(name: "postgresql-list", events: managed) { _ in
                try await ReplicatedPostgreSQL(.list)
            },
            Topology(name: "pgbouncer", events: proxied) { _ in
                try await ReplicatedPostgreSQL(.pooler)
            },
        ]
        #else
        []
        #endif
    }

    private static var mySQL: [Topology] {
        #if MySQL
        [
            Topology(name: "mariadb", events: proxied) { _ in try await ReplicatedMySQL(.mariaDB) },
            Topology(
                name: "mysql", events: proxied, isInstalled: MySQLServer.Product.mySQL.isInstalled
            ) { _ in try await ReplicatedMySQL(.mySQL) },
            Topology(
                name: "mysql-tls", events: proxied, isInstalled: MySQLServer.Product.mySQL.isInstalled
            ) { _ in try await ReplicatedMySQL(.mySQL, usesTLS: true) },
            Topology(
                name: "galera", events: proxied + [.cutOff], canLoseKeys: false,
                isInstalled: GaleraMember.isInstalled
            ) { _ in try await GaleraCluster() },
        ]
        #else
        []
        #endif
    }

    private static var etcd: [Topology] {
        #if Etcd
        [
            Topology(name: "etcd", events: managed + [.cutOff], canLoseKeys: false) {
                try EtcdMembers(isBehindService: false, in: $0)
            },
            Topology(name: "etcd-service", events: managed + [.cutOff], canLoseKeys: false) {
                try EtcdMembers(isBehindService: true, in: $0)
            },
        ]
        #else
        []
        #endif
    }
}
