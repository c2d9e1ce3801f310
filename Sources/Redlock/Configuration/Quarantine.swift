package import RedlockCore

extension Redlock.Configuration {
    /// The time for which a node grants no new locks after a possible data loss; see ``quarantine``.
    public enum Quarantine: Hashable, Sendable {
        /// The default of 36 s, which covers the default TTL.
        case automatic
        /// Another duration: 1 s to 25 hours. Below 8 s, a lock can get two holders.
        ///
        /// From 8 s up, every duration is safe if all clients use it. A shorter one shortens the pause, and also the
        /// outage that a holder survives. Below 8 s, another client can acquire the lock of a holder that is paused or
        /// cut off while a node loses its key.
        case fixed(Duration)
        /// No quarantine. Use this setting only in tests.
        ///
        /// A node that restarts without its data, or a promoted replica, can then grant locks that other clients still
        /// hold.
        case off
    }

    package static let quarantineLimits: ClosedRange<Duration> = .seconds(1) ... .seconds(25 * 3_600)

    var quarantineLength: QuarantineLength {
        if case .fixed(let length) = quarantine { QuarantineLength(Nanoseconds(length)) } else { .standard }
    }
}

extension Quarantine {
    /// Where the choices and their risks are. Messages offer no way around the quarantine themselves.
    package static let pointer = "see `redlock help quarantine` or docs/quarantine.md"

    /// The reason for the quarantine, and what avoids the wait next time.
    var message: String {
        switch reason {
        case .dataLoss(.firstUse): "\(cause); `redlock init` waits for this in advance"
        case .eviction: "\(cause); if that recurs, give it more memory, or move the locks to a server of their own"
        default: cause
        }
    }

    /// The reason for the quarantine as text.
    package var cause: String {
        switch reason {
        case .dataLoss(.firstUse), .dataLoss(.declaredEmpty):
            "the server or the key prefix is new, or has lost all its data"
        case .dataLoss(.durableRestart): "the server has restarted, and holders are checking their locks"
        case .dataLoss(.lostData): "the server may have lost locks in a restart, a failover or a flush"
        case .dataLoss(.restored):
            "the server's data was restored, its table was rebuilt, or its marker was overwritten"
        case .eviction:
            "the server may have lost locks, and has evicted keys because its memory was full"
        case .clockJumped(let gain):
            "its clock jumped forward by \(gain.millisecondsRoundedUp) ms, so its locks may have expired early"
        }
    }
}
