/// Everything that follows from the ``Settings`` and the stores of the nodes. It never changes.
///
/// The engine, the simulator's checker and the doctor all read their timeouts here, so they cannot disagree. The defaults in the
/// comments are those for Redis nodes.
package final class Policy: Sendable {
    // MARK: Nodes

    /// The store of each node. A node that is in two lists is here once.
    let stores: [Capabilities]
    let nodeCount: Int
    package let quorum: Quorum
    /// Whether every quorum has a node with a ``WaitQueue``.
    let hasQueues: Bool
    /// The nodes whose votes need a recent ``PrimaryCheck``.
    let needingPrimaryCheck: NodeSet

    // MARK: Slow nodes

    /// How long a command may take before its node is late: the setting, for each round trip that the slowest store needs.
    package let nodeTimeout: Nanoseconds
    /// For how long a caller waits for the answers of late nodes: 3 s by default.
    package let lateReplyTimeout: Nanoseconds
    /// An answer that takes longer shows an overload, and not just distance: 2 s by default. SQL servers and etcd get the whole patience,
    /// because a command waits there for the transaction before its own.
    let overloadDelay: Nanoseconds
    /// For how long a request or a shutdown waits for nodes that are away: one dial and one late answer, 5 s by default.
    package let quorumWait: Nanoseconds
    /// For how long after a node has stopped answering it is expected back: 10 s by default. After that, requests do not wait for it.
    let outageWindow: Nanoseconds
    /// How long a dial, or a connection with unanswered commands, may stay silent before it is closed: 30 s by default.
    let silenceTimeout: Nanoseconds
    /// The longest ``Capabilities/shortestDialTimeout`` of the stores.
    package let slowDialAllowance: Nanoseconds

    // MARK: Nodes that lose data

    /// For how long votes count after a ``PrimaryCheck``: 2.5 s by default.
    let primaryCheckLifetime: Nanoseconds
    /// The time between two regular probes of a server: 1 s by default.
    let probeInterval: Nanoseconds
    /// The shortest time between two dials of a ``PrimaryCheck``: 0.5 s by default.
    let dialSpacing: Nanoseconds
    package let longestAttempt: Nanoseconds
    /// By how much the ``nodeTimeout`` is below its default; see ``VetoTimeout``.
    let vetoAllowance: Nanoseconds

    // MARK: Settings that apply unchanged

    private let settings: Settings

    var connectTimeout: Nanoseconds { settings.connectTimeout }
    package var quarantines: Bool { settings.quarantines }
    package var times: QuarantineTimes { settings.quarantineTimes }
    var watchesClocks: Bool { settings.watchesClocks }
    var driftPartsPerMillion: Int64 { settings.driftPartsPerMillion }
    var retryDelay: Nanoseconds { settings.retryDelay }
    var fallbackDelay: Nanoseconds { settings.fallbackDelay }
    var lossMargin: Nanoseconds? { settings.lossMargin }
    var inFlightLimit: ClosedRange<Int> { settings.inFlightLimit }
    var awaitsOutboxes: Bool { settings.awaitsOutboxes }

    /// - Parameter lists: See ``Quorum/init(nodes:lists:)``.
    package init(_ settings: Settings = .standard, stores: [Capabilities], lists: [NodeSet] = []) {
        precondition((1...Limits.nodes).contains(stores.count), "1 to \(Limits.nodes) nodes, not \(stores.count)")
        self.settings = settings
        self.stores = stores
        nodeCount = stores.count
        quorum = Quorum(nodes: nodeCount, lists: lists)
        let all = NodeSet(first: nodeCount)
        // Queues keep no order if a request can win a list without them.
        hasQueues = !quorum.isMetInOneList(by: all.filter { !stores[$0].hasAllModes })
        needingPrimaryCheck = all.filter { settings.quarantines && stores[$0].canBeDeposed }

        let roundTrips = stores.map(\.roundTrips).reduce(1, max)
        nodeTimeout = settings.nodeTimeout * roundTrips
        vetoAllowance = max(Settings.standard.nodeTimeout * roundTrips - nodeTimeout, .zero)
        lateReplyTimeout = Rules.lateReplyTimeout(nodeTimeout: nodeTimeout)
        overloadDelay = min(max(lateReplyTimeout * 2 / 3, nodeTimeout * 2), lateReplyTimeout)
        outageWindow = (settings.connectTimeout + lateReplyTimeout) * 2
        silenceTimeout = max(.seconds(30), max(settings.nodeTimeout * 10, settings.connectTimeout))
        slowDialAllowance = stores.map(\.shortestDialTimeout).reduce(.zero, max)
        quorumWait = max(settings.connectTimeout, slowDialAllowance) + lateReplyTimeout

        // Safety needs these to be shorter than the quarantine, so they are fractions of it, and no other setting has a part in them.
        let reaction = settings.quarantineTimes.reaction
        primaryCheckLifetime = reaction * 5 / 6
        probeInterval = reaction / 3
        dialSpacing = reaction / 6
        longestAttempt = Rules.longestAttempt(settings)
    }

    /// After this time without an answer, a dial is late; see ``Dialer``.
    package func dialTimeout(of node: Int) -> Nanoseconds { max(connectTimeout, stores[node].shortestDialTimeout) }

    /// After this much silence, a new connection that answers replaces the open one: 1 s by default. MySQL and etcd answer a new
    /// connection while a slow commit blocks the open one, so they get the whole patience.
    func silenceBeforeReplacement(of node: Int) -> Nanoseconds {
        max(max(nodeTimeout * 2, probeInterval), stores[node].isPipelined ? .zero : lateReplyTimeout)
    }

    func retryDelay(random: UInt64) -> Nanoseconds {
        Rules.retryDelay(retryDelay, jitter: settings.retryJitter, random: random)
    }

    func drift(of ttl: Nanoseconds) -> Nanoseconds { Rules.drift(of: ttl, partsPerMillion: driftPartsPerMillion) }
}
