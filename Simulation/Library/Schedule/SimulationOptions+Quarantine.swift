import RedlockCore

// The durations related to the quarantine in a run, in nanoseconds.

extension SimulationOptions {
    /// The value of ``quarantine`` that selects the library's default.
    package static let automatic: Int64 = -1_000
    /// The maximum time after a primary check for which a node's votes count.
    static let primaryCheckLifetime = milliseconds(2_500)
    /// The time between two dials of a client that suspects no failover.
    static let dialInterval = milliseconds(16_000)
    /// For how long a client suspects a failover because of a replica that stays behind.
    static let suspicion = milliseconds(120_000)

    /// Whether nodes may restart without their keys at any time.
    package var toleratesAmnesia: Bool { quarantine != 0 }

    /// The shortest quarantine that outlasts every lease with the run's TTL.
    var coveringQuarantine: Int64 { quarantine(covering: ttl) }

    /// The shortest quarantine that outlasts a lease of this length, even if a deposed primary has renewed it.
    func quarantine(covering length: Int64) -> Int64 {
        (length + Self.primaryCheckLifetime) / 1_000_000 * (1_000_000 + driftPartsPerMillion) / 1_000 * 1_000
            + Self.milliseconds(3)
    }

    package func runsJobs(_ client: Int) -> Bool { client < jobClients }

    /// The quarantine that the client's user has set; nil if it is automatic or off.
    package func fixedQuarantine(of client: Int) -> Int64? {
        toleratesAmnesia ? settings(of: client)?.quarantine ?? (quarantine > 0 ? quarantine : nil) : nil
    }

    // The following formulas are the simulator's own, because the library's are under test.

    static let defaultQuarantine = milliseconds(36_000)
    /// The shortest quarantine under which a second holder is never excused.
    static let shortestSafeQuarantine = milliseconds(8_000)

    /// For how long a node that has lost data grants the client no lock.
    func quarantine(of client: Int) -> Int64 {
        toleratesAmnesia ? fixedQuarantine(of: client) ?? Self.defaultQuarantine : 0
    }

    /// For how long after a grant or a renewal the client may rely on a lease.
    func reliance(of client: Int) -> Int64 {
        let length = quarantine(of: client)
        return length < Self.shortestSafeQuarantine ? Clock.never : (length - 5 * Format.second) * 100 / 101
    }

    /// The time within which the client must decide an attempt.
    func attemptLimit(of client: Int) -> Int64 {
        let length = quarantine(of: client)
        return length < Self.shortestSafeQuarantine ? length : max(length - 33 * Format.second, 3 * Format.second)
    }

    /// The quarantine of a client that has the run's own settings.
    var usualQuarantine: Int64 { quarantine(of: clientSettings.count) }

    /// The longest that a quarantine may last, with a margin for any drift that a client allows for.
    var longestQuarantine: Int64 {
        guard toleratesAmnesia else { return 0 }
        return clientSettings.reduce(usualQuarantine) { max($0, $1.quarantine ?? 0) } / 5_000 * 6_000
    }
}
