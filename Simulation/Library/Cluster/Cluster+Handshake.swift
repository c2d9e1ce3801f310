import RedlockCore
internal import RedlockNodeModel

// The server info that a simulated node reports in handshakes and probes. A fault can make this information wrong.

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
        var serverInfo = nodes[node].serverInfo(as: node, at: time)
        if nodes[node].silences > 0 { return .server(ServerInfo(clock: serverInfo.clock, marker: serverInfo.marker)) }
        serverInfo.replicas = (nodes[node].isDurable ? .none : options.replicas(ofNode: node)).serverInfo
        if options.declaresDurable, nodes[node].store == .redis {
            serverInfo.durability = nodes[node].isDurable ? .confirmed : .refuted("it can lose writes")
        }
        guard let defect = nodes[node].handshakeDefects.last else { return .server(serverInfo) }
        nodes[node].wrongHandshakes += 1
        // What the library's reader makes of such answers.
        switch defect {
        case .noRunID:
            serverInfo = ServerInfo(isReplica: serverInfo.isReplica, clock: serverInfo.clock, marker: serverInfo.marker)
            serverInfo.evictions = nodes[node].visibleEvictions
        case .unknownRole: serverInfo.isReplica = false
        case .changingRunID:
            serverInfo.name? += "~\(nodes[node].wrongHandshakes)"
            serverInfo.incarnation? += "~\(nodes[node].wrongHandshakes)"
        case .changingRole: serverInfo.isReplica = serverInfo.isReplica || nodes[node].wrongHandshakes % 2 == 1
        }
        return .server(serverInfo)
    }
}

extension SimulatedNode {
    /// The server's name changes with each restart. etcd reports the name of its cluster, which stays the same.
    func name(as node: Int) -> String { "\(node).\(store == .etcd ? 0 : incarnation)" }

    func serverInfo(as node: Int, at time: Int64) -> ServerInfo {
        let name = name(as: node)
        let clock = Nanoseconds(clock.reading(at: time))
        var serverInfo =
            store == .redis
            ? ServerInfo(
                name: name, incarnation: wasPromoted ? name + "/promoted" : name,
                clock: clock, marker: stored.marker)
            : ServerInfo(name: name, incarnation: "\(node)/\(failovers)", clock: clock, marker: stored.marker)
        serverInfo.isReplica = stored.isReplica
        serverInfo.evictions = visibleEvictions
        serverInfo.evictionPolicy = evictionPolicy?.rawValue
        if store == .redis, !wasPromoted, let primarySince {
            serverInfo.uptime = clock - Nanoseconds(primarySince)
        }
        return serverInfo
    }
}

extension FaultSchedule {
    /// Whether the node is declared durable, and passes the clients' checks. A node on which the schedule fails over,
    /// evicts, restores or changes the persistence is taken to show that in its settings from the start.
    func isDurable(node: Int) -> Bool {
        let kinds: [Fault.Kind] = [.failover, .switchover, .promote, .demote, .evict, .restore, .persist]
        return options.declaresDurable && options.store(ofNode: node) == .redis && options.persistence == .aofAlways
            && !faults.contains { kinds.contains($0.kind) && $0.nodes.contains(node) }
    }
}
