// Scenarios with nodes that are not Redis.

extension Scenario {
    static var stores: [Scenario] {
        [
            Scenario(
                "mixed-quorum",
                summary: "three Redis and two PostgreSQL servers are one quorum, and one of each may fail",
                grants: 2
            ) {
                $0.options.stores = [.redis, .postgresql]
                $0.fault(.nodeKill, at: 50, nodes: [0], for: 5_000)
                $0.fault(.nodePause, at: 50, nodes: [1], for: 5_000)
                $0.acquire(0, at: 200, wait: 1_000)
                $0.then(.release, worker: 0, at: 1_500)
                $0.acquire(1, at: 400, wait: 4_000)
            },
            Scenario(
                "row-wait",
                summary:
                    "a client dies while its acquire waits for the disk of SQL servers, and gets the lock afterwards; it ends by its TTL",
                grants: 1, marks: [.setOnOldConnection], simulatedOnly: "a real disk cannot be slowed down"
            ) {
                $0.options.stores = [.postgresql]
                $0.fault(.fsyncStall, at: 50, nodes: [0, 1, 2, 3, 4], for: 400, amount: 300)
                $0.acquire(0, at: 100)
                $0.fault(.clientCrash, at: 120, clients: [0], for: 5_000)
                $0.acquire(1, at: 600, wait: 5_000)
            },
            Scenario(
                "database-restored",
                summary:
                    "a database of a bare majority restarts on an old copy of its disk; the operator overwrites its record",
                grants: 1, marks: [.quarantined], simulatedOnly: "live runs keep no copies of disks"
            ) {
                $0.restoreDatabase(age: 5_000)
            },
            Scenario(
                "database-promoted",
                summary:
                    "a lagging replica that says nothing of its past takes the place of a database; the other client is new",
                grants: 1, marks: [.quarantined], simulatedOnly: "live runs have replicas of Redis only"
            ) {
                $0.options.stores = [.postgresql]
                $0.holdBareMajority()
                $0.fault(.nodeFailover, at: 1_100, nodes: [0], amount: 1_000)
                $0.fault(.clientCrash, at: 1_200, clients: [1], for: 100)
                $0.acquire(1, at: 1_500)
            },
            Scenario(
                "etcd-overtime",
                summary: "etcd keeps the keys of a client that died longer than their TTL; then they are free",
                grants: 2, marks: [.clientCrashedHolding]
            ) {
                $0.options.stores = [.etcd]
                $0.options.ttl = SimulationOptions.shortestInEtcd
                $0.acquire(0, at: 100)
                $0.fault(.clientCrash, at: 300, clients: [0], for: 20_000)
                $0.acquire(1, at: 600, wait: 12_000)
            },
        ]
    }
}

extension FaultSchedule {
    fileprivate mutating func restoreDatabase(age: Int64) {
        options.stores = [.postgresql]
        holdBareMajority()
        fault(.nodeRestore, at: 1_100, nodes: [0], amount: age)
        fault(.clientCrash, at: 1_200, clients: [1], for: 100)
        acquire(1, at: 1_500)
    }
}
