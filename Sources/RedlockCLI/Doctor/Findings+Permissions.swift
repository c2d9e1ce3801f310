import RedlockAdmin
import RedlockCommandSupport
import RedlockCore

extension NodeFindings {
    /// Reports the permissions that the URL's user lacks on the node.
    static func permissions(_ server: ServerReport, expected: Expectations) -> [Finding] {
        // Skip a Sentinel: it lacks most commands, and another finding already reports that the node is a Sentinel.
        guard server.mode != .sentinel else { return [] }
        var findings: [Finding] = []
        let missing = server.missingPermissions
        let denied = missing.filter { $0.verdict == .missing }.map { $0.permission }
        func refused(_ need: Permission.Need) -> [Permission] { denied.filter { $0.need == need } }
        let needed = refused(.vote)
        if !needed.isEmpty {
            findings.append(
                Finding(
                    .problem, code: .permissionsMissing, seen: "this user is not allowed to \(uses(of: needed))",
                    risk: needed[0].loss,
                    change: grant(needed), costsVote: true))
        }
        for (loss, group) in (refused(.feature) + refused(.optional)).grouped(by: \.loss) {
            findings.append(
                Finding(
                    group[0].need == .optional ? .note : .warning, code: .permissionsWanted,
                    seen: "this user is not allowed to \(uses(of: group))",
                    risk: loss, change: grant(group)))
        }
        findings += missing.filter { $0.verdict == .disabled }.map { disabled($0.permission) }
        let restricted = missing.filter { $0.verdict == .otherNames }
        if !restricted.isEmpty {
            findings.append(otherNames(restricted.map { $0.permission }, expected: expected))
        }
        return findings
    }

    private static func disabled(_ permission: Permission) -> Finding {
        let command = permission.trial[0]
        let isNeeded = permission.need == .vote
        return Finding(
            isNeeded ? .problem : permission.need == .feature ? .warning : .note,
            code: isNeeded ? .permissionsMissing : .permissionsWanted,
            seen: "the server has no \(command), which clients use to \(permission.use)",
            risk: isNeeded ? "The node cannot vote." : permission.loss,
            change:
                "Remove `rename-command \(command)` from redis.conf, or use a server or proxy that has the command.",
            costsVote: isNeeded)
    }

    /// Reports a node that grants plain locks, but rejects the extra keys that fencing tokens need. Only the errors
    /// CROSSSLOT and NOPERM are reported here.
    static func fencing(_ server: ServerReport) -> [Finding] {
        guard let error = server.fencingError,
            !server.missingPermissions.contains(where: { $0.permission.need == .vote })
        else { return [] }
        func finding(_ severity: Finding.Severity, change: String) -> Finding {
            Finding(
                severity, code: .noFencing, seen: "the server refuses the keys of a fenced lock (\(error))",
                risk: "Fenced locks fail, and the library's `lead` never leads.", change: change)
        }
        if error.hasPrefix("CROSSSLOT") {
            let cure =
                "The server shards its keys. Give all clients a key prefix with a hash tag: --key-prefix '{app}:'"
            return [finding(.warning, change: cure)]
        }
        // Report NOPERM with a low severity, because an ACL may exclude the fencing keys on purpose.
        let cure = "If you use these, grant access to the keys `~{PREFIX*` and `~*\(Command.lowWaterMarkKey)`."
        return error.hasPrefix("NOPERM") ? [finding(.note, change: cure)] : []
    }

    /// Reports commands that the user may run, but not on the tested key or channel.
    private static func otherNames(_ restricted: [Permission], expected: Expectations) -> Finding {
        guard restricted.contains(where: { $0.need == .vote }) else {
            let change =
                expected.keyPrefix != nil
                ? "Grant access to the channels: `&redlock:PREFIX*`."
                : "Grant access to the channels: `&redlock:*`. If your clients have a key prefix, pass it with --key-prefix."
            return Finding(
                .warning, code: .otherNames,
                seen: "this user is not allowed to use the channel '\(Channel.prefix)\(expected.key)'",
                risk: Permission.unorderedWaiters, change: change)
        }
        let seen = "this user is not allowed to use the key '\(expected.key)'"
        guard expected.keyPrefix != nil else {
            return Finding(
                .unknown, code: .otherNames, seen: "\(seen), a test name chosen by the doctor",
                risk: "Access to your own lock names was not checked.",
                change: "Specify the prefix of your lock names: --key-prefix lock:")
        }
        return Finding(
            .problem, code: .otherNames, seen: seen, risk: "Its vote does not count for locks with this prefix.",
            change: "Grant access to the keys (`~PREFIX*`) and channels (`&redlock:PREFIX*`).", costsVote: true)
    }

    private static func uses(of permissions: [Permission]) -> String {
        permissions.map { "\($0.use) (\($0.rule))" }.enumeration
    }

    private static func grant(_ permissions: [Permission]) -> String {
        "Grant \(permissions.map(\.rule).joined(separator: " ")) to this user (ACL SETUSER). "
            + "See docs/operations/checklist.md for the full ACL rule."
    }
}
