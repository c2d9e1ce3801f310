internal import RedlockCore

extension Redlock.Configuration {
    /// The time for which a node grants no new locks after a possible data loss; see ``quarantine``.
    public enum Quarantine: Hashable, Sendable {
        /// A quarantine that outlasts every lost lease: 36 s. For a call with a TTL above 30 s, it is that TTL plus 6
        /// s, and at most 66 s.
        case automatic
        /// One duration for all TTLs: 1 s to 25 hours.
        ///
        /// With less than the automatic duration, a holder that is paused or cut off while a node loses its key can be
        /// overlapped. With more, a holder with a TTL above 60 s survives a longer outage. Any fixed duration also
        /// replaces the limit of 3 s for an attempt, and turns off the check in ``Redlock/Lease/detach()``.
        case fixed(Duration)
        /// No quarantine. A node that restarts without its data, or a promoted replica, can then grant locks that other
        /// clients still hold. Use this setting in tests, or if the nodes never lose data and never fail over.
        case off
    }

    package static let quarantineLimits: ClosedRange<Duration> = .seconds(1) ... .seconds(25 * 3_600)

    var quarantineLength: QuarantineLength {
        if case .fixed(let length) = quarantine { .fixed(Nanoseconds(length)) } else { .automatic }
    }
}

extension Quarantine {
    /// The reason for the quarantine as text.
    var message: String {
        switch reason {
        case .dataLoss(.firstUse), .dataLoss(.declaredEmpty):
            "the server or the key prefix is new, or has lost all its data. If no client has ever used it, run "
                + "`redlock init` with the same key prefix to skip this wait. For development, set `quarantine: .off` or "
                + "`--quarantine off`"
        case .dataLoss(.lostData): "the server may have lost locks in a restart, a failover or a flush"
        case .dataLoss(.restored): "the server was marked as restored from a backup"
        case .eviction:
            "the server may have lost locks, and has evicted keys because its memory was full. If that recurs, give it "
                + "more memory, or move the locks to a server of their own"
        case .clockJumped(let gain):
            "its clock jumped forward by \(gain.millisecondsRoundedUp) ms, so its locks may have expired early"
        }
    }
}
