/// How a lease gets its key onto the nodes that lack it.
///
/// A renewal never sets a key. So a long lease would lose one node with each restart, and at last its quorum. The rule: *after a round
/// that was won, set the key on the other nodes, for the time that the confirmed keys have left.* A repair is no vote, and none is sent
/// while a renewal is under way or after one has failed. So it can never bring back a lock that may have been free in between.
struct Repairs: Sendable {
    /// Every node that a repair was sent to. The release goes there too.
    var nodes = NodeSet()
    /// Nodes that have the key again, but whose votes do not count.
    var uncounted = NodeSet()
    /// How many repairs were sent since the last round.
    fileprivate var count = 0
    fileprivate var next = Instant.distantFuture

    mutating func beginRound() { (count, next) = (0, .distantFuture) }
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

extension Hold {
    var repairDeadline: Instant { renewal == nil && !isFailing ? repairs.next : .distantFuture }

    /// Plans a repair as soon as it is known which nodes lack the key, unless one is planned already.
    mutating func planRepair(at context: inout Context) {
        if keys.nodes.count == context.parameters.nodes {
            repairs.next = .distantFuture
        } else if repairs.next == .distantFuture, repairs.count < Limits.repairsPerRound, areNodesKnown {
            let delay = Rules.repairDelay(ttl: ttl, repairs: repairs.count, random: context.random())
            // By then the previous repair is answered, or has timed out.
            repairs.next = context.now + (repairs.count == 0 ? delay : max(delay, context.parameters.nodeTimeout))
        }
    }
}

extension LockMachine {
    mutating func repairIfDue(_ nodes: inout Nodes, _ batch: inout Batch) {
        guard hold.repairDeadline <= batch.now else { return }
        (hold.repairs.count, hold.repairs.next) = (hold.repairs.count + 1, .distantFuture)
        hold.planRepair(at: &batch.context)
        // Rounded down, so that the key lasts no longer than the others. It still outlasts the validity, which is 2 ms shorter.
        let milliseconds = (hold.keys.until - batch.now).count / 1_000_000
        guard milliseconds > 0 else { return }
        let targets = nodes.all.subtracting(hold.keys.nodes).subtracting(hold.repairs.uncounted)
        let purpose = Purpose.repair(id, round: hold.keysRound)
        let asked = nodes.broadcast(command(.repair(milliseconds: milliseconds)), to: targets, purpose: purpose, &batch)
            .asked
        hold.repairs.nodes = hold.repairs.nodes.union(asked)
    }

    mutating func countRepair(_ vote: Vote, of node: Int, round: UInt32, _ batch: inout Batch) {
        // After a later round, this key ends too early to count, and that round has asked the node itself.
        guard isHeld, round == hold.keysRound else { return }
        if case .failed(.quarantined) = vote { hold.repairs.uncounted.insert(node) }
        hold.updateNode(node, by: vote, round: round, at: &batch.context)
        if vote == .granted || hold.repairs.uncounted.contains(node) { batch.report(.repaired(id, node: node)) }
    }
}
