internal import RedlockCore

extension Redlock.Configuration {
    /// Whether a node that may have lost locks waits before it grants new ones; see ``quarantine``.
    public enum Quarantine: String, Hashable, Sendable {
        /// It waits.
        case on
        /// Every node grants at once. A node that restarts without its data then grants locks that others still hold, and so does
        /// a promoted replica. Use it if the nodes lose nothing and never fail over, and in tests.
        case off
    }
}

extension Quarantine {
    /// The reason for the quarantine as text.
    func message(at now: Instant) -> String {
        let seconds = max(now - since, .zero).secondsRoundedUp
        return switch reason {
        case .started: "it was started \(seconds) s ago and may have lost locks"
        case .replaced: "it may have lost locks in a failover, a restart or a restore \(seconds) s ago"
        case .unidentified: "it does not say who it is, and may have lost locks"
        case .clockJumped(let gain):
            "its clock gained \(gain.millisecondsRoundedUp) ms on ours, so locks on it may have ended early"
        case .keyGone(let early):
            "a lock of this process was gone \(early.millisecondsRoundedUp) ms before its time, on this node and not on "
                + "others: the node's clock jumped, or the node lost or deleted the key; it may have lost other locks too"
        }
    }
}
