/// Which commands a node is sent while it may have lost locks, and which of its answers count.
///
/// A node grants no new lock in the quarantine that follows a loss of data (``DataLossTracker``) or a jump of its clock (``ClockWatch``). Its
/// renewals always count, unless it is an ``Alias`` of another node.
struct NodeTrust: Sendable {
    /// Its index in the list.
    let node: Int
    /// Which server it is, and whether it may have lost locks.
    private(set) var lossTracker = DataLossTracker()
    var primaryCheck = PrimaryCheck()
    var clock = ClockWatch()
    var veto = VetoTimeout()
    /// The servers that its address led to lately.
    var names = ServerNames()
    /// The node that has this server's vote, if it is another node.
    var alias: Alias?
    /// The last jump of its clock that began a quarantine.
    private var clockJump = (gain: Nanoseconds.zero, seenAt: Instant.distantPast)
    /// The end of the quarantine for requests; nil once that was reported.
    private var quarantineEnd: Instant?
    private var warnings: Set<Warning> = []
    private var earlyExpiryReportedAt = Instant.distantPast

    init(node: Int) { self.node = node }

    /// Whether the node has listed a replica that was not given up since.
    var hasReplicas: Bool { primaryCheck.replicas.expected > 0 }

    func needsPrimaryCheck(_ policy: Policy) -> Bool { policy.needingPrimaryCheck.contains(node) }

    /// Whether a vote counts in a round that has begun by this instant.
    func isConfirmed(at instant: Instant, policy: Policy) -> Bool {
        primaryCheck.covers(instant, on: node, policy: policy) || !needsPrimaryCheck(policy)
    }

    var aliasEnd: Instant { alias?.until ?? .distantFuture }

    /// When a quarantine or an alias runs out.
    var deadline: Instant { min(aliasEnd, quarantineEnd ?? .distantFuture) }

    /// Returns true once for each quarantine.
    mutating func endQuarantineIfOver(at now: Instant) -> Bool {
        guard let end = quarantineEnd, end <= now else { return false }
        quarantineEnd = nil
        return true
    }

    /// Why the node grants no new lock at this instant; nil if it does.
    func quarantine(for workload: Workload, at instant: Instant, policy: Policy) -> Quarantine? {
        let afterLoss = lossTracker.quarantine(for: workload, policy: policy)
        let afterJump = Quarantine(
            .clockJumped(by: clockJump.gain), since: clockJump.seenAt,
            until: clockJump.seenAt + policy.times.length(after: .lostData, for: workload))
        let latest = afterJump.until > afterLoss.until ? afterJump : afterLoss
        return instant < latest.until ? latest : nil
    }

    /// The end of its quarantine, or the past. A quarantine has no end while the node refuses writes.
    func grantsCountFrom(for workload: Workload, at context: borrowing Context) -> Instant {
        guard alias == nil else { return .distantFuture }
        guard let quarantine = quarantine(for: workload, at: context.now, policy: context.policy) else {
            return .distantPast
        }
        return lossTracker.writeError == nil ? quarantine.until : .distantFuture
    }

    /// Why the node's grant of this command would not count, so that it is not sent; nil if it would.
    ///
    /// A node that has lost its data gets no repair during the quarantine: the next renewal would count that key, although the node may
    /// have forgotten its grant to another client.
    func reasonNotToCount(_ content: PendingCommand.Content, sentAt: Instant, at context: borrowing Context) -> Vote
        .Failure?
    {
        let policy = context.policy
        if let alias { return .sameServer(as: alias.first) }
        let hasLostData = sentAt < lossTracker.loss.quarantineEnd(for: content.workload, policy: policy)
        guard content.command.isAcquire || content.isOptionalRepair && hasLostData,
            let quarantine = quarantine(for: content.workload, at: sentAt, policy: policy)
        else { return nil }
        return lossTracker.writeError.map { .errorReply($0) } ?? .quarantined(quarantine, at: context.now)
    }

    /// What an answer counts as. A grant does not count if it was requested before the quarantine ended. Every node is believed
    /// if it says that a key is gone.
    func vote(for answer: Answer, to content: PendingCommand.Content, sentAt: Instant, at context: borrowing Context)
        -> Vote
    {
        let operation = content.command.operation
        guard answer.fits(operation) else { return .failed(.protocolViolation("does not match the command")) }
        let vote = answer.vote
        // The server confirms the release under its other name.
        if case .verb(.release) = operation { return alias.map { .failed(.sameServer(as: $0.first)) } ?? vote }
        // The quarantine has not begun while the node refuses its record. The next probe begins it.
        if let error = lossTracker.writeError, content.command.isAcquire, vote.isOurs {
            return .failed(.errorReply(error))
        }
        guard let failure = reasonNotToCount(content, sentAt: sentAt, at: context),
            vote.isOurs
        else {
            return vote
        }
        return .failed(failure)
    }

    /// Takes the facts of a handshake or a probe, and reports what is new. Returns the command that stores the node's record.
    mutating func observe(_ info: ServerInfo, isHandshake: Bool, askedAt: Instant, into batch: inout Batch) -> Command?
    {
        let before = lossTracker
        let marker = lossTracker.observe(
            info, isHandshake: isHandshake, askedAt: askedAt, lastContact: primaryCheck.reachedAt, at: batch.context)
        if lossTracker.loss != before.loss { beginQuarantine(after: before, into: &batch) }
        if let incarnation = info.incarnation, let earlier = before.seen?.incarnation, incarnation != earlier {
            primaryCheck.observeNewServer(uptime: info.uptime, at: batch.now)
        }
        primaryCheck.observe(info, askedAt: askedAt)
        if let policy = info.evictionPolicy {
            warn(.eviction, report: .evicts(node: node, policy: policy), into: &batch)
        }
        if let reason = info.hidden, batch.context.policy.quarantines {
            warn(
                .serverInfo, report: .unverified(node: node, "restarts and failovers may go unnoticed (\(reason))"),
                into: &batch)
        }
        guard var marker else { return nil }
        marker.id = batch.context.random()
        lossTracker.proposedID = marker.id
        return Command(marker: marker.description, insteadOf: info.marker)
    }

    private mutating func beginQuarantine(after before: DataLossTracker, into batch: inout Batch) {
        // Another machine has another clock. The quarantine covers the keys that expire early because of the difference.
        if lossTracker.seen?.incarnation != before.seen?.incarnation { clock = ClockWatch() }
        let isWorse = lossTracker.loss.cause > before.loss.cause
        let isNew = quarantineEnd == nil || lossTracker.changeSeenAt != before.changeSeenAt || isWorse
        announceQuarantine(isNew: isNew, into: &batch)
    }

    private mutating func announceQuarantine(isNew: Bool, into batch: inout Batch) {
        guard let quarantine = quarantine(for: .request, at: batch.now, policy: batch.policy) else { return }
        if isNew { batch.report(.quarantined(node: node, quarantine)) }
        quarantineEnd = quarantine.until
    }

    /// Takes the answer to a sample of the node's clock. Returns what the clock has gained; nil if nothing.
    mutating func compareClock(_ answer: Answer, sentAt: Instant, into batch: inout Batch) -> Nanoseconds? {
        // A failing server may answer every command with another kind of error for a time.
        if case .failed(let error) = answer, error.kind == .denied || error.kind == .invalid {
            warn(.clock, report: .unverified(node: node, error.text), into: &batch)
        }
        clock.answeredAt = batch.now
        guard case .clock(let wall) = answer else { return nil }
        clock.estimate(wall: wall, sentAt: sentAt, at: batch.now)
        guard batch.policy.watchesClocks,
            let gain = clock.detectGain(wall: wall, sentAt: sentAt, at: batch.context)
        else { return nil }
        reportEarlyExpiry(.clockGained(node: node, by: gain), into: &batch)
        guard gain > Limits.clockCorrection, batch.policy.quarantines else { return gain }
        clockJump = (gain, batch.now)
        announceQuarantine(isNew: true, into: &batch)
        return gain
    }

    /// A clock that is being slewed gains at every reading, and an eviction takes many keys, so these reports have a limit.
    mutating func reportEarlyExpiry(_ report: Report, into batch: inout Batch) {
        guard earlyExpiryReportedAt + Limits.warningInterval <= batch.now else { return }
        earlyExpiryReportedAt = batch.now
        batch.report(report)
    }

    /// Takes the error with which the node has answered the command from ``observe(_:isHandshake:askedAt:into:)``.
    mutating func recordWriteError(_ text: String, isDenied: Bool, into batch: inout Batch) {
        lossTracker.isMarkerDenied = isDenied
        lossTracker.writeError = isDenied ? nil : text
        warn(
            .serverInfo, report: .unverified(node: node, "cannot store the key \(DataLossMarker.name) (\(text))"),
            into: &batch)
    }

    /// What is reported once for each node.
    enum Warning {
        case serverInfo, clock, eviction, notifications
    }

    mutating func warn(_ warning: Warning, report: Report, into batch: inout Batch) {
        if warnings.insert(warning).inserted { batch.report(report) }
    }
}
