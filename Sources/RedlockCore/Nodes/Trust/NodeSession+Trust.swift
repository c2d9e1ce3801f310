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
    /// Why the node grants no new lock now; nil if it does.
    func quarantine(at now: Instant) -> Quarantine? {
        guard let end = quarantineEnd, now < end else { return nil }
        return distrust?.until == end ? distrust : memory.quarantine
    }

    /// Distrusts the node, or distrusts it for longer; false if that changes nothing.
    mutating func distrust(_ new: Quarantine, at now: Instant) -> Bool {
        guard new.until > max(now, distrust?.until ?? now) else { return false }
        distrust = new
        updateQuarantineEnd(at: now)
        return true
    }

    mutating func updateQuarantineEnd(at now: Instant) {
        let end = max(memory.quarantine?.until ?? now, distrust?.until ?? now)
        if end > now { quarantineEnd = end }
    }

    /// Why the node's grant of this order would not count; nil if it would. Inlined, because a call would copy the session.
    @inline(__always)
    func doubt(about order: Order, at now: Instant) -> Vote.Failure? {
        if let alias { return .sameServer(as: alias.first) }
        guard let end = quarantineEnd, now < end else { return nil }
        guard order.isRenewal else {
            return quarantine(at: now).map { .quarantined($0, at: now) }
        }
        return distrust.flatMap { now < $0.until ? .quarantined($0, at: now) : nil }
    }

    /// Whether a node in doubt is sent the order although its grant would not count.
    ///
    /// Renewals are sent, because the holder has to know if its key is gone. People may ask what a node has at any time. A node that
    /// lost only a key of ours is given it again, so that no other client gets it there. But a node that lost its data gets no
    /// repair: the next renewal would count that key, although the node may have forgotten its grant to another client.
    func isSentInDoubt(_ order: Order, at now: Instant) -> Bool {
        guard alias == nil else { return false }
        if order.isRenewal || order.command.operation == .ask(.key) { return true }
        guard order.command.isRepair, case .keyGone = distrust?.reason else { return false }
        return memory.quarantine.map { $0.until <= now } ?? true
    }

    /// What an answer counts as. A node in doubt grants nothing, whenever it was asked. Every node is believed if it says that a
    /// key is gone.
    ///
    /// Mutating, because Swift would otherwise copy the session.
    mutating func vote(_ answer: Answer, to order: Order, at context: borrowing Context) -> Vote {
        let operation = order.command.operation
        guard answer.fits(operation) else { return .failed(.protocolViolation("the answer to another command")) }
        let vote = answer.vote
        // The server confirms the release under its other name.
        if case .verb(.release) = operation { return alias.map { .failed(.sameServer(as: $0.first)) } ?? vote }
        guard let failure = doubt(about: order, at: context.now), vote.isOurs else { return vote }
        return .failed(failure)
    }

    /// Takes the facts of a handshake or a probe, and reports what is new. Returns the command that corrects the node's record.
    mutating func observe(_ facts: NodeFacts, isHandshake: Bool, _ batch: inout Batch) -> Command? {
        let before = (quarantine: memory.quarantine?.until ?? .distantPast, loss: memory.lossNoticedAt)
        let record = memory.observe(facts, isHandshake: isHandshake, at: batch.context)
        updateQuarantineEnd(at: batch.now)
        if let quarantine = memory.quarantine, batch.now < quarantine.until,
            before.quarantine <= batch.now || before.loss != memory.lossNoticedAt
        {
            batch.report(.quarantined(node: node, quarantine))
        }
        if let policy = facts.evictionPolicy { warn(.eviction, .evicts(node: node, policy: policy), &batch) }
        if let reason = facts.hidden, batch.context.parameters.quarantines {
            warn(.facts, .unverified(node: node, reason), &batch)
        }
        if memory.recordedTTL.millisecondsRoundedUp > batch.context.parameters.maximumTTL.millisecondsRoundedUp {
            warn(.maximumTTL, .largerMaximumTTL(node: node, memory.recordedTTL), &batch)
        }
        guard var record else { return nil }
        if facts.ownRecord == nil { record.id = batch.context.random() }
        return Command(record: record.description, insteadOf: facts.record)
    }

    /// What is reported once for each node.
    enum Warning {
        case facts, clock, eviction, maximumTTL
    }

    mutating func warn(_ warning: Warning, _ report: Report, _ batch: inout Batch) {
        if warnings.insert(warning).inserted { batch.report(report) }
    }
}
