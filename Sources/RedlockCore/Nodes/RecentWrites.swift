/// The releases and job records that a node's next server may not have.
///
/// A replica that is promoted misses the last writes of its primary, and a primary that has been demoted refuses them. A key that
/// outlives its release in this way blocks its name for a TTL, and a run whose success is lost is repeated. The rule: *when a node has lost
/// data, it gets the releases and versioned writes again that it had answered in the 10 s before the client noticed a fault.* A release deletes only
/// the key with its own owner ID. An older versioned write could replace what other clients have written since the loss, with lower versions.
///
/// The client must still be there to do that. So after such a write on a server with replicas, it watches the server as a holder does,
/// and delays its shutdown, until a probe shows that all replicas follow, or for the short quarantine at most.
struct RecentWrites: Sendable {
    private var writes = Deque<(content: PendingCommand.Content, answeredAt: Instant)>()
    /// Until when the server is watched; nil if it is not.
    var watchEnd: Instant?

    mutating func add(_ write: PendingCommand.Content, at now: Instant) {
        forgetOld(at: now)
        if writes.count >= Limits.recentWrites { _ = writes.removeFirst() }
        writes.append((write, now))
    }

    /// Call it while the node is connected. Writes do not age during an outage, because a failover may take a minute.
    mutating func forgetOld(at now: Instant) {
        while let oldest = writes.first?.answeredAt, oldest + Limits.recentWriteAge < now { _ = writes.removeFirst() }
    }

    mutating func takeOldest() -> Command? { writes.popFirst()?.content.command }
}
