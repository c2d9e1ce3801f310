import RedlockCore

// One mutant for each condition of the quarantine, of the reclaim and of the confirmation, and the runs that show them.

extension Mutant {
    static var quarantineMutants: [Mutant] {
        [
            patched(
                "quarantine-off", summary: "a node that may have lost locks grants at once", killedBy: twoHolders,
                workload: { $0.repeatFault(.killNode) }),
            patched(
                "quarantine-too-short", summary: "the quarantine lasts for half of its time", killedBy: twoHolders,
                workload: { $0.exposeHolder() }),
            patched(
                "recovering-node-counts",
                summary: "the grant of a recovering node counts although another node refuses",
                killedBy: twoHolders, workload: { $0.leaveOneKey() }),
            patched(
                "job-spares-failed-nodes", summary: "a job counts a recovering node although another node is down",
                killedBy: [.quarantine],
                workload: {
                    $0.askDuringRecovery(lastNodePausedFor: 10_000)
                    $0.options.jobClients = 2
                }),
            patched(
                "pending-node-has-no-veto",
                summary: "a request counts a recovering node before the others have answered", killedBy: [.veto],
                workload: { $0.askDuringRecovery(lastNodePausedFor: 500) }),
            patched(
                "first-dial-has-no-veto",
                summary: "a new process counts a recovering node while it still dials another", killedBy: [.veto],
                workload: { $0.askDuringRecovery(lastNodePausedFor: 500) }),
            patched(
                "attempt-outlasts-quarantine", summary: "an attempt may take as long as its validity",
                killedBy: [.quarantine],
                workload: { $0.delayGrant() }),
            patched(
                "first-use-believed", summary: "a new client takes a server without a record for a new one",
                killedBy: twoHolders,
                workload: { $0.cutHolderOff(after: .killNode, newRival: true) }),
            patched(
                "any-probe-confirms", summary: "a primary counts as confirmed although its replica has left",
                killedBy: twoHolders,
                workload: { $0.repeatFault(.switchover) }),
            patched(
                "record-not-shared", summary: "each process begins a quarantine of its own",
                killedBy: [.recovery, .liveness],
                workload: { $0.failOverUnderFleet() }),
            patched(
                "lost-record-ignored", summary: "a record that is gone begins no quarantine", killedBy: [.quarantine],
                workload: { $0.flushBetweenLocks() }),
            patched(
                "without-confirmation", summary: "an open connection counts for ever", killedBy: twoHolders,
                workload: { $0.repeatFault(.switchover) }),
            patched(
                "failed-dial-confirms", summary: "a confirmation counts although its new connection has failed",
                killedBy: twoHolders,
                workload: { $0.cutHolderOffWithOldPrimary() }),
            patched(
                "renewals-quarantined", summary: "renewals do not count in a quarantine", killedBy: [.retention],
                workload: { $0.repeatFault(.killNode) }),
            patched(
                "without-reclaim", summary: "a holder does not set a lost key again", killedBy: [.retention],
                workload: { $0.repeatFault(.killNode) }),
            patched(
                "lazy-reclaim", summary: "a holder that notices a loss of data waits for its next regular renewal",
                killedBy: twoHolders,
                workload: { $0.wipeBesideSlightFaults() }),
            patched(
                "late-reclaim", summary: "a holder reclaims after the quarantine", killedBy: [.repair],
                workload: { $0.pauseHolderThroughQuarantine() }),
            patched(
                "missing-key-is-a-timeout", summary: "a holder goes on although its key is gone after the quarantine",
                killedBy: [.lossNotice],
                workload: { $0.pauseHolderThroughQuarantine() }),
            patched(
                "write-error-ignored", summary: "the quarantine runs while the node refuses writes",
                killedBy: twoHolders,
                workload: { $0.refuseWritesThroughQuarantine() }),
            patched(
                "reclaim-anywhere", summary: "a holder reclaims on a node that never had its key", killedBy: twoHolders,
                workload: { $0.restartTheNodeOfARival() }),
            patched(
                "reclaim-without-loss", summary: "a holder reclaims a key that an operator has deleted",
                killedBy: [.repair],
                workload: { $0.breakLock(inQuarantine: false) }),
        ]
    }
}

extension FaultSchedule {
    /// Replaces the run by that of a scenario: two scripted clients, a TTL of 6 s, and nodes that persist nothing.
    mutating func script(nodes: Int = 1) {
        self = FaultSchedule(seed: seed)
        options.nodes = nodes
        options.clients = 2
        options.scripted = true
        options.persistence = .none
        options.shortenTimes(ttl: SimulationOptions.milliseconds(6_000))
        healAt = 0
        endAt = SimulationOptions.milliseconds(30_000)
    }

    /// A time in milliseconds that differs from seed to seed, so that a fault meets every phase of the renewals.
    private var sometime: Double { Double(3_000 + seed * 137 % 2_000) }

    /// Lets the only node lose its data twice under a holder that renews, while a rival waits.
    mutating func repeatFault(_ kind: Fault.Kind) {
        script()
        acquire(0, at: 100, autoRenew: true)
        acquire(1, at: 500, wait: 29_000)
        let duration: Int64 = kind == .killNode ? 200 : kind == .switchover ? 12_000 : 0
        for time in [sometime, sometime + 13_000] {
            fault(kind, at: time, nodes: [0], for: duration, amount: kind.unit == nil ? 0 : 20_000)
        }
        if kind == .switchover {
            fault(.killClient, at: sometime + 100, clients: [1], for: 100)
            acquire(1, at: sometime + 500, wait: 25_000)
        }
        faults.sort { $0.at < $1.at }
    }

    /// Lets the only node lose the key of a holder that cannot reach it any more.
    mutating func cutHolderOff(after kind: Fault.Kind, newRival: Bool = false) {
        script()
        acquire(0, at: 100)
        fault(.partition, at: 300, nodes: [0], clients: [0], for: 20_000)
        fault(kind, at: 400, nodes: [0], for: kind == .killNode ? 100 : 0, amount: kind == .promote ? 350 : 0)
        if newRival { fault(.killClient, at: 400, clients: [1], for: 200) }
        acquire(1, at: 1_000, wait: 15_000)
    }

    /// Replaces the run by one with the default settings, in which the first of two clients holds the lock.
    private mutating func holdWithDefaults(nodes: Int = 1) {
        self = FaultSchedule(seed: seed)
        options.nodes = nodes
        options.clients = 2
        options.scripted = true
        healAt = 0
        endAt = SimulationOptions.milliseconds(70_000)
        acquire(0, at: 100, autoRenew: true)
    }

    /// All nodes restart empty. None of the other faults keeps the holder from reclaiming a quorum.
    mutating func wipeBesideSlightFaults() {
        holdWithDefaults(nodes: 5)
        fault(.driftClient, at: 200, clients: [1], for: 1, amount: 20_000_000)
        fault(.restartWithoutData, at: 2_000, nodes: Array(0..<5), for: 10)
        fault(.pauseClient, at: 2_500, clients: [0], for: 1)
        fault(.partition, at: 2_500, nodes: [4], clients: [0], for: 10_000)
    }

    mutating func pauseHolderThroughQuarantine() {
        holdWithDefaults()
        fault(.pauseClient, at: 500, clients: [0], for: 8_000)
        fault(.restartWithoutData, at: 1_000, nodes: [0], for: 100)
    }

    mutating func refuseWritesThroughQuarantine() {
        holdWithDefaults()
        fault(.restartWithoutData, at: 1_000, nodes: [0], for: 100)
        fault(.evict, at: 1_000, nodes: [0], for: 3_300, amount: 1_000, text: "noeviction")
        acquire(1, at: 4_301)
    }

    /// A job's holder is cut off together with the old primary, which goes on renewing. A second job reaches
    /// the new primary.
    mutating func cutHolderOffWithOldPrimary() {
        holdWithDefaults()
        options.jobClients = 2
        options.showsReplicas = true
        fault(.blockDials, at: sometime, nodes: [0], clients: [0], for: 60_000)
        fault(.switchover, at: sometime, nodes: [0], for: 60_000, amount: 10)
        fault(.killClient, at: sometime, clients: [1], for: 100)
        acquire(1, at: sometime + 500, wait: 60_000, autoRenew: true)
    }

    /// Deletes all keys of the only node, while a client acquires and releases every two seconds.
    mutating func flushBetweenLocks() {
        script()
        fault(.flush, at: 1_000, nodes: [0])
        for time in [100.0, 2_100, 4_100] {
            acquire(0, at: time)
            then(.release, worker: 0, at: time + 100)
        }
    }

    /// Cuts a holder off from the only node, which restarts empty and has a quarantine of 2 s.
    mutating func exposeHolder() {
        cutHolderOff(after: .killNode)
        options.quarantine = SimulationOptions.milliseconds(2_000)
    }

    /// The same with three nodes. The holder never reaches the last, so the other nodes are a quorum without its one key.
    mutating func leaveOneKey() {
        exposeHolder()
        options.nodes = 3
        fault(.partition, at: 0, nodes: [2], clients: [0], for: 20_000)
        fault(.partition, at: 300, nodes: [1], clients: [0], for: 20_000)
        faults.sort { $0.at < $1.at }
    }

    /// Two of three nodes restart empty. After their quarantine, a new process asks while the last node is paused.
    mutating func askDuringRecovery(lastNodePausedFor pause: Int64) {
        script(nodes: 3)
        fault(.killClient, at: 50, clients: [0], for: 450)
        fault(.killClient, at: 50, clients: [1], for: 3_950)
        fault(.killNode, at: 100, nodes: [0, 1], for: 100)
        fault(.pauseNode, at: 3_900, nodes: [2], for: pause)
        acquire(1, at: 4_100, wait: 2_000)
    }

    /// Pauses a client while its grant is under way. Meanwhile the only node restarts empty, and grants to another client.
    mutating func delayGrant() {
        script()
        options.nodeTimeout = SimulationOptions.milliseconds(5_000)
        // After an idle time, the attempt would wait for a confirmation, and not be under way yet.
        acquire(0, at: 20)
        then(.release, worker: 0, at: 60)
        acquire(0, at: 100)
        fault(.pauseClient, at: 100.1, clients: [0], for: 4_000)
        fault(.killNode, at: 200, nodes: [0], for: 100)
        acquire(1, at: 500, wait: 1_000)
    }

    /// Promotes a replica, under a client whose processes live for half a second.
    mutating func failOverUnderFleet() {
        script()
        options.processLifetime = SimulationOptions.milliseconds(500)
        fault(.promote, at: 1_000, nodes: [0], amount: 100)
        for time in stride(from: 1_100.0, to: 15_000, by: 500) {
            acquire(1, at: time)
            then(.release, worker: 1, at: time + 100)
        }
    }

    /// A rival's attempt has node 2 and waits for node 1. Node 2 restarts. If the holder may count it, the holder needs node 1 no
    /// longer, and the rival gets that when the key there has expired.
    mutating func restartTheNodeOfARival() {
        script(nodes: 3)
        options.nodeTimeout = SimulationOptions.milliseconds(5_000)
        options.connectTimeout = SimulationOptions.milliseconds(5_000)
        options.watchesClocks = false
        fault(.fail, at: 0, nodes: [2], for: 2_000, text: Self.errors[0])
        acquire(0, at: 100)
        fault(.pauseNode, at: 2_900, nodes: [1], for: 3_300)
        fault(.partition, at: 2_900, nodes: [1], clients: [0], for: 20_000)
        acquire(1, at: 4_000)
        // If the rival saw the restart, it would take the node's grant back.
        fault(.partition, at: 4_050, nodes: [2], clients: [1], for: 20_000)
        fault(.killNode, at: 4_100, nodes: [2], for: 100)
        then(.extend, worker: 0, at: 5_000)
    }

    /// An operator takes the lock away after its holder has renewed it, or reclaimed it.
    mutating func breakLock(inQuarantine: Bool) {
        script()
        acquire(0, at: 100, autoRenew: true)
        if inQuarantine { fault(.killNode, at: 1_000, nodes: [0], for: 100) }
        fault(.breakLock, at: 2_000, clients: [1], for: 10)
    }
}
