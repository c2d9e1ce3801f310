/// The fixed limits of the core. Each limit has a test.
@usableFromInline
package enum Limits {
    /// The maximum number of nodes. More nodes would add latency without a useful gain in availability.
    package static let nodes = 15

    /// The maximum number of permits of a semaphore, and so of clients that hold it at the same time.
    package static let permits = 256

    /// The maximum number of concurrent readers of one resource. A node rejects further readers with an error.
    package static let readers = 100_000

    /// The maximum number of entries in a resource's wait queue on a node. Each waiting process has one entry. Further
    /// processes wait outside the queue, in no particular order.
    package static let waiters = 4_096

    /// The margin that is added to the lifetime of a wait queue entry. The base lifetime is twice
    /// ``Settings/fallbackDelay``, or the time until the request's deadline if that is shorter.
    package static let entryMargin = Nanoseconds.milliseconds(500)

    /// The maximum number of consecutive attempts that fail because the votes are split between competing clients.
    /// After that, the nodes are reported as unavailable.
    package static let splitVotes: UInt8 = 10

    /// The maximum number of waiters that a reader or a semaphore request may overtake in a wait queue. A request
    /// overtakes only waiters with which it can share the lock.
    package static let passedWaiters = 64

    /// The maximum lengths of the holder list and the waiter list in a ``KeyReport``.
    package static let reportedHolders = 256
    package static let reportedWaiters = 64

    /// The maximum length of the text of a ``VersionedValue``, in bytes.
    package static let valueBytes = 8_192
    /// The maximum TTL of a key that is copied to another node to preserve a minimum hold time. The limit is a leap
    /// year plus one day.
    package static let copiedKeyTime = Nanoseconds.seconds(367 * 86_400)

    /// The maximum length of a resource name in bytes, including the key prefix.
    package static let resourceBytes = 1_024

    /// The maximum length in bytes of the label that follows the owner ID in a key's value.
    package static let labelBytes = 128
    /// The maximum length in bytes of the text that a user adds to a key's label. The rest of the label is for the host
    /// name, process ID and start time.
    package static let holderBytes = 40

    /// The maximum length of the text of an ``Announcement``, in bytes of UTF-8.
    package static let announcedBytes = 1_024
    /// The number of terms whose owner IDs a ``TermOrder`` remembers.
    package static let rememberedTerms = 16
    /// The time for which a client remembers the terms of a leader that it no longer follows or reads.
    package static let followerLinger = Nanoseconds.seconds(60)

    /// The maximum number of pending commands for one node: unanswered, or queued until the node is connected. Further
    /// commands, except releases, fail immediately.
    package static let commandsPerNode = 65_536

    /// The initial and the maximum ``InFlightLimit`` of a node, in commands. With a round trip of 50 ms, the maximum
    /// allows 40,000 commands per second.
    package static let inFlightLimit = 64...2_048
    /// The minimum to which the ``InFlightLimit`` of an overloaded node is lowered, in commands.
    static let lowestInFlightLimit = 4

    /// The minimum time that an attempt is allowed to wait for busy nodes in the ``Backlog``, as a multiple of the node
    /// timeout. The attempt gets this time even if the request's deadline passes sooner.
    package static let timeoutsInBacklog: Int64 = 4

    /// The number of time slots into which a renewal interval is divided. The first renewals of many leases are spread
    /// over these slots, and renewals in the same slot are sent in one write.
    package static let renewalInstants: Int64 = 64

    /// The send delay at which a command's timeout restarts, so that the node is not blamed for a slow client. The
    /// delay runs from the command's creation to the socket write.
    package static let lateWrite = Nanoseconds.milliseconds(1)

    /// The maximum number of repairs per grant or successful renewal. A repair sets the lease's key on a node that
    /// lacks it.
    package static let repairsPerRound = 8

    /// The number of pending commands above which the client stops restoring missing keys on a node. The node's other
    /// commands are more urgent than these repairs.
    package static let commandsBeforeRepairs = 1_024

    /// The maximum number of concurrent sessions in one engine: waiting, held or being released.
    package static let sessions = 1 << 24

    /// The maximum number of resources that one process subscribes to. Requests for further resources poll, and do not
    /// join the wait queues.
    package static let watchedResources = 65_536

    /// A request subscribes to notifications only if more than this time is left until its deadline.
    package static let shortestWatchedWait = Nanoseconds.milliseconds(5)

    /// The time for which the local queue and the subscription of a contended resource are kept after their last use.
    package static let localQueueLinger = Nanoseconds.seconds(1)

    /// The time for which subscription connections stay open after the last subscription has ended.
    package static let listenerLinger = Nanoseconds.seconds(30)

    /// The delay before the client tries to subscribe again on a node that has refused a subscription.
    static let deniedSubscriptionDelay = Nanoseconds.seconds(30)

    package static let longestTTL = Nanoseconds.seconds(86_400)

    /// The maximum time between two renewals. A shorter interval lets a holder survive a longer outage. A lease
    /// survives an outage of about `ttl - renewalInterval - lossMargin`.
    static let renewalInterval = Nanoseconds.seconds(5)

    /// The tolerance for a node's clock. If the clock jumps forward by more than this between two readings, the node is
    /// quarantined.
    static let clockCorrection = Nanoseconds.seconds(3)

    /// The minimum time between two warnings that the keys of one node may expire early.
    static let warningInterval = Nanoseconds.seconds(60)

    /// The maximum age of a node's ``ServerInfo`` when a renewal or a follower's read is sent. If the info is
    /// older, the client first requests it again (a probe).
    static let probeIntervalOfRenewals = Nanoseconds.milliseconds(100)

    /// The number of fast retries to restore our key on a node that has lost data (a ``Reclaim``). The retries are
    /// spread evenly over ``Policy/reaction``: by default, one every 200 ms for 3 s.
    static let reclaimTries: Int64 = 15

    /// The interval at which the client opens a new connection to check that a server is still the primary
    /// (``PrimaryCheck``). The client checks more often if it suspects a failover.
    static let dialIntervalWithEvidence = Nanoseconds.seconds(16)

    /// A key with less time left than this counts as about to expire.
    static let imminentExpiry = Nanoseconds.milliseconds(10)

    /// The minimum time between two replacements of a silent SQL connection, unless a grant or a renewal has succeeded
    /// in between. Without this limit, a standby whose second connection breaks silently would never take over.
    static let replacementInterval = Nanoseconds.seconds(300)

    /// The time for which a failover is suspected after a replica has disappeared. Sentinel needs 30 s to detect a
    /// failure by default, and 60 s with some Kubernetes charts.
    package static let failoverSuspicion = Nanoseconds.seconds(120)

    /// The maximum capacity, in elements, that a reused array keeps after a large batch.
    @usableFromInline package static let keptElements = 1_024
    /// The maximum capacity, in bytes, that a reused buffer of outgoing commands keeps after a large batch.
    package static let keptBytes = 65_536

    /// The maximum number of servers that the client remembers for each node. The client uses them to detect two nodes
    /// that are the same server (see ``ServerNames``).
    ///
    /// Beyond this number, the oldest entry is dropped. That happens when a server keeps restarting, and is harmless:
    /// each restart creates a new run ID, and an old run ID never returns.
    package static let recentServers = 8

    /// If a timer is this late, the engine assumes that the process was paused. A lower threshold would report false
    /// pauses, because timers fire up to 44 ms late even on an idle host.
    package static let shortestPause = Nanoseconds.milliseconds(50)

    /// The maximum number of process pauses that an engine remembers. The oldest pause is dropped first.
    package static let keptPauses = 8

    /// The maximum number of handler calls per session or node, each time the engine's timer fires. A node gets one
    /// more call for each pending command.
    ///
    /// The limit prevents an endless loop if a deadline never advances. Remaining work is done when the timer next
    /// fires.
    package static let callsPerTimer = 8

    /// The engine is considered stuck when its timer has fired this many times in a row without progress. The driver
    /// then backs off and reports the problem; see ``ProgressWatch``.
    package static let idleTimers = 16

    /// The first and the longest delay of a timer that keeps firing without progress. The delay doubles each time. At
    /// 10 ms, the engine uses little CPU and barely delays the timers of other locks.
    package static let firstIdleDelay = Nanoseconds.milliseconds(1)
    package static let longestIdleDelay = Nanoseconds.milliseconds(10)

}

// MARK: - Fencing tokens

extension Limits {
    /// The highest fencing token, 2^52 + 2^51. Clients never propose a higher token, and nodes never store one.
    ///
    /// Tokens up to 2^52 come from timestamps. Above that, tokens go up by one with each grant. The remaining 2^51
    /// tokens last 71 years at a million grants of one resource per second. The limit is below 2^53, so that Lua, JSON
    /// and JavaScript keep every digit.
    package static let highestFencingToken: Int64 = (1 << 52) + (1 << 51)

    /// The highest fencing token that a timestamp can produce: 2^52 µs, the year 2112. This cap keeps one broken clock
    /// from using up all tokens. Above the cap, tokens go up by one with each grant.
    package static let fencingProposal: Int64 = 1 << 52

    /// The amount by which a node's fencing counter may lag because the node has missed grants.
    ///
    /// A counter above ``fencingProposal`` may be corrupt. It is confirmed if every possible quorum includes a node
    /// whose counter is at most this much lower.
    package static let fencingCountersMissed: Int64 = 65_536

    /// Whether a fencing counter is near or above ``fencingProposal``, the highest token that a timestamp can produce.
    /// Such counters are compared across nodes to detect corruption.
    static func isNearClocksEnd(_ counter: Int64) -> Bool { counter > fencingProposal - fencingCountersMissed }

    /// The maximum number of times that one attempt raises its fencing token. One raise is enough unless a node answers
    /// late with a still higher counter.
    package static let fencingRaises: UInt32 = 3

    /// The maximum number of keys whose fencing counter a client caches. When the cache is full, the older half is
    /// evicted.
    package static let fencingCountersRemembered = 8_192
}
