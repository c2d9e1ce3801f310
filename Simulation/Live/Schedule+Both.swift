package import RedlockSimulation

// Schedules for both worlds: drawn like a sweep's, but limited to what real processes on a busy machine can follow.

extension Schedule {
    /// Draws a schedule from a seed. Knobs are limited to values that a real run can have, and faults that cannot
    /// happen to real processes are left out.
    package init(forBothWorlds seed: UInt64, _ profile: Profile) {
        self.init(random: seed, profile) { $0.fitRealMachines() }
        self = withoutImpossibleFaults
        // Applied again, because worlds of the profile `fencing` set knobs of their own.
        options.fitRealMachines()
    }
}

extension WorldOptions {
    /// A process that shares two cores with twenty others is late by tens of milliseconds.
    private static let shortestNodeTimeout = milliseconds(150)
    private static let shortestTTL = milliseconds(1_000)
    /// Short, so that a run lasts only seconds and still has several ttls.
    private static let longestTTL = milliseconds(2_000)
    private static let longestDelay = milliseconds(2)

    fileprivate mutating func fitRealMachines() {
        // The library has no setting for it.
        window = 0
        nodes = min(nodes, 5)
        clients = min(clients, 3)
        fencedClients = min(fencedClients, clients)
        workersPerClient = min(workersPerClient, 2)
        delay = min(delay, Self.longestDelay)
        jitter = min(jitter, Self.longestDelay)
        ttl = min(max(ttl, Self.shortestTTL), Self.longestTTL)
        nodeTimeout = min(max(nodeTimeout, Self.shortestNodeTimeout), ttl / 4)
        hold = min(hold, ttl * 2)
        wait = min(wait, ttl * 4)
        think = min(think, ttl)
        // A client of the library has one value for all requests, and a real machine cannot set the others.
        maximumHolds = 0
        maximumAttempts = 0
        bodies = 0
        // The clients of live runs only take plain locks.
        uses = []
        // etcd grants no ttl that is so short.
        stores = []
        logTime = 0
        clientRates = []
        nodeRates = Array(nodeRates.prefix(nodes))
        views = []
        rollout = nil
        clientSettings = clientSettings.prefix(clients).map { settings in
            var settings = settings
            settings.nodeTimeout = nil
            settings.ttl = settings.ttl.map { [ttl] in min(max($0, Self.shortestTTL), ttl) }
            settings.longestTTL = settings.longestTTL.map { max($0, Self.shortestTTL) }
            return settings
        }
    }
}
