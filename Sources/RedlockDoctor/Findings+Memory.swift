import NodeLinks
import RedlockCore

extension NodeFindings {
    /// Whether the locks that the node granted survive a crash of the node.
    package static func persistence(_ server: ServerReport, _ expected: Expectations) -> [Finding] {
        let persistence = server.persistence
        let ttl = expected.longestTTL.text
        let risk: Wording =
            "After a restart, {it|they} may have lost locks, so {it is|they are} barred from voting for \(ttl), the "
            + "longest ttl. If a majority restarts, nobody can acquire a lock for that long."
        func warning(_ code: Finding.Code, _ seen: Wording, _ change: Wording) -> [Finding] {
            [Finding(.warning, code, seen: seen, risk: risk, change: change)]
        }
        guard let keepsLog = persistence.keepsLog, server.notReady == nil else { return [] }
        if !keepsLog {
            return warning(
                .noLog, "{it has|they have} no append-only file",
                "Set `appendonly yes` and `appendfsync always`.")
        }
        if persistence.lastWriteFailed {
            return warning(
                .logFailed, "{it could not write its append-only file|they could not write their append-only files}",
                "Check {its disk|their disks}: full, read-only or broken?")
        }
        switch persistence.fsync {
        case nil:
            // If the right is missing, another finding reports that.
            guard server.unverified != nil, !server.missingRights.contains(where: { $0.right.rule == "+config|get" })
            else { return [] }
            return warning(
                .fsyncUnknown,
                "{it does not report how often it syncs its|they do not report how often they sync their} append-only file",
                "Make {it|them} answer CONFIG GET *appendfsync*.")
        case "always" where persistence.pausesOnRewrite:
            return warning(
                .fsyncPaused,
                "{it does not sync while it rewrites its|they do not sync while they rewrite their} append-only file",
                "Set `no-appendfsync-on-rewrite no`.")
        case "always": return []
        case "everysec":
            return warning(
                .fsyncNotAlways,
                "{it syncs its|they sync their} append-only file every second: a power failure loses the last second",
                "Set `appendfsync always`.")
        case .some(let policy):
            return warning(
                .fsyncNotAlways,
                "{it leaves|they leave} syncing to the operating system (appendfsync \(policy))",
                "Set `appendfsync always`.")
        }
    }

    package static func quarantine(_ server: ServerReport) -> [Finding] {
        // For a server that cannot be a node of a lock, another finding gives the reason.
        guard let quarantine = server.quarantine, server.isReplica != true, !server.lacksHashSlots,
            server.mode != .sentinel
        else { return [] }
        let left = server.quarantineLeft.secondsText
        switch quarantine.reason {
        case .started:
            // How the server keeps its writes now does not show how it kept them before its start.
            let sooner: Wording =
                server.isDurable && !server.isDataOld
                ? "Clients with `--trust-durable` do not wait: they assume that {it has|they have} always kept every write."
                : "The wait is shorter if all clients use a lower `--max-ttl`."
            return [
                Finding(
                    .problem, .inQuarantine,
                    seen: "{it was|they were} started recently and may have lost locks",
                    risk: "Clients that did not know {it|them} before bar {it|them} from voting for another \(left).",
                    change: "Wait, and do not restart another node until then. " + sooner, costsVote: true)
            ]
        case .replaced where server.store != .redis:
            return [
                Finding(
                    .problem, .promoted,
                    seen:
                        "{it has|they have} recently taken over the data of another server, and may not know all locks",
                    risk: "Clients bar {it|them} from voting for another \(left).", change: "Wait.", costsVote: true)
            ]
        case .replaced:
            return [
                Finding(
                    .problem, .promoted,
                    seen:
                        "{it has been a replica|they have been replicas} since {its|their} start and may not know all locks",
                    risk: "A client that connects now bars {it|them} from voting for \(left).",
                    change:
                        "Restart {it|them}, so that {its|their} uptime counts. A node of a lock must have no replicas.",
                    costsVote: true)
            ]
        case .clockSetBack:
            return [
                Finding(
                    .problem, .inQuarantine,
                    seen: "{its clock was|their clocks were} set back after the start, so locks may have ended early",
                    risk: "A client that connects now bars {it|them} from voting for \(left).",
                    change:
                        "Synchronize the {clock|clocks} with a time server, then restart {it|them}.",
                    costsVote: true)
            ]
        // These reasons have findings of their own, or cannot be seen by a single examination.
        case .malformed, .unknown, .clockJumped, .keyGone:
            return []
        }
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
        guard let refusal = server.refusal, !server.lacksHashSlots, server.mode != .sentinel,
            server.isReplica != true, server.notReady == nil
        else { return [] }
        let change: Wording =
            switch refusal.prefix(while: { $0 != " " }) {
            case "OOM": "Raise `maxmemory`, or find out what uses the memory (redis-cli --bigkeys)."
            case "MISCONF":
                "Check {its log and its disk|their logs and their disks}: a snapshot or the append-only file cannot be "
                    + "written. To switch snapshots off, set `save \"\"`."
            case "NOREPLICAS": "Set `min-replicas-to-write 0`: a node of a lock must have no replicas."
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
