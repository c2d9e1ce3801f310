/// Checks that the connected server is still the node's primary.
///
/// After a failover, the old primary may keep answering its old connections, while new clients lock on the new primary.
/// The rule: *a vote counts only if the server was confirmed as the primary shortly before the round began. When an
/// attempt is decided, the time since the latest confirmation must also be shorter than the quarantine.*
///
/// There are two ways to confirm the primary:
///
/// - A dial (a new connection) reaches the same server.
/// - A probe on the open connection shows no sign of a failover (``ReplicaWatch``). Such a probe is called *evidence*.
///
/// While there is evidence, a failed dial does not block votes, and the client dials only rarely. Those dials detect
/// what a probe cannot see: the address has moved to a server that was never a listed replica.
///
/// For example, the server is last confirmed at 0 s, and its listed replica is promoted at 0.1 s. Rounds that begin
/// after 2.5 s no longer count the old primary's votes, and the new primary is quarantined until 3.1 s at least. An
/// attempt that begins at 2 s and waits for a slow answer cannot count the old primary after 3 s.
struct PrimaryCheck: Sendable {
    /// `reachedAt` is the start of the last dial that reached the server. `triedAt` is the start of the last dial that
    /// succeeded, failed or timed out.
    private(set) var reachedAt = Instant.distantPast
    private var triedAt = Instant.distantPast
    /// When the last probe was sent, if its reply showed no sign of a failover; otherwise nil.
    private var evidenceAt: Instant?
    /// The latest instant at which the server is known to have been the primary, from a dial or a probe.
    private(set) var confirmedAt = Instant.distantPast
    private(set) var replicas = ReplicaWatch()

    var hasEvidence: Bool { evidenceAt != nil }

    /// Whether the server was confirmed as the primary recently enough to vote in a round that began at `instant`.
    func covers(_ instant: Instant, on node: Int, policy: Policy) -> Bool {
        if instant <= reachedAt + policy.primaryCheckLifetime { return true }
        guard let evidenceAt, instant <= evidenceAt + policy.primaryCheckLifetime else { return false }
        // A recent probe is not enough by itself: the client must also have dialed the node's address recently. If it
        // has not, for example after an idle period, the vote must wait for the result of a new dial.
        return instant <= triedAt + Limits.dialIntervalWithEvidence + policy.dialTimeout(of: node)
    }

    /// When to open a new connection for the next primary check.
    ///
    /// While probes confirm the primary, new connections are rare. Otherwise the interval is half of
    /// ``QuarantineTimes/reaction``. After a failover, a holder has the other half to reconnect and reclaim its key.
    ///
    /// - Parameter overdueAt: When an unanswered command suggests that the server hangs. From then on, the short
    ///   interval applies: a hung server answers no probes, and may be replaced without a connection reset. `overdueAt`
    ///   does not depend on the node timeout, so that a long timeout cannot delay a reclaim.
    func due(overdueAt: Instant, policy: Policy) -> Instant {
        let withoutEvidence = max(reachedAt + policy.times.reaction / 2, triedAt + policy.dialSpacing)
        guard hasEvidence else { return withoutEvidence }
        return min(triedAt + Limits.dialIntervalWithEvidence, max(overdueAt, withoutEvidence))
    }

    /// When to open the next connection, in order to confirm the primary at or after `instant`. Returns the distant
    /// future if a connection has already confirmed it since then.
    func due(from instant: Instant, policy: Policy) -> Instant {
        reachedAt < instant ? max(instant, triedAt + policy.dialSpacing) : .distantFuture
    }

    /// Records that the dial that began at `start` has failed or timed out.
    mutating func recordDial(at start: Instant) { triedAt = max(triedAt, start) }

    /// Records that the node's address still led to the connected server at `instant`, which confirms that server as
    /// the primary.
    mutating func confirm(at instant: Instant) {
        reachedAt = instant
        triedAt = instant
        confirmedAt = max(confirmedAt, instant)
    }

    /// Handles a change of the server process. Normally resets the expected number of replicas. The number is kept if
    /// the new process started after the last successful check.
    ///
    /// A process that started so recently may be the old primary after a restart, whose replica has been promoted in
    /// the meantime. The client must still expect that replica, so that its absence is seen as a possible failover.
    mutating func observeNewServer(uptime: Nanoseconds?, at now: Instant) {
        // Add 1 s, because the uptime is accurate only to a second.
        if let uptime, confirmedAt < now - uptime + .seconds(1) { return }
        replicas = ReplicaWatch()
    }

    /// Checks the replicas in a handshake or a probe, and confirms the primary if there is no sign of a failover. A
    /// server that hides its replicas is treated as having none.
    mutating func observe(_ info: ServerInfo, askedAt: Instant) {
        let isSuspect = replicas.observe(info.replicas ?? .init(following: 0), askedAt: askedAt, reachedAt: reachedAt)
        guard !isSuspect, !info.mayBeReplaced else { return dropEvidence() }
        evidenceAt = askedAt
        confirmedAt = max(confirmedAt, askedAt)
    }

    mutating func dropEvidence() { evidenceAt = nil }
}
