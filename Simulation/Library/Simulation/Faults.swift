import RedlockCore
internal import RedlockNodeModel

/// The faults of a schedule: what each changes in the other parts of the run when it begins, and when it ends.
///
/// Several faults of one kind may be in force at once. So most of them add to a sum, a count or a list when they begin,
/// and take their share away when they end.
struct Faults: Sendable {
    private let faults: [Fault]
    /// The settings that apply again after a fault.
    private let options: SimulationOptions

    init(_ schedule: Schedule) {
        faults = schedule.faults
        options = schedule.options
    }

    func begin(
        _ index: Int, _ clients: inout Clients, _ network: inout Network, _ cluster: inout Cluster,
        _ timeline: inout Timeline
    ) {
        let fault = faults[index]
        timeline.trace(.fault, value: Int64(index), fault.sentence)
        timeline.record(.faultBegan(index))
        if fault.duration > 0 { timeline.add(.faultEnd, index, at: fault.end) }
        switch fault.kind.target {
        case .node:
            for node in fault.nodes {
                if fault.kind == .nodeClockStrobe {
                    timeline.add(.strobe, index, 0, at: timeline.now)
                } else {
                    begin(fault, node: node, &network, &cluster, &timeline)
                }
            }
        case .client:
            for client in fault.clients { begin(fault, client: client, &clients, &network, cluster, &timeline) }
        case .link:
            for client in fault.clients {
                for node in fault.nodes {
                    begin(fault, link: network.link(client, node), &network, &cluster, &timeline)
                }
            }
        }
    }

    func end(
        _ index: Int, _ clients: inout Clients, _ network: inout Network, _ cluster: inout Cluster,
        _ timeline: inout Timeline
    ) {
        let fault = faults[index]
        timeline.trace(.faultEnd, value: Int64(index), fault.sentence)
        timeline.record(.faultEnded(index))
        switch fault.kind.target {
        case .node:
            for node in fault.nodes { end(fault, node: node, &network, &cluster, &timeline) }
        case .client:
            for client in fault.clients { end(fault, client: client, &clients, &network, &timeline) }
        case .link:
            for client in fault.clients {
                for node in fault.nodes { end(fault, link: network.link(client, node), &network, &timeline) }
            }
        }
    }
}

// MARK: - Links

extension Faults {
    private func begin(
        _ fault: Fault, link: Int, _ network: inout Network, _ cluster: inout Cluster, _ timeline: inout Timeline
    ) {
        switch fault.kind {
        case .linkDelay: network.links[link].extraDelay += fault.amount
        case .linkLoss: network.links[link].loss += fault.amount
        case .linkReset: cluster.reset(link, &network, &timeline)
        case .partition: network.block(link, fault.direction)
        default: preconditionFailure("\(fault.kind) is no fault of a link")
        }
    }

    private func end(_ fault: Fault, link: Int, _ network: inout Network, _ timeline: inout Timeline) {
        switch fault.kind {
        case .linkDelay: network.links[link].extraDelay -= fault.amount
        case .linkLoss: network.links[link].loss -= fault.amount
        case .partition: network.unblock(link, fault.direction, &timeline)
        default: break
        }
    }
}

// MARK: - Clients

extension Faults {
    private func begin(
        _ fault: Fault, client: Int, _ clients: inout Clients, _ network: inout Network, _ cluster: Cluster,
        _ timeline: inout Timeline
    ) {
        switch fault.kind {
        case .clientBreak:
            let resource = Int(fault.amount) % cluster.options.resources
            clients.processes[client].seen = cluster.owner(of: resource, at: timeline.now).map { (resource, $0) }
        case .clientPause: clients.pause(client, &timeline)
        case .clientSuspend: clients.suspend(client, &timeline)
        case .clientStop: clients.stopMachine(client, &timeline)
        case .clientCrash: clients.crash(client, &network, &timeline)
        case .clientShutdown: clients.shutDown(client, &network, &timeline)
        case .clientClockJump: clients.jump(client, by: fault.amount, &timeline)
        case .clientClockRate: clients.setRate(client, fault.amount, &timeline)
        default: preconditionFailure("\(fault.kind) is no fault of a client")
        }
    }

    private func end(
        _ fault: Fault, client: Int, _ clients: inout Clients, _ network: inout Network, _ timeline: inout Timeline
    ) {
        let other = faults.inForce(fault.kind, on: client, at: fault.end)
        switch fault.kind {
        case .clientBreak: clients.breakLock(client, &network, &timeline)
        case .clientPause, .clientSuspend: clients.resume(client, &network, &timeline)
        case .clientStop: clients.startMachine(client, wallIsRightAfter: fault.amount, &network, &timeline)
        case .clientCrash where other != nil: break
        case .clientCrash, .clientShutdown: clients.restart(client, &network, &timeline)
        case .clientClockRate: clients.setRate(client, other?.amount ?? options.clockRate(ofClient: client), &timeline)
        default: break
        }
    }
}

// MARK: - Nodes

extension Faults {
    private func begin(
        _ fault: Fault, node: Int, _ network: inout Network, _ cluster: inout Cluster, _ timeline: inout Timeline
    ) {
        switch fault.kind {
        case .nodeKill: cluster.stop(node, .down, &network, &timeline)
        case .nodeRestart, .nodeWipe, .nodeSlowFailover: cluster.stop(node, for: fault, &network, &timeline)
        case .nodePowerLoss: cluster.stop(node, .dark, &network, &timeline)
        case .nodePause:
            cluster.nodes[node].pauses += 1
            timeline.record(.nodePaused(node, true))
        case .nodeSlow: cluster.nodes[node].serviceTime += fault.amount
        case .fsyncStall: cluster.nodes[node].fsyncTime += fault.amount
        case .nodeErrors: cluster.nodes[node].stored.errors.append(fault.text)
        case .nodeClockJump: cluster.jump(node, by: fault.amount, &timeline)
        case .nodeClockRate: cluster.setRate(node, fault.amount, &timeline)
        case .nodeFlush: cluster.flush(node, &timeline)
        case .nodeEvict:
            cluster.loseKeys(node, &timeline) { node, time in
                node.change(at: time) { $0.forgetWithNumber(Int(fault.amount) % $0.keys.count) }
            }
        case .nodeFailover:
            cluster.replace(node, lag: fault.amount, &timeline)
            network.closeAll(of: node, &timeline)
            cluster.nodes[node].wasPromoted = true
        case .nodeReplica:
            cluster.replace(node, lag: fault.amount, &timeline)
            network.closeAll(of: node, &timeline)
            cluster.nodes[node].stored.isReplica = true
            timeline.record(.nodeIsReplica(node, true))
        case .nodeDeposed: cluster.depose(node, lag: fault.amount, &network, &timeline)
        case .nodeSettings:
            cluster.setPersistence(node, SimulationOptions.Persistence(rawValue: fault.text) ?? .none, &timeline)
        case .nodeInfoDenied: cluster.nodes[node].silences += 1
        case .nodeMemory: cluster.limitMemory(node, shortage(of: fault), &timeline)
        case .nodeHandshake: cluster.nodes[node].handshakeDefects.append(handshakeDefect(of: fault))
        case .nodeRestore: cluster.restoreMachine(node, age: fault.amount, &network, &timeline)
        case .scriptFlush: cluster.nodes[node].stored.forgetScripts()
        case .nodeBadNumber: cluster.nodes[node].change(at: timeline.now) { $0.setNumbers(to: fault.amount) }
        case .nodeForgetCounters: cluster.nodes[node].forgetNumbers(olderThan: fault.amount, at: timeline.now)
        default: preconditionFailure("\(fault.kind) is no fault of a node")
        }
    }

    private func end(
        _ fault: Fault, node: Int, _ network: inout Network, _ cluster: inout Cluster, _ timeline: inout Timeline
    ) {
        switch fault.kind {
        case .nodeKill, .nodePowerLoss, .nodeRestart, .nodeWipe, .nodeSlowFailover:
            cluster.restart(node, after: fault.kind, &network, &timeline)
        case .nodePause:
            cluster.nodes[node].pauses -= 1
            timeline.record(.nodePaused(node, false))
            if cluster.nodes[node].pauses == 0 { network.deliverWaiting(toNode: node, &timeline) }
        case .nodeSlow: cluster.nodes[node].serviceTime -= fault.amount
        case .fsyncStall: cluster.nodes[node].fsyncTime -= fault.amount
        case .nodeErrors: cluster.nodes[node].stored.errors.removeFirst(where: { $0 == fault.text })
        case .nodeBadNumber: cluster.correctNumbers(node, after: fault, among: faults, &timeline)
        case .nodeReplica: cluster.promote(node, &timeline)
        case .nodeDeposed: cluster.endDeposed(node, &network, &timeline)
        case .nodeSettings: cluster.setPersistence(node, options.persistence, &timeline)
        case .nodeInfoDenied: cluster.nodes[node].silences -= 1
        case .nodeMemory:
            let shortage = shortage(of: fault)
            cluster.nodes[node].shortages.removeFirst(where: { $0 == shortage })
        case .nodeHandshake:
            let defect = handshakeDefect(of: fault)
            cluster.nodes[node].handshakeDefects.removeFirst(where: { $0 == defect })
        case .nodeClockRate:
            let other = faults.inForce(fault.kind, on: node, at: fault.end)
            cluster.setRate(node, other?.amount ?? options.clockRate(ofNode: node), &timeline)
        default: break
        }
    }

    private func shortage(of fault: Fault) -> (Fault.EvictionPolicy, Int64) {
        (Fault.EvictionPolicy(rawValue: fault.text) ?? .noEviction, fault.amount)
    }

    private func handshakeDefect(of fault: Fault) -> Fault.HandshakeDefect {
        Fault.HandshakeDefect(rawValue: fault.text) ?? .noRunID
    }

    /// Sets the clocks to and fro, eight times in the fault's duration.
    func strobe(_ index: Int, _ count: UInt32, _ cluster: inout Cluster, _ timeline: inout Timeline) {
        let fault = faults[index]
        for node in fault.nodes { cluster.jump(node, by: count % 2 == 0 ? fault.amount : -fault.amount, &timeline) }
        if count < 7 { timeline.add(.strobe, index, count + 1, at: timeline.now + fault.duration / 8) }
    }
}

extension Array {
    fileprivate mutating func removeFirst(where isWanted: (Element) -> Bool) {
        if let index = firstIndex(where: isWanted) { remove(at: index) }
    }
}
