// How a request gets the lock: ask all nodes, count their votes, and check the time. After a failure, release what was set.

/// One try of a request at all nodes.
struct Attempt: Sendable {
    /// Counted from 1.
    var number: UInt32 = 0
    /// New for each attempt. Otherwise a delayed release of one attempt could delete the key of the next.
    var ownerID = OwnerID.anonymous
    /// The instant from which the validity counts.
    var start = Instant.distantPast
    /// When the nodes were asked. The start is earlier if ``ClientClocks`` has moved it.
    var askedAt = Instant.distantPast
    /// The nodes that the command was sent to, or will be sent to.
    var asked = NodeSet()
    var tally = Tally(nodes: 0)
    /// Nil for a lock without a fencing token.
    var fencing: Fencing?
    /// What the nodes said beside their votes. Only the wait for the next attempt depends on it.
    var refusals = RefusalDetails()

    /// Whether a quorum has set the key and, with fencing, accepted the token.
    func isWon(_ quorum: GrantQuorum) -> Bool { quorum.isMet(by: tally.granted) }

    /// Whether the missing votes cannot make a quorum any more.
    func isLost(_ quorum: GrantQuorum) -> Bool {
        quorum.isOutOfReach(without: fencing?.mayRaise == false ? tally.declined.union(tally.tooLow) : tally.declined)
    }

    mutating func record(_ vote: Vote, of node: Int, _ policy: Policy) {
        fencing?.hear(vote, of: node, &tally, policy)
        tally.record(vote, of: node)
    }
}

extension LockMachine {
    /// How an attempt has ended. Unless it is retried, the caller has been answered.
    enum Outcome: Sendable {
        case granted
        /// The request waits for its next attempt.
        case retry(after: Refusal)
        case refused(Refusal)
    }

    /// Makes an attempt: sends `SET key ownerID NX PX ttl` to all nodes, or the script that also heeds waiters and fencing.
    mutating func acquire(_ how: Verb.Acquisition, _ nodes: inout Nodes, _ batch: inout Batch) -> Outcome? {
        beginAttempt(as: OwnerID(using: &batch.context.generator), at: batch.context)
        attempt.fencing = how.number.map { Fencing(proposing: $0) }
        attempt.refusals.areExplained = how != .plain
        let command = command(.acquire(milliseconds: request.ttl.millisecondsRoundedUp, how))
        return askAllNodes(withQueueEntry(command, &nodes, at: batch.now), &nodes, &batch)
    }

    /// The time of an attempt counts from here, before anything is sent.
    mutating func beginAttempt(as ownerID: OwnerID, at context: borrowing Context) {
        become(.acquiring)
        attempt = Attempt(
            number: attempt.number + 1, ownerID: ownerID, start: context.now, askedAt: context.now,
            tally: Tally(nodes: context.parameters.nodes), refusals: attempt.refusals.forNextAttempt)
    }

    mutating func askAllNodes(_ command: Command, _ nodes: inout Nodes, _ batch: inout Batch) -> Outcome? {
        batch.report(.attempt(id, number: Int(attempt.number)))
        let purpose = Purpose.attempt(id, number: attempt.number)
        let sent = nodes.broadcast(command, to: nodes.all, purpose: purpose, for: request.workload, &batch)
        attempt.asked = sent.asked
        return count(sent.failed, &nodes, &batch)
    }

    /// Counts the nodes that could not be asked. They are counted together, so that a refusal names them all.
    mutating func count(_ failures: [Nodes.Failure], _ nodes: inout Nodes, _ batch: inout Batch) -> Outcome? {
        for (node, failure) in failures {
            batch.report(.vote(id, node: node, .failed(failure)))
            attempt.record(.failed(failure), of: node, batch.policy)
        }
        return failures.isEmpty ? nil : decide(&nodes, &batch)
    }

    /// Counts a vote on the last attempt. A grant that comes after the decision gives the lease one more confirmed node.
    mutating func count(_ vote: Vote, of node: Int, _ nodes: inout Nodes, _ batch: inout Batch) -> Outcome? {
        attempt.record(vote, of: node, batch.policy)
        if isHeld { hold.record(vote, of: node, round: 0, at: &batch.context) }
        return isAcquiring ? decide(&nodes, &batch) : nil
    }

    /// Decides as soon as the missing votes cannot change the outcome.
    private mutating func decide(_ nodes: inout Nodes, _ batch: inout Batch) -> Outcome? {
        let quorum = grantQuorum(nodes, batch.policy)
        if attempt.isWon(quorum) { return grant(&nodes, &batch) }
        guard attempt.isLost(quorum) else { return raiseIfNeeded(&nodes, &batch) }
        // A lost attempt may need more votes to say why it is lost.
        guard let reason = attempt.refusals.reason(attempt.tally, quorum) else { return nil }
        return fail(reason, &nodes, &batch)
    }

    /// An adoption only renews keys, and renewals count on a recovering node too.
    func grantQuorum(_ nodes: borrowing Nodes, _ policy: Policy) -> GrantQuorum {
        nodes.grantQuorum(at: adoption == nil ? attempt.askedAt : .distantFuture, policy)
    }

    /// Gives the caller its lease, unless the attempt has taken too long.
    private mutating func grant(_ nodes: inout Nodes, _ batch: inout Batch) -> Outcome? {
        let validUntil = request.validUntil(start: attempt.start, batch.policy)
        guard batch.now < request.attemptEnd(start: attempt.start, batch.policy) else {
            return fail(.expired, &nodes, &batch)
        }
        become(.held)
        hold = Hold(attempt, request, validUntil: validUntil, at: &batch.context)
        let grant = Grant(
            validUntil: validUntil, attempts: Int(attempt.number), tally: attempt.tally,
            fencingToken: attempt.fencing?.number ?? adoption?.fencingToken, mode: request.mode)
        let waited = batch.now - requestedAt
        batch.report(.granted(id, grant, attempt.ownerID, waited: waited))
        batch.answer(.granted(id, grant, attempt.ownerID))
        return .granted
    }

    /// Ends an attempt without a lease, and releases its keys. The request goes on if it has time and attempts left.
    mutating func fail(_ reason: Refusal.Reason, _ nodes: inout Nodes, _ batch: inout Batch) -> Outcome? {
        if let lasting = lastingReason(reason, nodes, at: batch.context) {
            abandon(lasting, &nodes, &batch)
            return nil
        }
        var refusal = refusal(reason, batch.policy)
        if reason == .unavailable { explainRecovery(in: &refusal, nodes, at: batch.context) }
        updateInterruption(nodes, at: batch.context)
        let goesOn = decideRetry(after: &refusal, at: batch.context)
        explain(&refusal, at: batch.context)
        guard goesOn else {
            refuse(refusal, &nodes, &batch)
            return .refused(refusal)
        }
        become(.waiting(until: request.deadline))
        releaseAttempt(after: refusal, &nodes, &batch)
        return .retry(after: refusal)
    }

    /// Ends a request that has no answer yet, such as one that its caller has cancelled.
    mutating func abandon(
        _ reason: Refusal.Reason, ahead: Refusal.Ahead? = nil, _ nodes: inout Nodes, _ batch: inout Batch
    ) {
        guard isUndecided else { return }
        var refusal = refusal(reason, batch.policy)
        refusal.ahead = ahead
        refuse(refusal, &nodes, &batch)
    }

    /// Answers the caller at once. It does not wait for the releases.
    mutating func refuse(_ refusal: Refusal, _ nodes: inout Nodes, _ batch: inout Batch) {
        become(.ended)
        let waited = batch.now - requestedAt
        batch.report(.refused(id, refusal, retryAt: nil, waited: waited))
        batch.answer(.refused(id, refusal))
        releaseAttempt(after: refusal, &nodes, &batch)
    }

    private func refusal(_ reason: Refusal.Reason, _ policy: Policy) -> Refusal {
        let votes =
            attempt.number > 0 ? attempt.tally.votes : Array(repeating: .notAsked, count: policy.parameters.nodes)
        var refusal = Refusal(reason: reason, attempts: Int(attempt.number), votes: votes)
        attempt.refusals.obstacles.describe(in: &refusal, policy.quorum)
        return refusal
    }
}
