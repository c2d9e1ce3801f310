import RedlockCore

// Mutants that break minimum holds, jobs, wait queues, read-write locks, semaphores, and locks on several resources.

extension Mutant {
    static var useMutants: [Mutant] {
        [
            patched(
                "minimum-hold-ignored", summary: "a release deletes the keys though the minimum hold is not over",
                killedBy: [.minimumHold], workload: { $0.use(as: .kept) }),
            patched(
                "minimum-hold-not-renewed",
                summary: "the keys of a holder that dies expire before its minimum hold ends",
                killedBy: [.minimumHold], workload: { $0.use(as: .kept) }),
            patched(
                "minimum-hold-without-work", summary: "a holder that is stopped with its grant leaves the minimum hold",
                killedBy: [.minimumHold],
                workload: { $0.use(as: .kept) }),
            patched(
                "job-record-without-quorum",
                summary: "a job continues although no quorum has read or stored its record",
                killedBy: [.once],
                workload: { $0.restartAllDuringJobs() }),
            patched(
                "success-on-one-node", summary: "a success counts as stored although only one node has it",
                killedBy: [.once],
                workload: { $0.use(as: .kept) }),
            patched(
                "attempts-are-not-counted", summary: "a failed run is retried without a limit",
                killedBy: [.once],
                workload: { $0.use(as: .kept) }),
            patched(
                "late-write-replaces",
                summary: "a node accepts the record of a holder that was paused beyond its lease",
                killedBy: [.once],
                workload: { $0.pauseJobs() }),
            patched(
                "queued-task-has-no-order",
                summary: "a task that waits in the holder's process is ordered behind all other waiters",
                killedBy: [.overtaking],
                workload: {
                    $0.waitInQueue(for: .plain)
                    $0.options.clients = 2
                    $0.options.workersPerClient = 2
                    $0.options.think = SimulationOptions.milliseconds(8_000)
                }),
            patched(
                "free-names-are-reserved", summary: "a request for several names keeps the free ones reserved",
                killedBy: [.idle],
                workload: {
                    $0.waitInQueue(for: .several)
                    $0.options.clients = 3
                    $0.options.hold = SimulationOptions.milliseconds(60_000)
                    $0.options.wait = SimulationOptions.milliseconds(30_000)
                    $0.options.fallbackDelay = SimulationOptions.milliseconds(1_000)
                }),
            patched(
                "shared-requests-take-turns",
                summary: "the readers of a process ask one at a time, even after their deadlines", killedBy: [.answers],
                workload: {
                    $0.waitInQueue(for: .shared)
                    $0.options.clients = 1
                    $0.options.workersPerClient = 26
                    $0.options.readers = 1_000
                    $0.options.delay = SimulationOptions.milliseconds(100)
                    $0.options.nodeTimeout = SimulationOptions.milliseconds(500)
                    $0.options.wait = 0
                }),
            patched(
                "refusal-answers-all", summary: "a reader inherits the refusal of a writer that other readers kept out",
                killedBy: [.falseRefusal],
                workload: {
                    $0.waitInQueue(for: .shared)
                    $0.options.clients = 2
                    $0.options.workersPerClient = 8
                    $0.options.readers = 800
                    $0.options.think = SimulationOptions.milliseconds(20)
                    $0.options.wait = 0
                }),
            patched(
                "readers-ignore-writers", summary: "a node admits a reader while a writer holds the lock",
                killedBy: twoHolders,
                workload: { $0.use(as: .shared) }),
            patched(
                "writers-ignore-readers", summary: "a node admits a writer while readers hold the lock",
                killedBy: twoHolders,
                workload: { $0.use(as: .shared) }),
            patched(
                "waiting-writers-are-passed", summary: "a node admits new readers while a writer waits",
                killedBy: [.passing],
                workload: { $0.readAllTheTime() }),
            patched(
                "order-of-latest-attempt", summary: "a request is ordered by its latest attempt, not by its arrival",
                killedBy: [.overtaking],
                workload: { $0.waitInQueue(for: .plain) }),
            patched(
                "entry-outlives-request", summary: "a request that is cancelled keeps its entries in the queues",
                killedBy: [.idle],
                workload: {
                    $0.waitInQueue(for: .plain)
                    $0.options.cancelled = 500
                }),
            patched(
                "no-queue", summary: "a node keeps no wait queue", killedBy: [.overtaking],
                workload: { $0.waitInQueue(for: .plain) }),
            patched(
                "nothing-is-reserved",
                summary: "a node leaves a free name to new clients, although a request for several is first",
                killedBy: [.overtaking], workload: { $0.waitInQueue(for: .several) }),
            patched(
                "next-reader-is-not-notified",
                summary: "a node that admits a reader does not notify the reader behind it",
                killedBy: [.idle], workload: { $0.waitInQueue(for: .shared) }),
            patched(
                "permits-are-counted",
                summary: "a node counts the holders of permits, and a quorum of any nodes will do",
                killedBy: [.permits], workload: { $0.use(as: .permits) }),
            patched(
                "permits-are-random-keys", summary: "each permit is a key of its own, which is always free",
                killedBy: [.permits],
                workload: { $0.use(as: .permits) }),
            patched(
                "holders-share-one-expiry", summary: "an extension keeps the entries of dead holders alive",
                killedBy: [.liveness], workload: { $0.abandonPermits() }),
            patched(
                "first-name-is-checked",
                summary: "a node that is asked for several names checks only whether the first is free",
                killedBy: twoHolders, workload: { $0.lockTogether() }),
            patched(
                "first-name-is-set", summary: "a node that grants several names sets only the first",
                killedBy: [.overlap, .ownership],
                workload: { $0.lockTogether() }),
            patched(
                "first-name-is-extended", summary: "an extension of several names raises only the expiry of the first",
                killedBy: twoHolders,
                workload: {
                    $0.lockTogether()
                    $0.options.autoRenewing = 1_000
                    $0.options.hold = $0.options.ttl * 3
                }),
            patched(
                "first-name-is-numbered",
                summary: "a node compares and keeps the fencing counter of the first name only",
                killedBy: [.fencingOrder],
                workload: {
                    $0.fence()
                    $0.lockTogether()
                }),
            patched(
                "free-names-are-kept", summary: "a node that refuses several names sets those that are free",
                killedBy: [.ownership], workload: { $0.lockTogether() }),
        ]
    }
}

extension FaultSchedule {
    /// Restarts all nodes at once for a part of a TTL, again and again.
    mutating func restartAllDuringJobs() {
        use(as: .kept)
        faults = stride(from: options.ttl / 4, to: healAt, by: Int(options.ttl * 3)).map { time in
            Fault(
                .killNode, at: time / 1_000 * 1_000, nodes: Array(0..<options.nodes), for: options.ttl / 4_000 * 1_000)
        }
        endAt = max(endAt, lastFaultEnd + options.livenessBound)
    }

    /// Sets up a run in which many readers acquire and release the lock continuously, with few writers.
    mutating func readAllTheTime() {
        use(as: .shared)
        faults = []
        options.clients = 5
        options.workersPerClient = 2
        // With a client that does not join the queues, most seeds show a reader that passes a writer.
        options.foreignClients = 1
        options.think = 1_000
        options.fallbackDelay = min(options.fallbackDelay, SimulationOptions.milliseconds(1_000))
        options.wait = max(options.wait, options.livenessBound * 8)
        healAt = options.livenessBound * 8
        endAt = healAt
    }

    /// Lets several processes wait for long, without faults. A waiter that is passed over costs a second.
    mutating func waitInQueue(for use: ResourceUse) {
        if use == .several { lockTogether() } else { self.use(as: use) }
        faults = []
        options.clients = 6
        options.workersPerClient = 1
        options.foreignClients = 0
        options.maximumAttempts = 0
        options.delay = SimulationOptions.milliseconds(1)
        options.jitter = 0
        options.ttl = SimulationOptions.milliseconds(5_000)
        options.nodeTimeout = SimulationOptions.milliseconds(1_000)
        options.retryDelay = SimulationOptions.milliseconds(20)
        options.retryJitter = SimulationOptions.milliseconds(20)
        options.autoRenewing = 1_000
        options.maximumHolds = 0
        options.lossMargin = -1_000
        options.hold = SimulationOptions.milliseconds(2_000)
        options.wait = SimulationOptions.milliseconds(60_000)
        options.fallbackDelay = SimulationOptions.milliseconds(3_000)
        options.think = SimulationOptions.milliseconds(2_000)
        healAt = SimulationOptions.milliseconds(60_000)
        endAt = healAt
    }

    /// Kills holders of permits, while another holder extends its own all the time.
    mutating func abandonPermits() {
        use(as: .permits)
        options.autoRenewing = 1_000
        options.hold = options.livenessBound * 4
        options.wait = options.livenessBound * 4
        faults = [Fault(.killClient, at: options.ttl * 2 / 1_000 * 1_000, clients: [0])]
        healAt = options.livenessBound * 4
        endAt = healAt
    }

    /// Lets clients lock one to three resources together.
    mutating func lockTogether() {
        use(as: .several)
        options.resources = 3
        options.uses = [.several, .several, .several]
    }

    /// Uses all resources in one way.
    mutating func use(as use: ResourceUse) {
        options.resources = 1
        options.uses = [use]
        options.clients = max(options.clients, 3)
        options.think = min(options.think, SimulationOptions.milliseconds(20))
        options.hold = min(options.hold, options.ttl / 2)
    }
}
