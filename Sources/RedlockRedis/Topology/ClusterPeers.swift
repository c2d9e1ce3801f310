internal import RedlockCore

/// The cluster's primaries as one member sees them, from its replies to `CLUSTER NODES` and `INFO server`.
///
/// A member stops serving only when its pings have gone unanswered for `cluster-node-timeout`, which is 15 s by
/// default. So a member that restarts or resumes during a partition serves for that long, although it has missed a
/// failover. The rule: *a primary counts as reached only if it has answered the member's last ping, and has been heard
/// from since the member started.*
///
/// A healthy member is taken for cut off in its first seconds, or if it has pings in flight to most primaries at once,
/// which is rare. The lookup then just asks another member.
struct ClusterPeers {
    /// The number of primaries that serve slots. A failover needs the votes of more than half of them.
    let primaries: Int
    /// The number of those that the member reaches, including itself.
    let reached: Int

    var isCutOff: Bool { reached * 2 < primaries }

    /// Parses lines of the form `ID ADDRESS FLAGS PRIMARY PING-SENT PONG-RECEIVED EPOCH LINK SLOT…`. `PING-SENT` is 0
    /// unless a ping is unanswered.
    init(nodes: String, info: Reply) {
        let lines = nodes.utf8.split(separator: UInt8(ascii: "\n"))
        let owners = lines.map { $0.split(separator: UInt8(ascii: " ")).map(Substring.init) }.filter { $0.count > 8 }
        let earliestPong = Self.earliestRealPong(info: info)
        primaries = owners.count
        reached = owners.count { $0[2].contains("myself") || $0[4] == "0" && Int64($0[5]) ?? 0 >= earliestPong }
    }

    /// Returns the time from which a pong proves contact, in milliseconds since 1970 on the member's clock.
    ///
    /// A member that starts lists the time of its start as the last pong of every peer, and takes seconds to ping them
    /// all. After two minutes, its pings are proof enough, and a clock that was set back cannot discredit it.
    private static func earliestRealPong(info: Reply) -> Int64 {
        guard case .text(let text) = info, case let info = InfoText(text),
            let now = info["server_time_usec"].flatMap({ Int64($0) }),
            let uptime = info["uptime_in_seconds"].flatMap({ Int64($0) }),
            (0..<Limits.failoverSuspicion.secondsRoundedUp).contains(uptime)
        else { return 0 }
        // The uptime is a difference of whole seconds, and the start may reach into the next second.
        return (now / 1_000_000 - uptime + 2) * 1_000
    }
}
