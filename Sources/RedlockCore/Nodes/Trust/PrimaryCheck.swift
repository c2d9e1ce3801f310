/// Checks that the server at the other end of the open connection is still the node's primary.
///
/// After a failover, the old primary may go on answering its old connections, while new clients lock on the new primary. The rule:
/// *a vote counts only if the server was confirmed a short time before its round began. An attempt is won only with servers that were
/// confirmed less than one quarantine before the decision.*
///
/// A new connection that reaches the same server confirms it. So does *evidence* on the open connection: a probe that gives the
/// ``ReplicaWatch`` no reason to suspect a failover. With evidence, a dial that fails costs nothing. The client then dials only rarely, to
/// find an address that was moved to a server that this one does not list.
///
/// For example, the server is last confirmed at 0 s, and its listed replica is promoted at 0.1 s. Rounds that begin after 2.5 s no longer count
/// the old primary's votes, and the new primary is quarantined until 3.1 s at least. An attempt that begins at 2 s and waits for a slow answer
/// cannot count the old primary after 3 s.
struct PrimaryCheck: Sendable {
    /// The start of the last dial that reached the server, and of the last one that ended or became late.
    private(set) var reachedAt = Instant.distantPast
    private var triedAt = Instant.distantPast
    /// When the last probe was sent; nil if it brought no evidence.
    private var evidenceAt: Instant?
    /// The latest instant at which the server is known to have been the primary, by a dial or by evidence.
    private(set) var confirmedAt = Instant.distantPast
    private(set) var replicas = ReplicaWatch()

    var hasEvidence: Bool { evidenceAt != nil }

    /// Whether a vote counts in a round that has begun at this instant.
    func covers(_ instant: Instant, on node: Int, policy: Policy) -> Bool {
        if instant <= reachedAt + policy.primaryCheckLifetime { return true }
        guard let evidenceAt, instant <= evidenceAt + policy.primaryCheckLifetime else { return false }
        // After an idle time, the vote waits for the outcome of the dial that is overdue.
        return instant <= triedAt + Limits.dialIntervalWithEvidence + policy.dialTimeout(of: node)
    }

    /// When to dial. Without evidence, half of the holder's time to react is left for reconnecting and reclaiming.
    ///
    /// - Parameter overdueAt: When the oldest unanswered command is overdue. A server that hangs brings no new evidence, and may be
    ///   replaced without a reset. The node timeout has no part in this, so that no setting delays a holder.
    func due(overdueAt: Instant, policy: Policy) -> Instant {
        let withoutEvidence = max(reachedAt + policy.times.reaction / 2, triedAt + policy.dialSpacing)
        guard hasEvidence else { return withoutEvidence }
        return min(triedAt + Limits.dialIntervalWithEvidence, max(overdueAt, withoutEvidence))
    }

    /// When to dial, so that one dial that begins at this instant or later reaches the server.
    func due(from instant: Instant, policy: Policy) -> Instant {
        reachedAt < instant ? max(instant, triedAt + policy.dialSpacing) : .distantFuture
    }

    /// Notes that a dial which began at this instant has failed, or is late.
    mutating func recordDial(at start: Instant) { triedAt = max(triedAt, start) }

    /// Notes that the node's address led to this server at that instant.
    mutating func confirm(at instant: Instant) {
        reachedAt = instant
        triedAt = instant
        confirmedAt = max(confirmedAt, instant)
    }

    /// A successor starts its own count of replicas. A server that has started since the last confirmation keeps the count: it may be the
    /// old one after a restart, whose replica was promoted meanwhile. One that reports no uptime is taken for a successor.
    mutating func observeNewServer(uptime: Nanoseconds?, at now: Instant) {
        // The uptime is exact only to a second.
        if let uptime, confirmedAt < now - uptime + .seconds(1) { return }
        replicas = ReplicaWatch()
    }

    /// Takes the replicas of a handshake or a probe. A server that hides its replicas lists none.
    mutating func observe(_ info: ServerInfo, askedAt: Instant) {
        let isSuspect = replicas.observe(info.replicas ?? .init(following: 0), askedAt: askedAt, reachedAt: reachedAt)
        guard !isSuspect, !info.mayBeReplaced else { return dropEvidence() }
        evidenceAt = askedAt
        confirmedAt = max(confirmedAt, askedAt)
    }

    mutating func dropEvidence() { evidenceAt = nil }
}
