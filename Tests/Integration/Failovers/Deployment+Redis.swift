import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// How long Sentinels and cluster members wait before they fail over, in milliseconds.
private let detectionTime = 5_000

extension LocalNode {
    fileprivate var isPrimary: Bool { text("INFO", "replication").contains("role:master") }

    fileprivate func restart() throws {
        kill()
        try start()
    }
}

/// A primary and its replica, behind an address that moves.
struct ReplicatedRedis: Deployment {
    private let servers: LocalCluster

    /// - Parameter hidesRunID: Whether INFO lacks `run_id`, as on Dragonfly.
    init(usesTLS: Bool = false, hidesRunID: Bool = false) async throws {
        func certificates(in folder: String) throws -> LocalTLS {
            let authority = try LocalCertificates(in: folder)
            return LocalTLS(
                authority: authority.authority, server: try authority.make("server", for: "DNS:\(Network.name)"))
        }
        servers = try LocalCluster(
            nodes: 2, persistence: .none, options: ["--repl-diskless-sync-delay", "0"],
            launcher: hidesRunID ? preloading(await Programs.shim("no-run-id")) : [], tls: usesTLS ? certificates : nil)
        try await servers.nodes[1].follow(servers.nodes[0])
        try await eventually("the replica is online") { servers.nodes[0].text("INFO").contains("state=online") }
        try #require(servers.nodes[0].text("INFO").contains("run_id:") != hidesRunID)
    }

    var url: String {
        let address = "\(Network.name):\(Network.port)"
        return servers.tls.map { "rediss://\(address)?ca=\($0.authority)" } ?? "redis://\(address)"
    }

    var primary: any Stoppable { servers.nodes[0] }
    var successor: any Stoppable { servers.nodes[1] }
    var machine: [UInt16] { [primary.port, entry(0)] }
    var successorHasKey: Bool { servers.nodes[1].command("EXISTS", Contender.resource) == .integer(1) }
    var move: (old: UInt16, new: UInt16)? { (entry(0), entry(1)) }

    private func entry(_ index: Int) -> UInt16 { servers.nodes[index].tlsPort ?? servers.nodes[index].port }

    func failOver(after event: Failover.Event) async throws {
        if event == .planned {
            servers.nodes[0].command("FAILOVER")
        } else {
            servers.nodes[1].command("REPLICAOF", "NO", "ONE")
        }
        try await eventually("the replica is promoted") { servers.nodes[1].isPrimary }
    }
}

/// A primary, its replica and three Sentinels. The first Sentinel runs on the primary's machine.
struct SentinelSet: Deployment {
    /// How clients find the Sentinels.
    enum Access {
        /// The URL lists the first so many.
        case list(Int)
        /// One address leads to a random Sentinel.
        case service
        /// One name has the address of each.
        case name
    }

    private let set: LocalSentinels
    private let access: Access
    private let network: Network
    private var sentinels: [UInt16] { self.set.sentinels.nodes.map(\.port) }

    init(_ access: Access, in network: Network) throws {
        self.access = access
        self.network = network
        set = try LocalSentinels(downAfter: detectionTime)
        try set.waitUntilWatched()
        // Only the second Sentinel can begin a failover. The others still vote, but cannot split the election.
        for index in [0, 2] { set.sentinels.nodes[index].command("SENTINEL", "SET", "main", "quorum", "4") }
        // The first Sentinel keeps the default, so it is slow to notice that its peers do not reply.
        set.sentinels.nodes[0].command("SENTINEL", "SET", "main", "down-after-milliseconds", "30000")
        switch access {
        case .list: break
        case .service:
            try network.forward(host: 1, to: sentinels)
            try network.resolveName(to: [1])
        case .name:
            for (index, sentinel) in sentinels.enumerated() { try network.forward(host: index + 1, to: [sentinel]) }
            try network.resolveName(to: [1, 2, 3])
        }
    }

    var url: String {
        guard case .list(let count) = access else { return "redis+sentinel://\(Network.name):\(Network.port)/main" }
        return "redis+sentinel://\(sentinels.prefix(count).map { "127.0.0.1:\($0)" }.joined(separator: ","))/main"
    }

    var primary: any Stoppable { self.set.servers.nodes[0] }
    var successor: any Stoppable { self.set.servers.nodes[1] }
    var machine: [UInt16] { [primary.port, sentinels[0]] }
    var peers: [UInt16] { [successor.port] + sentinels.dropFirst() }
    var successorHasKey: Bool { self.set.servers.nodes[1].command("EXISTS", Contender.resource) == .integer(1) }

    func connectHolder(_ connect: () async throws -> Void) async throws {
        guard case .service = access else {
            try network.distance(Array(sentinels.dropFirst()))
            return try await connect()
        }
        try network.forward(host: 1, to: [sentinels[0]])
        try await connect()
        try network.forward(host: 1, to: sentinels)
    }

    func failOver(after event: Failover.Event) async throws {
        if event == .planned { try set.failOver() }
        if event == .frozenAndCutOff { set.sentinels.nodes[0].pause() }
        // A Service stops using a machine that is gone.
        if event == .off, case .service = access { try network.forward(host: 1, to: Array(sentinels.dropFirst())) }
        try await eventually("the other Sentinels name the replica", within: Failover.longestOutage) {
            set.sentinels.nodes.dropFirst().allSatisfy { $0.text("INFO", "sentinel").contains(":\(successor.port),") }
        }
        let nodes = [set.servers.nodes[0], set.sentinels.nodes[0]]
        switch event {
        case .cutOffAndRestarted: for node in nodes { try node.restart() }
        case .frozenAndCutOff: for node in nodes { node.resume() }
        default: return
        }
        try #require(set.sentinels.nodes[0].text("INFO", "sentinel").contains(":\(primary.port),"))
    }
}

/// A Redis Cluster of three shards, each with a replica.
struct ShardedRedis: Deployment {
    private static let key = "{redlock}\(Contender.resource)"
    /// The distance from a member's port to that of its cluster bus.
    private static let busOffset: UInt16 = 10_000

    private let cluster: LocalShards
    private let owner: LocalNode
    private let replica: LocalNode
    private let network: Network
    let url: String

    /// - Parameter namesOwner: Whether the URL names only the member that has the locks, instead of three members.
    init(namesOwner: Bool, in network: Network) throws {
        self.network = network
        cluster = try LocalShards(hasReplicas: true, nodeTimeout: detectionTime)
        owner = try cluster.owner(of: Self.key)
        replica = try #require(cluster.replica(of: owner))
        let hosts = cluster.primaries.map { "127.0.0.1:\($0.port)" }.joined(separator: ",")
        url = namesOwner ? owner.url : "redis+cluster://\(hosts)"
    }

    private var others: [UInt16] { cluster.servers.nodes.map(\.port).filter { $0 != owner.port } }

    var primary: any Stoppable { owner }
    var successor: any Stoppable { replica }
    var machine: [UInt16] { [owner.port, owner.port + Self.busOffset] }
    var peers: [UInt16] { others + others.map { $0 + Self.busOffset } }
    var successorHasKey: Bool { replica.command("KEYS", Self.key) == .array([.string(Self.key)]) }

    func connectHolder(_ connect: () async throws -> Void) async throws {
        try network.distance(others)
        try await connect()
    }

    func failOver(after event: Failover.Event) async throws {
        if event == .planned { replica.command("CLUSTER", "FAILOVER") }
        try await eventually("the replica is promoted", within: Failover.longestOutage) { replica.isPrimary }
        switch event {
        case .cutOffAndRestarted: try owner.restart()
        case .frozenAndCutOff: owner.resume()
        default: return
        }
        // With its default setting, a member serves for 15 s before it notices that its peers do not reply.
        owner.command("CONFIG", "SET", "cluster-node-timeout", "15000")
        try await eventually("the old owner serves") { owner.command("EXISTS", "{redlock}") == .integer(0) }
    }
}
