// Scenarios of nodes that lose their keys, or keep them.

extension Scenario {
    static var memories: [Scenario] {
        let lost = Expectation.inconclusive(doubleGrant, .memory)
        return [
            Scenario(
                "crash-amnesia", summary: "a node of a bare majority restarts without its keys, and is quarantined",
                grants: 1,
                marks: [.quarantined]
            ) { $0.crashAmnesia() },
            Scenario("crash-aof", summary: "a node of a bare majority restarts with its append-only file", grants: 1) {
                $0.holdBareMajority()
                $0.fault(.nodeKill, at: 1_200, nodes: [0], for: 200)
                $0.acquire(1, at: 1_700)
            },
            Scenario("crash-rdb", summary: "a node of a bare majority restarts from an old snapshot", grants: 1) {
                $0.options.persistence = .snapshot
                $0.holdBareMajority()
                $0.fault(.nodeKill, at: 1_200, nodes: [0], for: 200)
                $0.acquire(1, at: 1_700)
            },
            Scenario("power-loss-everysec", summary: "a node loses power and the writes of the last second", grants: 1)
            {
                $0.options.persistence = .aofEverySecond
                $0.holdBareMajority()
                $0.fault(.nodePowerLoss, at: 900, nodes: [0], for: 300)
                // The first try finds that the connection is dead.
                $0.acquire(1, at: 950)
                $0.acquire(1, at: 1_750)
            },
            Scenario("power-loss-always", summary: "a node loses power, but no writes", grants: 1) {
                $0.holdBareMajority()
                $0.fault(.nodePowerLoss, at: 900, nodes: [0], for: 300)
                $0.acquire(1, at: 950)
                $0.acquire(1, at: 1_750)
            },
            Scenario(
                "resurrected-lock",
                summary: "nodes lose power and the writes of the last second, among them a release: the key is back",
                grants: 2
            ) {
                $0.options.persistence = .aofEverySecond
                $0.acquire(0, at: 100)
                $0.then(.release, worker: 0, at: 1_100)
                $0.fault(.nodePowerLoss, at: 1_300, nodes: [0, 1, 2, 3, 4], for: 200)
                $0.acquire(1, at: 1_600, wait: 6_000)
            },
            Scenario(
                "mass-restart", summary: "all nodes restart at once with their append-only files", grants: 1,
                marks: [.extended]
            ) {
                $0.acquire(0, at: 100, autoRenew: true)
                $0.fault(.nodeKill, at: 1_000, nodes: [0, 1, 2, 3, 4], for: 100)
                $0.then(.release, worker: 0, at: 3_000)
            },
            Scenario(
                "restart-empty",
                summary: "the only node restarts empty, twice; the holder reclaims its lock, and the rival waits",
                grants: 1,
                losses: 0
            ) {
                $0.repeatFault(.nodeKill)
            },
            Scenario(
                "deposed-primary", summary: "the only node fails over and goes on answering, twice; the holder moves",
                grants: 1,
                losses: 0,
                simulatedOnly: "live runs end the connections of an old primary"
            ) {
                $0.repeatFault(.nodeDeposed)
            },
            Scenario(
                "cut-off-with-old-primary",
                summary: "a job is cut off together with the old primary, and stops before a second job begins",
                grants: 2, losses: 1
            ) { $0.cutHolderOffWithOldPrimary() },
            Scenario(
                "failover-under-a-fleet", summary: "short-lived processes share one quarantine after a failover",
                marks: [.quarantined],
                simulatedOnly: "the processes of live runs stay"
            ) {
                $0.failOverUnderFleet()
            },
            Scenario(
                "break-in-quarantine", summary: "an operator takes a lock away that its holder has reclaimed",
                grants: 1,
                losses: 1,
                simulatedOnly: "live runs have no operators"
            ) {
                $0.breakLock(inQuarantine: true)
            },
            Scenario("flushall-one", summary: "one node of five loses all keys", grants: 1) {
                $0.acquire(0, at: 100)
                $0.fault(.nodeFlush, at: 500, nodes: [0])
                $0.acquire(1, at: 600, wait: 500)
            },
            Scenario(
                "flushall-of-bare-majority",
                summary: "one node of a bare majority loses all keys, and its record shows it",
                grants: 1
            ) {
                $0.holdBareMajority()
                $0.fault(.nodeFlush, at: 1_200, nodes: [0])
                $0.acquire(1, at: 1_500)
            },
            Scenario("eviction", summary: "one node of a bare majority evicts the key", expected: lost, grants: 2) {
                $0.holdBareMajority()
                $0.fault(.nodeEvict, at: 1_200, nodes: [0])
                $0.acquire(1, at: 1_500)
            },
            Scenario("failover-lagging-replica", summary: "a replica that lacks the lock's key is promoted", grants: 1)
            {
                $0.holdBareMajority()
                $0.fault(.nodeFailover, at: 1_100, nodes: [0], amount: 1_000)
                $0.acquire(1, at: 1_500)
            },
            Scenario(
                "failover-unseen", summary: "the same, but the other client has not met the node before", grants: 1
            ) {
                $0.holdBareMajority()
                $0.fault(.nodeFailover, at: 1_100, nodes: [0], amount: 1_000)
                $0.fault(.clientCrash, at: 1_200, clients: [1], for: 100)
                $0.acquire(1, at: 1_500)
            },
        ]
    }

    // MARK: Settings and roles that change

    static var changes: [Scenario] {
        [
            Scenario(
                "log-rollout", summary: "three nodes restart with a new append-only file, and a new client connects",
                grants: 1, marks: [.quarantined]
            ) {
                $0.options.persistence = .none
                $0.acquire(0, at: 200)
                $0.fault(.nodeKill, at: 900, nodes: [0, 1, 2], for: 200)
                $0.fault(.nodeSettings, at: 950, nodes: [0, 1, 2], for: 60_000, text: "aof-always")
                $0.fault(.clientCrash, at: 1_000, clients: [1], for: 300)
                $0.acquire(1, at: 1_500)
            },
            Scenario(
                "log-switched-off",
                summary: "the append-only file is switched off, and on again by a restart",
                grants: 2, seconds: 12
            ) {
                $0.switchLogOff(for: 3_500)
            },
            Scenario(
                "promotion", summary: "a node's address leads to a lagging replica, which is then promoted", grants: 1,
                marks: [.quarantined]
            ) {
                $0.holdBareMajority()
                $0.fault(.nodeReplica, at: 900, nodes: [0], for: 150, amount: 1_000)
                $0.acquire(1, at: 1_900)
            },
            Scenario(
                "info-denied", summary: "a node that lost its keys denies INFO", grants: 1, marks: [.quarantined]
            ) {
                $0.fault(.nodeInfoDenied, at: 0, nodes: [0], for: 60_000)
                $0.crashAmnesia()
            },
        ]
    }

    // MARK: Quarantine

    static var quarantines: [Scenario] {
        return [
            Scenario(
                "quarantine-on", summary: "a node that lost its keys votes again after the end of the lease", grants: 2,
                marks: [.quarantined]
            ) {
                $0.crashAmnesia()
                $0.acquire(1, at: 1_800, wait: 4_000)
            },
            Scenario(
                "quarantine-jumped-clock",
                summary: "a node that lost its keys has its clock set forward",
                grants: 1, marks: [.quarantined]
            ) {
                $0.crashAmnesia()
                $0.fault(.nodeClockJump, at: 1_401, nodes: [0], amount: 3_600_000)
            },
            Scenario(
                "short-quarantine-one-key-left",
                summary: "a holder is cut off, and one of its two nodes restarts empty; the rival waits",
                grants: 2
            ) { $0.leaveOneKey() },
            Scenario(
                "short-quarantine-last-key-out-of-reach",
                summary: "the same, but the node with the last key is down; a request gets the lock",
                expected: .inconclusive([.overlap], .reclaim), grants: 2
            ) {
                $0.leaveOneKey()
                $0.fault(.nodePause, at: 600, nodes: [1], for: 7_000)
            },
            Scenario(
                "short-quarantine-no-key-left",
                summary: "a holder is cut off, and the only node restarts empty; a request gets the lock",
                expected: .inconclusive([.overlap], .reclaim), grants: 2
            ) { $0.exposeHolder() },
            Scenario(
                "short-quarantine-job", summary: "the same, but the rival is a job, and waits for the end of the lease",
                grants: 2,
                simulatedOnly: "live clients run no jobs"
            ) {
                $0.exposeHolder()
                $0.options.jobClients = 2
            },
            Scenario(
                "job-after-cold-start",
                summary:
                    "with one node missing, a job waits for the recovery, and takes no failed attempt for a holder",
                grants: 1, seconds: 45, simulatedOnly: "it takes minutes"
            ) {
                $0.options = SimulationOptions()
                $0.options.nodes = 3
                $0.options.clients = 1
                $0.options.jobClients = 1
                $0.options.scripted = true
                $0.fault(.clientCrash, at: 500, clients: [0], for: 3_500)
                $0.fault(.nodeWipe, at: 1_000, nodes: [0, 1], for: 100)
                $0.fault(.nodeKill, at: 1_000, nodes: [2], for: 44_000)
                $0.acquire(0, at: 4_100, maximumAttempts: 0)
            },
            Scenario(
                "short-quarantine-slow-grant",
                summary: "a grant arrives after its node has forgotten it and granted to another client",
                grants: 1, simulatedOnly: "it needs a pause between a command and its answer"
            ) { $0.delayGrant() },
            Scenario(
                "writes-refused-after-failover",
                summary:
                    "the new primary refuses writes for longer than the quarantine, and the holder still reclaims first",
                grants: 1, losses: 0, seconds: 15
            ) {
                $0.options.nodes = 1
                $0.options.ttl = SimulationOptions.milliseconds(30_000)
                $0.options.quarantine = SimulationOptions.milliseconds(3_000)
                $0.acquire(0, at: 100)
                $0.fault(.nodeFailover, at: 300, nodes: [0], amount: 250)
                $0.fault(.nodeErrors, at: 300, nodes: [0], for: 5_000, text: FaultSchedule.errors[0])
                $0.acquire(1, at: 1_500, wait: 6_000)
            },
            Scenario(
                "release-lost-in-failover",
                summary: "a replica has missed a release, and gets it again before its quarantine ends",
                grants: 2, losses: 0
            ) {
                $0.options.nodes = 1
                $0.options.ttl = SimulationOptions.milliseconds(30_000)
                $0.options.quarantine = SimulationOptions.milliseconds(3_000)
                $0.acquire(0, at: 100)
                $0.then(.release, worker: 0, at: 1_000)
                $0.fault(.nodeFailover, at: 1_200, nodes: [0], amount: 500)
                $0.acquire(1, at: 1_500, wait: 100)
            },
        ]
    }
}
