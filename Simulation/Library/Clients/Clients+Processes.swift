import RedlockCore

// Faults of a client process: pauses, crashes, shutdowns, restarts and clock changes.

// MARK: - Pauses

extension Clients {
    /// Pauses the process, until ``resume(_:network:timeline:)``. Its clocks continue.
    mutating func pause(_ client: Int, timeline: inout Timeline) {
        if hasOpenHold(client, at: timeline.now) { timeline.mark(.clientPausedHolding) }
        processes[client].pauses += 1
        timeline.record(.clientPaused(client, true))
    }

    /// Pauses the process because its machine sleeps. Some clocks do not count this time.
    mutating func suspend(_ client: Int, timeline: inout Timeline) {
        pause(client, timeline: &timeline)
        guard mutant?.clock == .blindToSuspend else { return }
        processes[client].clock.stop(at: timeline.now)
        handleClockChange(of: client, timeline: &timeline)
    }

    private func hasOpenHold(_ client: Int, at time: Int64) -> Bool {
        let time = clientTime(client, at: time)
        return workers.contains {
            $0.client == client && $0.phase == .held && !$0.isLost && !$0.isUnconfirmed && $0.validUntil > time
        }
    }

    /// Ends a pause. If no other is in force, the process runs again: its timer and the data in its sockets come in
    /// random order, its tasks last.
    mutating func resume(_ client: Int, network: inout Network, timeline: inout Timeline) {
        processes[client].pauses -= 1
        timeline.record(.clientPaused(client, false))
        guard processes[client].pauses == 0 else { return }
        if processes[client].clock.isStopped {
            processes[client].clock.start(at: timeline.now)
            handleClockChange(of: client, timeline: &timeline)
        }
        let timerFirst = processes[client].random.chance(perMille: 500)
        if timerFirst { fireDueTimer(client, timeline: &timeline) }
        network.deliverWaiting(toClient: client, timeline: &timeline)
        if !timerFirst { fireDueTimer(client, timeline: &timeline) }
        let deferred = processes[client].deferred
        processes[client].deferred = []
        for item in deferred {
            timeline.add(item.kind, subject: Int(item.subject), number: item.number, at: timeline.now)
        }
    }

    private mutating func fireDueTimer(_ client: Int, timeline: inout Timeline) {
        guard processes[client].timerIsDue else { return }
        processes[client].timerIsDue = false
        timeline.add(.timer, subject: client, number: processes[client].timerNumber, at: timeline.now)
    }

    /// Stops the client's virtual machine: the process does not run, and its clocks stand still.
    mutating func stopMachine(_ client: Int, timeline: inout Timeline) {
        pause(client, timeline: &timeline)
        processes[client].stops += 1
        guard processes[client].stops == 1 else { return }
        processes[client].stoppedAt = timeline.now
        processes[client].clock.stop(at: timeline.now)
        processes[client].wall.stop(at: timeline.now)
        handleClockChange(of: client, timeline: &timeline)
    }

    /// Starts the virtual machine again. Its wall clock is behind until it is corrected after the delay.
    mutating func startMachine(
        _ client: Int, wallIsRightAfter delay: Int64, network: inout Network, timeline: inout Timeline
    ) {
        processes[client].stops -= 1
        if processes[client].stops == 0 {
            processes[client].clock.start(at: timeline.now)
            processes[client].wall.start(at: timeline.now)
            processes[client].wallIsBehind += timeline.now - processes[client].stoppedAt
            handleClockChange(of: client, timeline: &timeline)
            if delay == 0 {
                correctWallClock(client, timeline: &timeline)
            } else {
                timeline.add(.wallClockCorrected, subject: client, at: timeline.now + delay)
            }
        }
        resume(client, network: &network, timeline: &timeline)
    }
}

// MARK: - Clocks

extension Clients {
    /// Corrects the wall clock in one step, as time synchronisation does.
    mutating func correctWallClock(_ client: Int, timeline: inout Timeline) {
        guard processes[client].wallIsBehind > 0, processes[client].stops == 0 else { return }
        processes[client].wall.jump(by: processes[client].wallIsBehind, at: timeline.now)
        processes[client].wallIsBehind = 0
        handleClockChange(of: client, timeline: &timeline)
    }

    /// Sets the wall clock forward or back.
    mutating func stepClock(of client: Int, by amount: Int64, timeline: inout Timeline) {
        processes[client].wall.jump(by: amount, at: timeline.now)
        handleClockChange(of: client, timeline: &timeline)
    }

    /// Sets the rate of both clocks, in parts per billion off true time.
    mutating func setRate(of client: Int, to rate: Int64, timeline: inout Timeline) {
        processes[client].clock.setRate(rate, at: timeline.now)
        processes[client].wall.setRate(rate, at: timeline.now)
        handleClockChange(of: client, timeline: &timeline)
    }

    /// Must be called after every change of the client's clocks.
    private mutating func handleClockChange(of client: Int, timeline: inout Timeline) {
        processes[client].hasOtherClocks = true
        timeline.record(.clientClock(client, clock: clock(of: client), wall: processes[client].wall))
        resetTimer(client, timeline: &timeline)
    }
}

// MARK: - Ends and restarts

extension Clients {
    /// Kills the process. Its kernel closes the connections, and no lock is released.
    mutating func crash(_ client: Int, network: inout Network, timeline: inout Timeline) {
        guard !processes[client].isDown else { return }
        abandonEverything(client, reason: HistoryRecord.crashed, timeline: &timeline)
        hangUpAll(client, network: &network, timeline: &timeline)
        processes[client].isDown = true
        timeline.trace(.client, client: client, HistoryRecord.crashed)
    }

    /// Shuts the client down. It releases its locks, and answers all waiting callers.
    mutating func shutDown(_ client: Int, network: inout Network, timeline: inout Timeline) {
        guard !processes[client].isDown, !processes[client].isShuttingDown else { return }
        processes[client].isShuttingDown = true
        timeline.record(.clientShutsDown(client))
        timeline.mark(.shutdown)
        if processes[client].pauses == 0 { feed(.shutdown, to: client, network: &network, timeline: &timeline) }
    }

    /// Breaks the lock that this client's operator has inspected, by the owner ID that it had then.
    mutating func breakLock(_ client: Int, network: inout Network, timeline: inout Timeline) {
        guard let (resource, ownerID) = processes[client].inspected.take(), processes[client].isRunning else { return }
        // The operator of the holder itself would stop the holder.
        let isOurs = workers.contains { worker in
            worker.client == client && worker.session.flatMap { processes[client].engine.ownerID(of: $0) } == ownerID
        }
        guard !isOurs else { return }
        let adminRequest = AdminRequest.release(key: SimulatedNode.key(of: resource), ownerID: ownerID)
        feed(.adminRequest(nextAdminRequest(), adminRequest), to: client, network: &network, timeline: &timeline)
    }

    private mutating func hangUpAll(_ client: Int, network: inout Network, timeline: inout Timeline) {
        for node in processes[client].view.indices {
            for index in network.links[network.link(client, node: processes[client].view[node])].open {
                hangUp(
                    network.connections[index].id, client: client, nodeOfClient: node, network: &network,
                    timeline: &timeline)
            }
        }
    }

    private mutating func abandonEverything(_ client: Int, reason: String, timeline: inout Timeline) {
        timeline.record(.clientEnded(client, reason))
        for worker in workers.indices where workers[worker].client == client {
            workers[worker].phase = .gone
            workers[worker].writesPending = []
            workers[worker].session = nil
            workers[worker].ticketRequest = nil
            workers[worker].step &+= 1
            workers[worker].requests &+= 1
        }
        processes[client].deferred = []
        processes[client].timerIsDue = false
        processes[client].timerNumber &+= 1
        processes[client].timerAt = Clock.never
    }

    /// Replaces the process by one with the lists of nodes of this time. A process that is down starts with them
    /// anyway.
    mutating func takeNextLists(_ client: Int, network: inout Network, timeline: inout Timeline) {
        guard !processes[client].isDown else { return }
        crash(client, network: &network, timeline: &timeline)
        restart(client, network: &network, timeline: &timeline)
    }

    /// Replaces a short-lived process, unless it is paused or has a request, and plans its next end. Waiters that die
    /// are a fault of their own, because each keeps its turn for a while.
    mutating func endLifetime(_ client: Int, network: inout Network, timeline: inout Timeline) {
        timeline.add(.lifetimeOver, subject: client, at: timeline.now + options.processLifetime)
        let isBusy = workers.contains { $0.client == client && $0.phase != .thinking }
        guard processes[client].isRunning, !processes[client].isShuttingDown, !isBusy else { return }
        crash(client, network: &network, timeline: &timeline)
        restart(client, network: &network, timeline: &timeline)
    }

    /// Starts a new client after a crash or a shutdown.
    mutating func restart(_ client: Int, network: inout Network, timeline: inout Timeline) {
        guard processes[client].isDown || processes[client].isShuttingDown else { return }
        if !processes[client].isDown {
            abandonEverything(client, reason: "abandoned", timeline: &timeline)
            hangUpAll(client, network: &network, timeline: &timeline)
        }
        processes[client].isDown = false
        processes[client].isShuttingDown = false
        processes[client].epoch += 1
        processes[client].progress = ProgressWatch()
        abandonEverything(client, reason: "restarted", timeline: &timeline)
        processes[client].view = view(of: client, at: timeline.now)
        processes[client].engine = engine(of: client, at: timeline.now)
        processes[client].textbook = textbook(of: client, at: timeline.now)
        processes[client].votes = (0, false)
        processes[client].lastTurn = nil
        processes[client].engineRandom = Randomness(
            seed: schedule.seed, purpose: .engine, index: client, epoch: processes[client].epoch)
        recordBeginning(of: client, timeline: &timeline)
        timeline.trace(.client, client: client, "runs")
        start(client, network: &network, timeline: &timeline)
    }
}
