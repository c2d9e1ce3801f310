import RedlockCore

extension NodeFindings {
    /// The rights on the node that the user of the URL lacks.
    package static func rights(_ server: ServerReport, _ expected: Expectations) -> [Finding] {
        // A Sentinel lacks most commands. The finding about its kind covers that.
        guard server.mode != .sentinel else { return [] }
        var findings: [Finding] = []
        let missing = server.missingRights
        func refused(_ need: Right.Need) -> [Right] {
            missing.compactMap { right, verdict in
                if case .missing = verdict, right.need == need { right } else { nil }
            }
        }
        let needed = refused(.vote)
        if !needed.isEmpty {
            findings.append(
                Finding(
                    .problem, .rightsMissing, seen: "{its user|their users} may not \(uses(of: needed))",
                    risk: needed[0].loss,
                    change: grant(needed), costsVote: true))
        }
        for group in grouped(refused(.comfort)) {
            findings.append(
                Finding(
                    .warning, .rightsWanted,
                    seen: "{its user|their users} may not \(uses(of: group))",
                    risk: group[0].loss, change: grant(group)))
        }
        if missing.contains(where: { if case .otherNames = $0.verdict { true } else { false } }) {
            findings.append(otherNames(missing, expected))
        }
        return findings
    }

    private static func otherNames(
        _ missing: [(right: Right, verdict: RightVerdict)], _ expected: Expectations
    ) -> Finding {
        let isOfKeys = missing.contains { right, verdict in
            if case .otherNames = verdict { right.need == .vote } else { false }
        }
        let names = isOfKeys ? "the key '\(expected.key)'" : "the channel '\(Channel.prefix)\(expected.key)'"
        guard expected.knowsPrefix else {
            return Finding(
                .warning, .otherNames,
                seen: "{its user|their users} may not use \(names), a name that this check made up",
                risk: "This does not show whether {it|they} may use the names of your locks.",
                change: "Give the prefix of your locks' names: --key-prefix lock:")
        }
        return isOfKeys
            ? Finding(
                .problem, .otherNames, seen: "{its user|their users} may not use \(names)",
                risk: "{Its vote does|Their votes do} not count for locks with this prefix.",
                change: "Grant the keys, `~PREFIX*`, and their channels, `&redlock:PREFIX*`.", costsVote: true)
            : Finding(
                .warning, .otherNames, seen: "{its user|their users} may not use \(names)",
                risk: "A release does not wake waiting clients: they retry about once a second.",
                change: "Grant the channels: `&redlock:PREFIX*`.")
    }

    private static func uses(of rights: [Right]) -> String {
        rights.map { "\($0.use) (\($0.rule))" }.enumeration
    }

    private static func grant(_ rights: [Right]) -> Wording {
        "Grant \(rights.map(\.rule).joined(separator: " ")) to {its user|their users} (ACL SETUSER). "
            + "docs/operations.md has the whole rule."
    }

    /// The rights, grouped by the loss that their absence causes.
    private static func grouped(_ rights: [Right]) -> [[Right]] {
        var groups: [[Right]] = []
        for right in rights {
            if let index = groups.firstIndex(where: { $0[0].loss == right.loss }) {
                groups[index].append(right)
            } else {
                groups.append([right])
            }
        }
        return groups
    }
}
