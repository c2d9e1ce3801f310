import RedlockCore

// Scenarios of fencing tokens: their benefits and their limits.

extension Scenario {
    static var fencing: [Scenario] {
        [
            Scenario(
                "gc-pause-fenced",
                summary: "a holder is paused between its check and its write; the resource refuses the write",
                grants: 2, marks: [.writeFenced]
            ) {
                $0.writeLate()
                $0.acquire(1, at: 600, wait: 5_000)
                $0.then(.write, worker: 1, at: 3_000, delay: 1)
            },
            Scenario(
                "fencing-clock-behind", summary: "the second holder's clock is an hour behind: its token is raised",
                grants: 2,
                marks: [.fencingTokenRaised, .writeFenced]
            ) {
                $0.writeLate()
                $0.fault(.clientClockJump, at: 50, clients: [0], amount: 3_600_000)
                $0.acquire(1, at: 600, wait: 5_000)
                $0.then(.write, worker: 1, at: 3_000, delay: 1)
            },
            Scenario(
                "fencing-raise-on-bare-majority", summary: "only one of the granting nodes knows the higher token",
                grants: 2,
                marks: [.fencingTokenRaised, .quorumExactly]
            ) {
                $0.fenceAll()
                $0.fault(.clientClockJump, at: 50, clients: [0], amount: 3_600_000)
                $0.holdBareMajority()
                $0.then(.release, worker: 0, at: 1_000)
                $0.fault(.nodeKill, at: 1_100, nodes: [0, 1], for: 5_000)
                $0.acquire(1, at: 1_500, wait: 1_000)
            },
            Scenario(
                "fencing-memory-lost",
                summary: "all nodes lose their fencing counters; synchronized clocks keep the tokens rising",
                grants: 2,
                marks: [.writeFenced]
            ) {
                $0.writeLate()
                $0.options.quarantine = 0
                $0.fault(.nodeFlush, at: 2_300, nodes: [0, 1, 2, 3, 4])
                $0.acquire(1, at: 2_400)
                $0.then(.write, worker: 1, at: 2_500, delay: 1)
            },
            Scenario(
                "fencing-memory-lost-clocks-apart",
                summary: "a majority loses its fencing counters, and the next holder's clock is behind: fencing fails",
                expected: .inconclusive([.fencingOrder, .outOfOrderWrite], .fencingCounters), grants: 2
            ) {
                $0.writeLate()
                $0.fault(.clientClockJump, at: 50, clients: [0], amount: 3_600_000)
                $0.options.quarantine = 0
                $0.fault(.nodeFlush, at: 2_300, nodes: [0, 1, 2])
                $0.fault(.nodeKill, at: 2_310, nodes: [3, 4], for: 3_000)
                $0.acquire(1, at: 2_400, wait: 1_000)
                $0.then(.write, worker: 1, at: 3_450, delay: 1)
            },
            Scenario(
                "fencing-mixed",
                summary: "the second holder has no token, so the resource cannot detect the late write of the first",
                expected: .inconclusive([.staleWrite], .promptWrites), grants: 2
            ) {
                $0.writeLate()
                $0.options.fencedClients = 1
                $0.acquire(1, at: 600, wait: 5_000)
                $0.then(.write, worker: 1, at: 3_000, delay: 1)
            },
            Scenario(
                "fencing-number-bad",
                summary:
                    "one node has an implausibly high fencing counter; its vote fails, and the tokens are not affected",
                grants: 2,
                marks: [.errorReply]
            ) {
                $0.fenceAll()
                $0.fault(.nodeBadCounter, at: 50, nodes: [1], for: 60_000, amount: (1 << 53) - 2)
                $0.acquire(0, at: 100)
                $0.then(.release, worker: 0, at: 500)
                $0.acquire(1, at: 600, wait: 1_000)
            },
            Scenario(
                "fencing-number-lied", summary: "one node reports the highest possible token; no client adopts it",
                grants: 3
            ) {
                $0.fenceAll()
                $0.fault(.nodeBadCounter, at: 50, nodes: [1], for: 60_000, amount: Limits.highestFencingToken - 1)
                $0.acquire(0, at: 100)
                $0.then(.release, worker: 0, at: 500)
                $0.acquire(1, at: 600, wait: 1_000)
                $0.then(.release, worker: 1, at: 1_000)
                $0.acquire(0, at: 1_100, wait: 1_000)
            },
            Scenario(
                "fencing-numbers-forgotten",
                summary:
                    "old fencing counters are deleted, and the next client's clock is behind: the low-water mark replaces the fencing counters",
                grants: 2,
                marks: [.fencingTokenRaised]
            ) {
                $0.fenceAll()
                $0.acquire(0, at: 100)
                $0.then(.release, worker: 0, at: 500)
                $0.fault(.nodeForgetCounters, at: 1_000, nodes: [0, 1, 2, 3, 4], amount: 100)
                $0.fault(.clientClockJump, at: 1_100, clients: [1], amount: -3_600_000)
                $0.acquire(1, at: 1_200, wait: 1_000)
            },
            Scenario("fencing-mixed-excludes", summary: "clients with and without tokens exclude each other", grants: 1)
            {
                $0.options.fencedClients = 1
                $0.acquire(0, at: 100)
                $0.acquire(1, at: 600, wait: 500)
            },
            Scenario(
                "fencing-overtaken",
                summary:
                    "replies are late and clocks jump: two clients hold the lock, and the later grant has the lower token",
                expected: .inconclusive([.fencingOvertaken], .clockSteps), grants: 3
            ) {
                $0.fenceAll()
                $0.options.nodeTimeout = SimulationOptions.milliseconds(1_500)
                // An earlier lock, so that the nodes know the scripts.
                $0.acquire(1, at: 20)
                $0.then(.release, worker: 1, at: 50)
                $0.acquire(0, at: 100)
                $0.fault(.partition, at: 100.2, nodes: [0, 1, 2, 3, 4], clients: [0], for: 300, direction: .toClient)
                $0.fault(.nodeClockJump, at: 150, nodes: [0, 1, 2, 3, 4], amount: 5_000)
                $0.acquire(1, at: 200)
            },
        ]
    }
}

extension FaultSchedule {
    mutating func fenceAll() {
        options.fencedClients = options.clients
    }

    /// Lets client 0 check its lease at 0.5 s, and send its write at 3.5 s.
    fileprivate mutating func writeLate() {
        fenceAll()
        acquire(0, at: 100)
        then(.write, worker: 0, at: 500, delay: 10)
        fault(.clientPause, at: 505, clients: [0], for: 3_000)
    }
}
