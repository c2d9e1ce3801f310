internal import NodeModel
import RedlockCore

// What a node says about itself, true or not.

extension Cluster {
    /// Answers a look, which has no key and does not change the node.
    mutating func look(at node: Int, at time: Int64) -> Answer {
        guard let error = nodes[node].stored.errors.last else { return .identity(greeting(of: node, at: time)) }
        return error.hasPrefix("NOPERM") || error.hasPrefix("NOAUTH") ? .identity(.unknown(error)) : .error(error)
    }

    private func facts(of node: Int, at time: Int64) -> NodeFacts {
        let run = runID(of: node)
        var facts = NodeFacts(
            runID: run, uptime: nodes[node].uptime(at: time),
            durability: nodes[node].keepsEveryWrite(at: time) ? .everyWrite : .no,
            isReplica: nodes[node].stored.isReplica,
            lineage: nodes[node].wasPromoted
                ? NodeFacts.Lineage(present: run + " promoted", beforePromotion: run)
                : NodeFacts.Lineage(present: run))
        // Only its data shows that a database was promoted.
        if nodes[node].store != .redis { (facts.lineage, facts.provenance) = (nil, nodes[node].provenance(at: time)) }
        return facts
    }

    mutating func greeting(of node: Int, at time: Int64) -> Greeting {
        if nodes[node].silences > 0 { return .unknown("INFO: NOPERM") }
        var facts = facts(of: node, at: time)
        guard let (defect, amount) = nodes[node].greetingDefects.last else { return .server(facts) }
        nodes[node].wrongGreetings += 1
        switch defect {
        // The wording of the library's reader. Its tests show that it takes such answers this way.
        case .noRunID: return .malformed("INFO lacks run_id")
        case .noUptime: return .malformed("INFO lacks uptime_in_seconds")
        case .uptimeNoNumber: return .malformed("INFO says uptime_in_seconds is 'long'")
        case .unknownRole: return .malformed("INFO says role is 'leader'")
        case .longUptime: facts.uptime = facts.uptime + Nanoseconds(amount)
        case .changingRunID: facts.runID += "~\(nodes[node].wrongGreetings)"
        case .changingRole: facts.isReplica = facts.isReplica || nodes[node].wrongGreetings % 2 == 1
        }
        return .server(facts)
    }
}
