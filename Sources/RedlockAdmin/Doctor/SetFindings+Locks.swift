import RedlockCore
import RedlockPlatform

// Findings about the named resources: keys that keep clients from the lock, and when to take a lock away.

extension SetFindings {
    /// - Parameter lists: See ``Parameters/lists``.
    static func locks(_ reports: [NodeReport], expected: Expectations, lists: [NodeSet]) -> [Finding] {
        expected.resources.enumerated().compactMap { index, resource in
            let keys = reports.map { report -> KeyReport? in
                guard let locks = report.server?.locks, locks.indices.contains(index) else { return nil }
                return locks[index]
            }
            let report = LockReport(keys, lists: lists)
            return finding(resource, report: report, on: report.nodes.map { reports[$0].node })
        }
    }

    private static func finding(_ key: [UInt8], report: LockReport, on nodes: [String]) -> Finding? {
        guard report.state != .reserved else {
            return Finding(
                .note, code: .lockHeld,
                seen:
                    "nobody holds '\(key.printable)'; it is reserved for \(report.waiters.first?.label.printable ?? "a waiter")",
                risk: "Others get it after that client, which may be waiting for another name too.", change: "Wait.")
        }
        guard let value = report.value else { return nil }
        let resource = key.printable
        let holder = holder(value, report: report)
        let ending = ending(value, key: key)
        guard report.remaining < .forever else {
            return Finding(
                .problem, code: .lockNeverEnds, seen: "the key of '\(resource)' has no expiry; it belongs to \(holder)",
                risk: "This lock is never granted there.",
                change: "If the key is application data, use --key-prefix. If it is a stale lock, \(ending)",
                nodes: nodes)
        }
        let time = report.remaining.secondsText
        switch report.state {
        case .held:
            return Finding(
                .note, code: .lockHeld,
                seen: "'\(resource)' is held by \(holder), for another \(time) unless it is renewed",
                risk: "Others wait until it is released, or until its holder dies and this time is over.",
                change: "Only if the holder hangs, and nobody can stop it, \(ending)")
        case .split:
            return Finding(
                .warning, code: .lockSplit,
                seen:
                    "nobody holds '\(resource)', and nobody can acquire it for \(time): several attempts share the nodes",
                risk: "Clients wait although the lock is free.",
                change: "Wait. If it is urgent, and \(holder) has died, \(ending)"
            )
        case .free, .leftover, .reserved, .unclear: return nil
        }
    }

    /// The holder in words.
    private static func holder(_ value: StoredValue, report: LockReport) -> String {
        guard let (ownerID, label) = value.owner else { return "another program" }
        let name =
            label.isEmpty ? "a client without a name (owner ID \(ownerID.description.prefix(12)))" : label.printable
        guard case .sharedHolders(let want, _) = report.key, report.holderCount > 1 else { return name }
        return "\(want.holders(report.holderCount)), among them \(name)"
    }

    /// How to take the lock away. The command has a line of its own.
    private static func ending(_ value: StoredValue, key: [UInt8]) -> String {
        guard let ownerID = value.owner?.ownerID else {
            return "run on each of its nodes:\nredis-cli DEL \(key.shellWord)"
        }
        let name = (key.first == UInt8(ascii: "-") ? "-- " : "") + key.shellWord
        return
            "read in docs/operations/runbook.md what this breaks, and run:\nredlock break --owner \(ownerID.description.prefix(12)) \(name)"
    }
}
