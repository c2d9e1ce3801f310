import RedlockCore

// The driver of a simulated client. The real driver (Sources/Redlock/Driver) uses sockets and Dispatch; this driver
// uses simulated connections and virtual time. The driver passes events to the engine, carries out the engine's
// directives, and sets one timer for the engine's next deadline.

extension Clients {
    /// Starts the engine, and the workers.
    mutating func start(_ client: Int, network: inout Network, timeline: inout Timeline) {
        feed(.start, to: client, network: &network, timeline: &timeline)
        beginFollowing(client, network: &network, timeline: &timeline)
        for worker in workers.indices where workers[worker].client == client {
            workers[worker].arrivals = arrivals?[worker].starting(at: timeline.now)
            think(worker, timeline: &timeline)
        }
    }

    /// Gives an input to the client's engine, carries out the directives that it returns, and sets the timer.
    mutating func feed(_ event: Input, to client: Int, network: inout Network, timeline: inout Timeline) {
        let time = clientTime(client, at: timeline.now)
        let isTurnRecorded = recordTurn(client, at: time, timeline: &timeline)
        let wall = mutant?.clock == .withoutWall ? nil : wallClock(of: client, at: timeline.now)
        processes[client].handle(event, at: time, wall: wall, into: &directives)
        if !directives.isEmpty {
            // A directive never causes an event at once, because answers become later steps of workers.
            var carried: [Directive] = []
            swap(&carried, &directives)
            for directive in carried {
                recent.add(directive, of: client, at: timeline.now)
                carryOut(directive, client: client, network: &network, timeline: &timeline)
            }
            carried.removeAll(keepingCapacity: true)
            swap(&carried, &directives)
        }
        if options.writeDelay > 0, mutant?.ignoresLateWrites != true {
            processes[client].engine.recordLateWrite(batchesSince: time, at: time + Nanoseconds(options.writeDelay))
        }
        if let invariant = processes[client].engine.check() {
            endWithoutProgress("\(client: client) broke the invariant \"\(invariant.rawValue)\"", timeline: &timeline)
        }
        if isTurnRecorded { timeline.record(.turnEnded(client)) }
        guard processes[client].votes == (0, true) else { return setTimer(client, timeline: &timeline) }
        processes[client].votes.areAwaited = false
        feed(.votesEnded, to: client, network: &network, timeline: &timeline)
    }

    private mutating func carryOut(
        _ directive: Directive, client: Int, network: inout Network, timeline: inout Timeline
    ) {
        switch directive {
        case .dial(let node, let id):
            network.dial(client, node: processes[client].view[node], nodeOfClient: node, id: id, timeline: &timeline)
        case .select(let node, let id):
            select(id, client: client, nodeOfClient: node, network: &network, timeline: &timeline)
        // The worst case: everything that was sent had left the client's machine, and arrives.
        case .disconnect(let node, let id, _), .endDial(let node, let id):
            hangUp(id, client: client, nodeOfClient: node, network: &network, timeline: &timeline)
        case .broadcast(let command, let targets, _, let awaiting):
            processes[client].votes.inFlight += awaiting.count
            if case .raise = command.verb {
                timeline.mark(.fencingTokenRaised)
            }
            let attempt = attempt(of: command, client: client, timeline: &timeline)
            for node in targets {
                send(command, from: client, to: node, attempt: attempt, network: &network, timeline: &timeline)
            }
        case .subscribe(let key, let node, let topic):
            subscribe(
                true, key: key, topic: topic, client: client, nodeOfClient: node, network: &network, timeline: &timeline
            )
        case .unsubscribe(let key, let node, let topic):
            subscribe(
                false, key: key, topic: topic, client: client, nodeOfClient: node, network: &network,
                timeline: &timeline)
        case .send(let command, let node):
            let attempt = attempt(of: command, client: client, timeline: &timeline)
            send(command, from: client, to: node, attempt: attempt, network: &network, timeline: &timeline)
        case .endParts(let parts): processes[client].votes.inFlight -= parts.count
        case .awaitVotes: processes[client].votes.areAwaited = true
        case .report(let report):
            record(report, client: client, timeline: &timeline)
            trace(report, client: client, timeline: &timeline)
        case .answer(let answer): self.answer(answer, client: client, timeline: &timeline)
        case .closed:
            processes[client].isDown = true
            timeline.record(.clientEnded(client, "closed"))
        }
    }

    // MARK: The timer

    /// Sets the timer. A timer for an earlier time stays, and is set again when it fires.
    mutating func setTimer(_ client: Int, timeline: inout Timeline) {
        let deadline = processes[client].nextDeadline
        guard deadline.nanoseconds < processes[client].timerAt, deadline < .distantFuture else { return }
        processes[client].timerAt = deadline.nanoseconds
        processes[client].timerNumber &+= 1
        let moment = max(time(of: deadline, client: client), timeline.now)
        guard moment < Clock.never else { return }
        let lateness = processes[client].random.below(Self.timerLateness)
        timeline.add(.timer, subject: client, number: processes[client].timerNumber, at: moment + lateness)
    }

    /// Dispatch timers on Linux usually come 0.1 to 1 ms late.
    private static var timerLateness: Int64 { 300_000 }

    /// Sets the timer again. After a change of the client's clock, its next deadline is at another true time.
    mutating func resetTimer(_ client: Int, timeline: inout Timeline) {
        processes[client].timerAt = Clock.never
        setTimer(client, timeline: &timeline)
    }

    mutating func handleTimer(_ client: Int, number: UInt32, network: inout Network, timeline: inout Timeline) {
        guard number == processes[client].timerNumber, !processes[client].isDown else { return }
        guard processes[client].pauses == 0 else {
            processes[client].timerIsDue = true
            return
        }
        processes[client].timerAt = Clock.never
        let time = clientTime(client, at: timeline.now)
        guard processes[client].nextDeadline <= time else { return setTimer(client, timeline: &timeline) }
        feed(.timer(), to: client, network: &network, timeline: &timeline)
        checkProgress(of: client, at: time, timeline: &timeline)
    }

    /// Checks for an idle loop after each timer event: an engine that is due again and again only asks for timers.
    private mutating func checkProgress(of client: Int, at time: Instant, timeline: inout Timeline) {
        guard processes[client].progress.countTimer(at: time, nextDeadline: processes[client].nextDeadline)
        else {
            return
        }
        let parts = processes[client].engine.dueParts(at: time).joined(separator: ", ")
        endWithoutProgress(
            "\(client: client) is still due (\(parts)) after \(Limits.idleTimers) timers in a row at the same instant",
            timeline: &timeline)
    }

    /// Ends the run because it would not end by itself, or an engine's state is broken. This is recorded even after
    /// another violation.
    func endWithoutProgress(_ reason: String, timeline: inout Timeline) {
        let last = recent.words.isEmpty ? "none" : recent.words.joined(separator: "; ")
        timeline.record(.failure(.progress, "seed \(schedule.seed): \(reason). The last directives: \(last)"))
        timeline.isOver = true
    }
}

// MARK: - Attempts

extension Clients {
    /// The attempt of a command's owner ID, or of the ticket to which it hands a key back; -1 for a command without one.
    private mutating func attempt(of command: Command, client: Int, timeline: inout Timeline) -> Int32 {
        let milliseconds: Int64
        switch command.verb {
        case .acquire(let time, _): milliseconds = time
        case .extend(let time) where command.ticket != nil: milliseconds = time
        default: return command.key.isEmpty ? -1 : attempts.number(of: command.ticket ?? command.ownerID) ?? -1
        }
        if let number = attempts.number(of: command.ownerID) { return number }
        let number = attempts.add(command.ownerID)
        timeline.outcome.attempts += 1
        let resource = options.representative(SimulatedNode.resource(of: command))
        attempts.makeLatest(number, client: client, resource: resource)
        timeline.record(
            .attempt(
                client: client, names: SimulatedNode.resources(of: command), mode: command.mode,
                ttl: milliseconds * 1_000_000))
        return number
    }

    /// Records the first call of the client's engine after its clocks were changed. Returns whether its end must be
    /// recorded too.
    private mutating func recordTurn(_ client: Int, at time: Instant, timeline: inout Timeline) -> Bool {
        let last = processes[client].lastTurn
        processes[client].lastTurn = time
        guard processes[client].hasOtherClocks else { return false }
        processes[client].hasOtherClocks = false
        timeline.record(.turnBegan(client, last: last))
        return true
    }
}

// MARK: - Traces

extension Clients {
    /// Records the events that oracles check: durations, and suspicions against nodes.
    private func record(_ report: Report, client: Int, timeline: inout Timeline) {
        switch report {
        case .granted(let session, _, _, let waited), .refused(let session, _, _, let waited):
            if let worker = worker(of: session, client: client) { timeline.record(.toldOfWait(caller: worker, waited)) }
        case .lost(let session, _, let held), .released(let session, let held), .releaseFailed(let session, let held):
            if let worker = worker(of: session, client: client) { timeline.record(.toldOfHold(caller: worker, held)) }
        case .clockGained(let index, _), .keyVanished(let index, _):
            timeline.record(.suspected(client: client, node: processes[client].view[index]))
        default: break
        }
    }

    /// Adds a quarantine to the trace.
    private func trace(_ report: Report, client: Int, timeline: inout Timeline) {
        guard case .quarantined(let index, let quarantine) = report else { return }
        timeline.trace(
            .quarantine, client: client, node: processes[client].view[index],
            value: time(of: quarantine.until, client: client),
            quarantine.reason.words)
    }
}
