import RedlockCore
import RedlockIO

extension NodeFindings {
    /// Only the disk keeps a crash from repeating a job, and without the quarantine from making two holders.
    package static func persistence(_ server: ServerReport, _ expected: Expectations) -> [Finding] {
        guard server.persistence.keepsLog != nil, !server.persistence.isDurable, server.notReady == nil else {
            return []
        }
        guard !expected.quarantines else {
            return [
                Finding(
                    .note, .forgetsRuns, seen: "{it is|they are} not known to keep every write through a crash",
                    risk:
                        "Locks are safe, but a job's record can be lost. A run that has succeeded can then run again.",
                    change:
                        "Make jobs idempotent, or set `appendonly yes`, `appendfsync always` and `no-appendfsync-on-rewrite no`, which slows all writes."
                )
            ]
        }
        return [
            Finding(
                .warning, .notDurable,
                seen: "{it is|they are} not known to keep every write, and the quarantine is off",
                risk:
                    "After a restart, {it grants|they grant} locks that other clients still hold, and a job that has succeeded can run again.",
                change:
                    "Leave the quarantine on. Or set `appendonly yes`, `appendfsync always` and `no-appendfsync-on-rewrite no`."
            )
        ]
    }

    /// What clients conclude from the node's record, and what they cannot see.
    package static func quarantine(_ server: ServerReport, _ expected: Expectations) -> [Finding] {
        // For a server that cannot be a node of a lock, another finding gives the reason.
        guard expected.quarantines, server.isReplica != true, server.mode != .sentinel else {
            return []
        }
        if let permission = server.missingPermission {
            return [
                Finding(
                    .problem, .unidentified, seen: "this user cannot detect {its|their} restarts and failovers",
                    risk: "Clients refuse {it|them}.", change: "Add \(permission) to the user's ACL.", costsVote: true)
            ]
        }
        var findings: [Finding] = []
        if let quarantine = server.quarantine, quarantine.reason != .recovering {
            let left = server.quarantineLeft.secondsText
            findings.append(
                Finding(
                    .note, .inQuarantine,
                    seen: quarantine.reason == .dataLoss(.firstUse)
                        ? "{it is new, or has|they are new, or have} restarted without data"
                        : "{it|they} may have lost locks in a failover, a restart or a restore",
                    risk: server.hasRecord
                        ? "New jobs wait for up to \(left). Holders keep their locks."
                        : "New jobs wait for up to \(left) after the first client has connected. The doctor does not start that time.",
                    change: "Nothing. The quarantine ends by itself."))
        }
        if let hidden = server.hidden {
            findings.append(
                Finding(
                    .warning, .unidentified,
                    seen: "{it does|they do} not show everything that the quarantine needs (\(hidden))",
                    risk:
                        "Without run_id and role, clients do not notice a failover or a restart that keeps the record and loses locks. "
                        + "Without TIME or the key \(NodeRecord.name), each process may wait for a whole quarantine.",
                    change: "Grant what is denied, and check --key-prefix. If a proxy answers, name the server itself.")
            )
        }
        return findings
    }

    /// Whether the server may evict locks, or run out of memory for them.
    package static func memory(_ server: ServerReport) -> [Finding] {
        let memory = server.memory
        var findings: [Finding] = []
        let limit = memory.limit ?? 0
        if let policy = memory.policy, policy != "noeviction" {
            let change: Wording =
                "Set `maxmemory-policy noeviction`: when memory is full, {it refuses|they refuse} new locks and {keeps|keep} old ones."
            findings.append(
                limit > 0
                    ? Finding(
                        .warning, .evicts,
                        seen: "{it evicts|they evict} keys when memory is full (\(policy), at \(limit.bytes))",
                        risk: "Locks may be deleted while they are held, and other clients can then acquire them.",
                        change: change)
                    : Finding(
                        .note, .wouldEvict, seen: "{its|their} eviction policy is \(policy), but maxmemory is not set",
                        risk: "If maxmemory is ever set, locks may be deleted while they are held.",
                        change: change))
        }
        if let evicted = memory.evictedKeys, evicted > 0 {
            findings.append(
                Finding(
                    .warning, .evicted,
                    seen:
                        "{it has|they have} evicted \(evicted == 1 ? "a key" : "\(evicted) keys") since the start, because "
                        + "memory was full",
                    risk: "Locks may have been among them.",
                    change: "Give {it|them} more memory, or use {it|them} only for the lock. Set `maxmemory-policy "
                        + "noeviction`."
                ))
        }
        if limit > 0, let used = memory.used, Double(used) >= Double(limit) * Expectations.memoryShare,
            server.refusal?.hasPrefix("OOM") != true
        {
            findings.append(
                Finding(
                    .warning, .memoryNearlyFull,
                    seen: "{it uses|they use} \((Double(used) / Double(limit)).percent) of {its|their} "
                        + "\(limit.bytes)",
                    risk:
                        "When memory is full, {it refuses|they refuse} locks (OOM) or {evicts|evict} keys, depending on the "
                        + "policy.",
                    change: "Raise `maxmemory`, or find out what uses the memory (redis-cli --bigkeys)."))
        }
        return findings
    }

    /// Whether the server accepts keys at all. For replicas and other kinds that refuse, their kind is reported
    /// instead.
    package static func writing(_ server: ServerReport) -> [Finding] {
        guard let refusal = server.refusal, server.mode != .sentinel,
            server.isReplica != true, server.notReady == nil
        else { return [] }
        let change: Wording =
            switch refusal.prefix(while: { $0 != " " }) {
            case "OOM": "Raise `maxmemory`, or find out what uses the memory (redis-cli --bigkeys)."
            case "MISCONF":
                "Check {its log and its disk|their logs and their disks}: a snapshot or the append-only file cannot be "
                    + "written. To switch snapshots off, set `save \"\"`."
            case "ASK":
                "Its hash slot is being moved, and holders can still renew. If the move was interrupted: redis-cli --cluster fix"
            case "NOREPLICAS": "Attach a replica, or lower `min-replicas-to-write`."
            default: "Check {its log|their logs}."
            }
        return [
            Finding(
                .problem, .refusesWrites, seen: "{it refuses|they refuse} to set a key (\(refusal))",
                risk:
                    "{Its vote does not count until it accepts|Their votes do not count until they accept} keys again.",
                change: change,
                costsVote: true)
        ]
    }
}
