package import RedlockCore

/// The result of an examination of a set of nodes, and what it means for the lock.
package struct Diagnosis: Sendable {
    package enum Verdict: String, Hashable, Sendable {
        case fine
        case unknown
        case warnings
        case noQuorum
    }

    package var reports: [NodeReport]
    /// The findings about nodes in the order of the list, then those about the set.
    package var findings: [Finding]
    /// The places of the nodes of each list: one list, or, while it changes, the old and the new one.
    private let lists: [NodeSet]
    private let needed: Quorum
    /// The nodes that vote. If several names lead to one server, only the first is here.
    package var voters: [String]

    /// - Parameter lists: See ``Quorum/init(nodes:lists:)``.
    package init(_ reports: [NodeReport], _ expected: Expectations, lists: [NodeSet] = []) {
        self.reports = reports
        let all = NodeSet(first: reports.count)
        self.lists = lists.isEmpty ? [all] : lists
        needed = Quorum(nodes: reports.count, lists: self.lists)
        findings = reports.flatMap { NodeFindings.all($0, expected: expected) }
        if let own = SetFindings.ownClock(reports, majority: Rules.quorum(of: reports.count)) {
            // Only this machine's clock is off, not the clocks of all nodes.
            findings.removeAll { $0.code == .clockOff }
            findings.append(own)
        }
        let away = Set(findings.filter(\.costsVote).flatMap(\.nodes))
        if !away.isEmpty {
            findings += SetFindings.recovering(reports.filter { !away.contains($0.node) }, expected: expected)
        }
        var counted: Set<String> = []
        // A server that does not report its run_id counts as a server of its own.
        voters = reports.map { (node: $0.node, server: $0.server?.runID ?? $0.node) }
            .filter { !away.contains($0.node) && counted.insert($0.server).inserted }.map(\.node)
        findings += SetFindings.sameServer(reports)
        findings += SetFindings.shortQuarantine(expected)
        for (list, name) in zip(self.lists, lists.isEmpty ? [""] : [" of the old list", " of the new list"]) {
            // Sentinels and clusters have their own spare servers.
            if list.count == 1, list.allSatisfy({ votingNodes.contains($0) && reports[$0].server?.topology != nil }) {
                continue
            }
            findings += SetFindings.quorum(
                nodes: list.count, voting: list.intersection(votingNodes).count, quorum: Rules.quorum(of: list.count),
                of: name)
        }
        findings += SetFindings.evenNumber(self.lists.last!.count)
        findings += SetFindings.sameHost(reports, quorum: needed)
    }

    private var votingNodes: NodeSet {
        reports.indices.reduce(into: NodeSet()) { if votes(reports[$1].node) { $0.insert($1) } }
    }

    /// The least number of nodes that make a quorum.
    package var quorum: Int { needed.least }

    package var verdict: Verdict {
        if !needed.isMet(by: votingNodes) { return .noQuorum }
        let severities = Set(findings.map(\.severity)).subtracting([.note])
        if severities.isEmpty { return .fine }
        return severities == [.unknown] ? .unknown : .warnings
    }

    package func votes(_ node: String) -> Bool { voters.contains(node) }
    package var voting: Int { voters.count }

    /// The number of nodes that may fail if all nodes are well.
    package var tolerates: Int { needed.spare(among: NodeSet(first: reports.count)) }
    /// The number of nodes that may fail now.
    package var toleratesMore: Int { needed.spare(among: votingNodes) }

    /// The verdict on the set in one line.
    package var summary: String {
        let silent = reports.count - voting
        let set = lists.map { list in
            "\(list.count == 1 ? "1 node" : "\(list.count) nodes"), quorum \(Rules.quorum(of: list.count))"
        }.joined(separator: " | ")
        guard verdict != .noQuorum else {
            let few = voting == 0 ? "none can vote" : "only \(voting) can vote"
            return "\(set): \(few), so nobody can acquire a lock"
        }
        // Its replicas decide what a single node tolerates.
        guard reports.count > 1 else { return set }
        let tolerates =
            "tolerates \(tolerates == 0 ? "no failure" : tolerates == 1 ? "1 failure" : "\(tolerates) failures")"
        guard silent > 0 else { return "\(set): \(tolerates)" }
        let more = toleratesMore == 0 ? "no more" : "\(toleratesMore) more"
        return "\(set): \(tolerates); \(silent) cannot vote now, so it tolerates \(more)"
    }
}

extension Diagnosis.Verdict {
    package var text: String { self == .noQuorum ? "no quorum" : rawValue }
}
