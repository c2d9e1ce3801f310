// The life of a node's connection: dialled, used, silent, lost, and dialled again.

extension Engine {
    mutating func connect(_ node: Int, _ batch: inout Batch) {
        let connection = newConnection()
        guard sessions[node].connect(connection, at: batch.moment) else { return }
        batch.directives.append(.connect(node: node, connection))
    }

    mutating func connected(_ node: Int, _ connection: ConnectionID, _ greeting: Greeting, _ batch: inout Batch) {
        let locks = locks
        guard !listenerConnected(node, connection, &batch) else { return }
        guard case .connecting(connection, _) = sessions[node].phase else { return }
        if let reason = greeting.unfitness {
            sessions[node].memory.metUnfit(greeting, dialledAt: sessions[node].dialledAt)
            return disconnect(node, connection, reason, .turnedAway, &batch)
        }
        identify(node, greeting, &batch)
        // Before queued commands are sent, because what the node grants now does not count.
        let setBack = noteServer(node, greeting, at: batch.now)
        guard
            let arrival = sessions[node].connected(
                connection, greeting, at: batch.moment, isWanted: { Self.isWanted($0, in: locks) })
        else { return }
        report(.connected(node: node), &batch)
        if let setBack { report(.quarantined(node: node, setBack), &batch) }
        for news in arrival.news { report(news, of: node, &batch) }
        for command in arrival.send { batch.directives.append(.send(command, to: node)) }
        for entry in arrival.drop { endPart(of: entry.broadcast, node, &batch) }
        for (entry, failure) in arrival.failed {
            endPart(of: entry.broadcast, node, &batch)
            count(.failed(failure), of: node, for: entry.purpose, &batch)
        }
        if let setBack { distrust(node, setBack, .clockJumped, &batch) }
        listen(node, &batch)
    }

    /// Whether a command that was queued for a connection should still be sent.
    private static func isWanted(_ purpose: NodeSession.Purpose, in locks: LockTable) -> Bool {
        func machine(_ lock: LockID) -> LockMachine? {
            locks.slot(of: lock).map { locks[$0] }
        }
        switch purpose {
        case .attempt(let lock, let number):
            guard let machine = machine(lock), machine.attemptNumber == number else { return false }
            return machine.isAcquiring || machine.isHeld
        case .raise(let lock, let number, let round):
            guard let machine = machine(lock), machine.attemptNumber == number else { return false }
            // Also while the lease is held: until the node answers, it is not known whether it guards the lease.
            return (machine.isAcquiring || machine.isHeld) && machine.attempt?.fencing?.raises == round
        case .extend(let lock, let round):
            guard case .held(let hold) = machine(lock)?.state else { return false }
            // Also if that round was won without the node, which may then become one more guard.
            return hold.value.extending?.number == round || hold.value.guarding.round == round
        case .repair:
            return false
        case .release, .survey, .none:
            return true
        }
    }

    mutating func disconnected(
        _ node: Int, _ connection: ConnectionID, _ reason: String, _ kind: Outage, _ batch: inout Batch
    ) {
        guard !listenerDisconnected(node, connection, &batch) else { return }
        guard
            let (undecided, droppedReleases, isNews) = sessions[node].disconnected(
                connection, reason: reason, kind: kind, at: &batch.moment)
        else { return }
        noteLeft(node, at: batch.now)
        if isNews, case .backingOff(let until, _) = sessions[node].phase, !isShuttingDown {
            report(.disconnected(node: node, reason: reason, retryAt: until), &batch)
        }
        // The cause may have ended the other connection too, and nothing would show that.
        stopListening(node, &batch)
        for _ in 0..<droppedReleases { report(.releaseDropped(node: node), &batch) }
        for (entry, failure) in undecided {
            endPart(of: entry.broadcast, node, &batch)
            announceElsewhere(entry.command, besides: node, &batch)
            count(.failed(failure), of: node, for: entry.purpose, &batch)
        }
    }

    mutating func disconnect(
        _ node: Int, _ connection: ConnectionID, _ reason: String, _ kind: Outage, _ batch: inout Batch
    ) {
        batch.directives.append(.disconnect(node: node, connection, discardUnsent: true))
        disconnected(node, connection, reason, kind, &batch)
    }

    mutating func answered(_ node: Int, _ connection: ConnectionID, _ reply: Reply, _ batch: inout Batch) {
        guard case .ready(connection) = sessions[node].phase else { return }
        guard sessions[node].isAsked else {
            return disconnect(node, connection, "it answered what was not asked", .unreachable, &batch)
        }
        if sessions[node].gathersLook(reply, of: node, at: batch.moment) { return }
        let isLate = sessions[node].isStalled
        let entry = sessions[node].answered(at: batch.moment)
        if isLate, !sessions[node].isStalled { report(.answersAgain(node: node), &batch) }
        if reply.asksForScript {
            let isWanted = Self.isWanted(entry.purpose, in: locks)
            if let command = sessions[node].resend(entry, isWanted: isWanted, isLate: isLate, at: batch.moment) {
                return batch.directives.append(.send(command, to: node))
            }
        }
        take(reply, to: entry, isLate: isLate, of: node, &batch)
    }

    private mutating func take(
        _ reply: Reply, to entry: NodeSession.Entry, isLate: Bool, of node: Int, _ batch: inout Batch
    ) {
        if !isLate { endPart(of: entry.broadcast, node, &batch) }
        switch entry.command.operation {
        case .readClock:
            return noteClock(reply, of: node, sentAt: entry.sentAt, &batch)
        case .look:
            return noteLook(of: node, sentAt: entry.sentAt, &batch)
        case .release:
            noteSubscribers(node, entry.command, reply, &batch)
            if !isLate, reply.subscribers(on: .release) == nil {
                announceElsewhere(entry.command, besides: node, &batch)
            }
        case .announce:
            guard !isLate, reply.isDenied else { break }
            reportDenied(node, "publish", &batch)
            announceElsewhere(entry.command, besides: node, &batch)
        case .contend where entry.command.mode != .exclusive, .acquireFenced where entry.command.mode == .several:
            if case .attempt(let lock, let number) = entry.purpose { note(reply, of: node, lock, attempt: number) }
        case .acquire, .acquireFenced, .raise, .contend, .extend, .repair, .leave, .read:
            break
        }
        if case .survey(let id) = entry.purpose {
            // After a time-out, the reply is no answer any more.
            if !isLate { noteSurvey(id, reply, of: node, &batch) }
            return
        }
        count(
            vote(reply, to: entry, of: node, at: batch.now), of: node, for: entry.purpose,
            remaining: reply.remaining(on: entry.command.operation), &batch)
        if reply.isOfReplica { noteReplica(node, &batch) }
    }

    mutating func sessionTimer(_ node: Int, _ batch: inout Batch) {
        let wasStalled = sessions[node].isStalled
        // Each command times out once.
        var calls = sessions[node].waitingCount + Limits.callsPerTimer
        while calls > 0, let step = sessions[node].onTimer(at: batch.moment, isHolding: isHolding) {
            calls -= 1
            switch step {
            case .quarantineOver:
                report(.quarantineOver(node: node), &batch)
            case .appoint:
                appoint(node, &batch)
            case .send(let command):
                batch.directives.append(.send(command, to: node))
            case .connect:
                connect(node, &batch)
            case .disconnect(let connection, let reason, let kind):
                disconnect(node, connection, reason, kind, &batch)
            case .timedOut(let entry):
                endPart(of: entry.broadcast, node, &batch)
                announceElsewhere(entry.command, besides: node, &batch)
                count(.failed(.timedOut), of: node, for: entry.purpose, &batch)
            }
        }
        if !wasStalled, sessions[node].isStalled { report(.stalled(node: node), &batch) }
    }

    /// Closes a node for good. Its unanswered commands stay unanswered.
    mutating func close(_ node: Int, _ batch: inout Batch) {
        if let connection = sessions[node].connection {
            batch.directives.append(.disconnect(node: node, connection, discardUnsent: false))
            disconnected(node, connection, "shut down", .unreachable, &batch)
        }
        sessions[node].close()
    }

    private func endPart(of broadcast: BroadcastID?, _ node: Int, _ batch: inout Batch) {
        if let broadcast { batch.finishedParts.append(BroadcastPart(broadcast: broadcast, node: node)) }
    }
}
