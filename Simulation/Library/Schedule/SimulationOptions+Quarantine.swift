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

    /// The quarantine of requests, unless their client has its own; zero for none.
    package var quarantineLength: Int64 { quarantine < 0 ? coveringQuarantine : quarantine }

    var recoveryLength: Int64 {
        guard recovery == 0 else { return recovery }
        return toleratesAmnesia ? coveringQuarantine : ttl
    }

    package func quarantineTimes(of client: Int) -> QuarantineTimes {
        let own = toleratesAmnesia ? settings(of: client)?.quarantine : QuarantineTimes.standard.shortest.count
        let short = own ?? quarantineLength
        let recovery = toleratesAmnesia ? max(short, recoveryLength) : recoveryLength
        var times = QuarantineTimes(short: Nanoseconds(short), long: Nanoseconds(recovery))
        times.job = Nanoseconds(own ?? recovery)
        return times
    }

    var shortestQuarantine: Int64 { clientSettings.reduce(quarantineLength) { min($0, $1.quarantine ?? $0) } }

    /// Whether a lease can outlast the quarantine of some client.
    var hasShortQuarantine: Bool { toleratesAmnesia && shortestQuarantine < coveringQuarantine }

    /// The longest that a quarantine or a recovery may last, with a margin for any drift that a client allows for.
    var longestQuarantine: Int64 {
        guard toleratesAmnesia else { return 0 }
        return clientSettings.reduce(max(quarantineLength, recoveryLength)) { max($0, $1.quarantine ?? 0) } / 5_000
            * 6_000
    }
}
