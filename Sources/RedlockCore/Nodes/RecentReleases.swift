/// The releases that a node's next server may not have.
///
/// A replica that is promoted misses the last writes of its primary, and a primary that has been demoted refuses them. A key that
/// outlives its release in this way blocks its name for a TTL. The rule: *when a node has lost data, it gets the releases of its last
/// seconds again.* That is always safe, because a release deletes only the key with its own owner ID.
///
/// The client must still be there to do that. So after a release on a server with replicas, it watches the server as a holder does,
/// and delays its shutdown, until a probe shows that all replicas follow, or for the short quarantine at most.
struct RecentReleases: Sendable {
    private var releases = Deque<(content: PendingCommand.Content, answeredAt: Instant)>()
    /// Until when the server is watched; nil if it is not.
    var watchEnd: Instant?

    mutating func add(_ release: PendingCommand.Content, at now: Instant) {
        while let oldest = releases.first?.answeredAt,
            oldest + Limits.recentReleaseAge < now || releases.count >= Limits.recentReleases
        {
            _ = releases.removeFirst()
        }
        releases.append((release, now))
    }

    mutating func takeOldest() -> Command? { releases.popFirst()?.content.command }
}
