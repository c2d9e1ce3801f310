/// Keeps a follower from going back to an older term.
///
/// A failover or a restored backup can bring back the key of a former leader. The rule: *a term is older if another
/// term was shown after it, or if its fencing token is below the highest that was shown. It is hidden, unless every
/// read finds it for twice as long as its keys had left.*
///
/// Nobody renews a former leader's key, so that key never lasts so long. A term that does is a new one, whose token is
/// lower because the nodes have lost counters that were ahead of the clocks. It must not stay hidden forever.
struct TermOrder: Sendable {
    private var highestToken: Int64 = 0
    /// The terms that were shown, oldest first. A term without an announcement has no token to compare.
    private var shown: [OwnerID] = []
    private var hidden: (ownerID: OwnerID, until: Instant)?

    /// Returns whether the follower may show this leader, and if so, remembers it.
    ///
    /// - Parameters:
    ///   - leader: Nil if a read has found none. The wait then begins again, because a restart of etcd renews all keys.
    ///   - expiry: The time at which the leader's keys are gone unless they are renewed.
    mutating func admit(_ leader: Leadership.Leader?, expiry: Instant, at now: Instant) -> Bool {
        if hidden?.ownerID != leader?.ownerID { hidden = nil }
        // The holders of another library all have one placeholder.
        guard let leader, leader.ownerID != shown.last, leader.ownerID != .foreign else { return true }
        let token = leader.announcement?.fencingToken
        if shown.contains(leader.ownerID) || token ?? .max < highestToken {
            hidden = hidden ?? (leader.ownerID, expiry + (expiry - now))
            guard let end = hidden?.until, end <= now else { return false }
        }
        highestToken = token ?? highestToken
        shown = shown.suffix(Limits.rememberedTerms - 1) + [leader.ownerID]
        return true
    }
}
