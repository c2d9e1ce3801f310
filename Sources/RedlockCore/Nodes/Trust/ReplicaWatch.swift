/// Watches a server's replicas for signs of a recent or imminent failover.
///
/// A replica stops following its primary before it takes over, so a missing replica may mean a failover. But the
/// replica may also have been shut down permanently. The suspicion must then end, or the client would need new
/// connections for its primary checks forever.
///
/// The rule: *suspect a failover while a known replica lags or is gone. Stop when the replica has caught up, or when a
/// dial still reaches the same server two minutes later.* By then, a failover would have moved the address to another
/// server. See ``PrimaryCheck/observeNewServer(uptime:at:)`` for what follows a restart or a failover.
///
/// For example, the only replica is shut down at 10 s. The dial at 130 s reaches the same server, which ends the
/// suspicion. If instead all dials fail from 20 s on, the suspicion remains, because the client may be partitioned
/// together with an old primary.
struct ReplicaWatch: Sendable {
    /// The number of replicas that the server should have. This is the highest number that the server has listed, minus
    /// the replicas that are considered permanently gone.
    private(set) var expected = 0
    private var missing = 0
    /// When the number of missing or lagging replicas last increased.
    private var lastLossAt = Instant.distantPast

    /// Processes the replica counts from a handshake or a probe. Returns true if a failover is suspected.
    ///
    /// - Parameter reachedAt: The start of the last dial that reached this server.
    mutating func observe(_ replicas: ServerInfo.Replicas, askedAt: Instant, reachedAt: Instant) -> Bool {
        expected = max(expected, replicas.listed)
        if expected - replicas.following > missing { lastLossAt = askedAt }
        if lastLossAt + Limits.failoverSuspicion <= reachedAt { expected = replicas.listed }
        missing = expected - replicas.following
        return missing > 0 && reachedAt < lastLossAt + Limits.failoverSuspicion
    }
}
