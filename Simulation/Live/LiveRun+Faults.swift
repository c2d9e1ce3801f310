internal import Dispatch
internal import RedlockCore
internal import RedlockPlatform
internal import RedlockServers
internal import RedlockSimulation

// Faults as they are applied to real processes and connections.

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
        // A scenario stops at its end, even if a fault is still in force. A soak waits for the end of all faults.
        if let load = options.load { actions.append(Action(at: load.end) { _ in }) }
        if options.scripted || options.load != nil { actions.removeAll { $0.at > schedule.endAt } }
        // At the same time, the end of one fault comes before the beginning of another.
        return actions.enumerated().sorted { ($0.element.at, $0.offset) < ($1.element.at, $1.offset) }.map(\.element)
    }

    private func perform(_ step: FaultSchedule.Step) {
        recordLateness(step.at)
        let client = step.worker / options.workersPerClient
        let worker = step.worker % options.workersPerClient
        let ttl = step.ttl > 0 ? step.ttl : options.ttl(of: client)
        onClient(client) { [self] in
            guard clients[client].isRunning else { return }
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
        switch fault.kind.target {
        case .node: for node in fault.nodes { onNode(node) { [self] in try begin(fault, node: node) } }
        case .client: for client in fault.clients { onClient(client) { [self] in try begin(fault, client: client) } }
        case .link: forEachLink(of: fault) { begin(fault, proxy: $0, node: $1) }
        }
    }

    private func end(_ index: Int) {
        let fault = schedule.faults[index]
        recordLateness(fault.end)
        switch fault.kind.target {
        case .node: for node in fault.nodes { onNode(node) { [self] in try end(fault, node: node) } }
        case .client: for client in fault.clients { onClient(client) { [self] in try end(fault, client: client) } }
        case .link: forEachLink(of: fault) { end(fault, proxy: $0, node: $1) }
        }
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

    // MARK: Nodes

    private func begin(_ fault: Fault, node: Int) throws {
        switch fault.kind {
        case .killNode:
            nodes[node].kill(losingPower: false)
            trace(node, text: "killed")
        case .restart: nodes[node].shutDown()
        case .restartWithoutData:
            recordKeyLoss(of: node, isSeen: true)
            recordCounterLoss(of: node)
            nodes[node].wipe()
        // Until the end of the fault, the proxies lead to the dead primary.
        case .failover: nodes[node].failOver(promoting: false)
        case .powerOff:
            // Clients must not notice the loss of power: the proxy holds back the end of the connections.
            for client in clients { client.proxy.block(node) }
            nodes[node].kill(losingPower: true)
            trace(node, text: "without power")
        case .pauseNode: nodes[node].pause()
        case .slow: for client in clients { client.proxy.change(node) { $0.service += fault.amount } }
        case .slowDisk: nodes[node].stallSync(by: fault.amount)
        case .fail: nodes[node].beginErrors(fault.text)
        case .skewNode, .strobe: jump(node, by: fault.amount)
        case .driftNode: setRate(of: node, to: fault.amount)
        case .flush:
            recordKeyLoss(of: node, isSeen: options.store(ofNode: node) == .redis)
            recordCounterLoss(of: node)
            nodes[node].flush()
        case .delete:
            recordKeyLoss(of: node, isSeen: false)
            recordCounterLoss(of: node)
            nodes[node].evict()
        case .promote, .demote:
            recordKeyLoss(of: node, isSeen: true)
            recordCounterLoss(of: node)
            nodes[node].failOver(promoting: fault.kind == .promote)
            routeClients(to: node)
            trace(node, text: "a replica took its place")
        case .persist:
            nodes[node].setPersistence(SimulationOptions.Persistence(rawValue: fault.text) ?? .none)
            trace(node, text: "keeps keys as \(fault.text) does")
        case .hideInfo: nodes[node].setInfoDenied(true)
        case .evict:
            let policy = Fault.EvictionPolicy(rawValue: fault.text) ?? .noEviction
            if policy != .noEviction { recordKeyLoss(of: node, isSeen: false) }
            if policy.evictsCounters { recordCounterLoss(of: node) }
            nodes[node].beginShortage(policy)
        case .flushScripts: nodes[node].flushScripts()
        case .setCounters: nodes[node].raiseCounters(to: fault.amount, resources: options.resources)
        case .forgetCounters: nodes[node].forgetCounters(olderThan: fault.amount)
        default: break
        }
    }

    private func end(_ fault: Fault, node: Int) throws {
        switch fault.kind {
        case .killNode, .powerOff, .restart, .restartWithoutData:
            let losesPower = fault.kind == .powerOff
            // Before the server is up. From its first answer on, other clients can get the keys that it lost.
            try nodes[node].restart { away in
                trace(node, text: "up")
                if nodes[node].wasReplaced || nodes[node].forgets(losingPower: losesPower) {
                    let hadKeys = away < options.ttl + options.ttl / 10
                    if hadKeys { recordKeyLoss(of: node, isSeen: true) }
                    recordCounterLoss(of: node)
                }
            }
            if losesPower { for client in clients { client.proxy.unblock(node) } }
        case .pauseNode: nodes[node].resume()
        case .slow: for client in clients { client.proxy.change(node) { $0.service -= fault.amount } }
        case .slowDisk: nodes[node].stallSync(by: -fault.amount)
        case .fail: nodes[node].endErrors(fault.text)
        case .setCounters: correctCounters(on: node, after: fault)
        case .demote, .failover:
            recordKeyLoss(of: node, isSeen: true)
            recordCounterLoss(of: node)
            nodes[node].promote()
            routeClients(to: node)
            history.add(LiveRecord(.promoted(node), at: MachineClock.now()))
            trace(node, text: "promoted")
        case .persist: nodes[node].setPersistence(options.persistence)
        case .hideInfo: nodes[node].setInfoDenied(false)
        case .evict: nodes[node].endShortage(Fault.EvictionPolicy(rawValue: fault.text) ?? .noEviction)
        case .driftNode:
            let other = schedule.faults.inForce(fault.kind, on: node, at: fault.end)
            setRate(of: node, to: other?.amount ?? LiveNode.baseRate(of: node, options: options))
        default: break
        }
    }

    private func routeClients(to node: Int) {
        let port = nodes[node].port
        for client in clients { client.proxy.change(node) { $0.port = port } }
    }

    /// Records that a node lost keys. If it has a new process, clients can see this and quarantine the node, unless they are
    /// configured not to.
    private func recordKeyLoss(of node: Int, isSeen: Bool) {
        history.add(LiveRecord(.keysLost(node, isSeen: isSeen), at: MachineClock.now()))
    }

    private func recordCounterLoss(of node: Int) {
        history.add(LiveRecord(.countersLost(node), at: MachineClock.now()))
    }

    func jump(_ node: Int, by amount: Int64) {
        history.add(LiveRecord(.clockSet(node: node, by: amount), at: MachineClock.now()))
        nodes[node].jump(by: amount)
        trace(node, text: "clock set by \(Format.length(amount))")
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
        trace(node, text: "clock off by \(Format.decimal(rate, per: 1_000)) ppm")
    }

    // MARK: Clients

    private func begin(_ fault: Fault, client: Int) throws {
        switch fault.kind {
        case .pauseClient, .suspend: clients[client].pause()
        case .killClient: clients[client].kill()
        case .shutdown: clients[client].beginShutdown()
        case .skewClient:
            clients[client].clock?.jump(by: fault.amount)
            history.add(
                LiveRecord(
                    .wallClock(client: client, skew: clients[client].clock?.skew ?? 0), at: MachineClock.now()))
        default: break
        }
    }

    private func end(_ fault: Fault, client: Int) throws {
        switch fault.kind {
        case .pauseClient, .suspend: clients[client].resume()
        case .killClient where schedule.faults.inForce(.killClient, on: client, at: fault.end) != nil: break
        case .killClient, .shutdown:
            clients[client].kill()
            try clients[client].start()
            beginWork(of: clients[client])
        default: break
        }
    }

    // MARK: Links

    private func forEachLink(of fault: Fault, _ act: (LinkProxy, Int) -> Void) {
        for client in fault.clients {
            for node in fault.nodes { act(clients[client].proxy, node) }
        }
    }

    private func begin(_ fault: Fault, proxy: LinkProxy, node: Int) {
        switch fault.kind {
        case .delay: proxy.change(node) { $0.extraDelay += fault.amount }
        case .loss: proxy.change(node) { $0.loss += fault.amount }
        case .reset: proxy.reset(node)
        case .partition: proxy.block(node, direction: fault.direction)
        default: break
        }
    }

    private func end(_ fault: Fault, proxy: LinkProxy, node: Int) {
        switch fault.kind {
        case .delay: proxy.change(node) { $0.extraDelay -= fault.amount }
        case .loss: proxy.change(node) { $0.loss -= fault.amount }
        case .partition: proxy.unblock(node, direction: fault.direction)
        default: break
        }
    }
}
