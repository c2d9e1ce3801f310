extension Scenario {
    package static var groups: [(title: String, scenarios: [Scenario])] {
        [
            ("The famous ones", famous), ("Holders", holders), ("Clocks", clocks),
            ("Restarts and failovers", memories + changes + handshakes), ("The quarantine", quarantines),
            ("The network", networks), ("Renewal", extensions), ("Lists of nodes", services), ("Fencing", fencing),
            ("Memory", shortages), ("Virtual machines", machines), ("Settings", settings), ("SQL and etcd", stores),
            ("Load", loads),
        ]
    }

    package static var all: [Scenario] { groups.flatMap(\.scenarios) }

    package static func named(_ name: String) -> Scenario? { all.first { $0.name == name } }

    static let doubleGrant: [Oracle] = [.overlap, .quorumMargin]

    // MARK: The famous ones

    /// The first two are from Martin Kleppmann, "How to do distributed locking" (2016), and the others from the Redis documentation.
    private static var famous: [Scenario] {
        [
            Scenario(
                "kleppmann-pause",
                summary: "a holder is paused between its check and its write. Compare gc-pause-fenced",
                expected: .inconclusive([.staleWrite], .promptWrites), grants: 2
            ) {
                $0.acquire(0, at: 100)
                $0.then(.write, worker: 0, at: 500, delay: 10)
                $0.fault(.clientPause, at: 505, clients: [0], for: 3_000)
                $0.acquire(1, at: 600, wait: 5_000)
            },
            Scenario(
                "kleppmann-clock-jump",
                summary:
                    "a node's clock jumps forward, and without the clock watch two clients hold the lock. Compare clock-jump-forward",
                expected: .inconclusive([.overlap], .clockSteps), grants: 2
            ) {
                $0.options.watchesClocks = false
                $0.jumpOfBareMajority()
            },
            Scenario(
                "restart-without-persistence",
                summary:
                    "a node restarts empty, and without the quarantine two clients hold the lock. Compare crash-amnesia",
                expected: .inconclusive([.overlap], .memory), grants: 2
            ) {
                $0.options.quarantine = 0
                $0.crashAmnesia()
            },
            Scenario(
                "failover",
                summary:
                    "the only Redis fails over before its replica has the key, and without the quarantine two clients hold the "
                    + "lock. Compare failover-lagging-replica",
                expected: .inconclusive([.overlap], .memory), grants: 2
            ) {
                $0.options.nodes = 1
                $0.options.quarantine = 0
                $0.acquire(0, at: 200)
                $0.fault(.nodeFailover, at: 600, nodes: [0], amount: 500)
                $0.acquire(1, at: 1_200)
            },
        ]
    }

    // MARK: Holders

    private static var holders: [Scenario] {
        [
            Scenario("happy-path", summary: "one client locks, writes and releases; then the other does", grants: 2) {
                $0.acquire(0, at: 100)
                $0.then(.write, worker: 0, at: 200)
                $0.then(.release, worker: 0, at: 500)
                $0.acquire(1, at: 600)
                $0.then(.write, worker: 1, at: 700)
                $0.then(.release, worker: 1, at: 800)
            },
            Scenario(
                "gc-pause-before-check",
                summary: "a holder is paused beyond its TTL, then checks its lease before it writes",
                grants: 2,
                marks: [.writeRefusedByCheck]
            ) {
                $0.acquire(0, at: 100)
                $0.fault(.clientPause, at: 300, clients: [0], for: 3_000)
                $0.then(.write, worker: 0, at: 1_000)
                $0.acquire(1, at: 400, wait: 5_000)
            },
            Scenario(
                "gc-pause-during-acquire",
                summary: "a client is paused while the nodes answer; the grants arrive too late",
                grants: 1
            ) {
                $0.acquire(0, at: 100, maximumAttempts: 1)
                $0.fault(.clientPause, at: 100.2, clients: [0], for: 3_000)
                $0.acquire(1, at: 200, wait: 5_000)
            },
            Scenario(
                "client-suspend", summary: "a holder's machine is suspended beyond the TTL", grants: 2,
                marks: [.writeRefusedByCheck]
            ) {
                $0.acquire(0, at: 100)
                $0.fault(.clientSuspend, at: 300, clients: [0], for: 3_000)
                $0.acquire(1, at: 400, wait: 5_000)
                $0.then(.write, worker: 0, at: 3_500)
            },
            Scenario(
                "client-crash-holding", summary: "a holder crashes; the other client gets the lock after the TTL",
                grants: 2,
                marks: [.clientCrashedHolding]
            ) {
                $0.acquire(0, at: 100, autoRenew: true)
                $0.fault(.clientCrash, at: 1_000, clients: [0], for: 6_000)
                $0.acquire(1, at: 1_100, wait: 5_000)
            },
            Scenario(
                "cancel-mid-acquire", summary: "a caller cancels while the nodes answer; the lock is free at once",
                grants: 1,
                marks: [.cancelled]
            ) {
                $0.acquire(0, at: 100)
                $0.then(.cancel, worker: 0, at: 100.3)
                $0.acquire(1, at: 120)
            },
            Scenario(
                "ring-of-names",
                summary:
                    "three clients want two of three names each, all at once; nobody keeps one and waits for the other",
                grants: 3, simulatedOnly: "the clients of live runs lock one name at a time"
            ) { schedule in
                schedule.lockTogether()
                for client in 0..<3 { schedule.acquire(client, at: 100, wait: 5_000) }
                for time in [500, 1_000, 1_500] {
                    for client in 0..<3 { schedule.then(.release, worker: client, at: Double(time)) }
                }
            },
        ]
    }

    // MARK: Clocks

    private static var clocks: [Scenario] {
        [
            Scenario(
                "clock-jump-forward",
                summary:
                    "a clock of a bare majority jumps by more than the TTL; no other client gets the lock, the holder is told of the loss",
                expected: .inconclusive([.quorumMargin], .clockSteps), grants: 1, marks: [.lossByTaken]
            ) { $0.jumpOfBareMajority() },
            Scenario(
                "clock-jump-forward-two-of-five", summary: "two of five clocks jump; the other three hold", grants: 1
            ) {
                $0.acquire(0, at: 100)
                $0.fault(.nodeClockJump, at: 500, nodes: [0, 1], amount: 5_000)
                $0.acquire(1, at: 600, wait: 500)
            },
            Scenario(
                "clock-jump-forward-three-of-five",
                summary: "three of five clocks jump: a majority is free until the holder learns of the loss",
                expected: .inconclusive([.quorumMargin], .clockSteps), grants: 2, marks: [.lossByTaken]
            ) {
                $0.acquire(0, at: 100)
                $0.fault(.nodeClockJump, at: 900, nodes: [0, 1, 2], amount: 5_000)
                $0.acquire(1, at: 1_200, wait: 5_000)
            },
            Scenario(
                "clock-jump-forward-within-a-second", summary: "the same, but both clients read the clocks just before",
                expected: .inconclusive([.overlap], .clockSteps), grants: 2,
                simulatedOnly: "on a real machine it takes three times as long, and the clocks are read meanwhile"
            ) {
                $0.acquire(0, at: 100)
                $0.fault(.nodeClockJump, at: 500, nodes: [0, 1, 2], amount: 5_000)
                $0.acquire(1, at: 600, wait: 500)
            },
            Scenario("clock-jump-back", summary: "clocks are set back: keys live longer", grants: 2) {
                $0.acquire(0, at: 100)
                $0.fault(.clientCrash, at: 500, clients: [0], for: 7_000)
                $0.fault(.nodeClockJump, at: 600, nodes: [0, 1, 2], amount: -1_000)
                $0.acquire(1, at: 700, wait: 5_000)
            },
            Scenario("drift-within", summary: "nodes as fast and clients as slow as the drift allows", grants: 2) {
                $0.spreadClocks()
                $0.acquire(0, at: 100)
                $0.acquire(1, at: 200, wait: 5_000)
            },
            Scenario(
                "drift-beyond", summary: "the nodes' clocks are 20 % fast: no lock is held for long"
            ) {
                $0.driftBeyond()
            },
            Scenario(
                "drift-beyond-unwatched", summary: "the same without the clock watch",
                expected: .inconclusive(doubleGrant, .clockRates)
            ) {
                $0.options.watchesClocks = false
                $0.driftBeyond()
            },
            Scenario(
                "client-wall-jump", summary: "a holder's wall clock jumps back and forth; nothing depends on it",
                grants: 2
            ) {
                $0.acquire(0, at: 100)
                $0.fault(.clientClockJump, at: 500, clients: [0], amount: -3_600_000)
                $0.fault(.clientClockJump, at: 900, clients: [0], amount: 7_200_000)
                $0.acquire(1, at: 200, wait: 5_000)
            },
        ]
    }
}
