/// Watches a server's replicas for signs of a recent or imminent failover.
///
/// A replica stops replicating before it takes over, so a missing replica may mean a failover. Each ``PrimaryCheck``
/// then needs a new connection, to see where the address leads now. The replica may also just have been shut down, so
/// the suspicion must not last forever.
///
/// The rule: *suspect a failover while a known replica lags or is gone. Stop when the replica has caught up, or when a
/// new connection still reaches the same server two minutes later.* By then, a failover would have moved the address to
/// another server.
///
/// If no new connection succeeds, the suspicion remains: a network partition may have isolated the client together with
/// an old primary.
///
/// ``PrimaryCheck/observeNewServer(uptime:at:)`` handles the time after a restart or a failover.
struct ReplicaWatch: Sendable {
    /// The number of replicas that the server should have. This is the highest number that the server has listed, minus
    /// the replicas that are considered permanently gone.
    private(set) var expected = 0
    private var missing = 0
    /// The time of the last increase in the number of missing or lagging replicas.
    private var lastLossAt = Instant.distantPast

    /// Processes the replica counts from a handshake or a probe. Returns true if a failover is suspected.
    ///
    /// - Parameter reachedAt: The start time of the last connection attempt that reached this server.
    mutating func observe(_ replicas: ServerInfo.Replicas, askedAt: Instant, reachedAt: Instant) -> Bool {
        expected = max(expected, replicas.listed)
        if expected - replicas.following > missing { lastLossAt = askedAt }
        if lastLossAt + Limits.failoverSuspicion <= reachedAt { expected = replicas.listed }
        missing = expected - replicas.following
        return missing > 0 && reachedAt < lastLossAt + Limits.failoverSuspicion
    }
}
