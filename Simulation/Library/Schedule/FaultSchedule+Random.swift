import RedlockCore

extension FaultSchedule {
    package init(random seed: UInt64, profile: Profile) { self.init(random: seed, profile: profile) { _ in } }

    /// Generates a random schedule from a seed: first the run's options, then the faults, one kind at a time.
    ///
    /// - Parameter fit: Changes the options before the faults are generated.
    package init(random seed: UInt64, profile: Profile, fitting fit: (inout SimulationOptions) throws -> Void)
        rethrows
    {
        self.init(seed: seed)
        var random = Randomness(seed: seed, purpose: .options)
        let hasDefaults = seed % 5 < Self.defaultSeedsOfFive
        options.drawDeployment(&random)
        let hasLongTTL = (seed &+ 1) % Self.seedsForOneLongTTL == 0
        if hasLongTTL {
            options.drawLongTTL(&random)
        } else if !hasDefaults {
            options.drawSettings(&random, profile: profile)
        }
        // These TTLs are longer than the others, so the workload and the faults are slower too.
        let pace: Int64 = hasDefaults || hasLongTTL ? 5 : 1
        options.drawWorkload(&random, pace: pace)
        var fencing = Randomness(seed: seed, purpose: .fencing)
        options.drawFencing(&fencing)
        options.drawLimits(seed)
        if !hasDefaults, !hasLongTTL { options.drawClients(seed, profile: profile) }
        options.drawQuarantine(seed, hasLongTTL: hasLongTTL)
        if profile == .modes { options.drawUses(seed) }
        if profile == .stores { options.drawStores(seed) }
        if profile == .restarts { options.drawRestarts(seed) }
        if profile == .tickets { options.uses = Array(repeating: .handed, count: options.resources) }
        if profile == .leaders { options.drawFollowers(seed) }
        try fit(&options)
        if profile == .rollout { options.drawRollout(seed) }
        options.jobClients = Int(random.within(0...Int64(options.clients)))
        healAt = min(max(options.ttl * random.within(2...8), Self.shortestRun), Self.longestRun * pace)
        // Some seeds have no faults, to check guarantees that hold only without faults, such as the limit on polling.
        // Order is such a guarantee, as is a follower's speed, so those profiles have more of them.
        if seed % ([.modes, .leaders].contains(profile) ? Self.seedsForOneQuiet / 16 : Self.seedsForOneQuiet) != 0
            || profile == .fencing
        {
            addFaults(profile, pace: pace)
        }
        endAt = max(healAt, lastChange) + options.livenessBound + options.livenessBound / 2
        if profile == .fencing { fence(as: FencingSimulation(seed: seed)) }
    }

    /// How many of five consecutive seeds have the library's default settings, apart from some quarantines.
    private static let defaultSeedsOfFive: UInt64 = 3
    /// One of this many seeds has a TTL above the default, instead of drawn settings.
    private static let seedsForOneLongTTL: UInt64 = 15
    private static let shortestRun = SimulationOptions.milliseconds(4_000)
    private static let longestRun = SimulationOptions.milliseconds(25_000)

    /// One of this many seeds has no faults.
    private static let seedsForOneQuiet: UInt64 = 64

    /// How many of 1000 seeds leave out a kind of fault. A fault that is always there hides the failures that it
    /// prevents.
    private static let leftOut: Int64 = 650

    private mutating func addFaults(_ profile: Profile, pace: Int64) {
        for kind in profile.kinds {
            var random = Randomness(seed: seed, purpose: .faults, index: Fault.Kind.allCases.firstIndex(of: kind)!)
            guard !random.chance(perMille: Self.leftOut) else { continue }
            let pause = random.within(500...4_000) * pace
            var time = SimulationOptions.milliseconds(random.within(0...pause))
            while time < healAt {
                add(kind, at: time, profile: profile, using: &random)
                time += SimulationOptions.milliseconds(random.within(1...(2 * pause)))
            }
        }
        if options.toleratesAmnesia { addAbsences() }
        faults.sort { $0.at < $1.at }
        keepContracts(profile)
    }

    /// Pauses or cuts off all clients but one while nodes lose data, so that a holder cannot reclaim its key. Faults
    /// that are drawn separately rarely coincide for so long.
    private mutating func addAbsences() {
        var random = Randomness(seed: seed, purpose: .faults, index: -1)
        guard random.chance(perMille: 500) else { return }
        for loss in faults where loss.kind.takesData && random.chance(perMille: 200) {
            let start = max(loss.at - random.below(options.ttl / 8), 0)
            var absence = Fault(random.choose([.pauseClient, .partition]), at: Self.microseconds(start))
            let present = Int(random.below(Int64(options.clients)))
            absence.clients = (0..<options.clients).filter { $0 != present }
            if absence.kind == .partition { absence.nodes = random.choose([loss.nodes, Array(0..<options.nodes)]) }
            absence.duration = Self.microseconds(random.within(options.ttl / 4...options.ttl * 3 / 2))
            if !absence.clients.isEmpty { faults.append(absence) }
        }
    }

    /// Changes every fault to one that the profile allows. Drawn faults are already allowed, except for restarts.
    mutating func keepContracts(_ profile: Profile) {
        if !profile.breaksClocks {
            for index in faults.indices {
                switch faults[index].kind {
                case .skewNode: faults[index].amount = max(-abs(faults[index].amount), -options.ttl)
                case .driftNode, .driftClient:
                    faults[index].amount = min(max(faults[index].amount, -options.allowedRate), options.allowedRate)
                default: break
                }
            }
        }
        options.keepRollout()
        options.keepStores()
        for index in faults.indices { restrictEviction(of: index, profile: profile) }
        options.keepContracts(profile)
        // Only one node may have bad counters, the first that was drawn. A majority with bad counters is not tolerated.
        let bad = faults.first { $0.kind == .setCounters }?.nodes.first.map { [$0] }
        for index in faults.indices where faults[index].kind == .setCounters {
            faults[index].nodes = bad ?? [0]
            // A bad counter is corrected only after the TTL. After a shorter fault it would stay.
            faults[index].duration = max(faults[index].duration, options.ttl)
        }
        guard !profile.forgets else { return }
        for index in faults.indices { respectContract(index) }
    }

    /// Turns eviction off, unless the profile loses keys or the quarantine protects them.
    private mutating func restrictEviction(of index: Int, profile: Profile) {
        let isProtected = options.toleratesAmnesia && options.stores.isEmpty
        guard faults[index].kind == .evict, !profile.forgets, !isProtected else { return }
        faults[index].text = Fault.EvictionPolicy.noEviction.rawValue
    }

    mutating func add(_ kind: Fault.Kind, at time: Int64, profile: Profile, using random: inout Randomness) {
        var fault = Fault(kind, at: time / 1_000 * 1_000)
        switch kind.target {
        // The quarantine matters most when several nodes lose their data at once.
        case .node where kind.stopsNode && options.ttl >= Settings.defaultTTL.count && random.chance(perMille: 250):
            fault.nodes = Self.some(of: options.nodes, using: &random)
        case .node: fault.nodes = [Int(random.below(Int64(options.nodes)))]
        case .client: fault.clients = [Int(random.below(Int64(options.clients)))]
        case .link:
            fault.clients = Self.some(of: options.clients, using: &random)
            fault.nodes = Self.some(of: options.nodes, using: &random)
        }
        if !kind.isInstant { fault.duration = Self.microseconds(drawDuration(using: &random)) }
        fault.amount = amount(of: kind, profile: profile, using: &random)
        if kind.unit == .time { fault.amount = Self.microseconds(fault.amount) }
        // With fewer than three nodes no node may fail, so none may have a bad counter.
        if kind == .setCounters, options.nodes < 3 { return }
        if kind == .fail { fault.text = random.choose(Self.errors) }
        if kind == .persist { fault.text = random.choose(Self.settings).rawValue }
        if kind == .evict { fault.text = random.choose(Fault.EvictionPolicy.allCases).rawValue }
        if kind == .garbleInfo { fault.text = random.choose(Fault.HandshakeDefect.allCases).rawValue }
        if kind == .partition { fault.direction = random.choose([.both, .both, .toNode, .toClient]) }
        faults.append(fault)
    }

    /// Returns one, some, or all of `count` indices.
    private static func some(of count: Int, using random: inout Randomness) -> [Int] {
        switch random.below(4) {
        case 0: return Array(0..<count)
        case 1: return [Int(random.below(Int64(count)))]
        default:
            let chosen = (0..<count).filter { _ in random.chance(perMille: 500) }
            return chosen.isEmpty ? [Int(random.below(Int64(count)))] : chosen
        }
    }

    static func microseconds(_ nanoseconds: Int64) -> Int64 { nanoseconds / 1_000 * 1_000 }

    /// Draws a duration from 1 ms to twice the TTL. Every order of magnitude is equally likely.
    private func drawDuration(using random: inout Randomness) -> Int64 {
        random.logarithmic(SimulationOptions.milliseconds(1)...max(options.ttl * 2, SimulationOptions.milliseconds(2)))
    }

    func amount(of kind: Fault.Kind, profile: Profile, using random: inout Randomness) -> Int64 {
        switch kind {
        case .slow, .slowDisk, .delay:
            return random.logarithmic(SimulationOptions.milliseconds(1) / 10...options.nodeTimeout * 4)
        case .skewNode, .strobe:
            // Only the TTL matters, so the size stays near it.
            let size = random.logarithmic(
                SimulationOptions.milliseconds(11)...max(options.ttl * 4, SimulationOptions.milliseconds(100)))
            // A jump back costs only availability; a jump forward breaks an assumption.
            return profile.breaksClocks && random.chance(perMille: 700) ? size : -min(size, options.ttl)
        case .skewClient:
            let size = random.logarithmic(
                SimulationOptions.milliseconds(11)...SimulationOptions.milliseconds(300_000_000))
            return random.chance(perMille: 500) ? size : -size
        case .driftNode, .driftClient:
            let beyond = profile.breaksClocks && random.chance(perMille: 300)
            let limit = options.allowedRate * (beyond ? 20 : 1)
            return random.within(-min(limit, 500_000_000)...limit)
        case .evict: return random.chance(perMille: 400) ? 1_000 : random.within(50...900)
        case .freeze:
            // The wall clock is corrected at once, a moment later, or not in this run.
            return random.choose([
                0, 0, 0, SimulationOptions.milliseconds(random.within(1...2_000)), Self.neverCorrected,
            ])
        case .promote, .demote, .restore, .switchover:
            return random.logarithmic(SimulationOptions.milliseconds(1)...options.ttl * 2)
        case .setCounters: return random.choose(Self.badCounters)
        case .forgetCounters: return random.logarithmic(SimulationOptions.milliseconds(1)...options.ttl * 4)
        case .delete, .breakLock: return random.below(Int64(options.resources))
        case .loss: return random.within(5...400)
        default: return 0
        }
    }

    /// Makes a restart long enough that all lost keys would have expired, if the nodes may not lose keys. The expiry is
    /// by the node's own clock, which may run slow or be set back. The healing waits for the end of the fault.
    private mutating func respectContract(_ index: Int) {
        if options.toleratesAmnesia { return }
        switch (faults[index].kind, options.persistence) {
        case (.killNode, .snapshot), (.killNode, .none): break
        case (.powerOff, let persistence) where persistence != .aofAlways: break
        default: return
        }
        let setBack = faults.reduce(0) { $1.kind == .skewNode ? $0 - min(0, $1.amount) : $0 }
        faults[index].duration = options.ttl + options.ttl / 5 + SimulationOptions.milliseconds(10) + setBack
    }

    /// A counter beyond all limits; the highest that a node reports; one beyond clocks; and the highest of a clock.
    static let badCounters: [Int64] = [
        (1 << 53) - 2, Limits.highestFencingToken - 1, Limits.fencingProposal + 1, Limits.fencingProposal,
    ]

    /// Later than the end of any random run, in nanoseconds.
    private static let neverCorrected = SimulationOptions.milliseconds(86_400_000)

    private static let settings: [SimulationOptions.Persistence] = [.none, .none, .aofAlways]

    static let errors = [
        "OOM command not allowed when used memory > 'maxmemory'.",
        "READONLY You can't write against a read only replica.",
        "LOADING Redis is loading the dataset in memory", "BUSY Redis is busy running a script.",
        "MISCONF Redis is configured to save RDB snapshots", "NOAUTH Authentication required.",
    ]
}

extension SimulationOptions {
    mutating func drawDeployment(_ random: inout Randomness) {
        nodes = random.choose([5, 5, 5, 5, 3, 3, 3, 4, 7, 2, 1, 6])
        clients = random.choose([2, 2, 3, 3, 3, 4, 5])
        workersPerClient = random.choose([1, 1, 1, 2])
        resources = random.choose([1, 1, 1, 2])
        persistence = random.choose([.aofAlways, .aofAlways, .aofEverySecond, .snapshot, .none])
        delay = random.logarithmic(50_000...Self.milliseconds(4)) / 1_000 * 1_000
        jitter = random.choose([0, delay / 4, delay, delay * 3]) / 1_000 * 1_000
        twoSites = random.chance(perMille: 200)
        replicas = random.choose([.following, .following, .lagging, .hidden])
    }

    /// Draws every setting of the lock, because some bugs show only with two nodes, short TTLs and long delays
    /// together.
    mutating func drawSettings(_ random: inout Randomness, profile: Profile) {
        driftPartsPerMillion = random.choose([10_000, 10_000, 1_000, 50_000])
        connectTimeout = Self.milliseconds(1_000)
        // The round trip must fit, otherwise every run would be an outage.
        nodeTimeout = Self.milliseconds(random.within(2...40)) + 8 * delay + 2 * jitter
        let shortest = max(nodeTimeout * 3, Self.milliseconds(100))
        ttl = random.logarithmic(shortest...max(shortest, Self.milliseconds(8_000))) / 1_000_000 * 1_000_000
        retryDelay = Self.milliseconds(random.within(5...150))
        retryJitter = max(Self.milliseconds(random.within(5...150)), 8 * delay)
        // Without a margin, a holder relies on its lease until the validity ends. This is the hardest case.
        lossMargin = random.choose([-1_000, 0, 0, ttl / 4]) / 1_000 * 1_000
        fallbackDelay = Self.milliseconds(random.choose([200, 1_000, 1_000, 5_000]))
        inFlightLimit = random.choose([0, 0, 0, 0, 1, 2])
        watchesClocks = random.chance(perMille: 750)
        let lengths = [Self.milliseconds(random.choose([1_000, 3_000])), coveringQuarantine, coveringQuarantine]
        quarantine = random.choose(profile == .restarts ? lengths : lengths + [0])
    }

    /// Declares durable nodes in half of the runs that have them. In a run with a long TTL, gives the clients different
    /// TTLs, and often a short but safe quarantine.
    mutating func drawQuarantine(_ seed: UInt64, hasLongTTL: Bool) {
        var random = Randomness(seed: seed, purpose: .options, index: 7)
        declaresDurable = persistence == .aofAlways && random.chance(perMille: 500)
        guard hasLongTTL else { return }
        if random.chance(perMille: 600) {
            quarantine = random.choose([8, 8, 12, random.within(8...36)]) * Format.second
        }
        clientSettings = (0..<clients).map { _ in
            var settings = ClientSettings()
            settings.ttl = random.choose([nil, 10 * Format.second, Settings.defaultTTL.count])
            return settings
        }
    }

    /// Draws a TTL that is longer than the default quarantine covers, and sometimes a longer quarantine.
    mutating func drawLongTTL(_ random: inout Randomness) {
        ttl = random.within(45...150) * Format.second
        if random.chance(perMille: 250) { quarantine = random.within(66...100) * Format.second }
    }

    mutating func drawWorkload(_ random: inout Randomness, pace: Int64) {
        autoRenewing = random.choose([0, 500, 1_000])
        cancelled = random.choose([0, 50, 300])
        hold = random.logarithmic(Self.milliseconds(50 * pace)...ttl * 2) / 1_000 * 1_000
        think = random.choose([Self.milliseconds(20 * pace), Self.milliseconds(200 * pace), ttl]) / 1_000 * 1_000
        wait = random.choose([0, ttl, ttl * 4]) / 1_000 * 1_000
        drawRates(&random)
        foreignClients = random.choose([0, 0, 0, 0, 1])
        if random.chance(perMille: 200) { workersPerClient = 4 }
    }

    /// Raises the timeouts and the TTL to what a slower network needs. Drawn settings have that already.
    mutating func leaveTimeForRoundTrips() {
        nodeTimeout = max(nodeTimeout, Self.milliseconds(2) + 8 * delay + 2 * jitter)
        connectTimeout = max(connectTimeout, 4 * roundTrip)
        retryJitter = max(retryJitter, 8 * delay)
        ttl = max(ttl, 2 * nodeTimeout)
    }

    /// Draws the knobs of fencing. They have their own stream, because they were added after seeds had been recorded.
    mutating func drawFencing(_ random: inout Randomness) {
        switch random.below(10) {
        case 0..<5: fencedClients = 0
        case 5..<9: fencedClients = clients
        default: fencedClients = Int(random.within(1...Int64(clients)))
        }
        lateWrites = fencedClients == clients ? random.choose([0, 50, 300]) : 0
        let apart = random.logarithmic(Self.milliseconds(1)...Self.milliseconds(3_600_000)) / 1_000 * 1_000
        wallSkew = random.chance(perMille: 500) ? apart : 0
    }

    /// Draws the less usual parameters of requests. Half of the runs leave out each of them.
    mutating func drawLimits(_ seed: UInt64) {
        var random = Randomness(seed: seed, purpose: .options, index: 2)
        maximumHolds = random.choose([0, 0, 200, 800])
        maximumAttempts = random.choose([0, 0, 200, 800])
        otherExtensions = random.choose([0, 0, 300, 1_000])
        bodies = random.choose([0, 500, 1_000])
        logTime = random.choose([0, Self.milliseconds(random.within(1...2_000))])
    }

    /// Draws few nodes, as most users have, and long holds. In half of the runs, all clients but the first are
    /// short-lived.
    mutating func drawRestarts(_ seed: UInt64) {
        var random = Randomness(seed: seed, purpose: .options, index: 6)
        nodes = random.choose([1, 1, 3, 5])
        nodeRates = Array(nodeRates.prefix(nodes))
        hold = ttl * random.within(1...6)
        if random.chance(perMille: 500) { processLifetime = Self.milliseconds(random.within(200...1_000)) }
    }

    /// Lets most clients announce. A third of the runs have other stores than Redis.
    mutating func drawFollowers(_ seed: UInt64) {
        var random = Randomness(seed: seed, purpose: .options, index: 8)
        hasFollowers = true
        fencedClients = random.choose([clients, clients, clients - 1])
        if fencedClients < clients { lateWrites = 0 }
        if random.chance(perMille: 333) { drawStores(seed) }
    }

    /// Draws one to four resources, and how each is used.
    mutating func drawUses(_ seed: UInt64) {
        var random = Randomness(seed: seed, purpose: .options, index: 4)
        resources = Int(random.within(1...4))
        uses = (0..<resources).map { _ in random.choose([.plain, .kept, .shared, .permits, .several]) }
        if random.chance(perMille: 125) { lyingQueues = Int(random.within(1...Int64(nodes))) }
        guard random.chance(perMille: 125) else { return }
        clients = 16
        workersPerClient = 1
        permits = 8
    }

    /// Draws separate settings for each client, in a third of the runs.
    mutating func drawClients(_ seed: UInt64, profile: Profile) {
        var random = Randomness(seed: seed, purpose: .options, index: 3)
        guard random.chance(perMille: 333) else { return }
        clientSettings = (0..<clients).map { _ in ClientSettings(random: &random, simulation: self) }
        keepContracts(profile)
    }

    /// Limits the settings to values that break no assumption which the profile keeps.
    mutating func keepContracts(_ profile: Profile) {
        for index in clientSettings.indices {
            if !profile.breaksClocks, let drift = clientSettings[index].driftPartsPerMillion {
                clientSettings[index].driftPartsPerMillion = max(drift, driftPartsPerMillion)
            }
            clientSettings[index].ttl = clientSettings[index].ttl.map { min($0, ttl) }
            clientSettings[index].nodeTimeout = clientSettings[index].nodeTimeout.map { min($0, nodeTimeout) }
            clientSettings[index].fallbackDelay = clientSettings[index].fallbackDelay.map { min($0, fallbackDelay) }
        }
    }

    mutating func drawRates(_ random: inout Randomness) {
        let limit = allowedRate
        switch random.below(4) {
        case 0: break
        case 1:
            nodeRates = Array(repeating: limit, count: nodes)
            clientRates = Array(repeating: -limit, count: clients)
        default:
            nodeRates = (0..<nodes).map { _ in random.within(-limit...limit) }
            clientRates = (0..<clients).map { _ in random.within(-limit...limit) }
        }
    }
}

extension ClientSettings {
    /// Draws settings: each number is the run's, or another valid one.
    init(random: inout Randomness, simulation: SimulationOptions) {
        self.init()
        let roundTrip = 8 * simulation.delay + 2 * simulation.jitter
        let shortest = min(max(simulation.nodeTimeout * 3, SimulationOptions.milliseconds(100)), simulation.ttl)
        func microseconds(_ nanoseconds: Int64) -> Int64 { nanoseconds / 1_000 * 1_000 }
        if random.chance(perMille: 500) { ttl = microseconds(random.within(shortest...simulation.ttl)) }
        if random.chance(perMille: 300) {
            nodeTimeout = microseconds(
                random.within(min(roundTrip + 1_000_000, simulation.nodeTimeout)...simulation.nodeTimeout))
        }
        if random.chance(perMille: 300) {
            fallbackDelay = microseconds(random.within(simulation.fallbackDelay / 4...simulation.fallbackDelay))
        }
        if random.chance(perMille: 200) { driftPartsPerMillion = random.choose([1_000, 20_000, 50_000, 100_000]) }
        if random.chance(perMille: 200) {
            quarantine = random.choose([SimulationOptions.milliseconds(1_000), simulation.coveringQuarantine])
        }
    }
}
