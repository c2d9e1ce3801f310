internal import Dispatch
internal import RedlockCore
internal import RedlockPlatform
internal import RedlockServers
internal import RedlockSimulation

// Applies the faults of a schedule to real processes and connections.

extension LiveRun {
    struct Action {
        let at: Int64
        let perform: (LiveRun) -> Void
    }

    /// All timed actions of the schedule, in order of time.
    func timeline() -> [Action] {
        var actions: [Action] = []
        for (index, fault) in schedule.faults.enumerated() {
            actions.append(Action(at: fault.at) { $0.begin(index) })
            if fault.duration > 0 { actions.append(Action(at: fault.end) { $0.end(index) }) }
            if fault.kind == .strobe {
                // To and fro, eight times, as in the simulated run.
                for count in 1..<8 {
                    let amount = count % 2 == 0 ? fault.amount : -fault.amount
                    actions.append(
                        Action(at: fault.at + fault.duration / 8 * Int64(count)) { run in
                            for node in fault.nodes { run.onNode(node) { run.jump(node, by: amount) } }
                        })
                }
            }
        }
        for step in schedule.script { actions.append(Action(at: step.at) { $0.perform(step) }) }
        if let timeLimit { actions.removeAll { $0.at > timeLimit } }
        // At the same time, the end of one fault comes before the beginning of another.
        return actions.enumerated().sorted { ($0.element.at, $0.offset) < ($1.element.at, $1.offset) }.map(\.element)
    }

    private func perform(_ step: FaultSchedule.Step) {
        recordLateness(step.at)
        let client = step.worker / options.workersPerClient
        let worker = step.worker % options.workersPerClient
        let ttl = step.ttl > 0 ? step.ttl : options.ttl(of: client)
        onClient(client) { [self] in
            guard clients[client].isRunning else {
                var report = ClientReport(.skipped, at: MachineClock.now(), worker: worker)
                report.text = step.action.skipMessage(isClientDown: true)
                return history.add(LiveRecord(.report(report), at: report.at, client: client))
            }
            switch step.action {
            case .acquire:
                clients[client].tell(
                    .acquire(
                        worker: worker, resource: step.resource, ttl: ttl, wait: step.wait,
                        autoRenew: step.autoRenew))
            case .extend: clients[client].tell(.extend(worker: worker, ttl: ttl))
            case .release: clients[client].tell(.release(worker: worker))
            case .cancel: clients[client].tell(.cancel(worker: worker))
            case .write: clients[client].tell(.write(worker: worker, delay: step.delay))
            }
        }
    }

    private func begin(_ index: Int) {
        if schedule.faults[index].awaitsHolder, let holder = tally.latestHolder(at: MachineClock.now()) {
            knownSchedule.withLock { $0.faults[index].clients = [holder] }
        }
        let fault = schedule.faults[index]
        recordLateness(fault.at)
        tally.countFault()
        history.add(LiveRecord(.faultBegan(index), at: MachineClock.now()))
        inject(fault)
    }

    private func end(_ index: Int) {
        let fault = schedule.faults[index]
        recordLateness(fault.end)
        lift(fault)
        history.add(LiveRecord(.faultEnded(index), at: MachineClock.now()))
    }

    /// Enqueues work for one node. The work of each node is in order, and the nodes do not wait for one another.
    func onNode(_ node: Int, _ body: @escaping () throws -> Void) { enqueue(nodeQueues[node], body) }
    private func onClient(_ client: Int, _ body: @escaping () throws -> Void) { enqueue(clientQueues[client], body) }

    private func enqueue(_ queue: DispatchQueue, _ body: @escaping () throws -> Void) {
        // Safe because the run waits for all queues before it ends.
        nonisolated(unsafe) let body = body
        nonisolated(unsafe) let run = self
        queue.async {
            do { try unsafe body() } catch { unsafe run.fail(error) }
        }
    }

    private func recordLateness(_ due: Int64) {
        let late = MachineClock.now() - start - due
        lateness.withLock { $0 = max($0, late) }
    }

    private func trace(_ node: Int, text: String) {
        history.add(LiveRecord(.node(node, text), at: MachineClock.now()))
    }

    // MARK: Effects

    private func onNodes(of fault: Fault, _ body: @escaping (LiveNode) throws -> Void) {
        for node in fault.nodes { onNode(node) { [self] in try body(nodes[node]) } }
    }

    private func onClients(of fault: Fault, _ body: @escaping (LiveClient) throws -> Void) {
        for client in fault.clients { onClient(client) { [self] in try body(clients[client]) } }
    }

    private func onLinks(of fault: Fault, _ body: (LinkProxy, _ node: Int) -> Void) {
        for client in fault.clients {
            for node in fault.nodes { body(clients[client].proxy, node) }
        }
    }

    private func inject(_ fault: Fault) {
        switch fault.kind {
        case .killNode, .powerOff: onNodes(of: fault) { self.kill($0, losingPower: fault.kind == .powerOff) }
        case .restart: onNodes(of: fault) { $0.shutDown() }
        case .restartWithoutData:
            onNodes(of: fault) { node in
                self.recordDataLoss(of: node.index)
                node.wipe()
            }
        // Until the end of the fault, the proxies lead to the dead primary.
        case .failover: onNodes(of: fault) { $0.failOver(promoting: false) }
        case .promote, .demote: onNodes(of: fault) { self.replace($0, promoting: fault.kind == .promote) }
        case .pauseNode: onNodes(of: fault) { $0.pause() }
        case .slow: onNodes(of: fault) { self.slowDown($0, by: fault.amount) }
        case .slowDisk: onNodes(of: fault) { $0.stallSync(by: fault.amount) }
        case .fail: onNodes(of: fault) { $0.beginErrors(fault.text) }
        case .skewNode, .strobe: onNodes(of: fault) { self.jump($0.index, by: fault.amount) }
        case .driftNode: onNodes(of: fault) { self.setRate(of: $0.index, to: fault.amount) }
        case .flush:
            onNodes(of: fault) { node in
                self.recordDataLoss(of: node.index)
                node.flush()
            }
        case .delete:
            onNodes(of: fault) { node in
                self.recordKeyLoss(of: node.index, isSeen: false)
                node.delete(self.setup.keyFormat.key(of: Int(fault.amount) % self.options.resources))
                // A late deletion would hit the key of the next holder.
                self.recordLateness(fault.at)
            }
        case .persist:
            onNodes(of: fault) { node in
                node.setPersistence(SimulationOptions.Persistence(rawValue: fault.text) ?? .none)
                self.trace(node.index, text: "persistence set to \(fault.text)")
            }
        case .hideInfo: onNodes(of: fault) { $0.setInfoDenied(true) }
        case .evict: onNodes(of: fault) { self.beginShortage(on: $0, policy: fault.evictionPolicy) }
        case .flushScripts: onNodes(of: fault) { $0.flushScripts() }
        case .setCounters: onNodes(of: fault) { $0.raiseCounters(to: fault.amount, resources: self.options.resources) }
        case .forgetCounters: onNodes(of: fault) { $0.forgetCounters(olderThan: fault.amount) }

        case .pauseClient, .suspend: onClients(of: fault) { $0.pause() }
        case .killClient: onClients(of: fault) { $0.kill() }
        case .shutdown: onClients(of: fault) { $0.beginShutdown() }
        case .skewClient: onClients(of: fault) { self.skew($0, by: fault.amount) }

        case .delay: onLinks(of: fault) { proxy, node in proxy.change(node) { $0.extraDelay += fault.amount } }
        case .loss: onLinks(of: fault) { proxy, node in proxy.change(node) { $0.loss += fault.amount } }
        case .reset: onLinks(of: fault) { proxy, node in proxy.reset(node) }
        case .partition: onLinks(of: fault) { proxy, node in proxy.block(node, direction: fault.direction) }

        case .freeze, .driftClient, .switchover, .blockDials, .slowAccept, .breakLock, .garbleInfo, .restore:
            fail(LiveError("\"\(fault.sentence)\" cannot be run on real servers"))
        }
    }

    private func lift(_ fault: Fault) {
        switch fault.kind {
        case .killNode, .powerOff, .restart, .restartWithoutData:
            onNodes(of: fault) { try self.restart($0, afterLosingPower: fault.kind == .powerOff) }
        case .demote, .failover: onNodes(of: fault) { self.promote($0) }
        case .pauseNode: onNodes(of: fault) { $0.resume() }
        case .slow: onNodes(of: fault) { self.slowDown($0, by: -fault.amount) }
        case .slowDisk: onNodes(of: fault) { $0.stallSync(by: -fault.amount) }
        case .fail: onNodes(of: fault) { $0.endErrors(fault.text) }
        case .setCounters: onNodes(of: fault) { self.correctCounters(on: $0.index, after: fault) }
        case .persist: onNodes(of: fault) { $0.setPersistence(self.options.persistence) }
        case .hideInfo: onNodes(of: fault) { $0.setInfoDenied(false) }
        case .evict: onNodes(of: fault) { $0.endShortage(fault.evictionPolicy) }
        case .driftNode:
            onNodes(of: fault) { [self] node in
                let other = schedule.faults.inForce(fault.kind, on: node.index, at: fault.end)
                setRate(of: node.index, to: other?.amount ?? LiveNode.baseRate(of: node.index, options: options))
            }

        case .pauseClient, .suspend: onClients(of: fault) { $0.resume() }
        case .killClient, .shutdown: onClients(of: fault) { try self.restart($0, after: fault) }

        case .delay: onLinks(of: fault) { proxy, node in proxy.change(node) { $0.extraDelay -= fault.amount } }
        case .loss: onLinks(of: fault) { proxy, node in proxy.change(node) { $0.loss -= fault.amount } }
        case .partition: onLinks(of: fault) { proxy, node in proxy.unblock(node, direction: fault.direction) }

        // These leave nothing to undo.
        case .promote, .skewNode, .strobe, .flush, .delete, .flushScripts, .forgetCounters, .skewClient, .reset: break
        // These never begin.
        case .freeze, .driftClient, .switchover, .blockDials, .slowAccept, .breakLock, .garbleInfo, .restore: break
        }
    }

    // MARK: Nodes

    private func kill(_ node: LiveNode, losingPower: Bool) {
        // Clients must not notice the loss of power: the proxy holds back the end of the connections.
        if losingPower { for client in clients { client.proxy.block(node.index) } }
        node.kill(losingPower: losingPower)
        trace(node.index, text: losingPower ? "powered off" : "killed")
    }

    private func restart(_ node: LiveNode, afterLosingPower: Bool) throws {
        // Before the server is up. From its first answer on, other clients can get the keys that it lost.
        try node.restart { away in
            trace(node.index, text: "up")
            if node.wasReplaced || node.forgets(losingPower: afterLosingPower) {
                let hadKeys = away < options.ttl + options.ttl / 10
                if hadKeys { recordKeyLoss(of: node.index, isSeen: true) }
                recordCounterLoss(of: node.index)
            }
        }
        if afterLosingPower { for client in clients { client.proxy.unblock(node.index) } }
    }

    private func replace(_ node: LiveNode, promoting: Bool) {
        recordDataLoss(of: node.index)
        node.failOver(promoting: promoting)
        routeClients(to: node.index)
        trace(node.index, text: "replica promoted")
    }

    private func promote(_ node: LiveNode) {
        recordDataLoss(of: node.index)
        node.promote()
        routeClients(to: node.index)
        history.add(LiveRecord(.promoted(node.index), at: MachineClock.now()))
        trace(node.index, text: "promoted")
    }

    private func slowDown(_ node: LiveNode, by amount: Int64) {
        for client in clients { client.proxy.change(node.index) { $0.service += amount } }
    }

    private func beginShortage(on node: LiveNode, policy: Fault.EvictionPolicy) {
        if policy != .noEviction { recordKeyLoss(of: node.index, isSeen: false) }
        if policy.evictsCounters { recordCounterLoss(of: node.index) }
        node.beginShortage(policy)
    }

    private func recordDataLoss(of node: Int) {
        recordKeyLoss(of: node, isSeen: true)
        recordCounterLoss(of: node)
    }

    private func routeClients(to node: Int) {
        let port = nodes[node].port
        for client in clients { client.proxy.change(node) { $0.port = port } }
    }

    /// Records that a node lost keys. If it has a new process, clients can see this and quarantine the node, unless
    /// they are configured not to.
    private func recordKeyLoss(of node: Int, isSeen: Bool) {
        history.add(LiveRecord(.keysLost(node, isSeen: isSeen), at: MachineClock.now()))
    }

    private func recordCounterLoss(of node: Int) {
        history.add(LiveRecord(.countersLost(node), at: MachineClock.now()))
    }

    func jump(_ node: Int, by amount: Int64) {
        history.add(LiveRecord(.clockSet(node: node, by: amount), at: MachineClock.now()))
        nodes[node].jump(by: amount)
        trace(node, text: "clock stepped by \(Format.length(amount))")
    }

    /// Corrects the fencing counters that `fault` wrote, as far as that loses no token.
    private func correctCounters(on node: Int, after fault: Fault) {
        for resource in 0..<options.resources {
            let counters = nodes.map { $0.counter(of: resource) }
            guard let value = fault.correction(on: node, of: counters, among: schedule.faults, options: options) else {
                continue
            }
            nodes[node].setCounter(of: resource, to: String(value))
        }
    }

    private func setRate(of node: Int, to rate: Int64) {
        history.add(LiveRecord(.clockRate(node: node, rate), at: MachineClock.now()))
        nodes[node].clock?.setRate(rate)
        trace(node, text: "clock drifting by \(Format.decimal(rate, per: 1_000)) ppm")
    }

    // MARK: Clients

    private func skew(_ client: LiveClient, by amount: Int64) {
        client.clock?.jump(by: amount)
        history.add(LiveRecord(.wallClock(client: client.index, skew: client.clock?.skew ?? 0), at: MachineClock.now()))
    }

    private func restart(_ client: LiveClient, after fault: Fault) throws {
        let staysDown =
            fault.kind == .killClient && schedule.faults.inForce(.killClient, on: client.index, at: fault.end) != nil
        guard !staysDown else { return }
        client.kill()
        try client.start()
        beginWork(of: client)
    }
}
