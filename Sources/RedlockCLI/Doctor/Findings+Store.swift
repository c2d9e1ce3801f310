import RedlockAdmin
import RedlockCore

extension NodeFindings {
    /// The findings about a SQL or etcd node.
    static func store(_ server: ServerReport, expected: Expectations) -> [Finding] {
        var findings: [Finding] = []
        if server.isReplica == true {
            findings.append(
                Finding(
                    .problem, code: .replica, seen: "the server is a replica",
                    risk: "It is read-only, so its vote does not count.",
                    change: "Connect to the primary instead.",
                    costsVote: true))
        }
        findings += server.remarks.map {
            Finding(
                $0.costsVote ? .problem : .warning, code: .storeRemark, seen: $0.seen, risk: $0.risk, change: $0.change,
                costsVote: $0.costsVote)
        }
        return findings + failovers(server) + quarantine(server, expected: expected) + speed(server, expected: expected)
            + clock(server)
    }
}
