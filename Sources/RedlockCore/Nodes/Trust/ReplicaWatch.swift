/// Whether a replica of the server may have been promoted, or may be about to be.
///
/// A replica stops following its primary before it takes over. But replicas also stop for good, and a client that suspected a failover
/// from then on would depend on new connections forever. The rule: *suspect a failover while a replica that the node has listed lags or
/// is gone. Stop when it follows again, or when a dial still reaches the server two minutes later.* By then, a failover would have moved
/// the address. See ``PrimaryCheck/observeNewServer(uptime:at:)`` for what follows a restart or a failover.
///
/// For example, the only replica is shut down at 10 s. The dial at 130 s reaches the same server, which ends the suspicion. If dials fail
/// from 20 s on, the client may be cut off with an old primary, and the suspicion lasts.
struct ReplicaWatch: Sendable {
    /// The replicas that the node has listed, apart from those that were given up.
    private(set) var expected = 0
    private var missing = 0
    /// When the number of missing replicas last rose.
    private var lastLossAt = Instant.distantPast

    /// Takes the replicas of a handshake or a probe. Returns whether to suspect a failover.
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
