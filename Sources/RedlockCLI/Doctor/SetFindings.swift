import RedlockAdmin
import RedlockCommandSupport
import RedlockCore
import RedlockIO

/// The findings about the nodes as a set.
enum SetFindings {
    /// Reports nodes that have different addresses but are the same server, such as two databases of one Redis. These
    /// nodes fail together, so the doctor counts them as one vote.
    static func sameServer(_ reports: [NodeReport]) -> [Finding] {
        groups(reports) { $0.server?.runID }.map { runID, nodes in
            let isRedis = reports.contains { $0.server?.runID == runID && $0.server?.store == .redis }
            let seen =
                isRedis ? "the same server (run_id \(runID.prefix(8))…)" : "one server, or members of one cluster"
            return Finding(
                .problem, code: .sameServer, seen: "these nodes are \(seen)",
                risk:
                    "A single failure costs \(nodes.count) votes at once. If the nodes share a database, only one can grant a given lock.",
                change: "Use a separate server for each node, each on its own machine.", nodes: nodes)
        }
    }

    /// Reports nodes that share a host, if the remaining nodes could not make a quorum without that host.
    static func sameHost(_ reports: [NodeReport], quorum: Quorum) -> [Finding] {
        func isNeeded(_ host: String) -> Bool {
            let others = NodeSet(first: reports.count).filter { reports[$0].host != host }
            return !quorum.isMet(by: others)
        }
        return groups(reports, by: \.host).filter { isNeeded($0.key) }.map { host, nodes in
            let all = nodes.count == reports.count ? "all" : "\(nodes.count) of \(reports.count)"
            return Finding(
                .note, code: .sameHost, seen: "\(all) nodes are on one host (\(host))",
                risk: "If the host fails, nobody can acquire a lock.",
                change: "Fine for testing. In production, use machines that fail independently.")
        }
    }

    static func evenNumber(_ count: Int) -> [Finding] {
        guard count.isMultiple(of: 2) else { return [] }
        return [
            Finding(
                .note, code: .evenNumber, seen: "the number of nodes is even (\(count))",
                risk: "\(count) nodes tolerate no more failures than \(count - 1).",
                change: "Add or remove a node: docs/operations/maintenance.md#changing-the-list-of-nodes")
        ]
    }

    /// Reports that the voting nodes do not make a quorum, or that one more node failure would break the quorum.
    ///
    /// - Parameters:
    ///   - quarantined: The number of nodes that will vote once their quarantine has ended.
    ///   - list: A phrase for the message, such as " of the old list"; empty if there is only one node list.
    static func quorum(nodes: Int, voting: Int, quarantined: Int, quorum: Int, of list: String) -> [Finding] {
        let wait = "Wait until the quarantine ends."
        if voting < quorum, voting + quarantined >= quorum {
            return [
                Finding(
                    .problem, code: .noQuorum,
                    seen: nodes == 1
                        ? "the only node\(list) is in quarantine"
                        : "only \(voting) of \(nodes) nodes\(list) can vote, with \(quarantined) in quarantine; a quorum is \(quorum)",
                    risk: "Nobody can acquire a lock. Holders keep theirs.", change: wait)
            ]
        }
        if voting < quorum {
            return [
                Finding(
                    .problem, code: .noQuorum,
                    seen: nodes == 1
                        ? "the only node\(list) is unusable"
                        : "\(voting == 0 ? "none" : "only \(voting)") of \(nodes) nodes\(list) can vote; a quorum is \(quorum)",
                    risk: "Nobody can acquire a lock, and holders may lose theirs.",
                    change: nodes == 1 ? "Fix the problem above." : "Fix the problems above.")
            ]
        }
        guard voting == quorum else { return [] }
        guard nodes > 1 else {
            return [
                Finding(
                    .note, code: .noSpare, seen: "there is only one node\(list)",
                    risk:
                        "While it is down, nobody can acquire a lock. With the default TTL and quarantine, holders survive an outage of about 20 s.",
                    change: "For higher availability, use three or five nodes.")
            ]
        }
        let down = nodes - voting
        return [
            Finding(
                .warning, code: .noSpare,
                seen: down > 0 ? "\(down) of \(nodes) nodes\(list) cannot vote" : "both nodes\(list) are needed",
                risk: "The next failure stops all locks.",
                change: down == 0
                    ? "For higher availability, use three or five nodes."
                    : down == quarantined ? wait : "Fix the problems above.")
        ]
    }

    /// Reports that this machine's clock is wrong, if a majority of the nodes show the same offset from it.
    static func ownClock(_ reports: [NodeReport], majority: Int) -> Finding? {
        let offsets = reports.compactMap { $0.server?.clock }
        let off = offsets.filter { $0.atLeast > Expectations.clockOffset }
        guard reports.count > 1, off.count >= majority else { return nil }
        let sorted = off.map(\.offset).sorted()
        let median = sorted[sorted.count / 2]
        let agree = off.filter {
            Nanoseconds(abs(($0.offset - median).count)) - $0.uncertainty <= Expectations.clockOffset
        }
        guard agree.count >= majority else { return nil }
        return Finding(
            .warning, code: .ownClockOff,
            seen: "this machine's clock is \(Nanoseconds(abs(median.count)).text) "
                + "\(median < .zero ? "ahead of" : "behind") the clocks of \(agree.count) nodes",
            risk: "Locks do not depend on this clock, but fencing counters start from it, and logs cannot be compared.",
            change: "Synchronize the clock with NTP.")
    }

    /// Groups the nodes by a key, in node order, and returns the groups that have more than one node.
    private static func groups(
        _ reports: [NodeReport], by key: (NodeReport) -> String?
    ) -> [(key: String, nodes: [String])] {
        reports.grouped(by: key).compactMap { value, members in
            guard let value, members.count > 1 else { return nil }
            return (key: value, nodes: members.map(\.node))
        }
    }
}
