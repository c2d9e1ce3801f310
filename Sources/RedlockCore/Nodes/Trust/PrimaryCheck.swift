/// Checks that the connected server is still the node's primary.
///
/// After a failover, the old primary may keep answering its old connections, while new clients lock on the new primary.
/// The rule: *a vote counts only if the server was confirmed as the primary shortly before the round began. An
/// attempt must also be decided within its time limit, 3 s by default, after the latest confirmation.*
///
/// There are two ways to confirm the primary:
///
/// - A dial (a new connection) reaches the same server.
/// - A probe on the open connection shows no sign of a failover (``ReplicaWatch``). Such a probe is called *evidence*.
///
/// While there is evidence, the client dials only rarely, and a failed dial does not block votes. Some dials are still
/// needed, because a probe cannot detect that the node's address now leads to an unrelated server.
///
/// An example with the default settings:
///
/// - 0 s: The server is confirmed as the primary for the last time.
/// - 0.1 s: Its replica is promoted.
/// - 2.5 s: New rounds stop counting the old primary's votes.
/// - 3 s: Attempts that are still undecided stop counting those votes too.
/// - 32.2 s: The last lease that the old primary has granted or renewed ends.
/// - 36.1 s or later: The new primary's quarantine ends.
struct PrimaryCheck: Sendable {
    /// The start time of the last connection attempt that reached the server.
    private(set) var reachedAt = Instant.distantPast
    /// The start time of the last connection attempt that succeeded, failed or timed out.
    private var triedAt = Instant.distantPast
    /// The send time of the last request for the server's info, if the reply confirmed the primary; otherwise nil.
    private var evidenceAt: Instant?
    /// The latest instant at which the server is known to have been the primary.
    private(set) var confirmedAt = Instant.distantPast
    private(set) var replicas = ReplicaWatch()

    var hasEvidence: Bool { evidenceAt != nil }

    /// Whether the server was confirmed as the primary recently enough to vote in a round that began at `instant`.
    func covers(_ instant: Instant, on node: Int, policy: Policy) -> Bool {
        if instant <= reachedAt + policy.primaryCheckLifetime { return true }
        guard let evidenceAt, instant <= evidenceAt + policy.primaryCheckLifetime else { return false }
        // A recent probe is not enough: the client must also have tried a new connection recently. Otherwise, for
        // example after an idle period, the vote must wait for a new connection attempt.
        return instant <= triedAt + Limits.dialIntervalWithEvidence + policy.dialTimeout(of: node)
    }

    /// Returns the time at which to open a new connection, to check that the server is still the primary.
    ///
    /// The basic interval is half of ``Policy/reaction``, which leaves a holder the other half to restore its
    /// key after a failover. A longer interval applies while replies on the open connection confirm the primary.
    ///
    /// - Parameters:
    ///   - overdueAt: The time from which a silent server is assumed to hang, so the basic interval applies. It must
    ///     not depend on the node timeout, or a long timeout could make a holder restore its key too late.
    ///   - openDial: The start of the newest connection attempt that is still open. The longer interval also counts
    ///     from there, so that a slow login to a healthy server is not repeated.
    func due(overdueAt: Instant, openDial: Instant, policy: Policy) -> Instant {
        let withoutEvidence = max(reachedAt + policy.reaction / 2, triedAt + policy.dialSpacing)
        guard hasEvidence else { return withoutEvidence }
        return min(max(triedAt, openDial) + Limits.dialIntervalWithEvidence, max(overdueAt, withoutEvidence))
    }

    /// Returns the time, `instant` or later, at which to confirm the primary with a new connection. Returns the distant
    /// future if a new connection has confirmed the primary since `instant`.
    func due(from instant: Instant, policy: Policy) -> Instant {
        reachedAt < instant ? max(instant, triedAt + policy.dialSpacing) : .distantFuture
    }

    /// Records that a connection attempt has failed or timed out. The attempt began at `start`.
    mutating func recordDial(at start: Instant) { triedAt = max(triedAt, start) }

    /// Records that the node's address still led to the connected server at `instant`, which confirms that server as
    /// the primary.
    mutating func confirm(at instant: Instant) {
        reachedAt = instant
        triedAt = instant
        confirmedAt = max(confirmedAt, instant)
    }

    /// Handles a new server process. Forgets the expected number of replicas, unless the process may be the old primary
    /// after a restart.
    ///
    /// A replica may have been promoted during that restart. The old primary then has fewer replicas than expected,
    /// which reveals the failover.
    mutating func observeNewServer(uptime: Nanoseconds?, at now: Instant) {
        // Add 1 s, because the uptime is accurate only to a second.
        if let uptime, confirmedAt < now - uptime + .seconds(1) { return }
        replicas = ReplicaWatch()
    }

    /// Confirms the server as the primary if `info` shows no sign of a failover. A server that hides its replicas is
    /// treated as having none.
    mutating func observe(_ info: ServerInfo, askedAt: Instant) {
        let isSuspect = replicas.observe(info.replicas ?? .init(following: 0), askedAt: askedAt, reachedAt: reachedAt)
        guard !isSuspect, !info.mayBeReplaced else { return dropEvidence() }
        evidenceAt = askedAt
        confirmedAt = max(confirmedAt, askedAt)
    }

    mutating func dropEvidence() { evidenceAt = nil }
}
