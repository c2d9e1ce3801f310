import RedlockAdmin
import RedlockCore
import RedlockIO

extension NodeFindings {
    /// Reports setups in which clients can disagree about which server is the node's primary.
    static func failovers(_ server: ServerReport) -> [Finding] {
        var findings: [Finding] = []
        if server.primaries.count > 1 {
            findings.append(
                Finding(
                    .warning, code: .severalPrimaries,
                    seen: "the addresses of this node lead to several primaries: \(server.primaries.enumeration)",
                    risk:
                        "A client that cannot reach the first one uses another, and can acquire locks that are already held.",
                    change: "Use a name that leads to only one server, or stop or demote the others."))
        }
        if server.hidesReplicas, server.notReady == nil, server.mode != .sentinel {
            findings.append(
                Finding(
                    .note, code: .hiddenReplicas, seen: "this user cannot see whether the server has replicas",
                    risk:
                        "If a failover leaves the old primary writable, its clients notice that only with their next new "
                        + "connection, after up to 16 s. Two clients can hold a lock meanwhile.",
                    change: "Make sure that a failover stops or demotes the old primary."))
        }
        return findings
    }

    /// Estimates the failover time, and reports whether the clients' leases survive a crash of the primary.
    static func failover(of topology: TopologyReport, replicas: Int64? = nil, expected: Expectations) -> Finding {
        guard replicas != 0 else {
            return Finding(
                .warning, code: .noReplica, seen: "the primary has no replica",
                risk: "If the primary fails, no lock can be acquired or renewed.", change: "Attach a replica.")
        }
        let setting = topology.shards == nil ? "down-after-milliseconds" : "cluster-node-timeout"
        guard let detection = topology.detectionTime else {
            return Finding(
                .note, code: .failoverTime, seen: "the failover time is unknown, because `\(setting)` cannot be read",
                risk: "With the default TTL and quarantine, a lock survives a failover of about 20 s.",
                change:
                    "If a failover takes longer, raise the TTL to 1.5 times the failover time, and the quarantine of all clients to 7 s more."
            )
        }
        // A cluster needs 1.5 times `cluster-node-timeout` to detect a crash. It pings a member after half the timeout,
        // and then waits a full timeout for the reply. The election takes a few more seconds.
        let duration = topology.shards == nil ? detection + .seconds(5) : detection + detection / 2 + .seconds(3)
        let ttl = shortestTTL(surviving: duration)
        let seen = "a failover after a crash takes about \(duration.secondsText) (`\(setting)` is \(detection.text))"
        let quarantine = QuarantineLength.covering(ttl).full
        let term = min(expected.ttl, expected.policy.reliance)
        guard term < ttl else {
            return Finding(
                .note, code: .failoverTime, seen: seen,
                risk:
                    "Locks survive it with a TTL of \(ttl.secondsText) and a quarantine of \(quarantine.secondsText), or more.",
                change: "Nothing.")
        }
        return Finding(
            .warning, code: .slowFailover, seen: seen,
            risk: "With this TTL and quarantine, holders lose their locks, and are stopped.",
            change:
                "Lower `\(setting)`; for the defaults, set it to 10000 (10 s). Or use --ttl \(ttl.secondsRoundedUp)s "
                + "and, in all clients, --quarantine \(quarantine.secondsRoundedUp)s; new locks then pause for that long "
                + "after a failover.")
    }

    /// Returns the shortest TTL with which a lease survives an outage of this length.
    ///
    /// The lease must cover up to 5 s since its last renewal, then the outage, and then 2 s to reconnect. Only 89 % of
    /// the TTL is usable: the holder is told to stop 10 % early, and 1 % is set aside for clock drift.
    private static func shortestTTL(surviving outage: Nanoseconds) -> Nanoseconds {
        .seconds(((outage + .seconds(7)) / 89 * 100).secondsRoundedUp)
    }
}
