/// A simulated run: clients that run the library's engine, nodes, the network between them, and faults.
///
/// A run keeps all state in this value, uses one thread, and derives all randomness from one seed. Everything that
/// happens is an event of the ``Timeline``. The simulation dispatches each event to one of these components:
///
/// - ``Clients``: the client processes, each with an engine and with workers that acquire locks;
/// - ``Network``: the connections between clients and nodes, and the delays of messages;
/// - ``Cluster``: the nodes, which execute commands;
/// - ``Faults``: applies the faults of the schedule to the other components;
/// - ``ProtectedResource``: receives the writes of lock holders.
package struct Simulation {
    package let schedule: FaultSchedule
    var timeline: Timeline
    var clients: Clients
    var network: Network
    var cluster: Cluster
    let faults: Faults
    var resource: ProtectedResource

    /// Whether the run stops at the first violation that no broken assumption explains.
    let stopsAtViolation: Bool
    /// The largest number of events of this run.
    var stepLimit: Int

    package init(
        _ schedule: FaultSchedule, tracing: Bool = false, stopsAtViolation: Bool = true
    ) {
        self.schedule = schedule
        // The measurements of a user's workload must cover the whole run.
        self.stopsAtViolation = stopsAtViolation && schedule.options.load == nil
        stepLimit = schedule.stepLimit
        let mutant = schedule.mutant.flatMap(Mutant.named)
        timeline = Timeline(Checker(schedule, tracing: tracing), tracing: tracing)
        clients = Mutant.activating(mutant) { Clients(schedule, mutant: mutant, tracing: tracing) }
        network = Network(schedule.options, seed: schedule.seed)
        cluster = Cluster(schedule)
        faults = Faults(schedule)
        resource = ProtectedResource(
            resources: schedule.options.resources, acceptsLower: mutant?.resourceAcceptsLower == true)
        addPlannedEvents()
    }

    package var outcome: Outcome { timeline.outcome }
    package var trace: [TraceRecord] { timeline.records }

    private mutating func addPlannedEvents() {
        for index in schedule.faults.indices {
            timeline.add(.faultBegin, subject: index, at: schedule.faults[index].at)
        }
        for index in schedule.script.indices { timeline.add(.script, subject: index, at: schedule.script[index].at) }
        if let rollout = schedule.options.rollout {
            for client in 0..<schedule.options.clients {
                timeline.add(.nextLists, subject: client, at: rollout.bothAt[client])
                timeline.add(.nextLists, subject: client, at: rollout.newAt[client])
            }
        }
        if case let lifetime = schedule.options.processLifetime, lifetime > 0 {
            for client in 1..<schedule.options.clients { timeline.add(.lifetimeOver, subject: client, at: lifetime) }
        }
        timeline.add(.heal, subject: 0, at: schedule.healAt)
        timeline.add(.end, subject: 0, at: schedule.stopAt)
    }

    /// Runs to the end, and returns the outcome.
    ///
    /// - Parameter receive: Gets each record of the trace, which is then not kept in ``trace``.
    package mutating func run(tracingTo receive: ((TraceRecord) -> Void)? = nil) -> Outcome {
        Mutant.activating(clients.mutant) { runEvents(tracingTo: receive) }
    }

    private mutating func runEvents(tracingTo receive: ((TraceRecord) -> Void)?) -> Outcome {
        cluster.recordBeginning(&timeline)
        clients.begin(&network, timeline: &timeline)
        while let event = timeline.next() {
            handle(event)
            if let receive { timeline.drainTrace(into: receive) }
            if stopsAtViolation, timeline.isViolated { timeline.isOver = true }
            if timeline.outcome.events >= stepLimit {
                clients.endWithoutProgress(
                    "the run exceeded its limit of \(Format.grouped(timeline.outcome.events)) steps",
                    timeline: &timeline)
            }
        }
        finish()
        if let receive { timeline.drainTrace(into: receive) }
        return timeline.outcome
    }

    private mutating func handle(_ event: EventQueue.Item) {
        let subject = Int(event.subject)
        switch event.kind {
        case .toNode:
            if network.isCurrent(event) { cluster.receive(over: subject, network: &network, timeline: &timeline) }
        case .toClient:
            if network.isCurrent(event) { clients.receive(over: subject, network: &network, timeline: &timeline) }
        case .timer: clients.handleTimer(subject, number: event.number, network: &network, timeline: &timeline)
        case .work, .write, .cancel, .announce, .script: clients.runTask(event, network: &network, timeline: &timeline)
        case .writeArrival: resource.take(clients.completeWrite(subject), timeline: &timeline)
        case .wallClockCorrected: clients.correctWallClock(subject, timeline: &timeline)
        case .nextLists: clients.takeNextLists(subject, network: &network, timeline: &timeline)
        case .lifetimeOver: clients.endLifetime(subject, network: &network, timeline: &timeline)
        case .faultBegin:
            faults.begin(subject, clients: &clients, network: &network, cluster: &cluster, timeline: &timeline)
        case .faultEnd:
            faults.end(subject, clients: &clients, network: &network, cluster: &cluster, timeline: &timeline)
        case .strobe: faults.strobe(subject, count: event.number, cluster: &cluster, timeline: &timeline)
        case .heal: timeline.record(.healed)
        case .end: timeline.isOver = true
        // Only the queues of the checker have these.
        case .check: break
        }
    }

    private mutating func finish() {
        if clients.mutant?.isCanary == true { timeline.record(.failure(.canary, "the canary always fails")) }
        timeline.finish()
        // Two runs are the same only if they also made the same number of random draws.
        for random in network.random { timeline.mix(random.state, 1) }
        for worker in clients.workers { timeline.mix(worker.random.state, 2) }
        for client in clients.processes { timeline.mix(client.random.state, 3) }
        for client in clients.processes { timeline.mix((client.engineRandom as? Randomness)?.state ?? 0, 4) }
    }
}

extension FaultSchedule {
    package func simulate() -> Outcome {
        var simulation = Simulation(self)
        return simulation.run()
    }
    /// The most events of a run. Each worker may use ``stepsPerSecond`` with each node in each second of the run. Each
    /// fault adds ``stepsPerFault``, and every run gets ``leastSteps`` in addition.
    ///
    /// Sweeps use at most a tenth of it.
    package var stepLimit: Int {
        let seconds = Int(max(endAt, lastFaultEnd) / 1_000_000_000) + 1
        return Self.leastSteps + seconds * max(options.workers, 1) * options.nodes * Self.stepsPerSecond
            + faults.count * Self.stepsPerFault
    }

    /// The number of events that every run may use.
    package static let leastSteps = 100_000
    package static let stepsPerSecond = 1_000
    package static let stepsPerFault = 1_000
}
