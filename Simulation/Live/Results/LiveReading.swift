internal import RedlockCore
internal import RedlockSimulation

/// Converts the records of a live run into a history for the ``Checker``, and counts the events in the records.
///
/// Timestamps from different processes can be compared, because all processes use the same clock.
struct LiveReading {
    private let schedule: FaultSchedule
    private let options: SimulationOptions
    private let start: Int64
    private let finish: Int64
    /// The machine's wall clock at the start, in nanoseconds since 1970.
    private let wall: Int64
    private let records: [LiveRecord]
    private let probes: [[LiveHistory.Probe]]

    private var history: [HistoryRecord] = []
    private var verdict = LiveVerdict()
    private var trace: [TraceRecord] = []
    private var attemptNumbers: [String: Int32] = [:]
    private var latestAttempts: [Int: Int32] = [:]
    private var leases: [LeaseID: Lease] = [:]
    private var firstLoss: TraceRecord?
    private var grantCount = 0
    private var lives: [Int]
    private var skews: [Int64]
    private var nodeClocks: [Clock]
    /// The highest fencing token of a write so far, for each resource.
    private var highestTokens: [Int64]

    /// Identifies a grant among all processes of a run.
    private struct LeaseID: Hashable {
        let client: Int
        let epoch: Int
        let number: Int?
    }

    private struct Lease {
        let grant: Int
        let caller: Int
        let fencingToken: Int64
        var validUntil: Int64
    }

    init(
        _ schedule: FaultSchedule, start: Int64, end: Int64, wall: Int64 = 0, records: [LiveRecord],
        probes: [[LiveHistory.Probe]]
    ) {
        self.schedule = schedule
        options = schedule.options
        self.start = start
        finish = end
        self.wall = wall
        self.records = records.filter { $0.at <= end }.enumerated().sorted {
            ($0.element.at, $0.offset) < ($1.element.at, $1.offset)
        }
        .map(\.element)
        self.probes = probes
        lives = Array(repeating: 0, count: schedule.options.clients)
        skews = Array(repeating: 0, count: schedule.options.clients)
        nodeClocks = (0..<schedule.options.nodes).map {
            Clock(reading: 0, rate: LiveNode.baseRate(of: $0, options: schedule.options))
        }
        highestTokens = Array(repeating: 0, count: schedule.options.resources)
    }

    func check() -> LiveVerdict {
        var reading = self
        reading.read()
        var checker = Checker(schedule, evidence: .probes, tracing: true)
        for record in reading.history where record.at <= moment(finish) { checker.take(record) }
        checker.finish(at: moment(finish))
        return reading.verdict(of: &checker)
    }

    private func verdict(of checker: inout Checker) -> LiveVerdict {
        var verdict = verdict
        verdict.outcome.take(checker.findings)
        verdict.outcome.firstLoss = firstLoss
        verdict.outcome.attempts = attemptNumbers.count
        verdict.outcome.duration = finish - start
        verdict.trace = (trace + checker.takeTrace()).enumerated()
            .sorted { ($0.element.at, $0.offset) < ($1.element.at, $1.offset) }.map(\.element)
        return verdict
    }

    private func moment(_ time: Int64) -> Int64 { max(0, time - start) }

    // MARK: Reading

    private mutating func read() {
        for record in records {
            if case .attempt(let ownerID, _) = record.content { attemptNumbers[ownerID] = Int32(attemptNumbers.count) }
        }
        for node in nodeClocks.indices { add(.nodeClock(node, nodeClocks[node], step: 0), at: start) }
        for client in 0..<options.clients { begin(client, at: start) }
        for record in records { take(record) }
        for node in probes.indices {
            for probe in probes[node] where probe.from >= start {
                add(.probed(node: node, since: moment(probe.from)), at: probe.to)
            }
        }
        history = history.enumerated().sorted { ($0.element.at, $0.offset) < ($1.element.at, $1.offset) }
            .map(\.element)
    }

    private mutating func add(_ what: HistoryRecord.What, at time: Int64) {
        history.append(HistoryRecord(what, at: moment(time)))
    }

    private mutating func begin(_ client: Int, at time: Int64) {
        add(.clientBegan(client, clock: Clock(reading: 0), wall: Clock(reading: wall + skews[client])), at: time)
    }

    private mutating func take(_ record: LiveRecord) {
        let at = moment(record.at)
        switch record.content {
        case .report(let report): take(report, record: record)
        case .clientGone:
            add(.clientEnded(record.client, HistoryRecord.crashed), at: record.at)
            trace.append(TraceRecord(.client, at: at, client: record.client, text: "process exited"))
        case .clientPaused(let isPaused): add(.clientPaused(record.client, isPaused), at: record.at)
        case .attempt(let ownerID, let resource):
            let number = attemptNumbers[ownerID] ?? -1
            latestAttempts[record.client * options.resources + resource] = number
            add(.attempt(client: record.client, names: [resource], mode: .exclusive, ttl: options.ttl), at: record.at)
        case .lateCommand: verdict.outcome.marks.insert(.setOnOldConnection)
        case .key(let node, let resource, let ownerID):
            let attempt = attemptNumbers[ownerID] ?? -1
            let keys =
                ownerID.isEmpty ? [] : [HistoryRecord.Key(attempt: attempt, expiresAt: HistoryRecord.Key.unknown)]
            add(.keys(node: node, resource: resource, keys, lostBy: nil), at: record.at)
            trace.append(
                TraceRecord(.key, at: at, node: node, resource: resource, attempt: attempt, value: moment(finish)))
        case .faultBegan(let index):
            add(.faultBegan(index), at: record.at)
            trace.append(
                TraceRecord(.fault, at: at, value: Int64(index), text: schedule.faults[index].sentence))
        case .faultEnded(let index):
            add(.faultEnded(index), at: record.at)
            trace.append(
                TraceRecord(.faultEnd, at: at, value: Int64(index), text: schedule.faults[index].sentence))
        case .node(let node, let text): trace.append(TraceRecord(.node, at: at, node: node, text: text))
        case .clockSet(let node, let amount):
            nodeClocks[node].jump(by: amount, at: at)
            add(.nodeClock(node, nodeClocks[node], step: amount), at: record.at)
        case .clockRate(let node, let rate):
            nodeClocks[node].setRate(rate, at: at)
            add(.nodeClock(node, nodeClocks[node], step: 0), at: record.at)
        case .wallClock(let client, let skew):
            skews[client] = skew
            add(
                .clientClock(client, clock: Clock(reading: 0), wall: Clock(reading: wall + skew)), at: record.at)
        case .keysLost(let node, let isSeen): add(.dataLost(node: node, isSeen ? .restart : .unseen), at: record.at)
        case .countersLost(let node):
            for resource in 0..<options.resources {
                add(.counterLost(node: node, resource: resource, nil), at: record.at)
            }
        case .promoted(let node): add(.nodeIsReplica(node, false), at: record.at)
        case .expiry, .command: break
        case .strangeExpiry(let node, let resource, let left):
            let expiry = left < 0 ? "has no expiry" : "expires in \(left) ms, later than the library would set"
            add(
                .failure(.orphanKey, "the key of lock \(Format.letter(resource)) on \(node: node) \(expiry)"),
                at: record.at)
        case .keyLeft(let node, let resource, let left):
            let key = "the key of lock \(Format.letter(resource)) on \(node: node)"
            add(.failure(.orphanKey, "\(key) has outlived every TTL (PTTL \(left))"), at: record.at)
        // No lock can be granted on a machine that keeps the nodes from answering in time.
        case .starved(_, let stall) where stall > options.nodeTimeout: verdict.isProgressChecked = false
        case .starved(let resources, _):
            add(.failure(.liveness, "these locks were not granted after the last fault: \(resources)"), at: record.at)
        case .unanswered:
            add(
                .failure(.answers, "\(client: record.client) could not exit, because a request was never answered"),
                at: record.at)
        }
    }

    // MARK: Reports

    private mutating func take(_ report: ClientReport, record: LiveRecord) {
        let client = record.client
        if record.epoch > lives[client] {
            if lives[client] > 0 { begin(client, at: record.at) }
            lives[client] = record.epoch
        }
        let caller = client * options.workersPerClient + report.worker
        let id = LeaseID(client: client, epoch: record.epoch, number: report.hold)
        switch report.kind {
        case .ready, .ended, .adapterFailed, .renewedTooLate: return
        case .skipped:
            let step = TraceRecord(.skipped, at: moment(report.at), client: client, text: report.text)
            verdict.outcome.skippedSteps.append(step)
            return trace.append(step)
        case .asked:
            return add(
                .asked(caller: caller, HistoryRecord.Request(resource: report.resource, delay: report.other)),
                at: report.at)
        case .errorReply:
            verdict.outcome.marks.insert(.errorReply)
            return
        case .granted: takeGrant(report, id: id, caller: caller)
        case .refused:
            switch report.text {
            case "unavailable": verdict.outcome.marks.insert(.unavailable)
            case "expired": verdict.outcome.marks.insert(.expiredWhileAcquiring)
            case "cancelled": verdict.outcome.marks.insert(.cancelled)
            default: break
            }
            add(.refused(caller: caller, attempts: 0, isFailure: report.isFailure), at: report.at)
        case .quarantined:
            return trace.append(
                TraceRecord(
                    .quarantine, at: moment(report.at), client: client, node: Int(report.other),
                    value: moment(report.value), text: report.text))
        case .extended, .lost, .releasing, .written, .writeRefused:
            guard takeEvent(report, of: id), report.kind != .written else { return }
        case .notExtended:
            verdict.outcome.marks.insert(.extensionFailed)
            add(.notExtended(caller: caller, isByNodes: false), at: report.at)
        case .repaired: verdict.outcome.marks.insert(.repaired)
        case .noProgress: add(.failure(.progress, "\(client: client): \(report.text)"), at: report.at)
        case .released: add(.released(caller: caller), at: report.at)
        }
        let text = [report.kind.rawValue, report.text].filter { !$0.isEmpty }.joined(separator: ": ")
        let kind: TraceRecord.Kind = report.isFailure ? .failure : [.lost: .loss][report.kind, default: .answer]
        trace.append(
            TraceRecord(
                kind, at: moment(report.at), client: client, worker: report.worker, resource: report.resource,
                attempt: latestAttempt(client, resource: report.resource), text: text))
    }

    private func latestAttempt(_ client: Int, resource: Int) -> Int32 {
        latestAttempts[client * options.resources + resource] ?? -1
    }

    /// Adds a grant. If a process has several workers, the wire does not show which of them made an attempt. Of what
    /// goes to other stores than Redis, it shows nothing.
    private mutating func takeGrant(_ report: ClientReport, id: LeaseID, caller: Int) {
        verdict.outcome.grants += 1
        while verdict.outcome.grantsPerClient.count <= id.client { verdict.outcome.grantsPerClient.append(0) }
        verdict.outcome.grantsPerClient[id.client] += 1
        leases[id] = Lease(
            grant: grantCount, caller: caller, fencingToken: report.other, validUntil: moment(report.value))
        grantCount += 1
        add(
            .granted(
                caller: caller, resource: report.resource,
                attempt: showsAttempts ? latestAttempt(id.client, resource: report.resource) : -1,
                validUntil: instant(report.value), fencingToken: report.other > 0 ? report.other : nil, attempts: 0),
            at: report.at)
    }

    private var showsAttempts: Bool {
        options.lock == .library && options.workersPerClient == 1 && options.stores.isEmpty
    }

    private func instant(_ time: Int64) -> Instant { Instant(nanoseconds: moment(time)) }

    /// Adds an event of a lease; returns false if the grant of the lease was never reported.
    private mutating func takeEvent(_ report: ClientReport, of id: LeaseID) -> Bool {
        switch report.kind {
        case .extended:
            verdict.outcome.extensions += 1
            verdict.outcome.marks.insert(.extended)
        case .lost:
            verdict.outcome.losses += 1
            if firstLoss == nil {
                firstLoss = TraceRecord(.loss, at: moment(report.at), client: id.client, text: report.text)
            }
        case .writeRefused: verdict.outcome.marks.insert(.writeRefusedByCheck)
        default: break
        }
        guard let lease = leases[id] else { return false }
        switch report.kind {
        case .extended: extend(id, lease: lease, to: report.value, at: report.at)
        case .lost:
            verdict.outcome.marks.insert(report.at < report.value ? .lossTold : .lossByExpiry)
            add(.lost(caller: lease.caller, byMaximumHold: false, validUntil: instant(report.value)), at: report.at)
        case .releasing:
            extend(id, lease: lease, to: report.value, at: report.at)
            add(.releasing(caller: lease.caller), at: report.at)
        case .written: write(report, lease: lease)
        case .writeRefused: add(.foundInvalid(grant: lease.grant), at: report.at)
        default: preconditionFailure("\(report.kind) is not a lease event")
        }
        return true
    }

    private mutating func extend(_ id: LeaseID, lease: Lease, to validUntil: Int64, at time: Int64) {
        guard moment(validUntil) > lease.validUntil else { return }
        let end = moment(validUntil)
        leases[id]?.validUntil = end
        add(.extended(caller: lease.caller, validUntil: instant(validUntil)), at: time)
    }

    /// Plays the protected resource, which refuses a write whose token is lower than one it has seen.
    private mutating func write(_ report: ClientReport, lease: Lease) {
        add(.writeSent(grant: lease.grant, plannedAt: moment(report.other), isHeldUp: false), at: report.at)
        let isAccepted = lease.fencingToken == 0 || lease.fencingToken >= highestTokens[report.resource]
        if isAccepted, lease.fencingToken > 0 { highestTokens[report.resource] = lease.fencingToken }
        add(
            .writeArrived(
                grant: lease.grant, checkedAt: moment(report.value), isAccepted: isAccepted),
            at: report.at)
    }
}
