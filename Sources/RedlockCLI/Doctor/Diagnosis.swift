import RedlockAdmin
import RedlockCore

/// The result of `redlock doctor`: the report on each node, the findings, and whether the nodes can make a quorum.
struct Diagnosis: Sendable {
    enum Verdict: String, Hashable, Sendable {
        case fine
        case unknown
        case warnings
        case noQuorum
    }

    var reports: [NodeReport]
    let keyPrefix: String?
    /// The findings about single nodes, in node order, followed by the findings about the nodes as a set.
    var findings: [Finding]
    /// The node indices of each node list. There is one list, or the old and the new list while nodes are being
    /// replaced.
    private let lists: [NodeSet]
    private let needed: Quorum
    /// The addresses of the nodes that can vote. If several addresses lead to one server, only the first is included.
    var voters: [String]

    /// Derives the findings from the nodes' reports, and determines which nodes can vote.
    ///
    /// - Parameter lists: The old and the new node list while nodes are being replaced. Empty at other times.
    init(_ reports: [NodeReport], _ expected: Expectations, lists: [NodeSet] = []) {
        self.reports = reports
        keyPrefix = expected.keyPrefix
        let all = NodeSet(first: reports.count)
        self.lists = lists.isEmpty ? [all] : lists
        needed = Quorum(nodes: reports.count, lists: self.lists)
        findings = reports.flatMap { NodeFindings.all($0, expected: expected) }
        if let own = SetFindings.ownClock(reports, majority: Rules.quorum(of: reports.count)) {
            // A majority of the nodes show the same clock offset, so blame the local clock instead of theirs.
            findings.removeAll { $0.code == .clockOff }
            findings.append(own)
        }
        let away = Set(findings.filter(\.costsVote).flatMap(\.nodes))
        let broken = Set(findings.filter { $0.costsVote && $0.code != .inQuarantine }.flatMap(\.nodes))
        let quarantined = all.filter { away.contains(reports[$0].node) && !broken.contains(reports[$0].node) }
        var counted: Set<String> = []
        // Give each server one vote. A node that reports no run_id is assumed to be a separate server.
        voters = reports.map { (node: $0.node, server: $0.server?.runID ?? $0.node) }
            .filter { !away.contains($0.node) && counted.insert($0.server).inserted }.map(\.node)
        findings += SetFindings.sameServer(reports)
        findings += SetFindings.quarantineLength(expected)
        for (list, name) in zip(self.lists, lists.isEmpty ? [""] : [" of the old list", " of the new list"]) {
            // Skip the "only one node" finding if that node is a Sentinel set or a cluster, which has its own failover.
            if list.count == 1, list.allSatisfy({ votingNodes.contains($0) && reports[$0].server?.topology != nil }) {
                continue
            }
            findings += SetFindings.quorum(
                nodes: list.count, voting: list.intersection(votingNodes).count,
                quarantined: list.intersection(quarantined).count, quorum: Rules.quorum(of: list.count), of: name)
        }
        findings += SetFindings.evenNumber(self.lists.last!.count)
        findings += SetFindings.sameHost(reports, quorum: needed)
    }

    private var votingNodes: NodeSet {
        NodeSet(first: reports.count).filter { votes(reports[$0].node) }
    }

    /// The minimum number of nodes that make a quorum.
    var quorum: Int { needed.least }

    var verdict: Verdict {
        if !needed.isMet(by: votingNodes) { return .noQuorum }
        let severities = Set(findings.map(\.severity)).subtracting([.note])
        if severities.isEmpty { return .fine }
        return severities == [.unknown] ? .unknown : .warnings
    }

    func votes(_ node: String) -> Bool { voters.contains(node) }
    var voting: Int { voters.count }

    /// The number of nodes that can fail without a loss of quorum, assuming that all nodes start out healthy.
    var tolerates: Int { needed.spare(among: NodeSet(first: reports.count)) }
    /// The number of currently voting nodes that can fail without a loss of quorum.
    var toleratesMore: Int { needed.spare(among: votingNodes) }

    /// A one-line summary: the number of nodes, the quorum, and the number of failures tolerated.
    var summary: String {
        let silent = reports.count - voting
        let set = lists.map { list in
            "\(list.count.counting("node")), quorum \(Rules.quorum(of: list.count))"
        }.joined(separator: " | ")
        guard verdict != .noQuorum else {
            let few = voting == 0 ? "none can vote" : "only \(voting) can vote"
            return "\(set): \(few), so nobody can acquire a lock"
        }
        // For a single node, omit the number of tolerated failures: it depends on the node's replicas.
        guard reports.count > 1 else { return set }
        let tolerates = "tolerates \(tolerates == 0 ? "no failure" : tolerates.counting("failure"))"
        guard silent > 0 else { return "\(set): \(tolerates)" }
        let more = toleratesMore == 0 ? "no more" : "\(toleratesMore) more"
        return "\(set): \(tolerates); \(silent) cannot vote now, so it tolerates \(more)"
    }
}
