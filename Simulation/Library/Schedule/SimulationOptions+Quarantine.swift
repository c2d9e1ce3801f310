package import RedlockCore

// The times of the quarantine in a run, in nanoseconds.

extension SimulationOptions {
    /// For how long votes count after a confirmation, at most.
    static let confirmationLifetime = milliseconds(2_500)

    /// Whether nodes may restart without their keys at any time.
    package var toleratesAmnesia: Bool { quarantine != 0 }

    /// The shortest quarantine that outlasts every lease, also one that a deposed primary has renewed.
    var coveringQuarantine: Int64 {
        (ttl + Self.confirmationLifetime) / 1_000_000 * (1_000_000 + driftPartsPerMillion) / 1_000 * 1_000
            + Self.milliseconds(3)
    }

    package func runsJobs(_ client: Int) -> Bool { client < jobClients }

    package func quarantineTimes(of client: Int) -> QuarantineTimes {
        let own = toleratesAmnesia ? settings(of: client)?.quarantine : QuarantineTimes.standard.shortest.count
        let short = own ?? quarantine
        let recovery = toleratesAmnesia ? max(short, recovery) : recovery
        var times = QuarantineTimes(short: Nanoseconds(short), long: Nanoseconds(recovery))
        times.job = Nanoseconds(own ?? recovery)
        return times
    }

    /// The longest that a quarantine or a recovery may last, with a margin for any drift that a client allows for.
    var longestQuarantine: Int64 {
        guard toleratesAmnesia else { return 0 }
        return clientSettings.reduce(max(quarantine, recovery)) { max($0, $1.quarantine ?? 0) } / 5_000
            * 6_000
    }
}
