import RedlockAdmin
import RedlockCore
import RedlockRedis

extension NodeFindings {
    /// Reports a Sentinel or a replica, because locks need a primary. Also reports the failover risk of a primary that
    /// has replicas.
    static func role(_ server: ServerReport, expected: Expectations) -> [Finding] {
        switch server.mode {
        case .sentinel:
            return [
                Finding(
                    .problem, code: .sentinel, seen: "this is a Sentinel, not a server",
                    risk: "It stores no keys, so its vote does not count.",
                    change:
                        "List all Sentinels and the primary's name in one URL: redis+sentinel://a:26379,b:26379,c:26379/NAME",
                    costsVote: true)
            ]
        case .standalone, .cluster, nil: break
        }
        if server.isReplica == true {
            return [
                Finding(
                    .problem, code: .replica, seen: "the server is a replica",
                    risk: "Replicas reject writes (READONLY).",
                    change: "Connect to the primary instead.", costsVote: true)
            ]
        }
        guard let replicas = server.replicas, replicas > 0 else { return [] }
        let seen = "the server has \(replicas == 1 ? "a replica" : "\(replicas) replicas")"
        guard expected.policy.quarantines else {
            return [
                Finding(
                    .warning, code: .hasReplicas, seen: seen,
                    risk: "With the quarantine off, a promoted replica grants locks that are still held.",
                    change: "Leave the quarantine on.")
            ]
        }
        guard !server.needsReplicas, server.topology == nil else { return [] }
        return [
            Finding(
                .note, code: .hasReplicas, seen: seen,
                risk:
                    "Its failover time is unknown; with the default TTL and quarantine, work survives about 20 s. After a failover, clients with a stale "
                    + "DNS entry may keep acquiring locks on the old primary.",
                change:
                    "Make sure that a failover stops the old primary. `min-replicas-to-write 1` does that, but a primary "
                    + "without a replica refuses all writes. Use it only with two or more replicas: with one, "
                    + "all holders lose their locks at every failover."
            )
        ]
    }

    /// Reports the primaries behind a Sentinel set or a cluster, the effect of a failover, and any unreachable members.
    static func topology(_ server: ServerReport, expected: Expectations) -> [Finding] {
        guard let topology = server.topology else { return [] }
        let entries = topology.primaries.map { "\($0.server)\($0.tag.isEmpty ? "" : " (keys begin with \($0.tag))")" }
        let kind = topology.shards.map { "a cluster of \($0.counting("shard"))" } ?? "a set of Sentinels"
        let quarantine = expected.policy.quarantine.full
        let event = topology.shards == nil ? "a failover" : "a failover or a slot migration"
        var findings = [
            Finding(
                .note, code: .topology,
                seen: "this node is \(kind), with the locks on \(entries.joined(separator: ", "))",
                risk: expected.policy.quarantines
                    ? "After \(event), the node grants no new locks for \(quarantine.secondsText)."
                    : "With the quarantine off, \(event) can let two clients hold the same lock.",
                change: expected.policy.quarantines
                    ? "Nothing." : "Leave the quarantine on.")
        ]
        findings.append(failover(of: topology, replicas: server.replicas, expected: expected))
        if topology.silentSentinels > 0 {
            findings.append(
                Finding(
                    .warning, code: .partlyDown,
                    seen: "\(topology.silentSentinels) of the Sentinels cannot be reached by the others",
                    risk:
                        "If more than half of the Sentinels are down, clients cannot connect and failover is impossible.",
                    change: "Start the missing Sentinels."))
        }
        if !topology.missing.isEmpty {
            findings.append(
                Finding(
                    .warning, code: .partlyDown,
                    seen: "partitions \(topology.missing) have no reachable primary",
                    risk: "Locks in these partitions cannot be acquired or renewed.",
                    change: "Check their shards: redis-cli --cluster check"))
        }
        return findings
    }

    static func version(_ server: ServerReport) -> [Finding] {
        guard let version = server.version, version.product == "Redis",
            version.numbers.lexicographicallyPrecedes(Expectations.oldestRedis)
        else { return [] }
        return [
            Finding(
                .warning, code: .oldVersion, seen: "the server runs \(version.text)",
                risk:
                    "This version is older than any that Redlock is tested with, and has no "
                    + "ACL users.",
                change: "Upgrade to Redis 7 or later, one node at a time.")
        ]
    }

    /// Reports a server that cannot serve commands now, for example because it is loading its data.
    static func readiness(_ server: ServerReport) -> [Finding] { server.notReady.map { [finding($0)] } ?? [] }
}

extension NodeFindings {
    private static func finding(_ notReady: ServerInfoReader.NotReady) -> Finding {
        func finding(_ code: Finding.Code, _ seen: String, _ change: String) -> Finding {
            Finding(
                .problem, code: code, seen: seen, risk: "Its vote does not count during that time.",
                change: change,
                costsVote: true)
        }
        let reason = notReady.reason
        return switch notReady.cause {
        case .loading:
            finding(
                .loading, "the server is not ready (\(reason))",
                "Wait. The server log shows the progress.")
        case .script:
            finding(
                .scriptRuns, "a script is blocking the server (\(reason))",
                "Wait until the script ends. If the script has written nothing yet, SCRIPT KILL or FUNCTION KILL "
                    + "ends the script. SLOWLOG GET shows the script afterwards.")
        case .other:
            finding(
                .notServing, "the server is currently unavailable (\(reason))",
                "Check which service listens on this address, and read its log.")
        }
    }
}
