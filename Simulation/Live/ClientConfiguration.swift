internal import Redlock
internal import RedlockCore
internal import RedlockJSON
internal import RedlockSimulation

/// The configuration of one client of a live run, in the form that is passed to a client process.
struct ClientConfiguration: Hashable, Sendable {
    var nodeTimeout: Int64
    var connectTimeout: Int64
    var retryDelay: Int64
    var retryJitter: Int64
    var driftPartsPerMillion: Int64
    /// Negative for the library's default.
    var lossMargin: Int64
    /// Whether leases get fencing tokens.
    var fencing: Bool
    var quarantine: Int64
    /// The quarantine after a loss of data, which is longer for a client that runs jobs.
    var dataLossQuarantine: Int64
    var recovery: Int64
    var quarantines: Bool
    var runsJobs: Bool
    var watchesClocks: Bool
    var fallbackDelay: Int64
    /// Zero for the library's default.
    var maximumHold: Int64 = 0
    /// Zero for no limit.
    var maximumAttempts = 0

    /// Makes the configuration of one client of a run.
    init(_ options: SimulationOptions, client: Int) {
        nodeTimeout = options.nodeTimeout(of: client)
        connectTimeout = options.connectTimeout
        retryDelay = options.retryDelay
        retryJitter = options.retryJitter
        driftPartsPerMillion = options.drift(of: client)
        lossMargin = options.lossMargin
        quarantine = options.quarantineTimes(of: client).request.count
        recovery = options.quarantineTimes(of: client).recovery.count
        dataLossQuarantine = options.runsJobs(client) ? options.quarantineTimes(of: client).job.count : quarantine
        fencing = client < options.fencedClients
        quarantines = options.toleratesAmnesia
        runsJobs = options.runsJobs(client)
        watchesClocks = options.watchesClocks
        fallbackDelay = options.fallbackDelay(of: client)
    }

    /// The same as a configuration of the library.
    var redlock: Redlock.Configuration {
        var configuration = Redlock.Configuration()
        configuration.nodeTimeout = .nanoseconds(nodeTimeout)
        configuration.connectTimeout = .nanoseconds(connectTimeout)
        configuration.retryDelay = .nanoseconds(retryDelay)
        configuration.retryJitter = .nanoseconds(retryJitter)
        configuration.driftFactor = Double(driftPartsPerMillion) / 1_000_000
        configuration.lossMargin = lossMargin < 0 ? nil : .nanoseconds(lossMargin)
        configuration.fencing = fencing
        configuration.automaticQuarantine = QuarantineTimes(short: Nanoseconds(quarantine), long: Nanoseconds(recovery))
        configuration.automaticQuarantine.request = Nanoseconds(dataLossQuarantine)
        configuration.quarantine = quarantines ? .automatic : .off
        configuration.watchesClocks = watchesClocks
        configuration.workload = runsJobs ? .job : .request
        configuration.fallbackDelay = .nanoseconds(fallbackDelay)
        if maximumHold > 0 { configuration.maximumHold = .nanoseconds(maximumHold) }
        if maximumAttempts > 0 { configuration.maximumAttempts = maximumAttempts }
        return configuration
    }

    var json: JSON {
        .record([
            "node_timeout_us": .number(nodeTimeout / 1_000), "connect_timeout_us": .number(connectTimeout / 1_000),
            "retry_delay_us": .number(retryDelay / 1_000), "retry_jitter_us": .number(retryJitter / 1_000),
            "drift_ppm": .number(driftPartsPerMillion), "loss_margin_us": .number(lossMargin / 1_000),
            "fencing": .bool(fencing), "quarantine_us": .number(quarantine / 1_000),
            "recovery_us": .number(recovery / 1_000), "data_loss_quarantine_us": .number(dataLossQuarantine / 1_000),
            "quarantines": .bool(quarantines), "runs_jobs": .bool(runsJobs), "clock_watch": .bool(watchesClocks),
            "fallback_delay_us": .number(fallbackDelay / 1_000),
            "maximum_hold_us": .number(maximumHold / 1_000), "maximum_attempts": JSON(maximumAttempts),
        ])
    }

    init?(json: JSON) {
        func integer(_ key: String) -> Int64? {
            guard case .number(let number)? = json[key] else { return nil }
            return number
        }
        guard let nodeTimeout = integer("node_timeout_us"), let connectTimeout = integer("connect_timeout_us"),
            let retryDelay = integer("retry_delay_us"), let retryJitter = integer("retry_jitter_us"),
            let drift = integer("drift_ppm"), let lossMargin = integer("loss_margin_us"),
            let quarantine = integer("quarantine_us"), let recovery = integer("recovery_us"),
            let dataLossQuarantine = integer("data_loss_quarantine_us"),
            case .bool(let fencing)? = json["fencing"],
            case .bool(let quarantines)? = json["quarantines"], case .bool(let watchesClocks)? = json["clock_watch"],
            let fallbackDelay = integer("fallback_delay_us"), let maximumHold = integer("maximum_hold_us"),
            let maximumAttempts = integer("maximum_attempts")
        else { return nil }
        self.nodeTimeout = nodeTimeout * 1_000
        self.connectTimeout = connectTimeout * 1_000
        self.retryDelay = retryDelay * 1_000
        self.retryJitter = retryJitter * 1_000
        driftPartsPerMillion = drift
        self.lossMargin = lossMargin * 1_000
        self.quarantine = quarantine * 1_000
        self.recovery = recovery * 1_000
        self.dataLossQuarantine = dataLossQuarantine * 1_000
        self.fencing = fencing
        self.quarantines = quarantines
        runsJobs = json["runs_jobs"] == .bool(true)
        self.watchesClocks = watchesClocks
        self.fallbackDelay = fallbackDelay * 1_000
        self.maximumHold = maximumHold * 1_000
        self.maximumAttempts = Int(maximumAttempts)
    }
}
