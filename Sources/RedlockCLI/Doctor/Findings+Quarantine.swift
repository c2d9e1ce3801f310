import Redlock
import RedlockAdmin
import RedlockCore

extension NodeFindings {
    /// Reports a node that a newly connected client would quarantine because it may have lost data. Also reports a node
    /// that withholds the server info that clients need to detect data loss.
    static func quarantine(_ server: ServerReport, expected: Expectations) -> [Finding] {
        // Skip replicas and Sentinels: they cannot be nodes at all, and another finding reports that.
        guard expected.policy.quarantines, server.isReplica != true, server.mode != .sentinel else {
            return []
        }
        if let problem = server.identityProblem {
            return [
                Finding(
                    .problem, code: .unidentified, seen: "clients cannot detect restarts and failovers (\(problem))",
                    risk: "Clients will not use this node.",
                    change: "Allow INFO, or connect directly to the server if this is a proxy. "
                        + "To accept the risk of two holders instead, set --quarantine off in all clients.",
                    costsVote: true)
            ]
        }
        var findings: [Finding] = []
        if let quarantine = server.quarantine {
            let left = server.quarantineLeft.secondsText
            // A server that keeps evicting never has a valid marker for long, and its quarantine never ends.
            let hasBegun = server.hasMarker || quarantine.reason == .eviction
            findings.append(
                Finding(
                    .note, code: .inQuarantine, seen: quarantine.cause,
                    risk: hasBegun
                        ? "The node grants no new locks for \(left). Holders keep their locks."
                        : "The node grants no new locks for \(left) after the first client has connected. Running the doctor does not start the quarantine.",
                    change: server.hasMarker
                        ? "Nothing. The quarantine ends by itself, unless the server keeps evicting keys."
                        : "To begin the quarantine now, run `redlock init`.",
                    costsVote: hasBegun))
        }
        if let problem = server.clockProblem {
            findings.append(
                Finding(
                    .unknown, code: .unidentified,
                    seen: "the server hides information that the quarantine needs (\(problem))",
                    risk: "Each new process waits for a quarantine, and a flush may go unnoticed.",
                    change:
                        "Grant the missing permissions, and check --key-prefix. If this is a proxy, connect directly to the server."
                )
            )
        }
        return findings
    }

    /// Reports a `durable=true` that has no effect, and suggests the option where it would have one.
    static func durability(_ server: ServerReport, expected: Expectations) -> [Finding] {
        let length = expected.policy.quarantine
        guard expected.policy.quarantines, length.brief < length.full, server.notReady == nil, server.isReplica != true
        else { return [] }
        let risk = "After a restart, the node grants no new locks for \(length.full.secondsText)."
        switch server.durability {
        case .refuted(let reason) where server.isDeclaredDurable:
            return [
                Finding(
                    .warning, code: .notDurable, seen: "the URL has durable=true, but \(reason)", risk: risk,
                    change: "Change that on the server, or remove the option.")
            ]
        case .confirmed where !server.isDeclaredDurable:
            return [
                Finding(
                    .note, code: .couldBeDurable, seen: "the server keeps every write, but its URL does not say so",
                    risk: risk,
                    change: "Add ?durable=true in all clients to pause for only \(length.brief.secondsText), "
                        + "if nobody will put an older copy in its place or relax its persistence.")
            ]
        default: return []
        }
    }
}

extension SetFindings {
    /// Reports a quarantine that allows two holders, or that covers less than the TTL.
    static func quarantineLength(_ expected: Expectations) -> [Finding] {
        let policy = expected.policy
        let length = policy.quarantine.full.secondsText
        guard policy.quarantines, policy.quarantine.isSafe else {
            let holder = policy.quarantines ? "a holder that was paused or cut off" : "the holder"
            return [
                Finding(
                    policy.quarantines ? .warning : .note, code: .shortQuarantine,
                    seen: "the quarantine is \(policy.quarantines ? "only \(length)" : "off")",
                    risk:
                        "After a node has lost data, another client can acquire a lock while \(holder) is still working.",
                    change: "Use \(QuarantineLength.shortestSafe.secondsText) or more in all clients; "
                        + "see `redlock help quarantine`.")
            ]
        }
        guard expected.ttl > policy.reliance else { return [] }
        return [
            Finding(
                .note, code: .uncoveredTTL,
                seen: "the TTL of \(expected.ttl.secondsText) is longer than the quarantine of \(length) covers",
                risk:
                    "Work survives only an outage that ends within \(policy.reliance.secondsText) of its last renewal, "
                    + "though a crashed holder blocks others for the whole TTL.",
                change: "If work must survive longer outages, set --quarantine "
                    + "\(QuarantineLength.covering(expected.ttl).full.secondsRoundedUp)s in all clients.")
        ]
    }
}
