package import RedlockCore

extension Redlock.Configuration {
    /// The time for which a node grants no new locks after a possible data loss; see ``quarantine``.
    public enum Quarantine: Hashable, Sendable {
        /// The default quarantine: 3 s for `withLock`, `acquire` and their variants, and 36 s for jobs (`lead`, `once`
        /// and schedules). On a server with no sign of earlier use, the quarantine is 3 s for all calls.
        ///
        /// If a job's TTL is above 30 s, the quarantine is that TTL plus 6 s, but at most 66 s. For a TTL above 60 s,
        /// use ``fixed(_:)``.
        case automatic
        /// One fixed duration for all calls and TTLs, even on new servers: 1 s to 25 hours.
        ///
        /// To rule out a second holder after a restart or a failover, set at least 1.01 × TTL + 5 s in all clients of
        /// the lock: for example, 36 s for a TTL of 30 s.
        case fixed(Duration)
        /// No quarantine. A node that restarts without its data, or a promoted replica, can then grant locks that other
        /// clients still hold. Use this setting in tests, or if the nodes never lose data and never fail over.
        case off
    }

    package static let quarantineLimits: ClosedRange<Duration> = .seconds(1) ... .seconds(25 * 3_600)

    package var quarantineTimes: QuarantineTimes {
        guard case .fixed(let length) = quarantine else { return automaticQuarantine }
        return QuarantineTimes(all: Nanoseconds(length))
    }
}

extension Quarantine {
    /// The reason for the quarantine as text.
    var message: String {
        switch reason {
        case .dataLoss(.firstUse), .dataLoss(.declaredEmpty):
            "the server or the key prefix is new, empty, or unused since a restart"
        case .dataLoss(.lostData): "the server may have lost locks in a restart, a failover or a flush"
        case .dataLoss(.restored): "the server was marked as restored from a backup"
        case .recovering: "the server is new or has lost data recently, so all nodes must grant a job's lock"
        case .clockJumped(let gain):
            "its clock jumped forward by \(gain.millisecondsRoundedUp) ms, so its locks may have expired early"
        }
    }
}
