import RedlockAdmin
import RedlockCore
import RedlockIO

extension NodeFindings {
    /// Reports a server that can lose writes in a crash. A job may then run again. If the quarantine is off, a lock may
    /// also get two holders.
    static func persistence(_ server: ServerReport, expected: Expectations) -> [Finding] {
        guard server.mode != .sentinel, !server.persistence.isDurable, server.notReady == nil else {
            return []
        }
        let seen =
            server.persistence.keepsLog == false ? "the server has no AOF" : "durable persistence could not be verified"
        guard !expected.policy.quarantines else {
            return [
                Finding(
                    .note, code: .forgetsRuns, seen: seen,
                    risk:
                        "A crash can lose a job's record. A run that has succeeded can then run again.",
                    change:
                        "Make jobs idempotent, or set `appendonly yes`, `appendfsync always` and `no-appendfsync-on-rewrite no`, which slows all writes."
                )
            ]
        }
        return [
            Finding(
                .warning, code: .notDurable,
                seen: "\(seen), and the quarantine is off",
                risk:
                    "After a restart, the server can grant locks that other clients still hold, and a job that has succeeded can run again.",
                change:
                    "Leave the quarantine on. `redlock help quarantine` has safe ways to shorten it."
            )
        ]
    }

    /// Reports an eviction policy that may delete locks. A policy that cannot be read is reported too: managed services
    /// hide their memory settings, and most of them evict by default.
    private static func eviction(_ memory: ServerReport.Memory) -> Finding? {
        let risk = "After each eviction, the node grants no new locks for a quarantine. Job records can be evicted."
        let change =
            "Set `maxmemory-policy noeviction`. A full server then refuses all writes, so if it is also a cache, give the "
            + "locks their own server."
        switch (memory.policy, memory.limit) {
        case ("noeviction", _): return nil
        case (nil, _):
            return Finding(
                .unknown, code: .evictionUnknown, seen: "the eviction policy could not be read",
                risk: risk,
                change: "Check that your provider's eviction policy is set to `noeviction`.")
        case (let policy?, 0):
            return Finding(
                .note, code: .wouldEvict, seen: "the eviction policy is \(policy), but maxmemory is not set",
                risk: "If maxmemory is ever set, each eviction starts a quarantine.", change: change)
        case (let policy?, let limit):
            return Finding(
                .warning, code: .evicts,
                seen:
                    "the server evicts keys when memory is full (\(policy), at \(limit?.bytes ?? "an unknown limit"))",
                risk: risk,
                change: change)
        }
    }

    /// Reports a server that may evict locks or run out of memory.
    static func memory(_ server: ServerReport) -> [Finding] {
        guard server.mode != .sentinel, server.notReady == nil else { return [] }
        let memory = server.memory
        var findings = [eviction(memory)].compactMap { $0 }
        if let evicted = memory.evictedKeys, evicted > 0 {
            findings.append(
                Finding(
                    .warning, code: .evicted,
                    seen:
                        "the server has evicted \(evicted == 1 ? "a key" : "\(evicted) keys") since startup, because "
                        + "memory was full",
                    risk: "Locks may have been among them.",
                    change: "Give the server more memory, or use it only for locks. Set `maxmemory-policy "
                        + "noeviction`."
                ))
        }
        if let limit = memory.limit, limit > 0, let used = memory.used,
            Double(used) >= Double(limit) * Expectations.memoryShare, server.refusal?.hasPrefix("OOM") != true
        {
            findings.append(
                Finding(
                    .warning, code: .memoryNearlyFull,
                    seen: "the server uses \((Double(used) / Double(limit)).percent) of its "
                        + "\(limit.bytes)",
                    risk:
                        "When memory is full, the server refuses locks (OOM) or evicts keys, depending on the "
                        + "policy.",
                    change: "Raise `maxmemory`, or find out what is using the memory (redis-cli --bigkeys)."))
        }
        return findings
    }

    /// Reports a server that rejects writes. Replicas, Sentinels and servers that are not ready are skipped, because
    /// other findings cover them.
    static func writing(_ server: ServerReport) -> [Finding] {
        guard let refusal = server.refusal, server.mode != .sentinel,
            server.isReplica != true, server.notReady == nil
        else { return [] }
        let change =
            switch refusal.prefix(while: { $0 != " " }) {
            case "OOM": "Raise `maxmemory`, or find out what is using the memory (redis-cli --bigkeys)."
            case "MISCONF":
                "Check the server's log and disk: a snapshot or the append-only file cannot be "
                    + "written. To switch snapshots off, set `save \"\"`."
            case "ASK":
                "The hash slot is being moved; holders can still renew. If the move was interrupted: redis-cli --cluster fix"
            case "NOREPLICAS": "Attach a replica, or lower `min-replicas-to-write`."
            default: "Check the server log."
            }
        return [
            Finding(
                .problem, code: .refusesWrites, seen: "the server rejects writes (\(refusal))",
                risk:
                    "Its vote does not count until it accepts writes again.",
                change: change,
                costsVote: true)
        ]
    }
}
