/// The timeouts and other constants that are computed from the ``Settings`` and the types of the nodes.
///
/// The engine, the simulator's checker and `redlock doctor` all read their timeouts here, so they cannot disagree. The
/// defaults in the comments apply to Redis nodes.
package final class Policy: Sendable {
    // MARK: Nodes

    /// The capabilities of each node's store, by node index.
    let stores: [Capabilities]
    let nodeCount: Int
    package let quorum: Quorum
    /// The nodes whose votes count only after a recent ``PrimaryCheck``.
    let needingPrimaryCheck: NodeSet

    // MARK: Slow nodes

    /// The timeout of one command on one node. It is the configured node timeout, multiplied by the number of round
    /// trips that the slowest store needs. A node that exceeds this timeout is called *late*.
    package let nodeTimeout: Nanoseconds
    /// The longest wait for a late reply: 3 s by default. A reply that arrives after ``nodeTimeout`` can still count.
    package let lateReplyTimeout: Nanoseconds
    /// The response time above which a node is considered overloaded: 2 s by default. It is longer with SQL or etcd
    /// nodes, whose commands wait for the previous transaction.
    let overloadDelay: Nanoseconds
    /// The time for which a request or a shutdown waits for unavailable nodes: 5 s by default. That is enough to
    /// connect once and receive a late reply.
    package let quorumWait: Nanoseconds
    /// Requests stop waiting for a node once it has been down for this long: 10 s by default.
    let outageWindow: Nanoseconds
    /// The time after which a silent connection is closed: 30 s by default. The timeout applies while the client is
    /// connecting or has commands in flight.
    let silenceTimeout: Nanoseconds
    /// The extra time to allow for stores that are slow to connect, SQL and etcd: the largest
    /// ``Capabilities/shortestDialTimeout`` among the nodes.
    package let slowDialAllowance: Nanoseconds

    // MARK: Nodes that lose data

    /// The time within which a holder notices a data loss and reclaims its key: 3 s, or the quarantine if it is
    /// shorter.
    package let reaction: Nanoseconds
    /// The time for which a node's votes count after a successful ``PrimaryCheck``: 2.5 s by default.
    let primaryCheckLifetime: Nanoseconds
    /// The time between two regular probes, which check a server for a restart, failover or data loss: 1 s by default.
    package let probeInterval: Nanoseconds
    /// The minimum time between two connection attempts that check whether a server is still the primary
    /// (``PrimaryCheck``): 0.5 s by default.
    let dialSpacing: Nanoseconds
    package let longestAttempt: Nanoseconds
    /// The longest validity that one grant or renewal gives: 30.7 s by default.
    package let reliance: Nanoseconds

    // MARK: Settings that apply unchanged

    private let settings: Settings

    var connectTimeout: Nanoseconds { settings.connectTimeout }
    package var quarantines: Bool { settings.quarantines }
    package var quarantine: QuarantineLength { settings.quarantineLength }
    var watchesClocks: Bool { settings.watchesClocks }
    var driftPartsPerMillion: Int64 { settings.driftPartsPerMillion }
    var retryDelay: Nanoseconds { settings.retryDelay }
    var fallbackDelay: Nanoseconds { settings.fallbackDelay }
    var lossMargin: Nanoseconds? { settings.lossMargin }
    var inFlightLimit: ClosedRange<Int> { settings.inFlightLimit }
    var awaitsOutboxes: Bool { settings.awaitsOutboxes }

    /// Computes the policy from the settings and the capabilities of each node.
    ///
    /// - Parameter lists: The old and the new node list while nodes are being replaced; otherwise empty.
    package init(_ settings: Settings = .standard, stores: [Capabilities], lists: [NodeSet] = []) {
        precondition((1...Limits.nodes).contains(stores.count), "1 to \(Limits.nodes) nodes, not \(stores.count)")
        self.settings = settings
        self.stores = stores
        nodeCount = stores.count
        quorum = Quorum(nodes: nodeCount, lists: lists)
        let all = NodeSet(first: nodeCount)
        needingPrimaryCheck = all.filter { settings.quarantines && stores[$0].canBeDeposed }

        let roundTrips = stores.map(\.roundTrips).reduce(1, max)
        nodeTimeout = settings.nodeTimeout * roundTrips
        lateReplyTimeout = Rules.lateReplyTimeout(nodeTimeout: nodeTimeout)
        overloadDelay = min(max(lateReplyTimeout * 2 / 3, nodeTimeout * 2), lateReplyTimeout)
        outageWindow = (settings.connectTimeout + lateReplyTimeout) * 2
        silenceTimeout = max(.seconds(30), max(settings.nodeTimeout * 10, settings.connectTimeout))
        slowDialAllowance = stores.map(\.shortestDialTimeout).reduce(.zero, max)
        quorumWait = max(settings.connectTimeout, slowDialAllowance) + lateReplyTimeout

        // For safety, the following times must be shorter than the quarantine of a node that has lost data. So they are
        // computed from the quarantine, and not from the configured timeouts.
        reaction = settings.quarantineLength.brief
        primaryCheckLifetime = reaction * 5 / 6
        probeInterval = reaction / 3
        dialSpacing = reaction / 6
        longestAttempt = Rules.longestAttempt(settings)
        reliance = settings.reliance
    }

    /// The time after which a connection attempt to this node counts as failed; see ``Dialer``.
    package func dialTimeout(of node: Int) -> Nanoseconds { max(connectTimeout, stores[node].shortestDialTimeout) }

    /// The time for which a node's connection must be silent before a new connection replaces it: 1 s by default.
    ///
    /// For MySQL and etcd, the time is at least ``lateReplyTimeout``, because a slow commit can block a healthy
    /// connection.
    func silenceBeforeReplacement(of node: Int) -> Nanoseconds {
        max(max(nodeTimeout * 2, probeInterval), stores[node].isPipelined ? .zero : lateReplyTimeout)
    }

    func retryDelay(random: UInt64) -> Nanoseconds {
        Rules.retryDelay(retryDelay, jitter: settings.retryJitter, random: random)
    }

    func drift(of ttl: Nanoseconds) -> Nanoseconds { Rules.drift(of: ttl, partsPerMillion: driftPartsPerMillion) }
}
