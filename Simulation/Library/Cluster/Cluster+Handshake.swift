import RedlockCore
internal import RedlockNodeModel

// What a node says about itself, true or not.

extension Cluster {
    /// Answers a probe, which has no key and does not change the node.
    mutating func probe(_ node: Int, at time: Int64) -> Answer {
        // A server without memory still answers reads.
        let answered = ["NOPERM", "NOAUTH", "OOM"]
        guard let error = nodes[node].stored.errors.last, !answered.contains(where: error.hasPrefix) else {
            return .identity(handshake(of: node, at: time))
        }
        return .error(error)
    }

    mutating func handshake(of node: Int, at time: Int64) -> Handshake {
        var facts = nodes[node].facts(as: node, at: time)
        if nodes[node].silences > 0 { return .server(NodeFacts(clock: facts.clock, record: facts.record)) }
        facts.replicas = options.replicas.facts
        guard let defect = nodes[node].handshakeDefects.last else { return .server(facts) }
        nodes[node].wrongHandshakes += 1
        // What the library's reader makes of such answers.
        switch defect {
        case .noRunID: facts = NodeFacts(isReplica: facts.isReplica, clock: facts.clock, record: facts.record)
        case .unknownRole: facts = NodeFacts(name: facts.name, clock: facts.clock, record: facts.record)
        case .changingRunID:
            facts.name? += "~\(nodes[node].wrongHandshakes)"
            facts.incarnation? += "~\(nodes[node].wrongHandshakes)"
        case .changingRole: facts.isReplica = facts.isReplica || nodes[node].wrongHandshakes % 2 == 1
        }
        return .server(facts)
    }
}

extension SimulatedNode {
    /// The server's name changes with each restart. etcd reports the name of its cluster, which stays the same.
    func name(as node: Int) -> String { "\(node).\(store == .etcd ? 0 : incarnation)" }

    func facts(as node: Int, at time: Int64) -> NodeFacts {
        let name = name(as: node)
        let clock = Nanoseconds(clock.reading(at: time))
        var facts =
            store == .redis
            ? NodeFacts(
                name: name, incarnation: wasPromoted ? name + "/promoted" : name,
                clock: clock, record: stored.record)
            : NodeFacts(name: name, incarnation: "\(node)/\(failovers)", clock: clock, record: stored.record)
        facts.isReplica = stored.isReplica
        return facts
    }
}
