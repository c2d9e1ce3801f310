// How long a client waits for a slow node.
//
// Servers are slow more often than they are dead, and an answer after a second is as true as a prompt one. The rule: *after the node
// timeout, a node is late. Nothing that the other nodes can decide waits for a late node, but its answer still counts. A caller who
// depends on that answer waits for it, until the patience ends.* Validity counts from before the first command, so waiting never
// makes a lease end later.

extension Rules {
    /// Six node timeouts, but no longer than the default quarantine, which no attempt may outlast. A longer node timeout is its own patience.
    static func lateReplyTimeout(nodeTimeout: Nanoseconds) -> Nanoseconds {
        max(nodeTimeout, min(nodeTimeout * 6, QuarantineTimes.standard.shortest))
    }
}
