/// The cluster's primaries as one member sees them, from its reply to `CLUSTER NODES`.
///
/// A member stops serving only when its pings have gone unanswered for `cluster-node-timeout`, which is 15 s by default.
/// So a member that restarts or resumes during a partition serves for that long, although it has missed a failover.
/// The rule: *a primary counts as reached only if it has answered the member's last ping.*
///
/// A healthy member is rarely taken for cut off, because that needs pings in flight to most primaries at once. The
/// lookup then just asks another member.
struct ClusterPeers {
    /// The number of primaries that serve slots. A failover needs the votes of more than half of them.
    let primaries: Int
    /// The number of those that the member reaches, including itself.
    let reached: Int

    var isCutOff: Bool { reached * 2 < primaries }

    /// Parses lines of the form `ID ADDRESS FLAGS PRIMARY PING-SENT PONG-RECEIVED EPOCH LINK SLOT…`. `PING-SENT` is 0
    /// unless a ping is unanswered.
    init(_ text: String) {
        let lines = text.utf8.split(separator: UInt8(ascii: "\n"))
        let owners = lines.map { $0.split(separator: UInt8(ascii: " ")).map(Substring.init) }.filter { $0.count > 8 }
        primaries = owners.count
        reached = owners.count { $0[2].contains("myself") || $0[4] == "0" }
    }
}
