import RedlockCore

extension NodeFindings {
    /// Whether leases with the clients' TTL outlive the crash of a primary.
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
                risk: "A lock with the default TTL of 30 s survives a failover of about 20 s.",
                change: "If a failover takes longer, raise the TTL to 1.5 times the failover time.")
        }
        // A cluster pings a member after half of its timeout, and counts from there. The election takes a few seconds more.
        let duration = topology.shards == nil ? detection + .seconds(5) : detection + detection / 2 + .seconds(3)
        let ttl = shortestTTL(surviving: duration)
        let seen = "a failover after a crash takes about \(duration.secondsText) (`\(setting)` is \(detection.text))"
        guard expected.ttl < ttl else {
            return Finding(
                .note, code: .failoverTime, seen: seen,
                risk: "Locks with a TTL of \(ttl.secondsText) or more survive it.",
                change: "Nothing.")
        }
        return Finding(
            .warning, code: .slowFailover, seen: seen,
            risk: "Holders with a TTL of \(expected.ttl.secondsText) lose their locks, and are stopped.",
            change:
                "Use a TTL of \(ttl.secondsText) (--ttl \(ttl.secondsRoundedUp)s); a crashed holder then blocks others for that long. "
                + "Or lower `\(setting)`; for the default TTL, set it to 10000 (10 s).")
    }

    /// The last renewal can be 5 s old, and a reconnect takes up to 2 s. The loss margin and the drift take 11 % of the TTL.
    private static func shortestTTL(surviving outage: Nanoseconds) -> Nanoseconds {
        (outage + .seconds(7)) / 89 * 100
    }
}
