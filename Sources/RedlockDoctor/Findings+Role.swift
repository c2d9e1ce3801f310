import RedlockCore
import RedlockRedis

extension NodeFindings {
    /// The kind of server. A lock needs a primary.
    package static func role(_ server: ServerReport, _ expected: Expectations) -> [Finding] {
        let clustered = server.cluster.flatMap { cluster($0) }.map { [$0] } ?? []
        switch server.mode {
        case .sentinel:
            return [
                Finding(
                    .problem, .sentinel, seen: "{it is a Sentinel, not a server|they are Sentinels, not servers}",
                    risk: "{It stores no keys, so its vote does|They store no keys, so their votes do} not count.",
                    change: "Give the {address of a Redis server|addresses of Redis servers} instead.",
                    costsVote: true)
            ]
        case .standalone, .cluster, nil: break
        }
        // Replicas in a cluster follow it in all that matters here.
        if server.lacksHashSlots { return clustered }
        if server.isReplica == true {
            return [
                Finding(
                    .problem, .replica, seen: "{it is a replica|they are replicas}",
                    risk: "{It refuses|They refuse} writes (READONLY).",
                    change: "Give the {address of the primary|addresses of the primaries}.", costsVote: true)
            ]
        }
        guard let replicas = server.replicas, replicas > 0 else { return clustered }
        let seen: Wording = "{it has|they have} \(replicas == 1 ? "a replica" : "\(replicas) replicas")"
        guard expected.quarantines else {
            return clustered + [
                Finding(
                    .warning, .hasReplicas, seen: seen,
                    risk: "With the quarantine off, a promoted replica grants locks that are still held.",
                    change: "Leave the quarantine on.")
            ]
        }
        guard !server.needsReplicas else { return clustered }
        return clustered + [
            Finding(
                .note, .hasReplicas, seen: seen,
                risk: "After a failover, clients with a stale DNS entry may go on locking on the old primary.",
                change:
                    "With two replicas or more, set `min-replicas-to-write 1`: a primary that has lost them stops granting."
            )
        ]
    }

    /// Cluster mode. A server that owns all hash slots is as good as one without it.
    private static func cluster(_ cluster: ServerReport.Cluster) -> Finding? {
        switch cluster {
        case .alone: nil
        case .lacksHashSlots(let slots):
            Finding(
                .problem, .cluster,
                seen:
                    "{it is|they are} in cluster mode, and {owns|own} \(slots) of \(ServerReport.Cluster.hashSlots) hash slots",
                risk: "{It refuses|They refuse} keys of the other hash slots (CLUSTERDOWN).",
                change:
                    "Give {it|each} all hash slots: redis-cli CLUSTER ADDSLOTSRANGE 0 16383. Or set `cluster-enabled no`.",
                costsVote: true)
        case .shared:
            Finding(
                .problem, .cluster, seen: "{it is a node|they are nodes} of a Redis Cluster",
                risk:
                    "{It refuses|They refuse} most keys (MOVED), and a promoted replica grants locks that "
                    + "are still held.",
                change:
                    "Use {a separate server|separate servers} with `cluster-enabled no`, or with all hash slots.",
                costsVote: true)
        case .unknown(let reason):
            Finding(
                .warning, .cluster,
                seen:
                    "{it is|they are} in cluster mode, and {does not say whether it owns|do not say whether they own} "
                    + "all hash slots (\(reason))",
                risk: "If {it does|they do} not, {it refuses|they refuse} most keys (MOVED).",
                change: "Grant +cluster|info to {its user|their users} (ACL SETUSER), and look again.")
        }
    }

    package static func version(_ server: ServerReport) -> [Finding] {
        guard let version = server.version, version.product == "Redis",
            version.numbers.lexicographicallyPrecedes(Expectations.oldestRedis)
        else { return [] }
        return [
            Finding(
                .warning, .oldVersion, seen: "{it is|they are} \(version.text)",
                risk:
                    "{It is|They are} older than the versions that the lock is tested with, and {has|have} no "
                    + "users with separate rights.",
                change: "Upgrade {it|them} to 7 or later, one node at a time.")
        ]
    }

    /// Whether the server is ready.
    package static func readiness(_ server: ServerReport) -> [Finding] { server.notReady.map { [finding($0)] } ?? [] }
}

extension NodeFindings {
    private static func finding(_ notReady: NodeFactsReader.NotReady) -> Finding {
        func finding(_ code: Finding.Code, _ seen: Wording, _ change: Wording) -> Finding {
            Finding(
                .problem, code, seen: seen, risk: "{Its vote does|Their votes do} not count during that time.",
                change: change,
                costsVote: true)
        }
        let reason = notReady.reason
        return switch notReady.cause {
        case .loading:
            finding(
                .loading, "{it is|they are} not ready (\(reason))",
                "Wait. {Its log shows|Their logs show} the progress.")
        case .script:
            finding(
                .scriptRuns, "a script blocks {it|them} (\(reason))",
                "Wait until the script ends. If the script has written nothing yet, SCRIPT KILL or FUNCTION KILL "
                    + "ends the script. SLOWLOG GET shows the script afterwards.")
        case .other:
            finding(
                .notServing, "{it does|they do} not serve at the moment (\(reason))",
                "Check what answers at {this address|these addresses}, and {its log|their logs}.")
        }
    }
}
