// Scenarios of memory shortage, wrong answers to INFO, stopped machines, and clients with different settings.

extension Scenario {
    static var shortages: [Scenario] {
        let lost = Expectation.inconclusive(doubleGrant, .memory)
        return [
            Scenario(
                "out-of-memory",
                summary: "three nodes refuse writes; a held lease is extended and released, a new one is not granted",
                grants: 2, marks: [.outOfMemory, .extended, .unavailable]
            ) {
                $0.acquire(0, at: 100)
                $0.fault(.nodeMemory, at: 500, nodes: [0, 1, 2], for: 3_000, amount: 1_000, text: "noeviction")
                $0.then(.extend, worker: 0, at: 1_000)
                $0.then(.release, worker: 0, at: 1_500)
                $0.acquire(1, at: 2_000)
                $0.acquire(1, at: 4_000)
            },
            Scenario(
                "eviction-of-locks",
                summary:
                    "a node of a bare majority runs out of memory for a short time, and evicts keys with an expiry",
                expected: lost,
                grants: 2, marks: [.evicted]
            ) {
                $0.holdBareMajority()
                $0.fault(.nodeMemory, at: 1_000, nodes: [0], for: 200, amount: 1_000, text: "volatile-ttl")
                $0.acquire(1, at: 1_500)
            },
            Scenario(
                "eviction-of-numbers",
                summary: "all nodes evict keys, also fencing counters; the next holder's wall clock is behind",
                expected: .inconclusive([.fencingOrder], .fencingCounters), grants: 2, marks: [.evicted]
            ) {
                $0.options.fencedClients = 2
                $0.acquire(0, at: 100)
                $0.then(.release, worker: 0, at: 500)
                $0.fault(.clientClockJump, at: 550, clients: [1], amount: -60_000)
                $0.fault(
                    .nodeMemory, at: 600, nodes: [0, 1, 2, 3, 4], for: 1_500, amount: 1_000, text: "allkeys-lru")
                $0.acquire(1, at: 2_500)
            },
            Scenario(
                "eviction-keeps-numbers", summary: "the same with a policy that evicts only keys with an expiry",
                grants: 2
            ) {
                $0.options.fencedClients = 2
                $0.acquire(0, at: 100)
                $0.then(.release, worker: 0, at: 500)
                $0.fault(.clientClockJump, at: 550, clients: [1], amount: -60_000)
                $0.fault(
                    .nodeMemory, at: 600, nodes: [0, 1, 2, 3, 4], for: 1_500, amount: 1_000, text: "volatile-lru")
                $0.acquire(1, at: 2_500)
            },
        ]
    }

    static var handshakes: [Scenario] {
        let malformed: [(name: String, defect: Fault.HandshakeDefect, words: String)] = [
            ("handshake-without-run-id", .noRunID, "has no run_id"),
            ("handshake-unknown-role", .unknownRole, "has an invalid role"),
            ("handshake-changing-run-id", .changingRunID, "has a new run_id each time"),
            ("handshake-changing-role", .changingRole, "reports replica and primary in turn"),
        ]
        return malformed.map { name, defect, words in
            Scenario(
                name, summary: "a node that lost its keys is quarantined: its INFO \(words)", grants: 1,
                marks: [.changingRole, .changingRunID].contains(defect) ? [] : [.quarantined]
            ) {
                $0.crashAmnesia()
                $0.fault(.nodeHandshake, at: 0, nodes: [0], for: 60_000, text: defect.rawValue)
                // The client then meets the node for the first time.
                $0.fault(.clientCrash, at: 1_405, clients: [1], for: 100)
            }
        }
    }

    static var machines: [Scenario] {
        let stopped = Expectation.inconclusive(doubleGrant, .bootClocks)
        return [
            Scenario(
                "machine-stopped", summary: "a holder's machine is stopped beyond the TTL; its wall clock reveals this",
                expected: stopped, grants: 2, marks: [.validityReduced, .writeRefusedByCheck]
            ) { $0.stopHolder() },
            Scenario(
                "machine-stopped-unnoticed", summary: "the same, but the wall clock is ignored",
                expected: .violated(.clockGain)
            ) {
                $0.mutant = "client-gain-ignored"
                $0.stopHolder()
            },
            Scenario(
                "machine-stopped-unwatched",
                summary: "the same without the clock watch: the late write reaches the resource",
                expected: .inconclusive([.staleWrite], .bootClocks), grants: 2
            ) {
                $0.options.watchesClocks = false
                $0.stopHolder()
            },
            Scenario(
                "machine-stopped-wall-clock-late",
                summary: "the same, but the wall clock stays behind: the nodes' clocks reveal this a second later",
                expected: stopped, grants: 2, marks: [.lossByTaken]
            ) { $0.stopHolder(wallIsRightAfter: 60_000) },
            Scenario(
                "machine-stopped-shortly",
                summary:
                    "a holder's machine is stopped for part of the TTL; its wall clock and the nodes' clocks reveal this",
                grants: 1, marks: [.validityReduced, .extended]
            ) {
                $0.acquire(0, at: 100)
                $0.fault(.clientStop, at: 500, clients: [0], for: 700)
                $0.acquire(1, at: 1_600)
            },
            Scenario(
                "machine-stopped-acquiring",
                summary: "a client's machine is stopped while the nodes answer; the grants come too late",
                grants: 1, marks: [.expiredWhileAcquiring]
            ) {
                $0.acquire(0, at: 100)
                $0.fault(.clientStop, at: 100.2, clients: [0], for: 3_000)
                $0.acquire(1, at: 200, wait: 5_000)
            },
            Scenario(
                "machine-restored", summary: "a node of a bare majority goes on from an old snapshot of its memory",
                expected: .inconclusive(doubleGrant, .memory), grants: 2
            ) {
                $0.holdBareMajority()
                $0.fault(.nodeRestore, at: 1_100, nodes: [0], amount: 1_000)
                $0.acquire(1, at: 1_500)
            },
            Scenario(
                "log-being-written",
                summary:
                    "the append-only file is switched on, and the node crashes before it is written; the other client waits",
                grants: 1
            ) {
                $0.options.persistence = .none
                $0.options.logTime = SimulationOptions.milliseconds(5_000)
                $0.fault(.nodeSettings, at: 50, nodes: [0, 1, 2], for: 60_000, text: "aof-always")
                $0.holdBareMajority()
                $0.fault(.nodeKill, at: 1_200, nodes: [0, 1, 2], for: 200)
                $0.acquire(1, at: 1_700)
            },
        ]
    }

    static var settings: [Scenario] {
        [
            Scenario(
                "settings-differ", summary: "two clients with different TTLs and node timeouts",
                grants: 2
            ) {
                $0.clients { $0.ttl = SimulationOptions.milliseconds(500) }
                $0.options.clientSettings[0].nodeTimeout = SimulationOptions.milliseconds(20)
                $0.options.clientSettings[0].driftPartsPerMillion = 50_000
                $0.acquire(0, at: 100)
                $0.acquire(1, at: 200, wait: 5_000)
            },
            Scenario(
                "settings-short-quarantine",
                summary:
                    "the only node loses the key of a holder that is cut off, and the other client has a quarantine of 1 s",
                expected: .inconclusive([.overlap], .reclaim), grants: 2
            ) {
                $0.cutHolderOff(after: .nodeKill)
                $0.clients { $0.quarantine = SimulationOptions.milliseconds(1_000) }
                $0.options.clientSettings.reverse()
            },
            Scenario(
                "maximum-hold",
                summary: "a renewed lease ends at its maximum hold, and the other client gets the lock",
                grants: 2, losses: 2, marks: [.extended, .lossByMaximumHold]
            ) {
                $0.acquire(0, at: 100, autoRenew: true, maximumHold: 4_000)
                $0.acquire(1, at: 200, wait: 7_000)
            },
            Scenario(
                "maximum-attempts", summary: "a waiting client gives up after two attempts", grants: 1,
                marks: [.attemptsSpent]
            ) {
                $0.acquire(0, at: 100, autoRenew: true)
                $0.acquire(1, at: 200, wait: 7_000, maximumAttempts: 2)
            },
            Scenario(
                "extension-by-other-ttls",
                summary: "a lease is extended by a shorter TTL, which changes nothing, and then by a longer one",
                grants: 2, marks: [.extended]
            ) {
                $0.acquire(0, at: 100)
                $0.script[0].ttl = SimulationOptions.milliseconds(1_000)
                $0.then(.extend, worker: 0, at: 300, ttl: 500)
                $0.then(.write, worker: 0, at: 850)
                $0.then(.extend, worker: 0, at: 900, ttl: 2_000)
                $0.acquire(1, at: 1_000, wait: 5_000)
            },
        ]
    }
}

extension FaultSchedule {
    /// Stops the machine of client 0, which holds the lock, for longer than the TTL. Client 1 gets the lock. Client 0
    /// tries to write after its engine has run again.
    fileprivate mutating func stopHolder(wallIsRightAfter delay: Int64 = 0) {
        acquire(0, at: 100)
        fault(.clientStop, at: 300, clients: [0], for: 3_000, amount: delay)
        acquire(1, at: 400, wait: 5_000)
        then(.write, worker: 0, at: 4_450)
    }

    /// Gives client 0 its own settings. All other clients have the run's.
    fileprivate mutating func clients(_ set: (inout ClientSettings) -> Void) {
        options.clientSettings = [ClientSettings(), ClientSettings()]
        set(&options.clientSettings[0])
    }
}
