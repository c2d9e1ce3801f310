/// How a lease gets its key onto the nodes that lack it.
///
/// An ordinary renewal sets no key. So a long lease would lose one node with each outage, and eventually its quorum. The rule: *after a round
/// that was won, set the key on the other nodes, for the time that the confirmed keys have left.* A repair is no vote, and none is sent
/// while a renewal is under way or after one has failed. So it can never bring back a lock that may have been free in between.
///
/// For example, node 5 is down when a lock is acquired at 0 s, and is reachable again at 3 s. The holder then sets the key there
/// until 30 s, as on the other nodes, and node 5 can vote in the renewal at 5 s.
struct Repairs: Sendable {
    private var next = Instant.distantFuture
    /// How many repairs were sent since the last round.
    private var count = 0

    func deadline(for lease: borrowing HeldLease) -> Instant {
        lease.renewal == nil && !lease.isFailing ? next : .distantFuture
    }

    mutating func beginRound() {
        count = 0
        next = .distantFuture
    }

    /// Plans a repair as soon as it is known which nodes lack the key, unless one is planned already.
    mutating func plan(for lease: borrowing HeldLease, keys: borrowing ConfirmedKeys, at context: inout Context) {
        if keys.latest.nodes.count == context.policy.nodeCount {
            next = .distantFuture
        } else if next == .distantFuture, count < Limits.repairsPerRound, keys.tally.isComplete {
            let delay = Rules.repairDelay(ttl: lease.ttl, repairs: count, random: context.random())
            // By then the previous repair is answered, or has timed out.
            next = context.now + (count == 0 ? delay : max(delay, context.policy.nodeTimeout))
        }
    }

    /// Returns where and for how long to set the key now, and plans the next repair.
    mutating func takeDue(for lease: HeldLease, keys: ConfirmedKeys, at context: inout Context) -> (
        nodes: NodeSet, milliseconds: Int64
    )? {
        guard deadline(for: lease) <= context.now else { return nil }
        count += 1
        next = .distantFuture
        plan(for: lease, keys: keys, at: &context)
        // Rounded down, so that the key lasts no longer than the others. It still outlasts the validity, which is 2 ms shorter.
        let milliseconds = (keys.latest.expiry - context.now).count / 1_000_000
        let lacking = NodeSet(first: context.policy.nodeCount).subtracting(keys.latest.nodes)
        return milliseconds > 0 ? (lacking, milliseconds) : nil
    }
}

extension Rules {
    /// How long to wait before the next repair, after `repairs` earlier ones: a twentieth of ``retryScale(ttl:)``, doubled with each repair, up to a
    /// fifth. So a brief lock costs no repair. The pause is random in its upper half, so that the leases that one node has lost do not
    /// come back to it at once.
    package static func repairDelay(ttl: Nanoseconds, repairs: Int, random: UInt64) -> Nanoseconds {
        let half = retryScale(ttl: ttl) / 40 * (1 << Int64(min(repairs, 2)))
        return half + Nanoseconds(upTo: half, random: random)
    }
}
