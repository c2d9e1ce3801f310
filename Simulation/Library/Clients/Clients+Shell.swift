import RedlockCore

// The shell of a simulated client. It does what Sources/Redlock/Driver does with sockets and Dispatch, but with
// simulated connections and virtual time. Events go in, directives come out, and one timer is set for the engine's next
// deadline.

extension Clients {
    /// Starts the engine, and the workers.
    mutating func start(_ client: Int, _ network: inout Network, _ timeline: inout Timeline) {
        feed(.start, to: client, &network, &timeline)
        for worker in workers.indices where workers[worker].client == client {
            workers[worker].arrivals = arrivals?[worker].starting(at: timeline.now)
            think(worker, &timeline)
        }
    }

    /// Gives an input to the client's engine, carries out the directives that it returns, and sets the timer.
    mutating func feed(_ event: Input, to client: Int, _ network: inout Network, _ timeline: inout Timeline) {
        let time = clientTime(client, at: timeline.now)
        let isTurnRecorded = recordTurn(client, at: time, &timeline)
        let wall = mutant?.clock == .withoutWall ? nil : wallClock(of: client, at: timeline.now)
        processes[client].handle(event, at: time, wall: wall, into: &directives)
        if !directives.isEmpty {
            // A directive never causes an event at once, because answers become later steps of workers.
            var carried: [Directive] = []
            swap(&carried, &directives)
            for directive in carried {
                recent.add(directive, of: client, at: timeline.now)
                carryOut(directive, client, &network, &timeline)
            }
            carried.removeAll(keepingCapacity: true)
            swap(&carried, &directives)
        }
        if options.writeDelay > 0, mutant?.ignoresLateWrites != true {
            processes[client].engine.wroteLate(batchesSince: time, at: time + Nanoseconds(options.writeDelay))
        }
        if let invariant = processes[client].engine.check() {
            endWithoutProgress("\(client: client) broke the invariant \"\(invariant.rawValue)\"", &timeline)
        }
        if isTurnRecorded { timeline.record(.turnEnded(client)) }
        guard processes[client].votes == (0, true) else { return setTimer(client, &timeline) }
        processes[client].votes.areAwaited = false
        feed(.votesEnded, to: client, &network, &timeline)
    }

    private mutating func carryOut(
        _ directive: Directive, _ client: Int, _ network: inout Network, _ timeline: inout Timeline
    ) {
        switch directive {
        case .connect(let node, let connection): dial(client, node, connection, for: .commands, &network, &timeline)
        // The worst case: everything that was sent had left the client's machine, and arrives.
        case .disconnect(let node, _, _): hangUp(client, node, &network, &timeline)
        case .broadcast(let command, let targets, _, let awaiting):
            processes[client].votes.inFlight += awaiting.count
            if case .raise = command.verb {
                timeline.mark(.fencingTokenRaised)
            }
            let attempt = attempt(of: command, client, &timeline)
            for node in targets { send(command, from: client, to: node, attempt: attempt, &network, &timeline) }
        case .listen(let node, let connection): dial(client, node, connection, for: .subscriptions, &network, &timeline)
        case .stopListening(let node, _): hangUp(.subscriptions, client, node, &network, &timeline)
        case .beginConfirmation(let node, let connection):
            dial(client, node, connection, for: .confirmation, &network, &timeline)
        case .endConfirmation(let node): hangUp(.confirmation, client, node, &network, &timeline)
        case .subscribe(let key, let node): subscribe(true, key, client, node, &network, &timeline)
        case .unsubscribe(let key, let node): subscribe(false, key, client, node, &network, &timeline)
        case .send(let command, let node):
            send(command, from: client, to: node, attempt: attempt(of: command, client, &timeline), &network, &timeline)
        case .endParts(let parts): processes[client].votes.inFlight -= parts.count
        case .awaitVotes: processes[client].votes.areAwaited = true
        case .report(let report):
            record(report, client, &timeline)
            trace(report, client, &timeline)
        case .answer(let answer): self.answer(answer, client, &timeline)
        case .closed:
            processes[client].isDown = true
            timeline.record(.clientEnded(client, "closed"))
        }
    }

    // MARK: The timer

    /// Sets the timer. A timer for an earlier time stays, and is set again when it fires.
    mutating func setTimer(_ client: Int, _ timeline: inout Timeline) {
        let deadline = processes[client].nextDeadline
        guard deadline.nanoseconds < processes[client].timerAt, deadline < .distantFuture else { return }
        processes[client].timerAt = deadline.nanoseconds
        processes[client].timerNumber &+= 1
        let moment = max(time(of: deadline, client), timeline.now)
        guard moment < Clock.never else { return }
        let lateness = processes[client].random.below(Self.timerLateness)
        timeline.add(.timer, client, processes[client].timerNumber, at: moment + lateness)
    }

    /// Dispatch timers on Linux usually come 0.1 to 1 ms late.
    private static var timerLateness: Int64 { 300_000 }

    /// Sets the timer anew. After a change of the client's clock, its next deadline is at another true time.
    mutating func resetTimer(_ client: Int, _ timeline: inout Timeline) {
        processes[client].timerAt = Clock.never
        setTimer(client, &timeline)
    }

    mutating func timerFired(_ client: Int, _ number: UInt32, _ network: inout Network, _ timeline: inout Timeline) {
        guard number == processes[client].timerNumber, !processes[client].isDown else { return }
        guard processes[client].pauses == 0 else {
            processes[client].timerIsDue = true
            return
        }
        processes[client].timerAt = Clock.never
        let time = clientTime(client, at: timeline.now)
        guard processes[client].nextDeadline <= time else { return setTimer(client, &timeline) }
        feed(.timer(), to: client, &network, &timeline)
        checkProgress(of: client, at: time, &timeline)
    }

    /// Checks for an idle loop after each timer event: an engine that is due again and again only asks for timers.
    private mutating func checkProgress(of client: Int, at time: Instant, _ timeline: inout Timeline) {
        guard processes[client].progress.countTimer(at: time, nextDeadline: processes[client].nextDeadline)
        else {
            return
        }
        let parts = processes[client].engine.dueParts(at: time).joined(separator: ", ")
        endWithoutProgress(
            "\(client: client) is due (\(parts)) after \(Limits.idleTimers) timers in a row, at one moment", &timeline)
    }

    /// Ends the run because it would not end by itself, or an engine's state is broken. This is recorded even after another violation.
    func endWithoutProgress(_ reason: String, _ timeline: inout Timeline) {
        let last = recent.words.isEmpty ? "none" : recent.words.joined(separator: "; ")
        timeline.record(.noProgress("seed \(schedule.seed): \(reason). The last directives: \(last)"))
        timeline.isOver = true
    }
}

// MARK: - Attempts

extension Clients {
    /// The number of a command's token; -1 for a command without one.
    private mutating func attempt(of command: Command, _ client: Int, _ timeline: inout Timeline) -> Int32 {
        guard case .acquire(let milliseconds, _) = command.verb else {
            return command.key.isEmpty ? -1 : attempts.number(of: command.ownerID) ?? -1
        }
        if let number = attempts.number(of: command.ownerID) { return number }
        let number = attempts.add(command.ownerID)
        timeline.outcome.attempts += 1
        let resource = options.checked(SimulatedNode.resource(of: command))
        attempts.makeLatest(number, client, resource)
        timeline.record(.attempt(number, client: client, resource: resource, ttl: milliseconds * 1_000_000))
        return number
    }

    /// Records the first call of the client's engine after its clocks were changed. Returns whether its end must be
    /// recorded too.
    private mutating func recordTurn(_ client: Int, at time: Instant, _ timeline: inout Timeline) -> Bool {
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
    private func record(_ report: Report, _ client: Int, _ timeline: inout Timeline) {
        switch report {
        case .granted(let lock, _, _, let waited), .refused(let lock, _, _, let waited):
            if let worker = worker(of: lock, client) { timeline.record(.toldOfWait(caller: worker, waited)) }
        case .lost(let lock, _, let held), .released(let lock, let held):
            if let worker = worker(of: lock, client) { timeline.record(.toldOfHold(caller: worker, held)) }
        case .quarantined(let index, let quarantine):
            switch quarantine.reason {
            case .clockJumped, .keyGone:
                timeline.record(.suspected(client: client, node: processes[client].view[index]))
            default: break
            }
        default: break
        }
    }

    /// Adds a quarantine to the trace. The report has its end for requests, and jobs may wait longer.
    private func trace(_ report: Report, _ client: Int, _ timeline: inout Timeline) {
        guard case .quarantined(let index, var quarantine) = report else { return }
        if case .dataLoss(let cause) = quarantine.reason, client < options.jobClients {
            quarantine.until = quarantine.since + options.quarantineTimes(of: client).length(after: cause, for: .job)
        }
        timeline.trace(
            .quarantine, client: client, node: processes[client].view[index], value: time(of: quarantine.until, client),
            quarantine.reason.words)
    }
}
