/// A period during which a node that may have lost locks grants no new locks.
package struct Quarantine: Hashable, Sendable {
    package enum Reason: Hashable, Sendable {
        /// A client noticed at ``Quarantine/since`` that the node may have lost data.
        case dataLoss(DataLossMarker.Cause)
        /// A data loss on a server that has evicted keys because its memory was full.
        case eviction
        /// The node's wall clock jumped forward by this much, so keys expired early. The client noticed the jump at
        /// ``Quarantine/since``.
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
