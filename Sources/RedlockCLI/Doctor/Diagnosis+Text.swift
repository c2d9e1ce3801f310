import Redlock
import RedlockAdmin
import RedlockCommandSupport
import RedlockCore
import RedlockIO
import RedlockRedis

// The text output of `redlock doctor`: a table of the nodes, the findings, and a summary line.

extension Diagnosis {
    var text: String {
        let sections = Finding.Severity.allCases.compactMap { section($0) }
        let style: Console.Style = verdict == .fine ? .good : verdict == .noQuorum ? .bad : .warning
        let verdict = "\(Console.styled("\(self.verdict.rawValue.inWords):", style: style)) \(summary)."
        let prefix = keyPrefix.map { "key prefix: '\($0)'" } ?? "no key prefix"
        return ([table] + securityTable + [prefix] + sections + [verdict]).joined(separator: "\n\n")
    }

    private var table: String {
        let header = [
            "node", "state", "round trip", "server", "role", "up", "on disk", "memory", "clock", "permissions", "loop",
        ]
        let rows = Columns.padded([header] + reports.map { [$0.node, state($0.node)] + $0.cells }, left: header.count)
        let lines = zip(reports, rows.dropFirst()).map { report, row in
            var row = row
            row[1] = Console.styled(row[1], style: votes(report.node) ? .good : .bad)
            return Columns.line(of: row)
        }
        return ([Console.styled(Columns.line(of: rows[0]), style: .strong)] + lines).joined(separator: "\n")
    }

    /// A table of the TLS connections; empty if no node uses TLS.
    private var securityTable: [String] {
        let rows = reports.compactMap { report in
            report.server?.security.map { security in
                [
                    report.node, security.peer.version, security.peer.cipher, security.peer.names ?? "-",
                    security.firstToExpire?.left.text ?? "-",
                    security.peer.chain.map(\.subject).joined(separator: " < "),
                ]
            }
        }
        guard !rows.isEmpty else { return [] }
        let header = ["node", "TLS", "cipher", "certificate for", "expires in", "signed by"]
        return [Columns.table(header: header, rows: rows)]
    }

    /// Returns the text of the "state" column: "votes", or a short reason why the node cannot vote.
    private func state(_ node: String) -> String {
        if votes(node) { return "votes" }
        guard let finding = findings.first(where: { $0.costsVote && $0.nodes.contains(node) }) else {
            return Finding.Code.sameServer.label
        }
        return finding.code.label
    }
}

// MARK: - The table

extension NodeReport {
    fileprivate var cells: [String] {
        guard let server else { return [String](repeating: "-", count: 9) }
        let cells = [
            server.roundTrip.median.text, server.version?.text, server.roleText,
            server.uptime.map { $0 < .seconds(120) ? $0.secondsText : $0.text },
            server.persistence.text, server.memory.text, server.clock?.text, server.permissionsText,
            server.loop.map { ($0.isRecent ? "" : "~") + $0.share.percent },
        ]
        // Most of these values are not queried on SQL and etcd nodes, so show "-" there instead of "unknown".
        return cells.map { $0 ?? (server.store == .redis ? "unknown" : "-") }
    }
}

extension ServerReport {
    fileprivate var roleText: String? {
        if let mode, mode != .standalone { return mode.rawValue }
        return isReplica.map { $0 ? "replica" : "primary" }
    }

    fileprivate var permissionsText: String? {
        guard !permissions.isEmpty else { return nil }
        let missing = missingPermissions
        return missing.isEmpty
            ? "all" : missing.count == 1 ? "no \(missing[0].permission.rule)" : "\(missing.count) missing"
    }
}

extension ServerReport.Persistence {
    fileprivate var text: String? {
        keepsLog.map { $0 ? fsync ?? "AOF" : "no AOF" }
    }
}

extension ServerReport.Memory {
    fileprivate var text: String? {
        guard let policy, let limit, limit > 0, let used else { return policy }
        return "\(policy), \((Double(used) / Double(limit)).percent)"
    }
}

extension ServerReport.ClockOffset {
    fileprivate var text: String { "\(offset.count < 1_000 ? "" : "+")\(offset.text) ± \(uncertainty.text)" }
}

extension Finding.Code {
    /// The short label for this finding in the table's "state" column.
    fileprivate var label: String {
        switch self {
        case .signIn: "auth failed"
        case .database: "no database"
        case .notRedis: "not Redis"
        case .otherNames: "keys denied"
        case .slowForTimeout: "too slow"
        default: rawValue.inWords
        }
    }
}

// MARK: - The findings

extension Diagnosis {
    private static let columns = 100

    private func section(_ severity: Finding.Severity) -> String? {
        let findings = merged(findings.filter { $0.severity == severity })
        guard !findings.isEmpty else { return nil }
        let style: Console.Style = severity == .problem ? .bad : severity == .warning ? .warning : .strong
        let title = Console.styled("\(severity.rawValue)s".capitalizedFirst, style: style)
        return ([title] + findings.map(text)).joined(separator: "\n")
    }

    /// Merges identical findings for different nodes into one finding that lists all of those nodes.
    private func merged(_ findings: [Finding]) -> [Finding] {
        func withoutNodes(_ finding: Finding) -> Finding {
            var finding = finding
            finding.nodes = []
            return finding
        }
        return findings.grouped(by: withoutNodes).map { group in
            var finding = group.key
            finding.nodes = group.members.flatMap(\.nodes)
            return finding
        }
    }

    private func text(_ finding: Finding) -> String {
        let isEach = finding.nodes.count > 1 && finding.code != .sameServer
        let isAll = isEach && finding.nodes.count == reports.count
        let place = (isEach ? "each of " : "") + (isAll ? "the \(reports.count) nodes" : finding.nodes.enumeration)
        let seen = place.isEmpty ? finding.seen.capitalizedFirst : "\(place): \(finding.seen)"
        return Self.indented("\(seen). \(finding.risk)", first: "  ") + "\n"
            + Self.indented(finding.change, first: "    -> ")
    }

    private static func indented(_ text: String, first: String) -> String {
        let margin = String(repeating: " ", count: first.count)
        // Wrap only the first line. The other lines are commands for the user to copy, and must stay unchanged.
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
        return first
            + (Page.wrapped(lines[0], columns: columns - first.count) + lines.dropFirst()).joined(
                separator: "\n\(margin)")
    }
}
