import RedlockCore

/// The state of a run, as reconstructed from the history so far. This type only stores observations, and checks
/// nothing. Only ``apply(_:)`` and the passing of time change the state.
///
/// Times are nanoseconds of true time, except that an `Instant` is a reading of a client's clock.
struct RunState: Sendable {
    let options: SimulationOptions
    let faults: [Fault]
    let evidence: Checker.Evidence

    private(set) var now: Int64 = 0
    private(set) var nodes: [ObservedNode]
    private(set) var clients: [ObservedClient]
    private(set) var callers: [ObservedCaller]
    /// The number of waiting callers for each resource that has any.
    private(set) var waiterCounts: [Int: Int] = [:]
    private(set) var attempts: [ObservedAttempt] = []
    private(set) var leases = Leases()
    private(set) var promises: Promises
    private(set) var requestCount = 0
    private(set) var anyFault = ObservedFaults()
    /// The last time at which the clock rates differed by more than a client allows; ``Clock/never`` while they do.
    private(set) var ratesDifferedAt = -Clock.never
    private var links: [ObservedConnection]

    init(_ schedule: FaultSchedule, evidence: Checker.Evidence) {
        let options = schedule.options
        self.options = options
        self.evidence = evidence
        faults = schedule.faults
        nodes = Array(repeating: ObservedNode(resources: options.resources), count: options.nodes)
        clients = (0..<options.clients).map { ObservedClient($0, options: options) }
        callers = (0..<options.workers).map { ObservedCaller(client: $0 / options.workersPerClient) }
        links = Array(repeating: ObservedConnection(), count: options.clients * options.nodes)
        promises = Promises(options)
    }

    private(set) subscript(client client: Int, node node: Int) -> ObservedConnection {
        get { links[client * options.nodes + node] }
        set { links[client * options.nodes + node] = newValue }
    }

    subscript(attempt number: Int32) -> ObservedAttempt { attempts[Int(number)] }

    var clockRatesAgree: Bool { ratesDifferedAt < Clock.never }

    func time(of client: Int) -> Instant { clients[client].time(at: now) }

    /// The lease of the caller's last request. It may be closed.
    func lease(of caller: Int) -> ObservedLease? { callers[caller].lease.map { leases[$0] } }

    /// Whether the node has the attempt's key for each of the attempt's resources.
    func hasKey(of attempt: Int32, on node: Int, at moment: Int64) -> Bool {
        attempt >= 0 && self[attempt: attempt].names.allSatisfy { nodes[node].has(attempt, resource: $0, at: moment) }
    }

    /// Whether nothing went wrong with the client, the node, and the link between them.
    func isQuiet(_ client: Int, node: Int, since time: Int64) -> Bool {
        [clients[client].faults, nodes[node].faults, self[client: client, node: node].faults]
            .allSatisfy { $0.isQuiet(since: time) }
    }

    /// The client of an attempt, for messages.
    func name(_ attempt: Int32) -> String {
        attempt < 0 ? "an unknown client" : "\(client: self[attempt: attempt].client)"
    }
}

// MARK: - Following the history

extension RunState {
    mutating func advance(to time: Int64) {
        now = max(now, time)
        if leases.nextExpiry <= now { leases.closeExpired(at: now) }
    }

    mutating func nextLeaseChange() -> Leases.Change? { leases.nextChange() }

    mutating func apply(_ record: HistoryRecord.What) {
        updateNetwork(record)
        updatePromises(record)
        updateNodes(record)
        guard !record.isTraffic else { return }
        updateClients(record)
        updateCallers(record)
    }

    private mutating func updateNetwork(_ record: HistoryRecord.What) {
        switch record {
        case .sent(_, _, let client, let node): self[client: client, node: node].unanswered += 1
        case .replied(let client, let node, let count): self[client: client, node: node].unanswered -= count
        case .met(let client, let node, let handshake, let connection):
            self[client: client, node: node].meet(
                handshake, over: connection, by: clients[client], at: now, options: options)
        case .connectionEnded(let client, let node): self[client: client, node: node].disconnect()
        case .nodeDeposed(let node): for client in clients.indices { self[client: client, node: node].disconnect() }
        case .clientEnded(let client, _): for node in nodes.indices { self[client: client, node: node].endProcess() }
        case .faultBegan(let index): count(faults[index], by: 1)
        case .faultEnded(let index): count(faults[index], by: -1)
        default: break
        }
    }

    private mutating func count(_ fault: Fault, by change: Int) {
        let change = fault.duration > 0 ? change : 0
        anyFault.count(change, at: now)
        switch fault.kind.target {
        case .node: for node in fault.nodes { nodes[node].faults.count(change, at: now) }
        case .client: for client in fault.clients { clients[client].faults.count(change, at: now) }
        case .link:
            for client in fault.clients {
                for node in fault.nodes { self[client: client, node: node].faults.count(change, at: now) }
            }
        }
    }

    private mutating func updatePromises(_ record: HistoryRecord.What) {
        switch record {
        case .attempt(let client, let names, let mode, let ttl):
            attempts.append(
                ObservedAttempt(
                    client: client, resource: options.representative(names[0]), names: names, mode: mode, ttl: ttl,
                    start: now, began: time(of: client)))
            promises.addAttempt()
        // An operator's release takes the key away, but the holder still relies on it.
        case .sent(.verb(.release), let attempt, let client, let node)
        where attempt >= 0 && self[attempt: attempt].client == client:
            promises.release(attempt, on: node)
        case .executed(let command):
            if let update = promiseUpdate(for: command, byDeposed: false) { promises.apply(update) }
        case .executedByDeposed(let command):
            if let update = promiseUpdate(for: command, byDeposed: true) { promises.apply(update) }
        case .keys(let node, let resource, let keys, let cause?):
            for key in nodes[node].liveKeys(resource, at: now) where key.attempt >= 0 {
                let isKept = keys.contains { $0.attempt == key.attempt && $0.expiresAt >= key.expiresAt }
                if !isKept { promises.recordLoss(of: key.attempt, on: node, cause: cause, at: now) }
            }
        default: break
        }
    }

    private mutating func updateNodes(_ record: HistoryRecord.What) {
        switch record {
        case .keys(let node, let resource, let keys, let cause):
            nodes[node].setKeys(keys, of: resource, cause: cause, at: now)
        case .executed(let command): nodes[command.node].dataLoss?.observe(command)
        case .identified(let node, let client, let serverInfo, let isDial):
            nodes[node].dataLoss?.show(serverInfo, to: client, at: now)
            // Until the answer to a dial arrives, the client may count the votes of its previous connection.
            if !isDial { nodes[node].dataLoss?.deliver(serverInfo, to: client) }
        case .met(let client, let node, let handshake, let connection) where connection != 0:
            if case .success(let serverInfo) = handshake.primary {
                nodes[node].dataLoss?.deliver(serverInfo, to: client)
            }
        case .nodeStopped(let node): nodes[node].isUp = false
        case .nodeServes(let node):
            nodes[node].isUp = true
            nodes[node].beganAt = now
        case .nodePaused(let node, let isPaused): nodes[node].pauses += isPaused ? 1 : -1
        case .nodeIsReplica(let node, let isReplica): nodes[node].isReplica = isReplica
        case .nodeDeposed(let node): nodes[node].deposal = (now, clients.indices.map(time))
        case .dataLost(let node, .unseen): nodes[node].unseenLossAt = now
        case .dataLost(let node, .restart):
            nodes[node].dataLoss = DataLoss(
                at: now, after: nodes[node].dataLoss, clients: clients.count, isNoticed: evidence == .probes)
            compareRates()
        case .evicted(let node):
            let blind = clients.indices.filter { !self[client: $0, node: node].readsEvictions }
            nodes[node].dataLoss = DataLoss(
                evictionAt: now, after: nodes[node].dataLoss, clients: clients.count, hiddenFrom: blind)
            compareRates()
        case .nodeClock(let node, let clock, let step):
            nodes[node].clock = clock
            if step != 0 { nodes[node].clockSteps.append((now, step)) }
            compareRates()
        default: break
        }
    }

    private mutating func updateClients(_ record: HistoryRecord.What) {
        switch record {
        case .clientBegan(let client, let clock, let wall):
            endProcess(client, reason: "restarted")
            clients[client].setClocks(clock, wall: wall, at: now)
            clients[client].begin(lists: options.lists(of: client, at: now), at: now)
            compareRates()
        case .clientEnded(let client, let reason): endProcess(client, reason: reason)
        case .clientClock(let client, let clock, let wall):
            clients[client].setClocks(clock, wall: wall, at: now)
            compareRates()
            for lease in leases.open where lease.client == client {
                leases.setValidity(of: lease.id, to: lease.validUntil, on: clock)
            }
        case .clientPaused(let client, let isPaused): clients[client].pauses += isPaused ? 1 : -1
        case .clientShutsDown(let client): clients[client].isShuttingDown = true
        default: break
        }
    }

    private mutating func endProcess(_ client: Int, reason: String) {
        clients[client].isDown = true
        for lease in leases.open where lease.client == client { leases.close(lease.id, as: .processEnded(reason)) }
        for caller in callers.indices where callers[caller].client == client {
            makeIdle(caller)
            callers[caller] = ObservedCaller(client: client)
        }
    }

    /// A node's clock ends keys, and a client's clock ends leases and quarantines.
    private mutating func compareRates() {
        let clocks = nodes.map(\.clock) + (options.toleratesAmnesia ? clients.map(\.clock) : [])
        let fastest = clocks.map(\.rate).reduce(.min, max)
        let agree = clients.allSatisfy { fastest - $0.clock.rate <= $0.driftPartsPerMillion * 1_000 }
        // At the start, clocks are recorded one by one.
        ratesDifferedAt = agree ? min(ratesDifferedAt, now > 0 ? now : -Clock.never) : Clock.never
        for node in nodes.indices { nodes[node].dataLoss?.observe(clockRate: fastest) }
    }

    private mutating func updateCallers(_ record: HistoryRecord.What) {
        switch record {
        case .asked(let caller, let request):
            requestCount += 1
            let client = callers[caller].client
            makeIdle(caller)
            waiterCounts[request.resource, default: 0] += 1
            callers[caller] = ObservedCaller(
                client: client, phase: .waiting, request: request, ticket: requestCount, askedAt: now,
                askedOnClock: time(of: client))
        case .granted(let caller, let resource, let attempt, let validUntil, let token, _):
            makeIdle(caller)
            callers[caller].request.resource = resource
            grant(to: caller, attempt: attempt, validUntil: validUntil, token: token)
        case .refused(let caller, _, _, _): makeIdle(caller)
        case .extended(let caller, let validUntil): extendLease(of: caller, to: validUntil)
        case .validityReduced(let caller, let validUntil):
            guard let lease = lease(of: caller) else { return }
            guard time(of: lease.client) < validUntil else { return leases.close(lease.id, as: .unconfirmed) }
            leases.setValidity(of: lease.id, to: min(lease.validUntil, validUntil), on: clients[lease.client].clock)
        case .lost(let caller, _, let validUntil):
            // In a live run, the report of a loss may overtake that of the last renewal.
            if evidence == .probes { extendLease(of: caller, to: validUntil) }
            callers[caller].isLost = true
            leases.close(callers[caller].lease, as: .lost)
        case .releasing(let caller):
            makeIdle(caller)
            callers[caller].phase = .releasing
            leases.close(callers[caller].lease, as: .released)
        case .released(let caller):
            makeIdle(caller)
            leases.close(callers[caller].lease, as: .released)
        default: break
        }
    }

    /// Makes the caller idle. Every change of a caller's phase begins here, so that ``waiterCounts`` stays right.
    private mutating func makeIdle(_ caller: Int) {
        let resource = callers[caller].resource
        if callers[caller].phase == .waiting, let count = waiterCounts[resource] {
            waiterCounts[resource] = count > 1 ? count - 1 : nil
        }
        callers[caller].phase = .idle
    }

    private mutating func grant(to caller: Int, attempt: Int32, validUntil: Instant, token: Int64?) {
        let client = callers[caller].client
        var start = callers[caller].askedAt
        if attempt >= 0 {
            start = max(start, self[attempt: attempt].start - evidence.delay)
            attempts[Int(attempt)].lease = leases.all.count
        }
        callers[caller].phase = .held
        callers[caller].lease = leases.all.count
        leases.add(
            ObservedLease(
                id: leases.all.count, caller: caller, client: client, request: callers[caller].request,
                attempt: attempt, fencingToken: token, start: start, grantedAt: now, grantedOnClock: time(of: client),
                renewedAt: now, validUntil: validUntil, end: clients[client].clock.time(of: validUntil.nanoseconds)))
    }

    private mutating func extendLease(of caller: Int, to validUntil: Instant) {
        guard callers[caller].phase == .held, let lease = lease(of: caller) else { return }
        leases.extend(lease.id, to: validUntil, on: clients[lease.client].clock, at: now)
    }
}
