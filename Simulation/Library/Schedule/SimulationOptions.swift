import RedlockCore

/// The parameters of a run: everything about a run except the faults and the random numbers.
///
/// The settings of the lock have the same defaults as in the library. Times are in nanoseconds.
package struct SimulationOptions: Hashable, Sendable {
    /// What each Redis server says about its replica.
    package enum Replicas: String, Hashable, Sendable, CaseIterable {
        case following
        /// It is listed, but never catches up. So each process suspects a failover for its first two minutes.
        case lagging
        /// The server does not show its replicas, as some managed services do not.
        case hidden
        case none

        var serverInfo: ServerInfo.Replicas? {
            self == .hidden ? nil : .init(following: self == .following ? 1 : 0, lagging: self == .lagging ? 1 : 0)
        }
    }

    /// How a node persists its keys over a restart.
    package enum Persistence: String, Hashable, Sendable, CaseIterable {
        case aofAlways = "aof-always"
        case aofEverySecond = "aof-everysec"
        case snapshot = "rdb"
        case none

        package var keepsLog: Bool { self == .aofAlways || self == .aofEverySecond }
    }

    /// Whose code the clients run.
    package enum Lock: String, Hashable, Sendable, CaseIterable {
        case library = "swift-redlock"
        case textbook
        /// The program of `live --client`.
        case adapter

        package static let allCases: [Lock] = [.library, .textbook]
    }

    package var lock = Lock.library
    var textbook = TextbookLock.Settings()
    package var nodes = 5
    package var clients = 3
    /// The number of tasks in each client's process that lock and unlock.
    package var workersPerClient = 1
    package var resources = 1
    /// How each resource is used. A resource without an entry is a plain lock.
    package var uses: [ResourceUse] = []
    /// The number of permits of each resource that has any.
    package var permits = 2
    /// Of 1000 requests for a resource with readers and writers, how many read.
    package var readers: Int64 = 600
    /// How many nodes, starting with the last, put requests at random places in their queues, and forget their queues.
    package var lyingQueues = 0
    /// Whether each client follows the leader of each resource, and a request for a fencing token announces a value.
    package var hasFollowers = false
    /// What each node runs. A shorter list is repeated, and an empty one means Redis.
    package var stores: [NodeStore] = []
    /// How Redis nodes persist their keys.
    package var persistence = Persistence.aofAlways
    /// The time between two snapshots of a node with `rdb`.
    package var snapshotPeriod = milliseconds(5_000)
    /// Whether all nodes sync and take snapshots at whole multiples of their period. Otherwise each has a random phase.
    package var alignsSyncs = false

    package var ttl = Settings.defaultTTL.count
    package var nodeTimeout = Settings.standard.nodeTimeout.count
    package var connectTimeout = Settings.standard.connectTimeout.count
    package var retryDelay = Settings.standard.retryDelay.count
    package var retryJitter = Settings.standard.retryJitter.count
    package var fallbackDelay = Settings.standard.fallbackDelay.count
    /// The least in-flight limit of a client for a node, in commands; zero for the library's. The greatest keeps its
    /// ratio to it.
    package var inFlightLimit = 0
    /// How long after its decision a client writes a command.
    package var writeDelay: Int64 = 0
    /// Whether the nodes can serve all requests in time, and no two want the same resource. Then none may fail.
    package var hasCapacity = false
    /// How many clients, starting with the first, do not publish their releases, like other libraries.
    package var foreignClients = 0
    package var driftPartsPerMillion = Settings.standard.driftPartsPerMillion
    /// How long before the end of a lease its loss is reported; negative for the library's default.
    package var lossMargin: Int64 = -1_000

    /// A fixed length, zero for none, or ``automatic``.
    package var quarantine = automatic
    /// Whether the URLs of the Redis nodes have `durable=true`; see ``FaultSchedule/isDurable(node:)``.
    package var declaresDurable = false
    /// How many clients, starting with the first, run jobs, and so wait until a quarantine ends.
    package var jobClients = 0
    package var replicas = Replicas.following
    /// Whether the nodes refuse every subscription, as they do for a user without access to channels.
    package var deniesSubscriptions = false
    /// How long the processes of all clients but the first live, unless they have a request; zero for the whole run.
    package var processLifetime: Int64 = 0
    /// The settings of each client. A client without an entry uses the run's.
    package var clientSettings: [ClientSettings] = []
    /// How long the first writing of a log takes after it is switched on at run time.
    package var logTime: Int64 = 0
    /// Whether clients watch the nodes' wall clocks.
    package var watchesClocks = Settings.standard.watchesClocks

    /// The shortest delay, one way. Each link has a base delay between this and twice this.
    package var delay = milliseconds(1) / 2
    /// The largest additional delay of a message, uniformly distributed.
    package var jitter = milliseconds(1) / 2
    /// Whether clients are alternately near one half of the nodes and far from the other, with no other difference
    /// between links. This splits votes again and again unless something random breaks the tie.
    package var twoSites = false

    /// How many of 1000 acquires have a lease that is renewed.
    package var autoRenewing: Int64 = 500
    /// How many of 1000 acquires the caller cancels while it waits.
    package var cancelled: Int64 = 50
    /// How many of 1000 acquires have a maximum hold, and how many a maximum number of attempts.
    package var maximumHolds: Int64 = 0
    package var maximumAttempts: Int64 = 0
    /// How many of 1000 extensions by hand have another TTL than the acquire. If not zero, leases with automatic
    /// renewal are extended by hand too.
    package var otherExtensions: Int64 = 0
    /// How many of 1000 acquires with a lease that is renewed have a body, as in `withLock`: the holder checks the
    /// lease before it works. If the lease is over then, it releases and asks again for the rest of its wait.
    package var bodies: Int64 = 0
    /// The longest time for which a worker holds a lock.
    package var hold = milliseconds(2_000)
    /// The longest time between a worker's check of its lease and its write.
    package var checkToWrite = milliseconds(1) / 10
    /// The workload that a user has described; nil for random workers, or a script.
    package var load: Load?
    /// The longest idle time of a worker between two locks.
    package var think = milliseconds(500)
    /// The longest time for which a worker waits for a lock.
    package var wait = milliseconds(4_000)

    /// The rates of the clocks of nodes, and of clients, in parts per billion off true time. Shorter lists are filled
    /// with zero.
    package var nodeRates: [Int64] = []
    package var clientRates: [Int64] = []
    /// How many clients, starting with the first, ask for fencing tokens.
    package var fencedClients = 0
    /// How far the wall clocks of clients may be off at the start, in either direction.
    package var wallSkew: Int64 = 0
    /// How many of 1000 writes the network delays beyond the lease. Only tokens help against them.
    package var lateWrites: Int64 = 0
    /// The nodes in each client's configuration. A client without an entry has all of them.
    package var views: [[Int]] = []
    /// A change of the list of nodes while the clients run; nil for none. Then there are no ``views``.
    package var rollout: Rollout?

    /// Whether workers only follow the schedule's script.
    package var scripted = false

    package init() {}

    package static func milliseconds(_ count: Int64) -> Int64 { count * 1_000_000 }

    /// Whether every client has the library's default settings.
    package var hasDefaultSettings: Bool {
        let settings: [KeyPath<Self, Int64>] = [
            \.ttl, \.nodeTimeout, \.connectTimeout, \.retryDelay, \.retryJitter, \.fallbackDelay,
            \.driftPartsPerMillion, \.lossMargin, \.quarantine,
        ]
        return settings.allSatisfy { self[keyPath: $0] == Self()[keyPath: $0] } && watchesClocks && inFlightLimit == 0
            && clientSettings.isEmpty
    }

    /// Sets a short TTL, with timeouts and a quarantine to match, for runs that must be quick on real servers too.
    package mutating func shortenTimes(ttl: Int64 = milliseconds(2_000)) {
        self.ttl = ttl
        nodeTimeout = Self.milliseconds(50)
        connectTimeout = Self.milliseconds(1_000)
        retryDelay = Self.milliseconds(50)
        retryJitter = Self.milliseconds(50)
        if toleratesAmnesia { quarantine = coveringQuarantine }
    }

    /// Whether it is a script with the times of ``shortenTimes(ttl:)``, which a real machine must stretch.
    package var hasShortTimeouts: Bool { scripted && retryJitter < Self().retryJitter }

    package var quorum: Int { nodes / 2 + 1 }
    package var workers: Int { clients * workersPerClient }

    /// The rate of a node's clock without a fault, and of a client's.
    func clockRate(ofNode node: Int) -> Int64 { node < nodeRates.count ? nodeRates[node] : 0 }
    func clockRate(ofClient client: Int) -> Int64 { client < clientRates.count ? clientRates[client] : 0 }

    /// How much a clock may be off, in parts per billion, so that any two stay within the allowed drift.
    var allowedRate: Int64 { driftPartsPerMillion * 1_000 / 2 }

    func dialTimeout(ofNode node: Int) -> Int64 { policy.dialTimeout(of: node).count }
    var longestDial: Int64 { max(connectTimeout, policy.slowDialAllowance.count) }

    /// The longest time until the library has noticed a dead connection and has a new one: silence, dial, and back-off.
    var reconnectBound: Int64 {
        connectTimeout + patience + 2 * longestDial + Self.milliseconds(2_000)
    }

    /// For how long a caller waits for late nodes.
    var patience: Int64 { policy.lateReplyTimeout.count }

    /// How long a wanted resource may stay free after the end of all faults. A node that came back, or whose clock
    /// jumped, may be quarantined from the probe that shows it.
    package var livenessBound: Int64 {
        2 * ttl + max(longestQuarantine, ttl) + Self.milliseconds(1_000) + reconnectBound + 3 * fallbackDelay
            + 20
            * (retryDelay + retryJitter + nodeTimeout) + Self.milliseconds(2_000)
            // After a restart, an etcd keeps the keys for a whole TTL more.
            + (has(.etcd) ? ttl + Self.overtimeInEtcd : 0)
    }

    /// The longest time for which a release may be under way without a fault.
    var releaseGrace: Int64 {
        8 * (3 * delay + jitter) + nodeTimeout + 2_000_000 + (stores.isEmpty ? 0 : 8 * Self.transactionTime)
    }

    /// The longest round trip without a fault.
    var roundTrip: Int64 { 2 * (3 * delay + jitter) }

    /// How long a waiter may go without an attempt while the resource is free on a quorum and there is no fault.
    ///
    /// Without faults, and if all clients publish their releases, it must be prompt: only a few back-offs may pass.
    /// Otherwise the fallback ensures an attempt after the connections are restored.
    func wakeUpBound(hasFaults: Bool) -> Int64 {
        let prompt =
            64 * roundTrip + nodeTimeout + Self.milliseconds(100)
            + (stores.isEmpty ? 0 : 64 * Self.transactionTime + Self.pollingTime)
        let fallback = 2 * fallbackDelay + 2 * (retryDelay + retryJitter)
        return prompt + (hasFaults ? fallback + reconnectBound : foreignClients > 0 ? fallback : 0)
    }
}
