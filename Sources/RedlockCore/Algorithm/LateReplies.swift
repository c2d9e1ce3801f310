// Waiting for slow nodes.
//
// A server that misses a timeout is more often slow than dead, and its answer is still correct. The rule: *after the
// node timeout, a node is late, but its answer still counts. If the other nodes are enough to decide, the client does
// not wait. Otherwise it waits for the late node until the late-reply timeout expires.*
//
// Waiting is safe: validity is measured from before the first command, so a late answer never makes a lease end later.

extension Rules {
    /// Returns the late-reply timeout. A node that misses the node timeout may still reply, and this second timeout
    /// limits the wait for that reply.
    ///
    /// The result is six times the node timeout, capped at 3 s. A node timeout above 3 s is returned unchanged.
    static func lateReplyTimeout(nodeTimeout: Nanoseconds) -> Nanoseconds {
        max(nodeTimeout, min(nodeTimeout * 6, .seconds(3)))
    }
}
