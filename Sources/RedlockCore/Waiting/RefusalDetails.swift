/// Why an attempt was refused, and what follows from that for the request.
///
/// The votes alone decide that an attempt is lost. What the nodes say beside them decides what the caller is told, and whether another
/// attempt is of use: ``Obstacles`` tell a holder from split votes, and another number of permits ends the request.
struct RefusalDetails: Sendable {
    /// Whether a node that refuses says why. After a plain SET it does not.
    var areExplained = false
    var obstacles = Obstacles()
    /// The nodes on which the resource has another number of permits than the request names, and these numbers.
    private var otherPermits = (nodes: NodeSet(), counts: [Int]())
    /// How many attempts in a row have found no holder, with this one once it has failed.
    fileprivate(set) var splits: UInt8 = 0
    /// The nodes that have notified the request while they were being asked.
    var notified = NodeSet()
    /// Whether a notification makes the next attempt earlier.
    var awaitsNotification = false

    var forNextAttempt: RefusalDetails {
        var next = RefusalDetails(splits: splits)
        next.obstacles.freePermits.held = obstacles.freePermits.held
        return next
    }

    /// Records why a node refused. An obstacle that does not fit the mode counts as a holder.
    mutating func record(_ answer: Answer, of node: Int, _ mode: Mode, at now: Instant) {
        guard areExplained, case .refused(let obstacle, _, _, _) = answer else { return }
        guard case (.otherPermits(let count), .permit) = (obstacle, mode) else {
            return obstacles.add(answer, of: node, mode, at: now)
        }
        otherPermits.nodes.insert(node)
        otherPermits.counts.append(count)
    }

    /// Why an attempt is lost; nil while missing votes can still confirm another number of permits, or show a holder.
    func reason(_ tally: Tally, _ grants: GrantQuorum) -> Refusal.Reason? {
        let quorum = grants.majority
        // One broken node must not end the request, so more nodes must say so than are allowed to fail.
        if quorum.isOutOfReach(without: obstacles.permanent) { return .permanentKey }
        if let count = otherPermits.counts.mostCommon(by: { $0 }) {
            let isConfirmed = quorum.isOutOfReach(without: otherPermits.nodes)
            guard tally.isComplete || isConfirmed && Set(otherPermits.counts).count == 1 else { return nil }
            if isConfirmed { return .otherPermits(count) }
        }
        // It is an outage, and not contention, if a quorum is out of reach whatever the others say.
        guard !grants.isOutOfReach(without: tally.failed.union(otherPermits.nodes)) else { return .unavailable }
        let mayShowHolder =
            areExplained && !obstacles.haveQuorum(quorum) && obstacles.haveQuorum(quorum, with: tally.pending)
        return mayShowHolder ? nil : .heldByAnother
    }
}

extension LockMachine {
    mutating func noteRefusal(_ answer: Answer, of node: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        attempt.refusals.record(answer, of: node, request.mode, at: batch.now)
        leaveQueuesAsSharedHolder(on: NodeSet(node), &nodes, &batch)
    }

    /// Shows the votes of recovering nodes as failed, if the attempt has failed only because they do not count.
    func explainRecovery(in refusal: inout Refusal, _ nodes: borrowing Nodes, at context: borrowing Context) {
        guard !context.policy.quorum.isOutOfReach(without: attempt.tally.failed) else { return }
        for node in grantQuorum(nodes, context.policy).recovering.subtracting(attempt.tally.declined) {
            refusal.votes[node] = .failed(.quarantined(nodes.recovery(of: node, context.policy), at: context.now))
        }
    }

    /// The reason to end the request with, if waiting cannot change it; otherwise nil.
    func lastingReason(_ reason: Refusal.Reason, _ nodes: borrowing Nodes, at context: borrowing Context) -> Refusal
        .Reason?
    {
        switch reason {
        case .otherPermits, .permanentKey: reason
        default:
            request.endsIfDenied && context.policy.quorum.isOutOfReach(without: nodes.denying(at: context.now))
                ? .denied : nil
        }
    }

    /// Decides whether another attempt follows this one, and marks the refusal if its votes were split.
    /// Split votes are repeated even after the deadline. If they stay split, the refusal
    /// becomes `unavailable`.
    mutating func decideRetry(after refusal: inout Refusal, at context: borrowing Context) -> Bool {
        let isSplit =
            refusal.reason == .heldByAnother
            && !attempt.refusals.obstacles.areConclusive(attempt.tally, context.policy.quorum)
        attempt.refusals.splits = isSplit ? min(attempt.refusals.splits + 1, Limits.splitVotes) : 0
        let hasAttempts = request.maximumAttempts.map { attempt.number < $0 } ?? true
        let repeats = isSplit && attempt.refusals.splits < Limits.splitVotes && hasAttempts
        // If its only attempt was a plain SET, the request cannot know better.
        let staysSplit = isSplit && !repeats && attempt.refusals.areExplained
        if staysSplit { refusal.reason = .unavailable }
        refusal.isSplit = repeats || staysSplit
        let wasInterrupted = refusal.reason != .heldByAnother && attempt.askedAt < interruption.end
        return repeats || hasAttempts && (context.now < request.deadline || wasInterrupted)
    }
}
