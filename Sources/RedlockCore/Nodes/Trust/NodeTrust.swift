/// Decides which commands to send to a node that may have lost locks, and which of the node's replies count as votes.
///
/// A node grants no new lock during the quarantine that follows a data loss (``DataLossTracker``) or a clock jump
/// (``ClockWatch``). The node's votes on renewals always count, unless it is an ``Alias`` of another node.
struct NodeTrust: Sendable {
    /// The node's index in the list of nodes.
    let node: Int
    /// Tracks the server's identity, and whether the server may have lost locks.
    private(set) var lossTracker = DataLossTracker()
    var primaryCheck = PrimaryCheck()
    var clock = ClockWatch()
    /// The servers that were recently reached at this node's address.
    var names = ServerNames()
    /// Non-nil if this node has no vote, because another node leads to the same server.
    var alias: Alias?
    /// The last jump of the node's clock that started a quarantine.
    private var clockJump = (gain: Nanoseconds.zero, seenAt: Instant.distantPast)
    /// The end of the last reported quarantine.
    private var quarantineEnd = Instant.distantPast
    var warnings = NodeWarnings()
    private var earlyExpiryReportedAt = Instant.distantPast

    init(node: Int) { self.node = node }

    /// Whether the server is expected to have replicas; see ``ReplicaWatch/expected``.
    var hasReplicas: Bool { primaryCheck.replicas.expected > 0 }

    func needsPrimaryCheck(_ policy: Policy) -> Bool { policy.needingPrimaryCheck.contains(node) }

    /// Whether the last ``PrimaryCheck`` is recent enough to count this node's vote in a round that began at `instant`.
    func isConfirmed(at instant: Instant, policy: Policy) -> Bool {
        primaryCheck.covers(instant, on: node, policy: policy) || !needsPrimaryCheck(policy)
    }

    var aliasEnd: Instant { alias?.until ?? .distantFuture }

    /// The quarantine that stops the node from granting a lock at `instant`; nil if there is none.
    func quarantine(at instant: Instant, policy: Policy) -> Quarantine? {
        let end = latestEnd(policy)
        guard instant < end else { return nil }
        guard lossTracker.end(policy) < end else { return lossTracker.quarantine(policy) }
        return Quarantine(.clockJumped(by: clockJump.gain), since: clockJump.seenAt, until: end)
    }

    private func latestEnd(_ policy: Policy) -> Instant {
        max(lossTracker.end(policy), clockJump.seenAt + policy.quarantine.full)
    }

    /// The time from which the node's grants count. It is the distant future if the node is an ``Alias``, or cannot
    /// store the ``DataLossMarker``.
    func trustedFrom(_ policy: Policy) -> Instant {
        alias == nil && lossTracker.writeError == nil ? latestEnd(policy) : .distantFuture
    }

    /// Whether the node is in its first quarantine at `instant`. An operator may end that one early.
    func isInFirstQuarantine(at instant: Instant, policy: Policy) -> Bool {
        lossTracker.loss.cause == .firstUse && instant < lossTracker.end(policy)
    }

    /// Returns why a grant of this command would be ignored: the node is in quarantine, or is the same server as
    /// another node. Returns nil if a grant would count. Only then is the command worth sending.
    ///
    /// Just after a data loss, we must not restore our missing key in the background either. The node may have granted
    /// the lock to another client before losing its data, and that client's attempt may still count the grant.
    func reasonNotToCount(_ content: PendingCommand.Content, sentAt: Instant, at context: borrowing Context) -> Vote
        .Failure?
    {
        let policy = context.policy
        if let alias { return .sameServer(as: alias.first) }
        let isEarlyRepair =
            content.isOptionalRepair && sentAt < lossTracker.loss.noticedAt + policy.quarantine.attemptLimit
        guard content.asksForGrant || isEarlyRepair, let quarantine = quarantine(at: sentAt, policy: policy) else {
            return nil
        }
        return lossTracker.writeError.map { .errorReply($0) } ?? .quarantined(quarantine, at: context.now)
    }

    /// Converts a reply to a vote. A grant is ignored if its command was sent during the node's quarantine. The
    /// quarantine does not affect other replies, such as "key missing".
    func vote(for answer: Answer, to content: PendingCommand.Content, sentAt: Instant, at context: borrowing Context)
        -> Vote
    {
        let operation = content.command.operation
        guard answer.fits(operation) else { return .failed(.protocolViolation("does not match the command")) }
        let vote = answer.vote
        // If this node is an alias (a second address of another node's server), ignore its vote on a release. Otherwise
        // that server would vote twice.
        if case .verb(.release) = operation { return alias.map { .failed(.sameServer(as: $0.first)) } ?? vote }
        // Ignore the grant if the node failed to store the `DataLossMarker`, even if the quarantine seems to be over. A
        // missing marker looks like a data loss, so the next probe will restart the quarantine.
        if let error = lossTracker.writeError, content.asksForGrant, vote.isOurs {
            return .failed(.errorReply(error))
        }
        guard let failure = reasonNotToCount(content, sentAt: sentAt, at: context),
            vote.isOurs
        else {
            return vote
        }
        return .failed(failure)
    }

    /// Processes the server info from a handshake or a probe, and reports changes to observers. If the node needs a new
    /// ``DataLossMarker``, returns the command that stores it.
    mutating func observe(_ info: ServerInfo, isHandshake: Bool, askedAt: Instant, into batch: inout Batch) -> Command?
    {
        let before = lossTracker
        lossTracker.observe(
            info, isHandshake: isHandshake, askedAt: askedAt, lastContact: primaryCheck.reachedAt, at: batch.context)
        if lossTracker.loss != before.loss { beginQuarantine(after: before, into: &batch) }
        if let earlier = before.seen, info.incarnation != earlier.incarnation {
            primaryCheck.observeNewServer(uptime: info.uptime, at: batch.now)
        }
        primaryCheck.observe(info, askedAt: askedAt)
        if let policy = info.evictionPolicy {
            warnings.reportOnce(.eviction, report: .evicts(node: node, policy: policy), into: &batch)
        }
        if isHandshake { observeDurability(of: info, into: &batch) }
        if let reason = info.clockProblem, batch.context.policy.quarantines {
            let cost = "each new process waits for a quarantine, and a flush may go unnoticed"
            warnings.reportOnce(.serverInfo, report: .unverified(node: node, "\(cost) (\(reason))"), into: &batch)
        }
        return lossTracker.proposeMarker(policy: batch.policy) { batch.context.random() }.map {
            Command(marker: $0.description, insteadOf: info.marker)
        }
    }

    /// Records what a new connection has found out about the server's durability, and warns if the URL claims too much.
    mutating func observeDurability(of info: ServerInfo, into batch: inout Batch) {
        lossTracker.isDurable = info.durability == .confirmed
        guard case .refuted(let reason) = info.durability, batch.policy.quarantines else { return }
        let cost = "the URL has durable=true, but a restart causes the full quarantine"
        warnings.reportOnce(.durability, report: .unverified(node: node, "\(cost): \(reason)"), into: &batch)
    }

    private mutating func beginQuarantine(after before: DataLossTracker, into batch: inout Batch) {
        // A new server has its own clock, so discard the old server's clock samples. Keys may expire early if the new
        // clock is ahead. A full quarantine covers that risk, but the brief one of a durable server does not.
        let isSameServer = lossTracker.seen?.incarnation == before.seen?.incarnation
        if !isSameServer, lossTracker.loss.cause != .durableRestart { clock = ClockWatch() }
        let isWorse = lossTracker.loss.cause > before.loss.cause
        // A server that keeps evicting restarts its quarantine at every probe, which is reported only once.
        let keepsEvicting = isSameServer && before.hasEvicted
        let hasChanged = lossTracker.changeSeenAt != before.changeSeenAt && !keepsEvicting
        let isNew = quarantineEnd <= batch.now || hasChanged || isWorse
        announceQuarantine(isNew: isNew, into: &batch)
    }

    private mutating func announceQuarantine(isNew: Bool, into batch: inout Batch) {
        guard let quarantine = quarantine(at: batch.now, policy: batch.policy) else { return }
        if isNew { batch.report(.quarantined(node: node, quarantine)) }
        quarantineEnd = quarantine.until
    }

    /// Handles a reading of the node's clock. Returns how far that clock has jumped ahead; nil if it has not.
    mutating func compareClock(_ answer: Answer, sentAt: Instant, into batch: inout Batch) -> Nanoseconds? {
        // Warn about an unreadable clock only if the error is permanent (denied or invalid). Other errors may be
        // temporary: a failing server can briefly reject every command.
        if case .failed(let error) = answer, error.kind == .denied || error.kind == .invalid {
            warnings.reportOnce(.clock, report: .unverified(node: node, error.text), into: &batch)
        }
        clock.answeredAt = batch.now
        guard case .clock(let wall) = answer else { return nil }
        clock.estimate(wall: wall, sentAt: sentAt, at: batch.now)
        guard batch.policy.watchesClocks, batch.policy.stores[node].hasWallClock,
            let gain = clock.detectGain(wall: wall, sentAt: sentAt, at: batch.context)
        else { return nil }
        reportEarlyExpiry(.clockGained(node: node, by: gain), into: &batch)
        guard gain > Limits.clockCorrection, batch.policy.quarantines else { return gain }
        clockJump = (gain, batch.now)
        announceQuarantine(isNew: true, into: &batch)
        return gain
    }

    /// Reports that keys may expire early. The reports are rate-limited, because one eviction or gradual clock
    /// correction can trigger many.
    mutating func reportEarlyExpiry(_ report: Report, into batch: inout Batch) {
        guard earlyExpiryReportedAt + Limits.warningInterval <= batch.now else { return }
        earlyExpiryReportedAt = batch.now
        batch.report(report)
    }

    /// Records that the node refused to store the ``DataLossMarker``, and warns observers.
    mutating func recordWriteError(_ text: String, isDenied: Bool, into batch: inout Batch) {
        lossTracker.isMarkerDenied = isDenied
        lossTracker.writeError = isDenied ? nil : text
        warnings.reportOnce(
            .serverInfo, report: .unverified(node: node, "cannot store the key \(DataLossMarker.name) (\(text))"),
            into: &batch)
    }
}
