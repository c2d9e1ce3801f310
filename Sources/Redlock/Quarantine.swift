internal import RedlockCore

extension Redlock.Configuration {
    /// How long a node that may have lost locks is barred from voting; see ``quarantine``.
    public struct Quarantine: Hashable, Sendable {
        /// Nil means the longest ttl.
        let length: Duration?

        /// The upper limit of ``ttlLimits``. It is safe if no client of these nodes has a higher one.
        public static let longestTTL = Quarantine(length: nil)

        /// Every node votes at once. A node that restarts without its data then grants locks that others still hold.
        /// Use it if something else keeps restarted nodes away for long enough, and in tests.
        public static let off = Quarantine(length: .zero)

        /// A quarantine of this length: at least the upper limit of ``ttlLimits``, at most 24 hours. Use it if other
        /// clients of these nodes have a higher upper limit.
        public static func lasting(_ length: Duration) -> Quarantine { Quarantine(length: length) }
    }
}

extension Quarantine {
    /// The reason for the quarantine as text.
    func message(at now: Instant) -> String {
        let seconds = max(now - since, .zero).secondsRoundedUp
        return switch reason {
        case .started: "it was started \(seconds) s ago and may have lost locks"
        case .replaced:
            "another server has had its address for \(seconds) s, or its data was restored; it may not know all locks"
        case .malformed(let what), .unknown(let what):
            "it does not report its state (\(what)) and may have lost locks"
        case .clockJumped(let gain):
            "its clock gained \(gain.millisecondsRoundedUp) ms on ours, so locks on it may have ended early"
        case .clockSetBack:
            "its clock was set back since the server was started, so locks on it may have ended early before"
        case .keyGone(let early):
            "a lock of this process was gone \(early.millisecondsRoundedUp) ms before its time, on this node and not on "
                + "others: the node's clock jumped, or the node lost or deleted the key; it may have lost other locks too"
        }
    }
}
