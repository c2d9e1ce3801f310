/// The server software that a node runs.
package enum NodeStore: String, Hashable, Sendable, CaseIterable {
    case redis
    case postgresql
    case mariadb
    case etcd
}

extension SimulationOptions {
    /// The store of a node. ``stores`` are repeated until every node has one.
    package func store(ofNode node: Int) -> NodeStore { stores.isEmpty ? .redis : stores[node % stores.count] }

    /// What a node says about its replica. Clients count replicas only on Redis.
    func replicas(ofNode node: Int) -> Replicas { store(ofNode: node) == .redis ? replicas : .hidden }

    /// Whether any node runs this.
    package func has(_ store: NodeStore) -> Bool { (0..<nodes).contains { self.store(ofNode: $0) == store } }

    /// The shortest TTL that etcd grants, in nanoseconds.
    package static var shortestInEtcd: Int64 { milliseconds(5_000) }

    /// The shortest TTL that all nodes grant, in nanoseconds.
    var shortestRequest: Int64 { has(.etcd) ? Self.shortestInEtcd : Self.milliseconds(10) }

    /// How much longer than its TTL an etcd may keep a key, in nanoseconds: a lease has keys of one second, lasts whole
    /// seconds, and is checked twice a second.
    static var overtimeInEtcd: Int64 { milliseconds(2_500) }

    /// How long a healthy node takes for a transaction, and a client of MariaDB to notice a release early in its
    /// wait; in nanoseconds.
    static var transactionTime: Int64 { milliseconds(1) }
    static var pollingTime: Int64 { milliseconds(100) }

    /// Draws what each node runs.
    mutating func drawStores(_ seed: UInt64) {
        var random = Randomness(seed: seed, purpose: .options, index: 5)
        stores = (0..<nodes).map { _ in random.choose([.redis, .redis, .postgresql, .mariadb, .etcd]) }
        if !hasDefaultSettings { nodeTimeout += 4 * Self.transactionTime }
        keepStores()
    }

    /// Limits the options to what the stores can do.
    package mutating func keepStores() {
        guard !stores.isEmpty else { return }
        stores = Array(stores.prefix(nodes))
        // The other clients of these locks know Redis only.
        foreignClients = 0
        guard has(.etcd) else { return }
        ttl = max(ttl, Self.shortestInEtcd)
        for index in clientSettings.indices {
            clientSettings[index].ttl = clientSettings[index].ttl.map { max($0, Self.shortestInEtcd) }
        }
    }
}
