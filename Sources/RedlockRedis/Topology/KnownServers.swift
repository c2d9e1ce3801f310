internal import RedlockCore
package import RedlockIO

/// What the links of one client know about the servers behind one node. Use it only on the event loop.
final class KnownServers {
    /// More lookups within a second fail without asking anybody.
    static let lookupsPerSecond = 20

    let connectors: Connectors
    /// A URL of a single server counts as that of a cluster once the server has said that it is a member.
    var isCluster = false
    /// Members of the cluster besides those of the URL.
    var members: [SlotMap.Member] = []
    /// The member of the URL that has answered the last lookup, unless a link has failed since.
    var informant: NodeAddress.Endpoint?
    /// The last question to a member of the URL. It outlives its lookup, so that a slow member becomes the ``informant`` too.
    var urlQuery: Query?
    /// Called when a Sentinel announces a new primary. Nil for no subscription.
    var onSwitch: ((NodeAddress.Endpoint) -> Void)?
    private var sentinels: [SentinelConnection] = []
    let sentinelWatch: SentinelWatch
    /// How many replicas of the primary the last lookup has shown. Sentinels also count those that are down.
    var replicas = 0
    var partitionCheck = PartitionCheck.State.due
    private var lookups = (second: Int64(0), count: 0)

    init(loop: EventLoop) {
        connectors = Connectors(loop: loop)
        sentinelWatch = SentinelWatch(loop: loop)
    }

    /// The connection to the Sentinel at this position of the URL.
    func sentinel(at index: Int) -> SentinelConnection {
        while sentinels.count <= index { sentinels.append(SentinelConnection()) }
        return sentinels[index]
    }

    /// Closes the connections that outlive lookups.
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

/// One search for the primary of a node. Its owner sets the time limit, by closing it.
protocol Lookup: AnyObject {
    typealias Completion = (Result<Servers, ConnectionFailure>) -> Void

    /// Calls the completion once, unless the lookup is closed first. It may do so before it returns.
    func start(_ finish: @escaping Completion)
    func close()
}

/// The result of a ``Lookup``.
package struct Servers: Sendable {
    package let primary: NodeAddress
    /// A Sentinel or a member that has named the primary.
    package let informant: NodeAddress
    /// If the informant is a Sentinel: how many replicas it knows, including those that are down, and whether it is cut off from the others.
    var knownReplicas = 0
    var isCutOff = false
    /// On a cluster: the owner of the key with the number of partitions, and the number of shards.
    var keeperOfCount: NodeAddress?
    package var shards: Int?
}
