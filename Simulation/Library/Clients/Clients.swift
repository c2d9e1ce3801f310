import RedlockCore
internal import RedlockNodeModel

/// The simulated client processes. Each process has the library's engine, a driver for the engine, and workers: tasks
/// that acquire and release locks.
///
/// - This file: the state of the processes, and the handling of their scheduled events.
/// - `Clients+Workers.swift`: the workers' requests, and how workers handle the results.
/// - `Clients+Tickets.swift`: workers that detach leases, and use their tickets.
/// - `Clients+Leaders.swift`: followers, and workers that announce.
/// - `Clients+Load.swift`: workers that run a user-described workload.
/// - `Clients+Writes.swift`: the lock holders' writes to the protected resource.
/// - `Clients+Driver.swift`: passes inputs to an engine, carries out its directives, and sets its timer.
/// - `Clients+Connections.swift`: connections to nodes, and the messages received from them.
/// - `Clients+Processes.swift`: faults of a process: pauses, crashes, restarts and clock changes.
struct Clients {
    var processes: [SimulatedClient] = []
    var workers: [Worker] = []
    /// All writes of workers, planned, under way or arrived.
    var writes: [PendingWrite] = []
    let schedule: FaultSchedule
    let options: SimulationOptions
    let mutant: Mutant?
    /// All requests of each worker, if there is a ``Load``.
    let arrivals: [Arrivals]?
    private let isTracing: Bool

    /// Assigns commands to attempts.
    var attempts: AttemptNumbers
    /// Reused for every call of an engine.
    var directives: [Directive] = []
    /// The last directives of all engines.
    var recent = RecentDirectives()
    /// The latest ticket of each resource.
    var tickets: [Int: SimulatedTicket] = [:]
    var grantCount = 0
    var extensionCount: UInt64 = 0
    var adminRequestCount: UInt64 = 0
    /// The number of grants of each resource since the end of all faults.
    var healedGrants: [Int]
    /// Whether the end of the run is planned because its workers have got their locks again.
    var isEnding = false

    init(_ schedule: FaultSchedule, mutant: Mutant?, tracing: Bool) {
        self.schedule = schedule
        self.mutant = mutant
        options = schedule.options
        isTracing = tracing
        arrivals = options.load?.arrivals(in: schedule)
        attempts = AttemptNumbers(clients: options.clients, resources: options.resources)
        healedGrants = Array(repeating: 0, count: options.resources)
        for index in 0..<options.clients { processes.append(process(index)) }
        for index in 0..<options.workers {
            let random = Randomness(seed: schedule.seed, purpose: .workload, index: index)
            workers.append(Worker(client: index / options.workersPerClient, random: random))
        }
    }

    private func process(_ client: Int) -> SimulatedClient {
        var random = Randomness(seed: schedule.seed, purpose: .clock, index: 1_000 + client)
        let rate = options.clockRate(ofClient: client)
        var skew: Int64 = 0
        if options.wallSkew > 0 {
            var random = Randomness(seed: schedule.seed, purpose: .clock, index: 2_000 + client)
            skew = random.within(-options.wallSkew...options.wallSkew)
        }
        return SimulatedClient(
            clock: Clock(reading: random.within(0...1_000_000_000_000), rate: rate),
            wall: Clock(reading: 1_700_000_000_000_000_000 + skew, rate: rate),
            view: view(of: client, at: 0),
            engine: engine(of: client, at: 0), textbook: textbook(of: client, at: 0),
            engineRandom: Randomness(seed: schedule.seed, purpose: .engine, index: client, epoch: 0),
            random: Randomness(seed: schedule.seed, purpose: .shell, index: client))
    }

    /// The nodes of a process that starts at this time, each once.
    func view(of client: Int, at time: Int64) -> [Int] {
        let lists = options.lists(of: client, at: time, mistake: mutant?.rollout)
        return lists[0] + lists.dropFirst().joined().filter { !lists[0].contains($0) }
    }

    /// Nil unless the run is one of the textbook lock.
    func textbook(of client: Int, at time: Int64) -> TextbookClient? {
        options.lock == .textbook ? TextbookClient(nodes: view(of: client, at: time).count, options: options) : nil
    }

    /// A new engine with the configuration that the client has at this time.
    func engine(of client: Int, at time: Int64) -> Engine {
        let nodes = view(of: client, at: time)
        let lists = options.lists(of: client, at: time, mistake: mutant?.rollout)
        let stores = nodes.map { options.store(ofNode: $0).capabilities }
        let policy = Policy(
            options.librarySettings(of: client), stores: stores,
            lists: lists.map { NodeSet($0.map { nodes.firstIndex(of: $0)! }) })
        // Reports cost time. Every eighth seed has them, for the checker of their durations.
        return Engine(policy, reportsSteps: isTracing || schedule.seed.isMultiple(of: 8))
    }

    /// Records the initial state, and starts all processes.
    mutating func begin(_ network: inout Network, timeline: inout Timeline) {
        timeline.outcome.grantsPerClient = Array(repeating: 0, count: options.clients)
        for client in processes.indices { recordBeginning(of: client, timeline: &timeline) }
        for client in processes.indices { start(client, network: &network, timeline: &timeline) }
    }

    func recordBeginning(of client: Int, timeline: inout Timeline) {
        timeline.record(.clientBegan(client, clock: clock(of: client), wall: processes[client].wall))
    }

    // MARK: Clocks

    /// The clock that the client's engine uses.
    func clock(of client: Int) -> Clock { mutant?.clock == .wall ? processes[client].wall : processes[client].clock }

    /// The reading of the client's clock, as its engine gets it.
    func clientTime(_ client: Int, at time: Int64) -> Instant {
        Instant(nanoseconds: clock(of: client).reading(at: time))
    }

    /// The true time at which the client's clock will read an instant.
    func time(of instant: Instant, client: Int) -> Int64 { clock(of: client).time(of: instant.nanoseconds) }

    /// The client's wall clock, in microseconds.
    func wallClock(of client: Int, at time: Int64) -> Int64 { processes[client].wall.reading(at: time) / 1_000 }
}

// MARK: - Tasks

extension Clients {
    /// Lets a task of a process do what it planned for now. If the process is paused, this happens when it runs again.
    mutating func runTask(_ event: EventQueue.Item, network: inout Network, timeline: inout Timeline) {
        let subject = Int(event.subject)
        let worker =
            switch event.kind {
            case .write: writes[subject].worker
            case .script: schedule.script[subject].worker
            default: subject
            }
        let client = workers[worker].client
        guard !processes[client].isDown else {
            if event.kind == .script { skip(schedule.script[subject], timeline: &timeline) }
            return
        }
        guard processes[client].pauses == 0 else { return processes[client].deferred.append(event) }
        switch event.kind {
        case .work: advance(worker, number: event.number, network: &network, timeline: &timeline)
        case .announce: announce(worker, number: event.number, network: &network, timeline: &timeline)
        case .cancel: cancel(worker, number: event.number, network: &network, timeline: &timeline)
        case .write: sendWrite(subject, timeline: &timeline)
        case .script: follow(schedule.script[subject], network: &network, timeline: &timeline)
        default: preconditionFailure("\(event.kind) is not a task")
        }
    }

    /// Follows a step of a scenario's script.
    private mutating func follow(_ step: FaultSchedule.Step, network: inout Network, timeline: inout Timeline) {
        let ttl = step.ttl > 0 ? step.ttl : options.ttl(of: workers[step.worker].client)
        switch (step.action, workers[step.worker].phase) {
        case (.acquire, .thinking):
            request(
                step.worker, resource: step.resource, ttl: ttl, wait: step.wait, autoRenew: step.autoRenew,
                limits: RequestLimits(hold: step.maximumHold, attempts: step.maximumAttempts), network: &network,
                timeline: &timeline)
        case (.extend, .held): extend(step.worker, ttl: ttl, network: &network, timeline: &timeline)
        case (.release, .held): release(step.worker, network: &network, timeline: &timeline)
        case (.cancel, .acquiring):
            cancel(step.worker, number: workers[step.worker].requests, network: &network, timeline: &timeline)
        case (.write, .held): checkAndWrite(step.worker, in: max(step.delay, 1), timeline: &timeline)
        default:
            if step.action == .write { timeline.mark(.writeRefusedByCheck) }
            skip(step, timeline: &timeline)
        }
    }

    private func skip(_ step: FaultSchedule.Step, timeline: inout Timeline) {
        let client = workers[step.worker].client
        let text = step.action.skipMessage(isClientDown: processes[client].isDown)
        timeline.outcome.skippedSteps.append(TraceRecord(.skipped, at: timeline.now, client: client, text: text))
        timeline.trace(.skipped, client: client, text)
    }
}
