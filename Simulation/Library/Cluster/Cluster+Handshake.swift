import RedlockCore
internal import RedlockNodeModel

// What a node says about itself, true or not.

extension Cluster {
    /// Answers a probe, which has no key and does not change the node.
    mutating func probe(_ node: Int, at time: Int64) -> Answer {
        guard let error = nodes[node].stored.errors.last, !error.hasPrefix("NOPERM"), !error.hasPrefix("NOAUTH") else {
            return .identity(handshake(of: node, at: time))
        }
        return .error(error)
    }

    mutating func handshake(of node: Int, at time: Int64) -> Handshake {
        var facts = nodes[node].facts(as: node, at: time)
        if nodes[node].silences > 0 { return .server(NodeFacts(clock: facts.clock, record: facts.record)) }
        guard let (defect, amount) = nodes[node].handshakeDefects.last else { return .server(facts) }
        nodes[node].wrongHandshakes += 1
        // What the library's reader makes of such answers.
        switch defect {
        case .noRunID: (facts.name, facts.incarnation, facts.uptime) = (nil, nil, nil)
        case .noUptime, .uptimeNoNumber: facts.uptime = nil
        case .unknownRole: (facts.incarnation, facts.uptime, facts.isReplica) = (nil, nil, false)
        case .longUptime: facts.uptime = facts.uptime.map { $0 + Nanoseconds(amount) }
        case .changingRunID:
            facts.name? += "~\(nodes[node].wrongHandshakes)"
            facts.incarnation? += "~\(nodes[node].wrongHandshakes)"
        case .changingRole: facts.isReplica = facts.isReplica || nodes[node].wrongHandshakes % 2 == 1
        }
        return .server(facts)
    }
}

extension SimulatedNode {
    /// Another one after each restart. etcd names its cluster, which is the same then.
    func name(as node: Int) -> String { "\(node).\(store == .etcd ? 0 : incarnation)" }

    func facts(as node: Int, at time: Int64) -> NodeFacts {
        let (name, clock, uptime) = (name(as: node), Nanoseconds(clock.reading(at: time)), uptime(at: time))
        var facts =
            store == .redis
            ? NodeFacts(
                name: name, incarnation: wasPromoted ? name + "/promoted" : name,
                uptime: wasPromoted || uptime < .zero ? nil : uptime, clock: clock, record: stored.record)
            : NodeFacts(name: name, durableAs: "\(node)/\(failovers)", clock: clock, record: stored.record)
        facts.isReplica = stored.isReplica
        return facts
    }
}
