/// Limits that the core never exceeds. Each has a test.
@usableFromInline
package enum Limits {
    /// Nodes of one lock service. More nodes would add latency, and no availability worth having.
    package static let nodes = 15

    /// Permits of one resource: as many clients can hold it at the same time.
    package static let permits = 256

    /// Readers of one resource at the same time. A node refuses more, with an error.
    package static let readers = 100_000

    /// Entries in the wait queue of one name. A process puts only its first request there. Further requests wait behind all of
    /// these, in no order.
    package static let waiters = 4_096

    /// How much longer an entry lasts than two fallback delays, or than the wait of its request.
    package static let entryMargin = Nanoseconds.milliseconds(500)

    /// Attempts in a row whose votes may be split before the nodes count as unavailable.
    package static let splitVotes: UInt8 = 10

    /// Waiters that a reader or a request for a permit may pass, because they do not exclude it.
    package static let passedWaiters = 64

    /// Readers or holders of permits, and waiters, that a node lists when it is asked about a key.
    package static let reportedHolders = 256
    package static let reportedWaiters = 64

    /// The longest text of a ``VersionedValue``, in bytes.
    package static let valueBytes = 8_192
    /// The longest time of a minimum hold that is copied from another node: a leap year and a day.
    package static let copiedKeyTime = Nanoseconds.seconds(367 * 86_400)

    /// Bytes of one resource name, including its prefix.
    package static let resourceBytes = 1_024

    /// Bytes of the label that follows the owner ID in the value of a key.
    package static let labelBytes = 128
    /// Bytes of the text that a user adds to that label. Host name, process ID and start time take the rest.
    package static let holderBytes = 40

    /// Commands that wait for one node: unanswered, or queued until it is connected. Beyond this, votes fail at once.
    package static let commandsPerNode = 65_536

    /// The initial and the greatest ``InFlightLimit`` of a node, in commands. At a round trip of 50 ms, the greatest allows 40,000
    /// commands a second.
    package static let inFlightLimit = 64...2_048
    /// The limit of a node that is overloaded, in commands.
    static let lowestInFlightLimit = 4

    /// How long an attempt may wait for capacity at the nodes although its request has less time to wait, in node timeouts.
    package static let timeoutsInBacklog: Int64 = 4

    /// Instants in a renewal interval over which first renewals are spread. Leases that share an instant share a write.
    package static let renewalInstants: Int64 = 64

    /// How long after its batch a command may be written before its node gets that time back.
    package static let lateWrite = Nanoseconds.milliseconds(1)

    /// Repairs of a lease between one round that was won and the next.
    package static let repairsPerRound = 8

    /// Commands that wait for one node and beyond which it gets no repairs, because other commands are more urgent.
    package static let commandsBeforeRepairs = 1_024

    /// Requests that an engine serves at the same time: waiting, held or being released.
    package static let sessions = 1 << 24

    /// Resources that one process subscribes to. Requests for further resources poll, and stay out of the wait queues.
    package static let watchedResources = 65_536

    /// The longest wait of a caller that is not worth a subscription.
    package static let shortestWatchedWait = Nanoseconds.milliseconds(5)

    /// How long a resource is remembered, and subscribed to, after its last use, if others contended for it.
    package static let localQueueLinger = Nanoseconds.seconds(1)

    /// How long subscription connections are kept after the last subscription.
    package static let listenerLinger = Nanoseconds.seconds(30)

    /// How long a node that has refused a subscription is sent no other.
    static let deniedSubscriptionDelay = Nanoseconds.seconds(30)

    package static let longestTTL = Nanoseconds.seconds(86_400)

    /// The longest time between two renewals. A holder survives an outage of its TTL, less this time and the loss margin.
    static let renewalInterval = Nanoseconds.seconds(5)

    /// The largest gain of a node's clock between two readings that begins no quarantine.
    static let clockCorrection = Nanoseconds.seconds(3)

    /// The shortest time between two reports that keys of one node may end early.
    static let warningInterval = Nanoseconds.seconds(60)

    /// The shortest time between a probe and the one before a renewal.
    static let probeIntervalOfRenewals = Nanoseconds.milliseconds(100)

    /// How often a reclaim is tried within the short quarantine.
    static let reclaimTries: Int64 = 15

    /// The time between two dials of a ``PrimaryCheck`` that has evidence.
    static let dialIntervalWithEvidence = Nanoseconds.seconds(16)

    /// For how long a missing replica may be about to replace its primary. Sentinel takes 30 s to notice a failure by default, and some
    /// charts for Kubernetes 60 s.
    package static let failoverSuspicion = Nanoseconds.seconds(120)

    /// How many elements a reused array keeps capacity for after a large batch.
    @usableFromInline package static let keptElements = 1_024
    /// The same in bytes, for the commands that one turn of the driver has gathered to send.
    package static let keptBytes = 65_536

    /// Servers that are remembered for one node's address within the recovery time. Beyond this the oldest is forgotten:
    /// a server that is started so often does not come back under its old run ID.
    package static let recentServers = 8

    /// How late a driver may call an engine before this counts as a pause. Timers are up to 44 ms late on a machine that
    /// is not busy.
    package static let shortestPause = Nanoseconds.milliseconds(50)

    /// Pauses of this process that an engine remembers. For a lease that spans more pauses, the last ones are reported.
    package static let keptPauses = 8

    /// Calls for each request, or of one node beyond its commands, in one timer input. The rest waits for the next timer
    /// input, so that an instant that stays due cannot keep the engine in this one.
    package static let callsPerTimer = 8

    /// Timer inputs in a row after which the engine is still due. After this many, the engine makes no progress: the
    /// driver backs off and reports it.
    package static let idleTimers = 16

    /// The pause between two timer inputs of an engine that makes no progress, doubled from the first to the longest.
    /// 10 ms is 100 inputs a second, which cost little. It is also the longest that another lock's deadline waits
    /// because of this.
    package static let firstIdleDelay = Nanoseconds.milliseconds(1)
    package static let longestIdleDelay = Nanoseconds.milliseconds(10)

}

// MARK: - Fencing tokens

extension Limits {
    /// The highest fencing token, 2^52 + 2^51. Clients propose no higher one, and nodes store no higher one.
    ///
    /// It leaves 2^51 tokens for raises, which go up by one: at a million grants of one resource a second, these last
    /// 71 years. It is below 2^53, so that Lua, JSON and JavaScript keep every digit.
    package static let highestFencingToken: Int64 = (1 << 52) + (1 << 51)

    /// The highest token that is proposed from a clock: 2^52 µs, the year 2112. A higher reading is capped,
    /// because one broken clock would use up all tokens. Higher tokens are for raises, which go up by one.
    package static let fencingProposal: Int64 = 1 << 52

    /// How far a counter above ``fencingProposal`` may exceed the counters of other nodes. If those nodes have
    /// missed more grants than this, a correct counter counts as implausible.
    package static let fencingCountersMissed: Int64 = 65_536

    /// Whether a counter is above what clocks propose, or near enough to confirm such a counter.
    static func isNearClocksEnd(_ counter: Int64) -> Bool { counter > fencingProposal - fencingCountersMissed }

    /// The most raises of one attempt. One is enough unless a node answers late with a still higher counter.
    package static let fencingRaises: UInt32 = 3

    /// The most keys whose fencing counter a client remembers. It forgets the older half first.
    package static let fencingCountersRemembered = 8_192
}
