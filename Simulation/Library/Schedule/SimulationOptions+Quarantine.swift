package import RedlockCore

// The durations related to the quarantine in a run, in nanoseconds.

extension SimulationOptions {
    /// The maximum time after a primary check for which a node's votes count.
    static let primaryCheckLifetime = milliseconds(2_500)
    /// The time between two dials of a client that suspects no failover.
    static let dialInterval = milliseconds(16_000)
    /// For how long a client suspects a failover because of a replica that stays behind.
    static let suspicion = milliseconds(120_000)

    /// Whether nodes may restart without their keys at any time.
    package var toleratesAmnesia: Bool { quarantine != 0 }

    /// The shortest quarantine that outlasts every lease, also one that a deposed primary has renewed.
    var coveringQuarantine: Int64 {
        (ttl + Self.primaryCheckLifetime) / 1_000_000 * (1_000_000 + driftPartsPerMillion) / 1_000 * 1_000
            + Self.milliseconds(3)
    }

    package func runsJobs(_ client: Int) -> Bool { client < jobClients }

    package func quarantineTimes(of client: Int) -> QuarantineTimes {
        let own = toleratesAmnesia ? settings(of: client)?.quarantine : QuarantineTimes.standard.shortest.count
        let short = own ?? quarantine
        let recovery = toleratesAmnesia ? max(short, recovery) : recovery
        var times = QuarantineTimes(short: Nanoseconds(short), long: Nanoseconds(recovery))
        times.job = Nanoseconds(own ?? recovery)
        times.isFixed = own != nil
        return times
    }

    /// The times of a client whose leases have this TTL, and are renewed. The formula is the simulator's own, because
    /// the library's is under test.
    func quarantineTimes(of client: Int, ttl: Int64) -> QuarantineTimes {
        var times = quarantineTimes(of: client)
        guard runsJobs(client) else { return times }
        let length = Nanoseconds(Self.jobQuarantine(ttl: ttl))
        times.recovery = max(times.recovery, length)
        if !times.isFixed { times.job = max(times.job, length) }
        return times
    }

    /// For how long a raised TTL makes a job wait; zero for any other TTL.
    static func jobQuarantine(ttl: Int64) -> Int64 {
        ttl > 30 * Format.second ? min(Nanoseconds(ttl).secondsRoundedUp + 6, 66) * Format.second : 0
    }

    /// The recovery of a job with the run's TTL, or of a request if the run has no jobs.
    var longestRecovery: Int64 { max(recovery, jobClients > 0 ? Self.jobQuarantine(ttl: ttl) : 0) }

    /// The longest that a quarantine or a recovery may last, with a margin for any drift that a client allows for.
    var longestQuarantine: Int64 {
        guard toleratesAmnesia else { return 0 }
        return clientSettings.reduce(max(quarantine, longestRecovery)) { max($0, $1.quarantine ?? 0) } / 5_000
            * 6_000
    }
}
