import RedlockCore
internal import RedlockNodeModel

/// Applies the faults of a schedule to the clients, the network and the nodes, when each fault begins and ends.
///
/// Several faults of one kind may be active at once. So most faults add to a sum, a count or a list when they begin,
/// and undo only their own contribution when they end.
struct Faults: Sendable {
    private let faults: [Fault]
    /// The settings that apply again after a fault.
    private let options: SimulationOptions

    init(_ schedule: FaultSchedule) {
        faults = schedule.faults
        options = schedule.options
    }

    func begin(
        _ index: Int, clients: inout Clients, network: inout Network, cluster: inout Cluster,
        timeline: inout Timeline
    ) {
        let fault = faults[index]
        timeline.trace(.fault, value: Int64(index), fault.sentence)
        timeline.record(.faultBegan(index))
        if fault.duration > 0 { timeline.add(.faultEnd, subject: index, at: fault.end) }
        switch fault.kind.target {
        case .node where fault.kind == .strobe:
            timeline.add(.strobe, subject: index, number: 0, at: timeline.now)
        case .node:
            for node in fault.nodes {
                begin(fault, node: node, network: &network, cluster: &cluster, timeline: &timeline)
            }
        case .client:
            for client in fault.clients {
                begin(
                    fault, client: client, clients: &clients, network: &network, cluster: cluster, timeline: &timeline)
            }
        case .link:
            for client in fault.clients {
                for node in fault.nodes {
                    begin(
                        fault, link: network.link(client, node: node), network: &network, cluster: &cluster,
                        timeline: &timeline)
                }
            }
        }
    }

    func end(
        _ index: Int, clients: inout Clients, network: inout Network, cluster: inout Cluster,
        timeline: inout Timeline
    ) {
        let fault = faults[index]
        timeline.trace(.faultEnd, value: Int64(index), fault.sentence)
        timeline.record(.faultEnded(index))
        switch fault.kind.target {
        case .node:
            for node in fault.nodes {
                end(fault, node: node, network: &network, cluster: &cluster, timeline: &timeline)
            }
        case .client:
            for client in fault.clients {
                end(fault, client: client, clients: &clients, network: &network, timeline: &timeline)
            }
        case .link:
            for client in fault.clients {
                for node in fault.nodes {
                    end(fault, link: network.link(client, node: node), network: &network, timeline: &timeline)
                }
            }
        }
    }
}

// MARK: - Links

extension Faults {
    private func begin(
        _ fault: Fault, link: Int, network: inout Network, cluster: inout Cluster, timeline: inout Timeline
    ) {
        switch fault.kind {
        case .delay: network.links[link].extraDelay += fault.amount
        case .loss: network.links[link].loss += fault.amount
        case .reset: cluster.reset(link, network: &network, timeline: &timeline)
        case .blockDials: network.links[link].blocksDials += 1
        case .partition: network.block(link, direction: fault.direction)
        default: preconditionFailure("\(fault.kind) is not a link fault")
        }
    }

    private func end(_ fault: Fault, link: Int, network: inout Network, timeline: inout Timeline) {
        switch fault.kind {
        case .delay: network.links[link].extraDelay -= fault.amount
        case .loss: network.links[link].loss -= fault.amount
        case .blockDials: network.links[link].blocksDials -= 1
        case .partition: network.unblock(link, direction: fault.direction, timeline: &timeline)
        default: break
        }
    }
}

// MARK: - Clients

extension Faults {
    private func begin(
        _ fault: Fault, client: Int, clients: inout Clients, network: inout Network, cluster: Cluster,
        timeline: inout Timeline
    ) {
        switch fault.kind {
        case .breakLock:
            let resource = Int(fault.amount) % cluster.options.resources
            clients.processes[client].inspected = cluster.owner(of: resource, at: timeline.now).map { (resource, $0) }
        case .pauseClient: clients.pause(client, timeline: &timeline)
        case .suspend: clients.suspend(client, timeline: &timeline)
        case .freeze: clients.stopMachine(client, timeline: &timeline)
        case .killClient: clients.crash(client, network: &network, timeline: &timeline)
        case .shutdown: clients.shutDown(client, network: &network, timeline: &timeline)
        case .skewClient: clients.stepClock(of: client, by: fault.amount, timeline: &timeline)
        case .driftClient: clients.setRate(of: client, to: fault.amount, timeline: &timeline)
        default: preconditionFailure("\(fault.kind) is not a client fault")
        }
    }

    private func end(
        _ fault: Fault, client: Int, clients: inout Clients, network: inout Network, timeline: inout Timeline
    ) {
        let other = faults.inForce(fault.kind, on: client, at: fault.end)
        switch fault.kind {
        case .breakLock: clients.breakLock(client, network: &network, timeline: &timeline)
        case .pauseClient, .suspend: clients.resume(client, network: &network, timeline: &timeline)
        case .freeze:
            clients.startMachine(client, wallIsRightAfter: fault.amount, network: &network, timeline: &timeline)
        case .killClient where other != nil: break
        case .killClient, .shutdown: clients.restart(client, network: &network, timeline: &timeline)
        case .driftClient:
            clients.setRate(of: client, to: other?.amount ?? options.clockRate(ofClient: client), timeline: &timeline)
        default: break
        }
    }
}

// MARK: - Nodes

extension Faults {
    private func begin(
        _ fault: Fault, node: Int, network: inout Network, cluster: inout Cluster, timeline: inout Timeline
    ) {
        switch fault.kind {
        case .killNode: cluster.stop(node, power: .down, network: &network, timeline: &timeline)
        case .restart, .restartWithoutData, .failover:
            cluster.stop(node, for: fault, network: &network, timeline: &timeline)
        case .powerOff: cluster.stop(node, power: .dark, network: &network, timeline: &timeline)
        case .pauseNode:
            cluster.nodes[node].pauses += 1
            timeline.record(.nodePaused(node, true))
        case .slow: cluster.nodes[node].serviceTime += fault.amount
        case .slowDisk: cluster.nodes[node].fsyncTime += fault.amount
        case .slowAccept: cluster.nodes[node].acceptTime += fault.amount
        case .fail: cluster.nodes[node].stored.errors.append(fault.text)
        case .skewNode: cluster.stepClock(of: node, by: fault.amount, timeline: &timeline)
        case .driftNode: cluster.setRate(of: node, to: fault.amount, timeline: &timeline)
        case .flush: cluster.flush(node, timeline: &timeline)
        case .delete:
            cluster.loseKeys(node, timeline: &timeline) { node, time in
                node.change(at: time) { $0.forgetWithCounter(Int(fault.amount) % $0.keys.count) }
            }
        case .promote:
            cluster.replace(node, lag: fault.amount, timeline: &timeline)
            network.closeAll(of: node, timeline: &timeline)
            cluster.nodes[node].wasPromoted = true
        case .demote:
            cluster.replace(node, lag: fault.amount, timeline: &timeline)
            network.closeAll(of: node, timeline: &timeline)
            cluster.nodes[node].stored.isReplica = true
            timeline.record(.nodeIsReplica(node, true))
        case .switchover: cluster.depose(node, lag: fault.amount, network: &network, timeline: &timeline)
        case .persist:
            cluster.setPersistence(
                of: node, to: SimulationOptions.Persistence(rawValue: fault.text) ?? .none, timeline: &timeline)
        case .hideInfo: cluster.nodes[node].silences += 1
        case .evict: cluster.limitMemory(node, shortage: (fault.evictionPolicy, fault.amount), timeline: &timeline)
        case .garbleInfo: cluster.nodes[node].handshakeDefects.append(handshakeDefect(of: fault))
        case .restore: cluster.restoreMachine(node, age: fault.amount, network: &network, timeline: &timeline)
        case .flushScripts: cluster.nodes[node].stored.flushScripts()
        case .setCounters: cluster.nodes[node].change(at: timeline.now) { $0.raiseCounters(to: fault.amount) }
        case .forgetCounters: cluster.nodes[node].forgetCounters(olderThan: fault.amount, at: timeline.now)
        default: preconditionFailure("\(fault.kind) is not a node fault")
        }
    }

    private func end(
        _ fault: Fault, node: Int, network: inout Network, cluster: inout Cluster, timeline: inout Timeline
    ) {
        switch fault.kind {
        case .killNode, .powerOff, .restart, .restartWithoutData, .failover:
            cluster.restart(node, after: fault.kind, network: &network, timeline: &timeline)
        case .pauseNode:
            cluster.nodes[node].pauses -= 1
            timeline.record(.nodePaused(node, false))
            if cluster.nodes[node].pauses == 0 { network.deliverWaiting(toNode: node, timeline: &timeline) }
        case .slow: cluster.nodes[node].serviceTime -= fault.amount
        case .slowDisk: cluster.nodes[node].fsyncTime -= fault.amount
        case .slowAccept: cluster.nodes[node].acceptTime -= fault.amount
        case .fail: cluster.nodes[node].stored.errors.removeFirst(where: { $0 == fault.text })
        case .setCounters: cluster.correctCounters(node, after: fault, among: faults, timeline: &timeline)
        case .demote: cluster.promote(node, timeline: &timeline)
        case .switchover: cluster.endDeposed(node, network: &network, timeline: &timeline)
        case .persist: cluster.setPersistence(of: node, to: options.persistence, timeline: &timeline)
        case .hideInfo: cluster.nodes[node].silences -= 1
        case .evict:
            let shortage = (fault.evictionPolicy, fault.amount)
            cluster.nodes[node].shortages.removeFirst(where: { $0 == shortage })
        case .garbleInfo:
            let defect = handshakeDefect(of: fault)
            cluster.nodes[node].handshakeDefects.removeFirst(where: { $0 == defect })
        case .driftNode:
            let other = faults.inForce(fault.kind, on: node, at: fault.end)
            cluster.setRate(of: node, to: other?.amount ?? options.clockRate(ofNode: node), timeline: &timeline)
        default: break
        }
    }

    private func handshakeDefect(of fault: Fault) -> Fault.HandshakeDefect {
        Fault.HandshakeDefect(rawValue: fault.text) ?? .noRunID
    }

    /// Sets the clocks to and fro, eight times in the fault's duration.
    func strobe(_ index: Int, count: UInt32, cluster: inout Cluster, timeline: inout Timeline) {
        let fault = faults[index]
        for node in fault.nodes {
            cluster.stepClock(of: node, by: count % 2 == 0 ? fault.amount : -fault.amount, timeline: &timeline)
        }
        if count < 7 { timeline.add(.strobe, subject: index, number: count + 1, at: timeline.now + fault.duration / 8) }
    }
}

extension Array {
    fileprivate mutating func removeFirst(where isWanted: (Element) -> Bool) {
        if let index = firstIndex(where: isWanted) { remove(at: index) }
    }
}
