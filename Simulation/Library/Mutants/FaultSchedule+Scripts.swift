// The scripted workloads of mutants, written as run descriptions. Requests that do not wait have `attempts 2`.
// Otherwise they would retry after split votes for seconds, and find the nodes in a different state than the script
// intends.

extension FaultSchedule {
    /// Replaces the run with the one that a file describes, and keeps the seed.
    mutating func become(_ file: [UInt8]) { become(String(decoding: file, as: UTF8.self)) }

    private mutating func become(_ text: String) {
        var schedule = FaultSchedule(builtIn: text)
        schedule.seed = seed
        self = schedule
    }

    private static let shortLeases = """
        clients 2
        persistence none
        latency 2ms
        ttl 6s
        short-timeouts on
        renew off
        duration 30s
        """

    private static let renewingHolder = """
        clients 2
        persistence aof-always
        latency 2ms
        duration 70s
        at 100ms client 1 acquires attempts 2
        """

    /// Node 1 loses the key of a holder that cannot reach it any more.
    private static let holderCutOff = """
        \(shortLeases)
        at 100ms client 1 acquires attempts 2
        at 300ms partition client 1 from node 1 for 20s
        at 400ms kill node 1 for 100ms
        at 1s client 2 acquires wait 15s
        """

    /// A time in milliseconds that differs from seed to seed, so that a fault meets every phase of the renewals.
    private var sometime: UInt64 { 3_000 + seed * 137 % 2_000 }

    /// Steps by which a client takes the lock for 100 ms, at each of these times in milliseconds.
    private static func briefLocks(of client: Int, at times: some Sequence<Int>) -> String {
        times.map { "at \($0)ms client \(client) acquires attempts 2\nat \($0 + 100)ms client \(client) releases\n" }
            .joined()
    }

    /// The only node loses its data twice under a holder that renews, while another client waits.
    mutating func loseDataTwice() {
        become(
            """
            \(Self.shortLeases)
            nodes 1
            at 100ms client 1 acquires renew on attempts 2
            at 500ms client 2 acquires wait 29s
            at \(sometime)ms kill node 1 for 200ms
            at \(sometime + 13_000)ms kill node 1 for 200ms
            """)
    }

    /// The same, but the old primaries go on answering, and a new process reaches the first successor.
    mutating func switchOverTwice() {
        become(
            """
            \(Self.shortLeases)
            nodes 1
            at 100ms client 1 acquires renew on attempts 2
            at 500ms client 2 acquires wait 29s
            at \(sometime)ms switchover node 1 for 12s lag 20s
            at \(sometime + 100)ms kill client 2 for 100ms
            at \(sometime + 500)ms client 2 acquires wait 25s
            at \(sometime + 13_000)ms switchover node 1 for 12s lag 20s
            """)
    }

    mutating func exposeHolder() {
        become(
            """
            \(Self.holderCutOff)
            nodes 1
            quarantine 2s
            """)
    }

    mutating func exposeHolderToNewProcess() {
        become(
            """
            \(Self.holderCutOff)
            nodes 1
            at 400ms kill client 2 for 200ms
            """)
    }

    /// All nodes restart empty. None of the other faults keeps the holder from reclaiming a quorum.
    mutating func wipeBesideSlightFaults() {
        become(
            """
            \(Self.renewingHolder)
            nodes 5
            quarantine 3s
            at 200ms drift client 2 by +2% for 1ms
            at 2s restart node all for 10ms without data
            at 2.5s pause client 1 for 1ms
            at 2.5s partition client 1 from node 5 for 10s
            """)
    }

    mutating func pauseHolderThroughQuarantine() {
        become(
            """
            \(Self.renewingHolder)
            nodes 1
            quarantine 3s
            at 500ms pause client 1 for 8s
            at 1s restart node 1 for 100ms without data
            """)
    }

    mutating func refuseWritesThroughQuarantine() {
        become(
            """
            \(Self.renewingHolder)
            nodes 1
            quarantine 3s
            at 1s restart node 1 for 100ms without data
            at 1s evict node 1 policy noeviction for 3.3s
            at 4.301s client 2 acquires renew off attempts 2
            """)
    }

    /// A job's holder is cut off together with the old primary, which goes on renewing. A second job reaches the new
    /// primary.
    mutating func cutHolderOffWithOldPrimary() {
        become(
            """
            \(Self.renewingHolder)
            nodes 1
            job-clients 2
            at \(sometime)ms block-dials client 1 for 60s
            at \(sometime)ms switchover node 1 for 60s
            at \(sometime)ms kill client 2 for 100ms
            at \(sometime + 500)ms client 2 acquires wait 60s
            """)
    }

    mutating func flushBetweenLocks() {
        become(
            """
            \(Self.shortLeases)
            nodes 1
            at 1s flush node 1
            \(Self.briefLocks(of: 1, at: [100, 2_100, 4_100]))
            """)
    }

    /// A holder with this TTL is cut off while the only node loses its key.
    mutating func exposeHolder(withTTL ttl: String) {
        become(
            """
            nodes 1
            clients 2
            ttl \(ttl)
            duration 90s
            at 0s client 1 acquires
            at 1s client 2 acquires wait 80s
            at 9s partition client 1
            at 9.99s restart node 1 for 10ms without data
            """)
    }

    /// The only node is declared durable. It comes back empty while the holder is cut off, and then restarts again.
    mutating func exposeHolderOnDurableNode() {
        become(
            """
            nodes 1
            clients 2
            persistence aof-always
            durable on
            duration 60s
            at 0s client 1 acquires
            at 1s client 2 acquires wait 80s
            at 9s partition client 1
            at 9.99s restart node 1 for 10ms without data
            at 16s restart node 1 for 10ms
            """)
    }

    /// The only node evicts the key of a holder that is paused, and then has memory again.
    mutating func evictKeyOfPausedHolder() {
        become(
            """
            \(Self.renewingHolder)
            nodes 1
            at 1s client 2 acquires wait 60s
            at 9s pause client 1
            at 10s evict node 1 policy volatile-lru for 10ms
            """)
    }

    /// Pauses a client while its grant is under way. Meanwhile the only node restarts empty, and grants to another
    /// client.
    mutating func delayGrant() {
        become(
            """
            \(Self.shortLeases)
            nodes 1
            quarantine 3s
            node-timeout 5s
            # After an idle time, the attempt would wait for a confirmation, and not be under way yet.
            at 20ms client 1 acquires attempts 2
            at 60ms client 1 releases
            at 100ms client 1 acquires attempts 2
            at 100.1ms pause client 1 for 4s
            at 200ms kill node 1 for 100ms
            at 500ms client 2 acquires wait 1s
            """)
    }

    /// Promotes a replica, under a client whose processes live for half a second.
    mutating func failOverUnderFleet() {
        become(
            """
            \(Self.shortLeases)
            nodes 1
            process-lifetime 500ms
            at 1s promote node 1 lag 100ms
            \(Self.briefLocks(of: 2, at: stride(from: 1_100, to: 15_000, by: 500)))
            """)
    }

    /// The attempt of client 2 has node 3 and waits for node 2. Node 3 restarts. If the holder may count it, the holder
    /// needs node 2 no longer, and client 2 gets that when the key there has expired.
    mutating func restartTheNodeOfARival() {
        become(
            """
            \(Self.shortLeases)
            nodes 3
            quarantine 3s
            node-timeout 5s
            connect-timeout 5s
            clock-watch off
            at 0s fail node 3 with OOM for 2s
            at 100ms client 1 acquires attempts 2
            at 2.9s pause node 2 for 3.3s
            at 2.9s partition client 1 from node 2 for 20s
            at 4s client 2 acquires attempts 2
            # If client 2 saw the restart, it would take the node's grant back.
            at 4.05s partition client 2 from node 3 for 20s
            at 4.1s kill node 3 for 100ms
            at 5s client 1 extends
            """)
    }

    /// Node 3 lacks the key, and accepts writes again only after a renewal has failed on the other two.
    mutating func failRenewalBeforeRepair() {
        become(
            """
            \(Self.shortLeases)
            nodes 3
            at 0s fail node 3 with OOM for 3s
            at 100ms client 1 acquires attempts 2
            at 1s fail node 1,2 with MISCONF for 20s
            at 1.5s client 1 extends
            """)
    }

    /// An operator takes the lock away from a holder that renews it.
    mutating func breakLock() {
        become(
            """
            \(Self.shortLeases)
            nodes 1
            at 100ms client 1 acquires renew on attempts 2
            at 2s break client 2
            """)
    }

    /// Short jobs are often paused beyond their leases, so their records arrive late.
    mutating func pauseJobs() {
        become(
            """
            seed \(seed)
            nodes 1
            clients 4
            workload random
            uses kept
            ttl 1s
            longest-hold 200ms
            longest-think 20ms
            duration 60s
            every 2s pause client each for 1.8s
            """)
    }
}
