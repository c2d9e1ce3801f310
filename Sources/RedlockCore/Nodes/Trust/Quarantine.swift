/// The time for which a node that may have lost locks grants no new ones.
package struct Quarantine: Hashable, Sendable {
    package enum Reason: Hashable, Sendable {
        /// At ``Quarantine/since`` a client noticed that it may have lost its data.
        case dataLoss(DataLossMarker.Cause)
        /// The quarantine for that loss is over, but its grant to a job counts only if all nodes grant.
        case recovering
        /// At ``Quarantine/since`` its wall clock was found to have gained this much on ours, so keys ended early.
        case clockJumped(by: Nanoseconds)
    }

    package var reason: Reason
    package var since: Instant
    package var until: Instant

    package init(_ reason: Reason, since: Instant, until: Instant) {
        self.reason = reason
        self.since = since
        self.until = until
    }
}
