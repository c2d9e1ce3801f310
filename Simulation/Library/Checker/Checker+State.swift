import RedlockCore

// The state of nodes, clients and links according to the history, as far as the oracles need it.

/// The state of a node.
struct ObservedNode: Sendable {
    struct Key: Sendable {
        var attempt: Int32
        /// In milliseconds on the node's wall clock.
        var expiresAt: Int64
        /// The connection that set it; zero if no release can follow it.
        var connection: UInt32
        var setAt: Int64
    }

    var isUp = true
    var pauses = 0
    var isReplica = false
    var clock = Clock(reading: 0)
    var keys: [Key?]
    /// When each key was last removed.
    var freedAt: [Int64]
    var run = ""
    var beganAt = -Clock.never
    /// When the node last may have lost its grants; never before the run.
    var forgotAt = -Clock.never
    /// When it last executed an acquire, and a change of its record.
    var askedAt = -Clock.never
    var recordedAt = -Clock.never
    /// When a client first met it after its last fault.
    var metAt = -Clock.never
    /// When it last came back with a key that had been released or replaced.
    var staleKeyAt = -Clock.never
    /// When the node last answered with an error, or its errors began or ended.
    var erredAt: Int64 = -1
    var faults = ObservedFaults()
    /// Until when clients may quarantine the node because of signs that a history does not show: a clock that was set, or a
    /// key that is gone.
    var untrustedUntil = -Clock.never
    /// The latest fault that can take the node's keys, in words that follow the node's name.
    var harm: (at: Int64, words: String)?
    /// When the node's clock was last set forward, and by how much; zero if that undid a step back.
    var jumpedAt = -Clock.never
    var jumpedBy: Int64 = 0
    /// How much of its steps back the clock has not made up for.
    var behind: Int64 = 0

    init(resources: Int) {
        keys = Array(repeating: nil, count: resources)
        freedAt = Array(repeating: 0, count: resources)
    }

    /// The key, unless it has expired.
    @inline(__always)
    func live(_ resource: Int, at time: Int64) -> Key? {
        guard let key = keys[resource] else { return nil }
        guard key.expiresAt != HistoryRecord.Key.unknown else { return key }
        return clock.reading(at: time) / 1_000_000 <= key.expiresAt ? key : nil
    }

    /// Whether the node has the key of an attempt.
    @inline(__always)
    func has(_ attempt: Int32, resource: Int, at time: Int64) -> Bool {
        live(resource, at: time)?.attempt == attempt
    }

    /// Since when the key does not exist; nil while it exists.
    func freeSince(_ resource: Int, at time: Int64) -> Int64? {
        guard let key = keys[resource] else { return freedAt[resource] }
        guard live(resource, at: time) == nil else { return nil }
        return clock.time(of: (key.expiresAt + 1) * 1_000_000)
    }

    mutating func set(_ key: Key?, resource: Int, at time: Int64) {
        if key == nil { freedAt[resource] = freeSince(resource, at: time) ?? time }
        keys[resource] = key
    }

}

/// Faults in force, and when the last one began or ended.
struct ObservedFaults: Sendable {
    var active = 0
    var last = -Clock.never

    /// Whether nothing went wrong since this moment.
    func isQuiet(since time: Int64) -> Bool { active == 0 && last <= time }
}

/// The part of a client's configuration that the oracles need.
struct ClientRules: Sendable {
    let recovery: Nanoseconds
    let driftPartsPerMillion: Int64

    init(_ options: SimulationOptions, client: Int) {
        recovery = options.quarantineTimes(of: client).recovery
        driftPartsPerMillion = options.drift(of: client)
    }

    /// The allowed drift: a share of the time, plus 2 ms.
    func drift(of time: Nanoseconds) -> Nanoseconds { time / 1_000 * driftPartsPerMillion / 1_000 + .milliseconds(2) }
}

/// The state of a client's process.
struct ObservedClient: Sendable {
    var clock = Clock(reading: 0)
    var wall = Clock(reading: 0)
    var isDown = false
    var pauses = 0
    var pausedSince: Int64 = 0
    var pausedTime: Int64 = 0
    var isShuttingDown = false
    /// The number of its processes so far.
    var life = 0
    /// When the latest one began, in true time and on its own clock.
    var beganAt: Int64 = 0
    var beganOnClock = Instant(nanoseconds: 0)
    /// The lists of nodes of its process: one, or the old and the new one.
    var lists: [NodeSet] { didSet { view = Self.view(lists) } }
    /// The nodes of these lists, each once.
    private(set) var view: [Int]
    /// The configuration that the rules need.
    let rules: ClientRules
    var faults = ObservedFaults()
    /// The latest fault that kept the process from running, in words that follow the client's name.
    var delay: String?
    /// How much the wall clock gained on the boot clock since the process acted last, in nanoseconds.
    var gain: Int64 = 0
    /// When its clocks were last stopped.
    var stoppedAt = Clock.never
    /// Until when it may quarantine nodes because their clocks gained on its own in a stop.
    var distrustsNodesUntil = -Clock.never
    /// The last stop since the process acted last.
    var unseenStop: (at: Int64, length: Int64)?
    /// The last stop that the wall clock showed in the turn after it.
    var shownStop: (at: Int64, length: Int64)?
    /// How far its wall clock is behind because of stops, in nanoseconds.
    var wallIsBehind: Int64 = 0
    /// The leases to check at the end of the turn: the hold, and the gain.
    var overdue: [(hold: Int, gain: Int64)] = []

    init(lists: [[Int]], rules: ClientRules) {
        self.lists = lists.map { NodeSet($0) }
        view = Self.view(self.lists)
        self.rules = rules
    }

    private static func view(_ lists: [NodeSet]) -> [Int] { Array(lists.reduce(NodeSet()) { $0.union($1) }) }

    /// How many more nodes must lose the key of a holder until another client can get the lock; zero or less if one
    /// can. While the list changes, that client may know only one of the two.
    func margin(without gone: NodeSet) -> Int {
        var margin = Int.max
        for list in lists { margin = min(margin, list.count / 2 + 1 - list.intersection(gone).count) }
        return margin
    }

    var isRunning: Bool { pauses == 0 && !isDown }
}

/// The link between one client and one node.
struct ObservedLink: Sendable {
    /// The connection in use; zero for none.
    var connection: UInt32 = 0
    var readyAt = Clock.never
    /// The number of commands without a reply on it.
    var underWay = 0
    /// The number of commands that the node executed on it, and of replies to them that reached the client.
    var executed = 0
    var replied = 0
    var readings = ClockReadings()
    var faults = ObservedFaults()
    /// What the client saw last, and when.
    var recordID: UInt64?
    var incarnation: String?
    var metAt = -Clock.never
    /// When the client last saw that the record had vanished.
    var vanishedAt = -Clock.never
    var vanishedOnClock = Instant(nanoseconds: 0)
    /// Until when the client may have the node in quarantine.
    var mayWaitUntil = -Clock.never
}

/// The state of a worker.
struct ObservedCaller: Sendable {
    enum Phase: Sendable {
        case idle
        case waiting
        case held
        case releasing
    }

    let client: Int
    var phase = Phase.idle
    var resource = 0
    /// The number of its request, in the order in which requests were made.
    var ticket: UInt64 = 0
    var askedAt: Int64 = 0
    /// When its lease was granted or last extended.
    var renewedAt: Int64 = 0
    /// When it asked, and when it was granted the lock, on its client's clock.
    var askedOnClock = Instant(nanoseconds: 0)
    var grantedOnClock = Instant(nanoseconds: 0)
    var request = HistoryRecord.Request(resource: 0)
    /// The number of attempts of the request, if the wire shows whose they are.
    var attempts = 0
    var hold = -1
    var isLost = false
    /// Whether its lease was valid when it released it.
    var wasValid = false
    /// Whether its last extension failed.
    var isFailing = false
    var extensionsPending = 0
    var releaseAsked: Int64 = 0

    init(client: Int) { self.client = client }
}

/// One attempt: an owner ID, and its history.
struct ObservedAttempt: Sendable {
    let client: Int
    let resource: Int
    let life: Int
    let start: Int64
    /// The start on the client's clock.
    let began: Instant
    let ttl: Int64
    /// The latest end of the keys that were requested, on the client's clock.
    var keysUntil: Instant
    /// The nodes that set its key.
    var setOn = NodeSet()
    /// The nodes that answered that they no longer have the key, and when the first of them did.
    var goneFrom = NodeSet()
    var goneSince: Int64 = -1
    /// The nodes that lost its key in a restart, which clients must notice.
    var forgottenOn = NodeSet()
    /// The nodes to which its release was sent.
    var releasedOn = NodeSet()
    /// The lease that came from it; -1 for none.
    var hold = -1
    /// When it ended by refusal, release or the death of the process; -1 before.
    var endedAt: Int64 = -1
}

/// A client's readings of a node's clock.
struct ClockReadings: Sendable {
    /// When the node read its clock for the latest reading that reached the client; never before the first.
    var deliveredAt = -Clock.never
    /// The reading under way: when the clock was read, and the number of its reply on the connection.
    var pending: (readAt: Int64, reply: Int)?
    /// When the clock was set forward, if the client knows it; otherwise never.
    var knownJump = -Clock.never
}

// MARK: - Records

extension Checker {
    func linkIndex(_ client: Int, node: Int) -> Int { client * options.nodes + node }
    func clientTime(_ client: Int) -> Instant { Instant(nanoseconds: clients[client].clock.reading(at: now)) }
    func trueTime(of instant: Instant, client: Int) -> Int64 { clients[client].clock.time(of: instant.nanoseconds) }

    mutating func follow(_ what: HistoryRecord.What) {
        switch what {
        case .sent(let operation, let attempt, let client, let node):
            recordSent(operation, attempt: attempt, client: client, node: node)
        case .executed(
            let operation, let effect, let attempt, let client, let node, let resource, let connection, let key):
            recordExecuted(
                operation, effect: effect, attempt: attempt, client: client, node: node, resource: resource,
                connection: connection, key: key)
        case .replied(let client, let node, let count): recordReplies(count, client: client, node: node)
        case .attempt(let number, let client, let resource, let ttl):
            recordAttempt(number, client: client, resource: resource, ttl: ttl)
        case .met(let client, let node, let handshake, let connection):
            recordMet(client, node: node, handshake: handshake, connection: connection)
        case .probed(let node, let since): recordProbe(node, since: since)
        default: recordRare(what)
        }
    }

    private mutating func recordRare(_ what: HistoryRecord.What) {
        switch what {
        case .asked, .granted, .refused, .extended, .notExtended, .extensionAsked, .extensionAnswered, .lost,
            .validityReduced,
            .releasing, .released, .valuesLost, .work, .foundInvalid, .toldOfWait, .toldOfHold, .toldOfPause,
            .strayAnswer,
            .unanswered:
            recordCaller(what)
        case .attempt, .sent, .executed, .replied, .met, .probed: break
        case .suspected(let client, let node): checkSuspicion(of: node, by: client)
        case .toldOfQuarantine(let client, let node, let end): checkRecovery(of: node, for: client, until: end)
        case .grantedByDeposed(let operation, let attempt, let node):
            recordKeyDeadline(operation, of: Int(attempt), on: node)
            recordLostKey(of: Int(attempt), on: node)
        case .nodeDeposed(let node):
            for client in clients.indices { endConnection(client, node: node) }
            // Without the quarantine, nothing keeps clients of the old and of the new primary apart.
            if !options.toleratesAmnesia { breach(.oneNodeList) }
        case .connectionEnded(let client, let node): endConnection(client, node: node)
        case .key(let node, let resource, let key, let cause):
            recordKey(node, resource: resource, key: key, cause: cause)
        case .keysLost(let node, let cause):
            checkLostKey(node, cause: cause)
            if cause == .restart, options.toleratesAmnesia { recordDataLoss(of: node, asOf: now) }
        case .nodeStopped, .nodeServes, .nodePaused, .nodeIsReplica, .nodeForgot, .nodeClock: recordNode(what)
        case .counterLost(let node, let resource, let counter): recordCounterLost(counter, of: resource, on: node)
        case .clientBegan, .clientEnded, .clientClock, .clientPaused, .clientShutsDown: recordClient(what)
        case .turnBegan(let client, let last): recordTurn(client, last: last)
        case .turnEnded(let client): checkOverdue(client)
        case .noProgress(let text):
            countCheck(.progress)
            violate(.progress, message: text)
        case .faultBegan(let index): recordFault(index, isBeginning: true)
        case .faultEnded(let index): recordFault(index, isBeginning: false)
        case .healed: restartWaits()
        case .broke(let assumption): breach(assumption)
        case .writeSent(let grant, let plannedAt, let isHeldUp):
            recordWriteSent(grant, plannedAt: plannedAt, isHeldUp: isHeldUp)
        case .writeArrived(let grant, let checkedAt, let isAccepted):
            recordWrite(grant, checkedAt: checkedAt, isAccepted: isAccepted)
        case .strangeExpiry(let node, let resource, let left): recordStrangeExpiry(node, resource: resource, left: left)
        case .keyLeft(let node, let resource, let left): recordKeyLeft(node, resource: resource, left: left)
        case .starved(let resources):
            countCheck(.liveness)
            violate(.liveness, message: "these locks were not granted after the last fault: \(resources)")
        case .canary:
            countCheck(.canary)
            violate(.canary, message: "the canary always fails")
        }
    }

    private mutating func endConnection(_ client: Int, node: Int) {
        let link = linkIndex(client, node: node)
        links[link].connection = 0
        links[link].readyAt = Clock.never
        links[link].underWay = 0
        links[link].readings.pending = nil
    }

    /// The reading of a client's clock at an earlier time, at its current rate.
    func instant(_ time: Int64, client: Int) -> Instant {
        Instant(nanoseconds: clients[client].clock.reading(at: time))
    }

    // MARK: Commands

    private mutating func recordSent(_ operation: Command.Operation, attempt: Int32, client: Int, node: Int) {
        links[linkIndex(client, node: node)].underWay += 1
        guard attempt >= 0 else { return }
        switch operation {
        case .verb(.acquire):
            checkOwnerID(attempt, client: client, node: node)
            checkQuarantine(of: node, in: Int(attempt))
        case .verb(.release):
            // An operator's release does not end the attempt: its client does not know of it.
            guard attempts[Int(attempt)].client == client else { return }
            attempts[Int(attempt)].releasedOn.insert(node)
            endAttempt(Int(attempt))
        case .verb(.extend), .verb(.repair): checkRepair(operation, of: Int(attempt), on: node)
        case .verb(.raise), .requestHandOver, .write, .ask, .replaceRecord: break
        }
    }

    private mutating func recordExecuted(
        _ operation: Command.Operation, effect: HistoryRecord.Effect, attempt: Int32, client: Int, node: Int,
        resource: Int, connection: UInt32, key: HistoryRecord.Key?
    ) {
        let link = linkIndex(client, node: node)
        if case .verb(.acquire) = operation, links[link].connection == connection { nodes[node].askedAt = now }
        if case .replaceRecord = operation { nodes[node].recordedAt = now }
        recordClockReading(operation, client: client, node: node, connection: connection)
        guard resource >= 0 else { return }
        if case .verb(.release(.lock)) = operation { checkMinimumHold(leftBy: attempt) }
        guard isPlain(resource) else { return recordUse(effect, attempt: attempt, node: node, resource: resource) }
        checkOwnership(effect, operation: operation, attempt: attempt, node: node)
        if case .deleted(let owner) = effect, owner >= 0, attempts[Int(owner)].client != client {
            checkLostKey(node, cause: .unseen)
        }
        if case .set = effect, attempt >= 0, case let hold = attempts[Int(attempt)].hold, hold >= 0 {
            markIfTouched(hold, at: now)
        }
        if let key {
            if key.attempt == attempt, attempt >= 0, effect != .errorReply {
                recordKeyDeadline(operation, of: Int(attempt), on: node)
            }
            var state = ObservedNode.Key(
                attempt: key.attempt, expiresAt: key.expiresAt, connection: connection, setAt: now)
            if case .set = effect {
                // The client has closed this connection, so no release can follow over it.
                if links[link].connection != connection {
                    state.connection = 0
                    state.setAt = Clock.never
                }
            } else if let before = nodes[node].keys[resource] {
                state.connection = before.connection
                state.setAt = before.setAt
            }
            nodes[node].keys[resource] = state
        } else if nodes[node].keys[resource] != nil {
            nodes[node].set(nil, resource: resource, at: now)
        }
        switch effect {
        case .set:
            guard attempt >= 0 else { return }
            attempts[Int(attempt)].setOn.insert(node)
            attempts[Int(attempt)].goneFrom.remove(node)
            if attempts[Int(attempt)].endedAt >= 0 { mark(.lateSetAfterRelease) }
        case .missing: recordMissing(attempt, node: node)
        case .errorReply: nodes[node].erredAt = now
        case .none, .created, .raised, .counterRaised, .deleted, .left, .partlySet: break
        }
    }

    // MARK: Nodes

    private mutating func recordKey(
        _ node: Int, resource: Int, key: HistoryRecord.Key?, cause: HistoryRecord.Cause
    ) {
        guard isPlain(resource) else {
            if cause != .expired { recordForgotten(node, resource: resource) }
            return
        }
        let before = nodes[node].live(resource, at: now)
        if let key, key.attempt != before?.attempt { nodes[node].staleKeyAt = now }
        let state = key.map {
            ObservedNode.Key(attempt: $0.attempt, expiresAt: $0.expiresAt, connection: 0, setAt: Clock.never)
        }
        if evidence == .everything, let before {
            let isKept =
                key.map { $0.attempt == before.attempt && $0.expiresAt >= before.expiresAt } ?? false
            if isKept { return }
            if cause != .expired { measureAll() }
            checkLostKey(node, cause: cause)
            if cause == .restart, options.toleratesAmnesia, before.attempt >= 0 {
                recordLostKey(of: Int(before.attempt), on: node)
            }
        }
        nodes[node].set(state, resource: resource, at: now)
    }

    private mutating func recordNode(_ what: HistoryRecord.What) {
        switch what {
        case .nodeStopped(let node): nodes[node].isUp = false
        case .nodeServes(let node, let run):
            nodes[node].isUp = true
            nodes[node].run = run
            nodes[node].beganAt = now
        case .nodePaused(let node, let isPaused): nodes[node].pauses += isPaused ? 1 : -1
        case .nodeIsReplica(let node, let isReplica):
            nodes[node].isReplica = isReplica
        case .nodeForgot(let node, let time):
            recordDataLoss(of: node, asOf: time)
            allowQuarantine(of: node)
        case .nodeClock(let node, let clock, let step): recordClock(node, clock: clock, step: step)
        default: break
        }
    }

    /// Notes that clients may quarantine the node for a while, because of what they notice now or a TTL later.
    mutating func allowQuarantine(of node: Int) {
        let longest = clients.reduce(options.ttl) { max($0, $1.rules.recovery.count) }
        nodes[node].untrustedUntil = max(
            nodes[node].untrustedUntil, now + 4 * longest + SimulationOptions.milliseconds(2_000))
    }

    // MARK: Clients

    private mutating func recordClient(_ what: HistoryRecord.What) {
        switch what {
        case .clientBegan(let client, let clock, let wall):
            endProcess(client, reason: "made anew")
            clients[client].isDown = false
            clients[client].isShuttingDown = false
            clients[client].life += 1
            clients[client].beganAt = now
            clients[client].clock = clock
            clients[client].beganOnClock = clientTime(client)
            clients[client].wall = wall
            clients[client].gain = 0
            clients[client].unseenStop = nil
            for node in 0..<options.nodes { links[linkIndex(client, node: node)].readings = ClockReadings() }
            updateRates()
            if options.rollout != nil {
                clients[client].lists = options.lists(of: client, at: now).map { NodeSet($0) }
                restartWaits()
            }
        case .clientEnded(let client, let reason):
            endProcess(client, reason: reason)
            clients[client].isDown = true
        case .clientClock(let client, let clock, let wall):
            measureAll()
            recordClocks(client, clock: clock, wall: wall)
            updateRates()
            checkLostCounters()
            for index in holders.open() where holders.all[index].client == client { recomputeEnd(index) }
        case .clientPaused(let client, let isPaused):
            clients[client].pauses += isPaused ? 1 : -1
            if isPaused {
                if clients[client].pauses == 1 { clients[client].pausedSince = now }
            } else if clients[client].pauses == 0 {
                clients[client].pausedTime += now - clients[client].pausedSince
            }
            measurePauseOrResume(of: client)
        case .clientShutsDown(let client): clients[client].isShuttingDown = true
        default: break
        }
    }

    /// Ends a process: its leases no longer count, and it gets no more answers.
    private mutating func endProcess(_ client: Int, reason: String) {
        let open = holders.open().filter { holders.all[$0].client == client }
        if !open.isEmpty, reason == HistoryRecord.crashed { mark(.clientCrashedHolding) }
        findings.measurements.lostGrants.formUnion(open)
        for index in open { closeHold(index, reason: reason) }
        for caller in callers.indices where callers[caller].client == client {
            callers[caller] = ObservedCaller(client: client)
        }
        for resource in 0..<options.resources {
            endAttempt(Int(latestAttempt[client * options.resources + resource]))
            recordDemandChange(resource)
        }
        for node in nodes.indices { links[linkIndex(client, node: node)].recordID = nil }
    }

    // MARK: Faults

    private mutating func recordFault(_ index: Int, isBeginning: Bool) {
        measureAll()
        lastFaultAt = now
        let fault = faults[index]
        func update(_ observed: inout ObservedFaults) {
            observed.last = now
            if fault.duration > 0 { observed.active += isBeginning ? 1 : -1 }
        }
        if fault.duration > 0 { activeFaults += isBeginning ? 1 : -1 }
        switch fault.kind.target {
        case .node:
            for node in fault.nodes {
                update(&nodes[node].faults)
                if isBeginning, let words = fault.kind.harm { nodes[node].harm = (now, words) }
                switch fault.kind {
                case .nodeErrors, .nodeMemory: nodes[node].erredAt = now
                case .nodeFlush, .nodeEvict, .nodeClockRate, .nodeRestore, .nodeHandshake: allowQuarantine(of: node)
                default: break
                }
            }
        case .client:
            for client in fault.clients {
                update(&clients[client].faults)
                if isBeginning, let words = fault.kind.delay { clients[client].delay = words }
            }
        case .link:
            for client in fault.clients {
                for node in fault.nodes { update(&links[linkIndex(client, node: node)].faults) }
            }
        }
        guard evidence == .everything else { return }
        restartWaits()
    }

    /// Whether nothing went wrong with the client, the node, and the link between them.
    func isQuiet(_ client: Int, node: Int, since time: Int64) -> Bool {
        clients[client].faults.isQuiet(since: time) && nodes[node].faults.isQuiet(since: time)
            && links[linkIndex(client, node: node)].faults.isQuiet(since: time)
    }
}
