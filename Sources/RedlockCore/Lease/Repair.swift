/// Schedules *repairs*, which set a lease's key on the nodes that lack the key.
///
/// An ordinary renewal only extends existing keys. Without repairs, a long lease would lose one node with each outage,
/// and eventually lose its quorum. The rule: *after a successful round, set the key on the remaining nodes, with the
/// same expiry as the confirmed keys.*
///
/// A repair must never revive a lock that may have been lost. So a repair does not count as a vote, and is not sent
/// during a renewal or after a failed renewal.
///
/// For example, node 5 is down when a lock is acquired at 0 s, and is reachable again at 3 s. The holder then sets the
/// key there until 30 s, as on the other nodes, and node 5 can vote in the renewal at 5 s.
struct Repairs: Sendable {
    private var next = Instant.distantFuture
    /// The number of tries to restore missing keys since the last attempt or renewal.
    private var count = 0

    func deadline(for lease: borrowing HeldLease) -> Instant {
        lease.renewal == nil && !lease.isFailing ? next : .distantFuture
    }

    mutating func beginRound() {
        count = 0
        next = .distantFuture
    }

    /// Schedules a repair, which will set the key on the nodes that lack it. Cancels the repair if all nodes have the
    /// key.
    mutating func plan(for lease: borrowing HeldLease, keys: borrowing ConfirmedKeys, at context: inout Context) {
        if keys.latest.nodes.count == context.policy.nodeCount {
            next = .distantFuture
        } else if next == .distantFuture, count < Limits.repairsPerRound, keys.tally.isComplete {
            let delay = Rules.repairDelay(ttl: lease.term, repairs: count, random: context.random())
            // Wait at least one node timeout between repairs, so that the previous repair has been answered or has
            // timed out.
            next = context.now + (count == 0 ? delay : max(delay, context.policy.nodeTimeout))
        }
    }

    /// Moves the next repair to `instant`, unless it is due earlier.
    mutating func advance(to instant: Instant) { next = min(next, instant) }

    /// If a repair is due, returns the nodes that lack the key and the TTL to set there, and schedules the next repair.
    mutating func takeDue(for lease: HeldLease, keys: ConfirmedKeys, at context: inout Context) -> (
        nodes: NodeSet, milliseconds: Int64
    )? {
        guard deadline(for: lease) <= context.now else { return nil }
        count += 1
        next = .distantFuture
        plan(for: lease, keys: keys, at: &context)
        // Round the TTL down, so that the repaired key does not outlive the other keys. The lost fraction of a
        // millisecond is harmless, because the lease's validity ends at least 2 ms before those keys expire.
        let milliseconds = (keys.latest.expiry - context.now).count / 1_000_000
        let lacking = NodeSet(first: context.policy.nodeCount).subtracting(keys.latest.nodes)
        return milliseconds > 0 ? (lacking, milliseconds) : nil
    }
}

extension Rules {
    /// The delay before the next repair of missing keys. `repairs` counts the earlier ones.
    ///
    /// - The first delay is 1/20 of ``retryScale(ttl:)``, so that a briefly held lock needs no repair.
    /// - The delay doubles with each repair, up to 1/5 of that scale.
    /// - Each delay is randomized between 50% and 100%, so that a node does not get the repairs of all leases at once.
    package static func repairDelay(ttl: Nanoseconds, repairs: Int, random: UInt64) -> Nanoseconds {
        let half = retryScale(ttl: ttl) / 40 * (1 << Int64(min(repairs, 2)))
        return half + Nanoseconds(upTo: half, random: random)
    }
}
