/// Which commands a node is sent while it may have lost locks, and which of its answers count.
///
/// A node's grant may not count for three reasons. In the quarantine of ``NodeMemory`` it has lost keys once, and keeps them well
/// since: its renewals count. If it is distrusted, because its clock jumped or a key vanished, it may lose keys again: no renewal
/// counts either. If it is an ``Alias`` of another node, nothing counts.
struct NodeTrust: Sendable {
    /// Its index in the list.
    let node: Int
    /// Which server it is, and whether it may have lost locks.
    private(set) var memory = NodeMemory()
    var confirmation = Confirmation()
    var clock = ClockWatch()
    /// The servers that its address led to lately.
    var names = ServerNames()
    /// The node that has this server's vote, if it is another node.
    var alias: Alias?
    /// The last time of distrust. It may be over.
    private(set) var distrust: Quarantine?
    /// The end of the quarantine for requests, and of the distrust; nil once that was reported.
    private var quarantineEnd: Instant?
    private var warnings: Set<Warning> = []

    init(node: Int) { self.node = node }

    func isQuarantined(at now: Instant) -> Bool { quarantineEnd.map { now < $0 } == true }

    /// Whether at least its votes on renewals count.
    var countsRenewals: Bool { alias == nil && (quarantineEnd == nil || quarantineEnd != distrust?.until) }

    /// Whether the present server was seen with a replica.
    var hasReplicas: Bool { confirmation.replicas.count > 0 && confirmation.replicas.seenAt >= memory.changeSeenAt }

    func needsConfirmation(_ policy: Policy) -> Bool { policy.parameters.confirmed.contains(node) }

    /// Whether a vote counts in a round that has begun by this instant.
    @inline(__always)
    func isConfirmed(at instant: Instant, policy: Policy) -> Bool {
        confirmation.covers(instant, policy: policy) || !needsConfirmation(policy)
    }

    /// When a quarantine, an alias or a confirmation runs out.
    @inline(__always)
    func deadline(_ policy: Policy) -> Instant {
        min(confirmation.timeout(policy), min(alias?.until ?? .distantFuture, quarantineEnd ?? .distantFuture))
    }

    /// Returns true once for each quarantine.
    mutating func endQuarantineIfOver(at now: Instant) -> Bool {
        guard let end = quarantineEnd, end <= now else { return false }
        quarantineEnd = nil
        return true
    }

    /// Why the node grants no new lock at this instant; nil if it does.
    func quarantine(for workload: Workload, at instant: Instant, policy: Policy) -> Quarantine? {
        var latest = memory.quarantine(for: workload, policy: policy)
        if let distrust, distrust.until >= latest.until { latest = distrust }
        return instant < latest.until ? latest : nil
    }

    /// The end of its quarantine and distrust. A quarantine has no end while the node refuses writes.
    @inline(__always)
    func grantsCountFrom(for workload: Workload, at context: borrowing Context) -> Instant {
        guard alias == nil else { return .distantFuture }
        let end = max(memory.loss.quarantineEnd(for: workload, policy: context.policy), distrust?.until ?? .distantPast)
        return context.now < end && memory.writeError != nil ? .distantFuture : end
    }

    /// Distrusts the node, or distrusts it for longer; false if that changes nothing.
    mutating func distrust(_ new: Quarantine, at now: Instant) -> Bool {
        guard new.until > max(now, distrust?.until ?? now) else { return false }
        distrust = new
        quarantineEnd = max(new.until, quarantineEnd ?? now)
        return true
    }

    /// Why the node's grant of this command would not count; nil if it would. Inlined, because a call would copy this value.
    @inline(__always)
    private func reasonNotToCount(_ content: PendingCommand.Content, sentAt: Instant, at now: Instant, policy: Policy)
        -> Vote.Failure?
    {
        if let alias { return .sameServer(as: alias.first) }
        if sentAt < memory.loss.quarantineEnd(for: content.workload, policy: policy), !content.isRenewal {
            if let error = memory.writeError { return .errorReply(error) }
            return quarantine(for: content.workload, at: sentAt, policy: policy).map { .quarantined($0, at: now) }
        }
        guard let distrust, now < distrust.until else { return nil }
        return .quarantined(distrust, at: now)
    }

    /// Why the node is not sent this command; nil if it is sent.
    @inline(__always)
    func reasonNotToSend(_ content: PendingCommand.Content, at now: Instant, policy: Policy) -> Vote.Failure? {
        guard let failure = reasonNotToCount(content, sentAt: now, at: now, policy: policy) else { return nil }
        return isSentUntrusted(content, at: now, policy: policy) ? nil : failure
    }

    /// Whether the node is sent the command although its grant would not count.
    ///
    /// Renewals are sent, because the holder has to know if its key is gone. Commands that grant nothing are always sent. A node that
    /// lost only a key of ours is given it again, so that no other client gets it there. But a node that lost its data gets no
    /// repair: the next renewal would count that key, although the node may have forgotten its grant to another client.
    private func isSentUntrusted(_ content: PendingCommand.Content, at now: Instant, policy: Policy) -> Bool {
        guard alias == nil else { return false }
        if content.isRenewal || content.command.verb == nil { return true }
        guard content.command.isRepair, case .keyGone = distrust?.reason else { return false }
        return memory.loss.quarantineEnd(for: content.workload, policy: policy) <= now
    }

    /// What an answer counts as. An untrusted node grants nothing, whenever it was asked. Every node is believed if it says that a
    /// key is gone.
    @inline(__always)
    func vote(for answer: Answer, to content: PendingCommand.Content, sentAt: Instant, at context: borrowing Context)
        -> Vote
    {
        let operation = content.command.operation
        guard answer.fits(operation) else { return .failed(.protocolViolation("the answer to another command")) }
        let vote = answer.vote
        // The server confirms the release under its other name.
        if case .verb(.release) = operation { return alias.map { .failed(.sameServer(as: $0.first)) } ?? vote }
        // The quarantine has not begun while the node refuses its record. The next probe begins it.
        if let error = memory.writeError, content.command.isAcquire, vote.isOurs { return .failed(.errorReply(error)) }
        guard let failure = reasonNotToCount(content, sentAt: sentAt, at: context.now, policy: context.policy),
            vote.isOurs
        else {
            return vote
        }
        return .failed(failure)
    }

    /// Takes the facts of a handshake or a probe, and reports what is new. Returns the command that stores the node's record.
    mutating func observe(_ facts: NodeFacts, isHandshake: Bool, askedAt: Instant, into batch: inout Batch) -> Command?
    {
        let before = memory
        let record = memory.observe(
            facts, isHandshake: isHandshake, askedAt: askedAt, lastContact: confirmation.reachedAt, at: batch.context)
        if memory.loss != before.loss { beginQuarantine(after: before, into: &batch) }
        confirmation.observe(followingReplicas: facts.followingReplicas, askedAt: askedAt)
        if let policy = facts.evictionPolicy {
            warn(.eviction, report: .evicts(node: node, policy: policy), into: &batch)
        }
        if let reason = facts.hidden, batch.context.parameters.quarantines {
            warn(
                .facts, report: .unverified(node: node, "restarts and failovers may go unnoticed (\(reason))"),
                into: &batch)
        }
        guard var record else { return nil }
        record.id = batch.context.random()
        memory.proposedID = record.id
        return Command(record: record.description, insteadOf: facts.record)
    }

    private mutating func beginQuarantine(after before: NodeMemory, into batch: inout Batch) {
        // Another machine has another clock. The quarantine covers the keys that expire early because of the difference.
        if memory.seen?.incarnation != before.seen?.incarnation { clock = ClockWatch() }
        guard let quarantine = quarantine(for: .request, at: batch.now, policy: batch.policy) else { return }
        let isWorse = memory.loss.cause > before.loss.cause
        let isNew = quarantineEnd == nil || memory.changeSeenAt != before.changeSeenAt || isWorse
        if isNew { batch.report(.quarantined(node: node, quarantine)) }
        quarantineEnd = quarantine.until
    }

    /// Takes the error with which the node has answered the command from ``observe(_:isHandshake:askedAt:into:)``.
    mutating func recordWriteError(_ text: String, isDenied: Bool, into batch: inout Batch) {
        // A user that may not write the record may still write locks.
        memory.writeError = isDenied ? nil : text
        warn(.facts, report: .unverified(node: node, "cannot store the key \(NodeRecord.name) (\(text))"), into: &batch)
    }

    /// What is reported once for each node.
    enum Warning {
        case facts, clock, eviction, notifications
    }

    mutating func warn(_ warning: Warning, report: Report, into batch: inout Batch) {
        if warnings.insert(warning).inserted { batch.report(report) }
    }
}
