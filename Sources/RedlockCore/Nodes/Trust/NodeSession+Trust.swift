// Which commands a node is sent while it may have lost locks, and which of its answers count.
//
// There are two reasons to doubt a node. In the quarantine of ``NodeMemory`` it has lost keys once, and keeps them well since: its
// renewals count. If it is distrusted, because its clock jumped or a key vanished, it may lose keys again: no renewal counts either.

extension NodeSession.Order {
    /// Whether it renews a key, or reclaims one for a renewal.
    var isRenewal: Bool {
        if case .extend = purpose { true } else { command.isExtension }
    }
}

extension NodeSession {
    /// Why the node grants no new lock at this instant; nil if it does.
    func quarantine(for workload: Workload, at instant: Instant, _ policy: Policy) -> Quarantine? {
        var latest = memory.quarantine(for: workload, policy)
        if let distrust, distrust.until >= latest.until { latest = distrust }
        return instant < latest.until ? latest : nil
    }

    /// From when the node is expected to grant. That is never for a node which has been away for longer than a reconnect takes.
    @inline(__always)
    func grantsFrom(for workload: Workload, at context: borrowing Context) -> Instant {
        guard alias == nil else { return .distantFuture }
        let end = max(memory.loss.quarantineEnd(for: workload, context.policy), distrust?.until ?? .distantPast)
        if context.now < end, memory.writeError != nil { return .distantFuture }
        guard let expectedBack else { return end }
        return context.now < expectedBack ? max(end, expectedBack) : .distantFuture
    }

    /// Distrusts the node, or distrusts it for longer; false if that changes nothing.
    mutating func distrust(_ new: Quarantine, at now: Instant) -> Bool {
        guard new.until > max(now, distrust?.until ?? now) else { return false }
        distrust = new
        quarantineEnd = max(new.until, quarantineEnd ?? now)
        return true
    }

    /// Why the node's grant of this order would not count; nil if it would. Inlined, because a call would copy the session.
    @inline(__always)
    func doubt(about order: Order, sentAt: Instant, at now: Instant, _ policy: Policy) -> Vote.Failure? {
        if let alias { return .sameServer(as: alias.first) }
        if sentAt < memory.loss.quarantineEnd(for: order.workload, policy), !order.isRenewal {
            if let error = memory.writeError { return .errorReply(error) }
            return quarantine(for: order.workload, at: sentAt, policy).map { .quarantined($0, at: now) }
        }
        guard let distrust, now < distrust.until else { return nil }
        return .quarantined(distrust, at: now)
    }

    /// Whether a node in doubt is sent the order although its grant would not count.
    ///
    /// Renewals are sent, because the holder has to know if its key is gone. Commands that grant nothing are always sent. A node that
    /// lost only a key of ours is given it again, so that no other client gets it there. But a node that lost its data gets no
    /// repair: the next renewal would count that key, although the node may have forgotten its grant to another client.
    func isSentInDoubt(_ order: Order, at now: Instant, _ policy: Policy) -> Bool {
        guard alias == nil else { return false }
        if order.isRenewal || order.command.verb == nil { return true }
        guard order.command.isRepair, case .keyGone = distrust?.reason else { return false }
        return memory.loss.quarantineEnd(for: order.workload, policy) <= now
    }

    /// What an answer counts as. A node in doubt grants nothing, whenever it was asked. Every node is believed if it says that a
    /// key is gone.
    ///
    /// Mutating, because Swift would otherwise copy the session.
    mutating func vote(_ answer: Answer, to order: Order, sentAt: Instant, at context: borrowing Context) -> Vote {
        let operation = order.command.operation
        guard answer.fits(operation) else { return .failed(.protocolViolation("the answer to another command")) }
        let vote = answer.vote
        // The server confirms the release under its other name.
        if case .verb(.release) = operation { return alias.map { .failed(.sameServer(as: $0.first)) } ?? vote }
        guard let failure = doubt(about: order, sentAt: sentAt, at: context.now, context.policy), vote.isOurs else {
            return vote
        }
        return .failed(failure)
    }

    /// Takes the facts of a handshake or a probe, and reports what is new. Returns the command that stores the node's record.
    mutating func observe(_ facts: NodeFacts, isHandshake: Bool, askedAt: Instant, _ batch: inout Batch) -> Command? {
        let before = memory
        let record = memory.observe(
            facts, isHandshake: isHandshake, askedAt: askedAt, lastContact: confirmation.reachedAt, at: batch.context)
        if memory.loss != before.loss, let quarantine = quarantine(for: .request, at: batch.now, batch.policy) {
            let isNew = quarantineEnd == nil || memory.changeSeenAt != before.changeSeenAt
            if isNew { batch.report(.quarantined(node: node, quarantine)) }
            quarantineEnd = quarantine.until
        }
        if memory.loss != before.loss, facts.incarnation != before.seen?.incarnation {
            // Another machine has another clock. The quarantine covers the keys that expire early because of the difference.
            clock = ClockWatch()
        }
        confirmation.observe(followingReplicas: facts.followingReplicas, askedAt: askedAt)
        if confirmation.hasEvidence { recentReleases.watchEnd = nil }
        if let policy = facts.evictionPolicy { warn(.eviction, .evicts(node: node, policy: policy), &batch) }
        if let reason = facts.hidden, batch.context.parameters.quarantines {
            warn(.facts, .unverified(node: node, "restarts and failovers may go unnoticed (\(reason))"), &batch)
        }
        guard var record else { return nil }
        record.id = batch.context.random()
        memory.proposedID = record.id
        return Command(record: record.description, insteadOf: facts.record)
    }

    /// Takes the error with which the node has answered the command from ``observe(_:isHandshake:askedAt:_:)``.
    mutating func recordRefused(_ text: String, isDenied: Bool, _ batch: inout Batch) {
        // A user that may not write the record may still write locks.
        memory.writeError = isDenied ? nil : text
        warn(.facts, .unverified(node: node, "cannot store the key \(NodeRecord.name) (\(text))"), &batch)
    }

    /// What is reported once for each node.
    enum Warning {
        case facts, clock, eviction
    }

    mutating func warn(_ warning: Warning, _ report: Report, _ batch: inout Batch) {
        if warnings.insert(warning).inserted { batch.report(report) }
    }
}
