/// The other Sentinels as one Sentinel sees them, from its reply to `SENTINEL SENTINELS`.
///
/// A Sentinel marks a peer as down only after `down-after-milliseconds`, which is 30 s by default. The wait begins
/// again if the Sentinel restarts or stalls. So it can consider its peers healthy although it has missed their
/// failover. The rule: *a peer counts as reached only if it has replied in the last 3 s, and is not marked as down.*
struct SentinelPeers {
    /// The maximum age of a peer's last reply, in milliseconds. A Sentinel pings each peer once a second.
    private static let longestSilence: UInt64 = 3_000
    /// A Sentinel starts with the same time for a peer's last reply and for its oldest unanswered ping. After a real
    /// reply, the next ping follows a second later. Times within this many milliseconds count as the same.
    private static let tolerance: UInt64 = 10

    let count: Int
    let reached: Int

    /// Whether the Sentinel, together with the peers that it reaches, is fewer than half of all Sentinels.
    var isCutOff: Bool { 1 + reached <= count / 2 }

    /// Returns nil if the reply is not a list.
    init?(_ reply: Reply) {
        guard case .list(let peers) = reply else { return nil }
        count = peers.count
        reached = peers.count(where: Self.isReached)
    }

    private static func isReached(_ peer: Reply) -> Bool {
        guard case .list(let fields) = peer, let flags = ServerInfoReader.setting("flags", words: fields),
            let pingAge = ServerInfoReader.setting("last-ping-sent", words: fields).flatMap({ UInt64($0) }),
            let replyAge = ServerInfoReader.setting("last-ok-ping-reply", words: fields).flatMap({ UInt64($0) })
        else { return false }
        // The age of the ping is 0 if no ping is unanswered.
        let hasReplied = pingAge == 0 || replyAge - min(pingAge, replyAge) > tolerance
        return hasReplied && replyAge <= longestSilence && !flags.contains("s_down")
    }
}
