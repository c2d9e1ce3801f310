internal import RedlockCore
package import RedlockIO

/// Caches what a client knows about the servers behind one node, such as Sentinels or cluster members. All connections
/// to the node share this cache. Use it only on the event loop.
final class KnownServers {
    /// Maximum number of times per second that the node's primary is looked up. Further lookups fail without contacting
    /// a server.
    static let lookupsPerSecond = 20

    let connectors: Connectors
    /// The order of a name's addresses for the next command connection.
    var addressOrder = AddressOrder()
    /// The order of the addresses of the URL's host for the next cluster lookup.
    var lookupOrder = AddressOrder()
    /// Whether the server of a single-server URL has turned out to be a cluster member. If so, the URL is treated as a
    /// cluster URL.
    var isCluster = false
    /// Cluster members that the last lookup discovered, which are queried in addition to the members in the URL.
    var members: [SlotMap.Member] = []
    /// The host from the cluster URL that replied to the last `CLUSTER SLOTS` lookup. The next lookup asks this host
    /// first. Nil if a connection has failed since that reply.
    var informant: NodeAddress.Endpoint?
    /// The last `CLUSTER SLOTS` query to a host that the URL lists. The query stays open even if another cluster member
    /// replies first. A late reply still lets the next lookup start with this host (``informant``).
    var urlQuery: Query?
    /// Called when a Sentinel announces a new primary. If nil, the client does not subscribe to these announcements.
    var onSwitch: ((NodeAddress.Endpoint) -> Void)?
    private var sentinels: [SentinelConnection] = []
    let sentinelWatch: SentinelWatch
    /// The number of the primary's replicas according to the last lookup. A count from a Sentinel includes replicas
    /// that are down.
    var replicas = 0
    var partitionCheck = PartitionCheck.State.due
    private var lookups = (second: Int64(0), count: 0)

    init(loop: EventLoop) {
        connectors = Connectors(loop: loop)
        sentinelWatch = SentinelWatch(loop: loop)
    }

    /// Returns the connection to the Sentinel at this index in the URL's list of hosts.
    func sentinel(at index: Int) -> SentinelConnection {
        while sentinels.count <= index { sentinels.append(SentinelConnection()) }
        return sentinels[index]
    }

    /// Closes the connections that stay open between lookups.
    func close() {
        sentinelWatch.close()
        for sentinel in sentinels { sentinel.close() }
        urlQuery.take()?.close()
    }

    /// Counts a lookup. Returns false if it exceeds ``lookupsPerSecond``.
    func admitLookup() -> Bool {
        let second = connectors.loop.time.nanoseconds / 1_000_000_000
        lookups = (second, second == lookups.second ? lookups.count + 1 : 1)
        return lookups.count <= Self.lookupsPerSecond
    }
}

/// One search for the primary of a node. A lookup has no timeout; the caller cancels it with ``close()``.
protocol Lookup: AnyObject {
    typealias Completion = (Result<Servers, ConnectionFailure>) -> Void

    /// Starts the lookup. `finish` is called once, possibly before this method returns, unless the lookup is closed
    /// first.
    func start(_ finish: @escaping Completion)
    func close()
}

/// The result of a ``Lookup``.
package struct Servers: Sendable {
    package let primary: NodeAddress
    /// The Sentinel or cluster member that reported the primary.
    package let informant: NodeAddress
    /// The number of replicas that the reporting Sentinel lists, including replicas that are down. Unused for a
    /// cluster.
    var knownReplicas = 0
    /// Whether the reporting Sentinel reaches fewer than half of all Sentinels. Unused for a cluster.
    var isCutOff = false
    /// The number of Sentinels that the reporting Sentinel reaches, including itself; nil for a cluster.
    package var reachedSentinels: Int?
    /// The cluster member that stores the number of partitions; nil unless the node is a cluster.
    var keeperOfCount: NodeAddress?
    /// The number of shards; nil unless the node is a cluster.
    package var shards: Int?
}
