import RedlockCore

/// Checks a history: the answers to callers and their times, the messages on the wire, and the faults of the run.
///
/// It has no access to the run that wrote the history. It derives what a client may know from the messages that reached
/// the client's process, and the client's conclusions from a second implementation of the rules in docs/internals/algorithm.md.
/// So a client that forgets or misreads a message is found out.
package struct Checker: Sendable {
    /// How much of a run the history shows.
    package enum Evidence: Sendable {
        /// Everything: what each node executed, and when.
        case everything
        /// The reports of clients, the owner IDs on the wire, and probes of the nodes' keys. The history does not show the
        /// order within a server or the state of connections, and a record may be late by ``recordDelay``.
        case probes
    }

    /// The longest time from an event to its record on a busy machine, in nanoseconds.
    package static let recordDelay = SimulationOptions.milliseconds(100)

    let options: SimulationOptions
    let faults: [Fault]
    /// The longest TTL that a client of this run asks for, in nanoseconds.
    let longestTTL: Int64
    let evidence: Evidence
    /// Whether a slow answer is a bug. A user may describe a network or a load under which no lock can be quick, so only
    /// profiles and scenarios are judged.
    var judgesProgress: Bool { evidence == .everything && options.load == nil }
    /// Checks that are scheduled.
    var checks = EventQueue()
    package internal(set) var now: Int64 = 0

    // MARK: State from the history
    var nodes: [ObservedNode]
    var clients: [ObservedClient]
    var links: [ObservedLink]
    var callers: [ObservedCaller]
    var attempts: [ObservedAttempt] = []
    /// For each attempt and node: until when the node must keep the key, on the client's clock.
    var keyDeadlines: [Instant] = []
    /// For each attempt and node in its `forgottenOn`: when the node lost its data.
    var forgottenAt: [Int64] = []
    /// The latest attempt of each client on each resource; -1 for none.
    var latestAttempt: [Int32]
    var activeFaults = 0
    /// When a fault last began or ended.
    var lastFaultAt = -Clock.never
    /// The sum of the amounts by which nodes' clocks were set back, in nanoseconds. Keys may live longer by this.
    var setBack: Int64 = 0
    var tickets: UInt64 = 0
    /// Whether no node's clock is faster than a client's by more than the drift.
    var clockRatesAgree = true

    // MARK: State of the oracles
    var holders: Holders
    var fencing: FencingRecords
    var writes: WriteRecords
    var waits: [Starvation]
    var uses: [UseRecords]
    var turns: [Turns]
    /// The attempts whose work has begun. For look-up only.
    var works: Set<Int32> = []
    /// When a node last lost records of jobs.
    var valuesLostAt = -Clock.never

    package internal(set) var findings = Findings()
    package var trace: [TraceRecord] = []
    let isTracing: Bool

    package init(
        _ schedule: FaultSchedule, evidence: Evidence = .everything, tracing: Bool = false
    ) {
        options = schedule.options
        faults = schedule.faults
        longestTTL = schedule.script.reduce(schedule.options.ttl) { max($0, $1.ttl) }
        self.evidence = evidence
        isTracing = tracing
        let resources = schedule.options.resources
        nodes = (0..<options.nodes).map { _ in ObservedNode(resources: resources) }
        clients = (0..<options.clients).map { index in
            ObservedClient(
                lists: schedule.options.lists(of: index, at: 0),
                rules: ClientRules(schedule.options, client: index))
        }
        links = Array(repeating: ObservedLink(), count: options.clients * options.nodes)
        callers = (0..<options.workers).map { [workers = options.workersPerClient] in
            ObservedCaller(client: $0 / workers)
        }
        latestAttempt = Array(repeating: -1, count: options.clients * resources)
        holders = Holders(resources: resources)
        fencing = FencingRecords(resources: resources)
        writes = WriteRecords(resources: resources)
        waits = Array(repeating: Starvation(), count: resources)
        uses = Array(repeating: UseRecords(), count: resources)
        turns = Array(repeating: Turns(), count: resources)
        checkOptions()
        expectArrivals(of: schedule)
    }

    /// Takes the next record. Records must come in order of time.
    package mutating func take(_ record: HistoryRecord) {
        advance(to: record.at)
        now = record.at
        follow(record.what)
    }

    /// Checks everything that is still open at the end.
    package mutating func finish(at end: Int64) {
        advance(to: end)
        now = end
        measureAll()
        for index in holders.open() {
            countGrant(index)
            measureEnd(ofHold: index, at: end)
        }
        updateOutage()
        // The run came to its end, so it has made progress.
        countCheck(.progress)
        guard judgesProgress else { return }
        for resource in waits.indices { tallyWait(resource) }
        checkAnswers()
    }

    /// Performs all checks that are due.
    @inline(__always)
    private mutating func advance(to time: Int64) {
        while checks.nextTime <= time { performCheck() }
    }

    private mutating func performCheck() {
        guard let item = checks.popFirst() else { return }
        now = max(now, item.time)
        let subject = Int(item.subject)
        switch item.kind {
        case .leaseEnd: closeIfExpired(subject)
        case .requestArrival: measureArrival()
        case .orphanCheck: checkOrphans(of: subject)
        case .clockCheck: item.number == 0 ? checkClockWatch(subject) : checkAnswered(subject)
        default: break
        }
    }
}

// MARK: - Findings

/// The findings of a checker.
package struct Findings: Sendable {
    package var violations: [Violation] = []
    package var breaches: [Breach] = []
    /// How often each oracle checked something, by its place in `Oracle.allCases`.
    package var checked = Array(repeating: 0, count: Oracle.allCases.count)
    package var leastMargin: Int?
    package var measurements = Measurements()
    package var fencedGrants = 0
    /// Grants that were checked without a violated assumption. For overlap and margin: no broken assumption took one of its keys
    /// before the end of the lease. For fenced grants: no lost counter could have explained a token that is too low.
    package var grantsWithinAssumptions = 0
    package var fencedGrantsWithinAssumptions = 0
    package var marks = Marks()
    package var isViolated = false

    package var verdict: Verdict {
        isViolated ? .violated : violations.isEmpty ? .held : .inconclusive
    }
}

extension Checker {
    /// Counts that an oracle checked something.
    @inline(__always)
    mutating func countCheck(_ oracle: Oracle) {
        if judges(oracle) { findings.checked[oracle.index] += 1 }
    }

    /// See ``judgesProgress``. A run that cannot go on is a bug under any load.
    private func judges(_ oracle: Oracle) -> Bool { options.load == nil || !oracle.isLiveness || oracle == .progress }

    mutating func mark(_ mark: Mark) { findings.marks.insert(mark) }

    /// Records a violation. For each oracle, the first with a violated assumption and the first without are kept.
    mutating func violate(_ oracle: Oracle, message: String) {
        violate(oracle, violatedAssumption: violatedAssumption(for: oracle), message: message)
    }

    /// Records a violation, and the broken assumption that explains it, if there is one.
    mutating func violate(_ oracle: Oracle, violatedAssumption: Breach?, message: String) {
        guard judges(oracle), !isKnown(oracle, isExplained: violatedAssumption != nil) else { return }
        keep(oracle, violatedAssumption: violatedAssumption, message: message, at: now)
    }

    /// Adds a violation to the findings and to the trace.
    mutating func keep(_ oracle: Oracle, violatedAssumption: Breach?, message: String, at moment: Int64) {
        if violatedAssumption == nil { findings.isViolated = true }
        findings.violations.append(
            Violation(oracle: oracle, at: moment, message: message, violatedAssumption: violatedAssumption))
        guard isTracing else { return }
        trace.append(TraceRecord(.violation, at: moment, text: message))
    }

    /// Whether a similar violation is already kept.
    func isKnown(_ oracle: Oracle, isExplained: Bool) -> Bool {
        findings.violations.contains { $0.oracle == oracle && ($0.violatedAssumption != nil) == isExplained }
    }

    /// The name of an attempt in messages.
    func name(_ attempt: Int32) -> String {
        guard attempt >= 0 else { return "an unknown attempt" }
        return "\(client: attempts[Int(attempt)].client)"
    }

    func name(ofHold index: Int) -> String { "\(client: holders.all[index].client)" }

    func seconds(_ time: Int64) -> String { time < Clock.never ? Format.seconds(time) : "its clock resumes" }

    mutating func trace(_ kind: TraceRecord.Kind, ofHold index: Int, text: String = "") {
        guard isTracing else { return }
        let hold = holders.all[index]
        trace.append(
            TraceRecord(
                kind, at: now, client: hold.client, worker: hold.caller, resource: hold.resource, attempt: hold.attempt,
                value: hold.end, text: text))
    }
}
