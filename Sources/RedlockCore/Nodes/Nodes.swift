/// The part of the engine that knows the nodes: their connections, their unanswered commands, and whose votes count.
///
/// In: events of links, and commands to send. Out: votes and ``Event``. It knows no request and no waiter, and is handed no
/// other part. Its state is private to this file.
struct Nodes: Sendable {
    /// What the other parts must learn about a node.
    enum Event: Sendable {
        /// A command is late, or gets no answer.
        case failed(Purpose, Vote.Failure)
        /// A queued acquire that was late has been sent.
        case pendingAgain(Purpose)
        /// Its keys may end this much too early: by a gain of its clock, or by `forever` after a loss of data.
        case keysShortened(by: Nanoseconds)
        /// The time from which it is expected to grant has changed.
        case availabilityChanged
        /// It takes subscriptions from now on.
        case listening
        /// All subscriptions on it have ended.
        case subscriptionsLost
        case subscription(ContentionID?, isConfirmed: Bool)
        case received(Channel.Message, ResourceKey)
    }

    let all: NodeSet
    private var sessions: [NodeSession]
    private var subscriptions: Subscriptions
    /// A node may accept a connection, and still deny the acquires on it.
    private var connectionDenials: Denials
    private var acquireDenials: Denials
    /// When the last recovery of any node ends. Every vote reads it.
    private var recoveryEnd = Instant.distantPast
    private var connections: UInt64 = 0
    private var broadcasts: UInt64 = 0
    /// The commands of all broadcasts, to each node.
    private(set) var commands = 0
    /// Empty between inputs.
    private var events = Deque<(node: Int, Event)>()

    init(count: Int, inFlightLimit: ClosedRange<Int> = Limits.inFlightLimit) {
        all = NodeSet(first: count)
        sessions = (0..<count).map { NodeSession(node: $0, inFlightLimit: InFlightLimit(inFlightLimit)) }
        subscriptions = Subscriptions(nodes: count)
        connectionDenials = Denials(nodes: count)
        acquireDenials = Denials(nodes: count)
    }

    var hasEvents: Bool { !events.isEmpty }

    /// Returns the next event. Call it after each input until it returns nil.
    mutating func nextEvent() -> (node: Int, Event)? { events.popFirst() }

    private mutating func post(_ event: Event, of node: Int) { events.append((node, event)) }

    /// Ends commands that get no answer in time.
    private mutating func fail(
        _ commands: [PendingCommand], on node: Int, with failure: Vote.Failure, into batch: inout Batch
    ) {
        for command in commands {
            batch.endPart(of: command.broadcast, on: node)
            post(.failed(command.purpose, failure), of: node)
        }
    }
}

// MARK: - Trust

extension Nodes {
    /// Whether the node is connected and not stalled, and its answer to a release counts.
    func isResponsive(_ node: Int) -> Bool { sessions[node].isResponsive }
    /// The nodes that reject this client for good.
    func denying(at now: Instant) -> NodeSet { connectionDenials.final(at: now).union(acquireDenials.final(at: now)) }
    /// Whether this client has noticed after this instant that the node may have lost data.
    func hasLostData(_ node: Int, since instant: Instant) -> Bool { instant < sessions[node].trust.memory.changeSeenAt }

    /// Whether the node's quarantine still keeps such requests out, from clients with this one's settings and a fast clock.
    func keepsOut(_ workload: Workload, on node: Int, at context: borrowing Context) -> Bool {
        let loss = sessions[node].trust.memory.sharedLoss
        let end = loss.quarantineEnd(for: workload, policy: context.policy)
        return context.now + context.policy.drift(of: end - loss.noticedAt) < end
    }

    func quarantine(of node: Int, for workload: Workload, at now: Instant, policy: Policy) -> Quarantine? {
        sessions[node].trust.quarantine(for: workload, at: now, policy: policy)
    }

    /// The quarantine after the node's last loss of data. It may be over.
    func lastQuarantine(of node: Int, for workload: Workload, policy: Policy) -> Quarantine {
        sessions[node].trust.memory.quarantine(for: workload, policy: policy)
    }

    /// The recovery after the node's last loss of data. It may be over.
    func recovery(of node: Int, policy: Policy) -> Quarantine {
        sessions[node].trust.memory.recovery(policy)
    }

    /// Whose grants win an attempt that begins at this instant.
    func grantQuorum(for workload: Workload, at instant: Instant, policy: Policy) -> GrantQuorum {
        guard instant < recoveryEnd else { return GrantQuorum(majority: policy.quorum, voters: all) }
        let recovering = all.filter { instant < sessions[$0].trust.memory.recoveryEnd(policy) }
        return GrantQuorum(majority: policy.quorum, voters: distinct, recovering: recovering, workload: workload)
    }

    /// The nodes whose grants do not count now, because the quarantine of a successor may be over.
    func unconfirmed(at context: borrowing Context) -> NodeSet {
        context.policy.needingConfirmation.filter {
            sessions[$0].trust.confirmation.confirmedAt + context.policy.longestAttempt <= context.now
        }
    }

    /// The healthy nodes whose grants count at this instant.
    func voting(by instant: Instant, at context: borrowing Context) -> NodeSet {
        all.filter {
            sessions[$0].isHealthy(at: context)
                && sessions[$0].trust.grantsCountFrom(for: .request, at: context) <= instant
        }
    }

    /// The nodes that are expected to grant at this instant.
    private func granting(_ workload: Workload, by instant: Instant, at context: borrowing Context) -> NodeSet {
        all.filter { sessions[$0].grantsFrom(for: workload, at: context) <= instant }
    }

    /// When an attempt can win again, after reconnects, quarantines and recoveries. It is now if one can, or if no end is expected.
    func interruptionEnd(for workload: Workload, at context: borrowing Context) -> Instant {
        func canWin(at instant: Instant) -> Bool {
            grantQuorum(for: workload, at: instant, policy: context.policy).isMet(
                byOnly: granting(workload, by: instant, at: context))
        }
        guard !canWin(at: context.now) else { return context.now }
        let changes = sessions.flatMap {
            [$0.grantsFrom(for: workload, at: context), $0.trust.memory.recoveryEnd(context.policy)]
        }
        return changes.filter { (context.now ..< .distantFuture).contains($0) && canWin(at: $0) }.min() ?? context.now
    }

    func owedReleases(of node: Int) -> Int { sessions[node].owed.count + sessions[node].releaseRetries.count }

    /// Reads the clocks that have not been read lately.
    mutating func sampleClocks(_ batch: inout Batch) {
        for node in all {
            if let sample = sessions[node].sampleForOrder(at: batch.context) {
                batch.directives.append(.send(sample, to: node))
            }
        }
    }

    /// What the nodes' clocks read at this instant, as the time since 1970; nil if all readings are much older. It is the median, so that
    /// one wrong clock does not matter.
    mutating func wallClock(at instant: Instant, into batch: inout Batch) -> Nanoseconds? {
        // A watched clock is read along with the votes anyway, whenever a sample is due.
        if !batch.context.policy.watchesClocks { sampleClocks(&batch) }
        let offsets = all.compactMap { sessions[$0].trust.clock.offset }.sorted()
        guard !offsets.isEmpty,
            all.contains(where: { instant - sessions[$0].trust.clock.answeredAt < ClockWatch.interval * 2 })
        else { return nil }
        return Nanoseconds(instant.nanoseconds + offsets[offsets.count / 2].count)
    }

    /// All nodes but second names of a server.
    var distinct: NodeSet { all.filter { sessions[$0].trust.alias == nil } }

    /// Whether a shutdown has to wait. A key that stays on a minority keeps nobody out, so late nodes and failed releases are awaited only
    /// if the other nodes make no quorum.
    func awaitsReleases(_ policy: Policy) -> Bool {
        let responsive = all.filter(isResponsive)
        let retrying = responsive.filter {
            policy.awaitsReleaseRetries && sessions[$0].releaseRetries.delaysShutdown
        }
        if !retrying.isEmpty, !policy.quorum.isMet(by: responsive.subtracting(retrying)) { return true }
        let late = policy.quorum.isMet(by: responsive) ? NodeSet() : all.filter { !policy.stores[$0].isPipelined }
        return all.contains { sessions[$0].awaitsReleases(includingLate: late.contains($0)) }
    }

    mutating func reportVanishedKey(on node: Int, early: Nanoseconds, into batch: inout Batch) {
        sessions[node].trust.reportEarlyExpiry(.keyVanished(node: node, early: early), into: &batch)
    }

    /// Takes the answer to a probe. The connection ends if the server gives no locks, or if a proxy has led it to another one.
    private mutating func recordProbe(
        _ answer: Answer, of node: Int, sentAt: Instant, isWanted: (Purpose) -> Bool, into batch: inout Batch
    ) {
        guard case .identity(let handshake) = answer else { return sessions[node].trust.confirmation.dropEvidence() }
        switch handshake.primary {
        case .failure(let error):
            disconnect(node, reason: error.text, kind: .turnedAway, into: &batch)
        case .success(let facts) where facts.name != sessions[node].trust.memory.seen?.name:
            disconnect(node, reason: "another server answers on this connection", kind: .turnedAway, into: &batch)
        case .success(let facts):
            let before = sessions[node].trust.memory
            let followUps = sessions[node].recordProbe(facts, sentAt: sentAt, in: &batch)
            batch.send(followUps, to: node)
            handleDataLoss(of: node, since: before, into: &batch)
            sendQueued(to: node, isWanted: isWanted, into: &batch)
        }
    }

    /// Acts on a loss of data, if a handshake or a probe has shown one. Releases go first, because their keys may block reclaims.
    private mutating func handleDataLoss(of node: Int, since before: NodeMemory, into batch: inout Batch) {
        guard sessions[node].trust.memory.loss != before.loss else { return }
        recoveryEnd = max(recoveryEnd, sessions[node].trust.memory.recoveryEnd(batch.policy))
        post(.availabilityChanged, of: node)
        guard hasLostData(node, since: before.changeSeenAt) else { return }
        let writes = sessions[node].repeatWrites(at: batch.context)
        batch.send(writes, to: node)
        post(.keysShortened(by: .forever), of: node)
    }

    /// Makes the probes due that a shutdown waits for; see ``RecentWrites``.
    mutating func hurryProbes(at context: borrowing Context) {
        for node in all where sessions[node].recentWrites.watchEnd != nil { sessions[node].hurryProbe(at: context) }
    }
}

// MARK: - Confirmation

extension Nodes {
    private mutating func beginConfirmation(_ node: Int, into batch: inout Batch) {
        let connection = newConnection()
        // On a busy server, the handshake waits in the same queue as the commands.
        let timeout = max(
            batch.policy.dialTimeout(of: node), min(sessions[node].inFlight.lastDelay, batch.policy.patience) * 2)
        sessions[node].trust.confirmation.beginDial(connection, at: batch.now, timeout: timeout)
        batch.directives.append(.beginConfirmation(node: node, connection))
    }

    /// Returns when the confirmation began; nil if none was under way.
    @discardableResult
    private mutating func endConfirmation(_ node: Int, into batch: inout Batch) -> Instant? {
        guard let start = sessions[node].trust.confirmation.endDial() else { return nil }
        batch.directives.append(.endConfirmation(node: node))
        return start
    }

    /// Takes the handshake of the new connection.
    private mutating func confirm(
        _ node: Int, by facts: NodeFacts, isWanted: (Purpose) -> Bool, into batch: inout Batch
    ) {
        guard let start = endConfirmation(node, into: &batch), let seen = sessions[node].trust.memory.seen else {
            return
        }
        // A dial to PostgreSQL reads no record, so only the name tells a copy from the original.
        let isSameProcess = facts.name == nil || seen.name == nil || facts.name == seen.name
        if isSameProcess, sessions[node].trust.memory.isUnchanged(facts) {
            guard start < sessions[node].replaceableFrom(batch.policy) else {
                return disconnect(node, reason: "it answers only on a new connection", kind: .unreachable, into: &batch)
            }
            if sessions[node].hasQueued { post(.availabilityChanged, of: node) }
            sessions[node].trust.confirmation.confirm(at: start + facts.lookupTime)
            return sendQueued(to: node, isWanted: isWanted, into: &batch)
        }
        // If the address ever leads back to the old server, that must not look as if it had seen all locks.
        let isDeposed = facts.incarnation != seen.incarnation
        if isDeposed {
            batch.directives.append(
                .send(Command(record: NodeRecord.deposed.description, insteadOf: seen.record), to: node))
        }
        let reason = "its address leads to another server or other data now"
        disconnect(node, reason: reason, kind: .unreachable, discardUnsent: !isDeposed, into: &batch)
    }

    /// The open connection stays: it carries releases, and its next probe may bring evidence.
    private mutating func failConfirmation(_ node: Int, reason: String, isDenied: Bool = false, into batch: inout Batch)
    {
        endConfirmation(node, into: &batch)
        let unconfirmed = sessions[node].recordFailedConfirmation(at: batch.context)
        if isDenied, !unconfirmed.isEmpty { connectionDenials.recordDenial(by: node, at: batch.now) }
        fail(unconfirmed, on: node, with: .unreachable("a new connection fails: \(reason)"), into: &batch)
    }

    private mutating func sendQueued(to node: Int, isWanted: (Purpose) -> Bool, into batch: inout Batch) {
        if sessions[node].trust.isConfirmed(at: batch.now, policy: batch.policy) { connectionDenials.forget(node) }
        // On a slow node, the last confirmation may be too old by the time of the answers.
        if sessions[node].hasQueued, let probe = sessions[node].probeIfDue(at: batch.context) {
            batch.send([probe], to: node)
        }
        carryOut(sessions[node].flushQueue(at: batch.context, isWanted: isWanted), on: node, into: &batch)
    }
}

// MARK: - Commands and answers

extension Nodes {
    /// Sends a command to the nodes that can be asked. Returns the votes of the others. The caller counts those once all
    /// nodes have been asked, so that no decision comes before a send.
    ///
    /// A release is kept for nodes that cannot be reached. They are neither asked nor failed.
    @discardableResult
    mutating func broadcast(
        _ command: Command, to nodes: NodeSet, purpose: Purpose, for workload: Workload = .request,
        into batch: inout Batch
    ) -> (asked: NodeSet, failed: [NodeFailure]) {
        broadcasts += 1
        let id = BroadcastID(number: broadcasts)
        let entry = PendingCommand(command, purpose: purpose, broadcast: id, for: workload, at: batch.context)
        let isVote = command.isVote
        var sent = NodeSet()
        var asked = NodeSet()
        var late = NodeSet()
        var failed: [NodeFailure] = []
        for node in nodes {
            if isVote, let sample = sessions[node].sampleIfDue(at: batch.context) {
                batch.directives.append(.send(sample, to: node))
            }
            if isVote, let probe = sessions[node].probeIfDue(beforeRenewal: command.isExtension, at: batch.context) {
                batch.directives.append(.send(probe, to: node))
            }
            if isVote, sessions[node].confirmationDeadline(batch.context.policy) <= batch.now {
                beginConfirmation(node, into: &batch)
            }
            switch sessions[node].submit(entry, policy: batch.context.policy) {
            case .send:
                sent.insert(node)
                asked.insert(node)
            case .queued:
                asked.insert(node)
            case .queuedBehindStall:
                late.insert(node)
                failed.append((node, .timedOut))
            case .needless: break
            case .owed(let droppedOldest):
                if droppedOldest { batch.report(.releaseDropped(node: node)) }
            case .failed(let failure):
                failed.append((node, failure))
            }
        }
        if !asked.isEmpty {
            commands &+= asked.count
            batch.directives.append(.broadcast(command, to: sent, id: id, awaiting: asked))
        }
        return (asked.union(late), failed)
    }

    /// Matches an answer with the oldest command in flight, and returns that command and its vote; nil if there is no vote to count.
    ///
    /// - Parameter isWanted: Whether a command that has to be sent again is still of use. If not, it could come after its own
    ///   release: an acquire would leave a key, and the answer to a renewal would look like a lost key.
    mutating func match(
        _ answer: Answer, of node: Int, on connection: ConnectionID, isWanted: (Purpose) -> Bool,
        into batch: inout Batch
    ) -> (content: PendingCommand.Content, vote: Vote)? {
        precondition(events.isEmpty, "a quarantine begins before its next vote is counted")
        guard case .ready(connection) = sessions[node].dialer.phase else { return nil }
        guard !sessions[node].inFlight.all.isEmpty else {
            disconnect(node, reason: "it sent an unexpected reply", kind: .unreachable, into: &batch)
            return nil
        }
        let wasStalled = sessions[node].isStalled
        let sent = takeAnswered(from: node, into: &batch)
        // Last, because this answer may show a loss of data, or end the connection.
        defer {
            if wasStalled, !sessions[node].isStalled {
                post(.availabilityChanged, of: node)
                sendQueued(to: node, isWanted: isWanted, into: &batch)
            }
        }

        let needsSource = answer.errorKind == .unknownScript
        if needsSource, isWanted(sent.purpose),
            let withSource = sessions[node].resend(sent, at: batch.context)
        {
            batch.directives.append(.send(withSource, to: node))
            return nil
        }
        batch.endPart(of: sent.broadcast, on: node)

        let isConsumed = updateNode(node, with: answer, to: sent, isWanted: isWanted, into: &batch)
        if isConsumed { return nil }
        if case .failed(let error) = answer, error.kind == .replica, !sent.purpose.isAdminRequest {
            // The vote comes after the end of the connection, so that its request waits for the reconnect.
            disconnect(node, reason: Handshake.replica, kind: .turnedAway, into: &batch)
            post(.failed(sent.purpose, error.failure), of: node)
            return nil
        }
        let vote = sessions[node].trust.vote(for: answer, to: sent.content, sentAt: sent.sentAt, at: batch.context)
        return (sent.content, vote)
    }

    /// Removes the oldest command in flight, and reports if its answer ends a ``SlowPeriod``.
    private mutating func takeAnswered(from node: Int, into batch: inout Batch) -> PendingCommand {
        let isLate = sessions[node].inFlight.hasLate
        if sessions[node].slowPeriod.recordAnswer(isLate: isLate, at: batch.context) {
            batch.report(.answersAgain(node: node))
        }
        return sessions[node].takeAnswered(at: batch.context)
    }

    /// Records what an answer says about the node itself. Returns true if no request awaits the answer: for a clock sample, a probe, or
    /// this client's write of the node record.
    private mutating func updateNode(
        _ node: Int, with answer: Answer, to sent: PendingCommand, isWanted: (Purpose) -> Bool, into batch: inout Batch
    ) -> Bool {
        switch sent.command.operation {
        case .ask(.clock):
            if let gain = sessions[node].trust.compareClock(answer, sentAt: sent.sentAt, into: &batch) {
                post(.availabilityChanged, of: node)
                post(.keysShortened(by: gain), of: node)
            }
            return true
        case .ask(.identity):
            recordProbe(answer, of: node, sentAt: sent.sentAt, isWanted: isWanted, into: &batch)
            return true
        case .replaceRecord where sent.purpose == .none:
            if case .failed(let error) = answer {
                sessions[node].trust.recordWriteError(error.text, isDenied: error.kind == .denied, into: &batch)
            }
            return true
        case .verb(.acquire) where answer.errorKind == .denied: acquireDenials.recordDenial(by: node, at: batch.now)
        case .verb(.acquire): acquireDenials.recordAcceptance(by: node)
        case .verb(.release(.nothing)):
            sessions[node].releaseRetries.record(answer, to: sent.content, at: batch.now)
            if answer.vote != .missing { sessions[node].remember(sent.content, in: batch) }
        case .write: sessions[node].remember(sent.content, in: batch)
        default: break
        }
        return false
    }
}

// MARK: - Capacity

extension Nodes {
    /// Whether an attempt or a renewal may begin: a quorum is below its in-flight limits, or waiting would not help.
    /// So a slow minority does not set the pace, and an outage is reported at once.
    ///
    /// - Parameter waitsForStalled: Whether to wait for stalled and unconfirmed nodes too. Otherwise one stall would fail a whole backlog.
    func hasCapacity(at context: borrowing Context, waitsForStalled: Bool) -> Bool {
        let policy = context.policy
        if !waitsForStalled, !sessions.indices.contains(where: { sessions[$0].isFull }) { return true }
        var free = NodeSet()
        var busy = NodeSet()
        for node in all where sessions[node].mayVoteSoon {
            let awaitsReclaims = sessions[node].awaitsReclaims(at: context.now, policy: policy)
            let isStalled = sessions[node].isStalled && !awaitsReclaims
            let isFull = awaitsReclaims ? sessions[node].isFullForReclaims : sessions[node].isFull
            // An attempt would use up its time in the queue of a node that is being confirmed.
            let isHeldUp = isStalled || sessions[node].hasQueued && !awaitsReclaims
            if isFull || waitsForStalled && isHeldUp {
                busy.insert(node)
            } else if !isStalled {
                free.insert(node)
            }
        }
        return policy.quorum.isMet(by: free) || !policy.quorum.isMet(by: free.union(busy))
    }

    /// When the first dials of this process end at the latest; nil if they have ended.
    var firstDialsDeadline: Instant? { sessions.lazy.compactMap(\.dialer.firstDialDeadline).max() }

    /// The votes of an attempt or a renewal that was never sent, because too few nodes had capacity.
    var failuresWithoutCapacity: [NodeFailure] { all.map { ($0, sessions[$0].failureWithoutCapacity) } }
}

// MARK: - Connections

extension Nodes {
    private mutating func newConnection() -> ConnectionID {
        connections += 1
        return ConnectionID(number: connections)
    }

    mutating func connect(_ node: Int, into batch: inout Batch) {
        let connection = newConnection()
        // A slow server gets no more time. It may have been replaced, and a dial that hangs uses up the holders' time to reclaim.
        let timeout = batch.policy.dialTimeout(of: node)
        guard sessions[node].dialer.beginDial(connection, timeout: timeout, at: batch.context) else { return }
        batch.directives.append(.connect(node: node, connection))
    }

    mutating func recordHandshakeError(_ node: Int, on connection: ConnectionID, text: String) {
        sessions[node].dialer.recordHandshakeError(text, on: connection)
    }

    /// - Parameter isWanted: Whether a command that was queued for the connection is still of use.
    mutating func handleHandshake(
        _ node: Int, on connection: ConnectionID, handshake: Handshake, isWanted: (Purpose) -> Bool,
        into batch: inout Batch
    ) {
        if subscriptions[node].recordConnection(connection, at: batch.now) { return post(.listening, of: node) }
        if sessions[node].trust.confirmation.dial?.connection == connection {
            switch handshake.primary {
            case .success(let facts): return confirm(node, by: facts, isWanted: isWanted, into: &batch)
            case .failure(let error): return failConfirmation(node, reason: error.text, into: &batch)
            }
        }
        guard case .connecting(connection, _) = sessions[node].dialer.phase else { return }
        switch handshake.primary {
        case .failure(let error):
            disconnect(node, reason: error.text, kind: error.kind == .replica ? .turnedAway : .denied, into: &batch)
        case .success(let facts):
            if let permission = facts.missingPermission, batch.policy.quarantines {
                let reason = "this user cannot detect restarts and failovers; add \(permission) to its ACL"
                return disconnect(node, reason: reason, kind: .denied, into: &batch)
            }
            sessions.identify(node, as: facts.name, into: &batch)
            connectionDenials.recordAcceptance(by: node)
            batch.report(.connected(node: node))
            post(.availabilityChanged, of: node)
            let before = sessions[node].trust.memory
            carryOut(
                sessions[node].open(connection, facts: facts, isWanted: isWanted, in: &batch), on: node, into: &batch)
            handleDataLoss(of: node, since: before, into: &batch)
            listen(node, into: &batch)
        }
    }

    private mutating func carryOut(_ flush: NodeSession.Flush, on node: Int, into batch: inout Batch) {
        batch.send(flush.send, to: node)
        for purpose in flush.pendingAgain { post(.pendingAgain(purpose), of: node) }
        for entry in flush.unwanted { batch.endPart(of: entry.broadcast, on: node) }
        for (entry, failure) in flush.failed { fail([entry], on: node, with: failure, into: &batch) }
    }

    mutating func handleDisconnect(
        _ node: Int, on connection: ConnectionID, reason: String, kind: Outage, into batch: inout Batch
    ) {
        if subscriptions[node].connection == connection { return backOffListener(node, into: &batch) }
        if sessions[node].trust.confirmation.dial?.connection == connection {
            return failConfirmation(node, reason: reason, isDenied: kind == .denied, into: &batch)
        }
        guard connection == sessions[node].dialer.connection else { return }
        let end = sessions[node].endConnection(reason: reason, kind: kind, at: &batch.context)
        if end.isNewOutage { post(.availabilityChanged, of: node) }
        if kind == .denied {
            connectionDenials.recordDenial(by: node, at: batch.now)
        } else {
            connectionDenials.forget(node)
        }
        acquireDenials.forget(node)
        endConfirmation(node, into: &batch)
        sessions.startHandover(of: node, at: batch.context)
        if end.isNewOutage, !batch.isShuttingDown {
            batch.report(.disconnected(node: node, reason: reason, retryAt: sessions[node].dialer.deadline))
        }
        // The cause may have ended the other connection too, and nothing would show that.
        stopListening(node, into: &batch)
        for _ in 0..<end.droppedReleases { batch.report(.releaseDropped(node: node)) }
        fail(end.undecided, on: node, with: end.failure, into: &batch)
    }

    private mutating func disconnect(
        _ node: Int, reason: String, kind: Outage, discardUnsent: Bool = true, into batch: inout Batch
    ) {
        guard let connection = sessions[node].dialer.connection else { return }
        batch.directives.append(.disconnect(node: node, connection, discardUnsent: discardUnsent))
        handleDisconnect(node, on: connection, reason: reason, kind: kind, into: &batch)
    }

    /// Fails the commands that wait for a connection, so that a shutdown does not wait for a node that it does not need.
    mutating func dropQueued(_ batch: inout Batch) {
        for node in all {
            fail(sessions[node].removeQueued(), on: node, with: .unreachable("shut down"), into: &batch)
        }
    }

    /// Closes a node for good. Its unanswered commands fail.
    mutating func close(_ node: Int, into batch: inout Batch) {
        // Nobody will be there to send them again.
        batch.send(sessions[node].releasesWithSource, to: node)
        disconnect(node, reason: "shut down", kind: .unreachable, discardUnsent: false, into: &batch)
        sessions[node].close()
    }
}

// MARK: - Subscriptions

extension Nodes {
    var wantsSubscriptions: Bool { subscriptions.areWanted }
    func isListening(_ node: Int) -> Bool { subscriptions[node].isReady }

    /// Subscribes to the channels of a resource; false if that is not possible now. If the node has no connection for it, one
    /// is dialled, and ``Event/listening`` follows.
    mutating func subscribe(to key: ResourceKey, on node: Int, for id: ContentionID, into batch: inout Batch) -> Bool {
        subscriptions.setWanted(true, at: batch.now)
        listen(node, into: &batch)
        return subscriptions.subscribe(to: key, on: node, for: id, into: &batch)
    }

    /// - Parameter isLast: Whether no other resource is subscribed to.
    mutating func unsubscribe(from names: [ResourceKey], on nodes: NodeSet, isLast: Bool, into batch: inout Batch) {
        precondition(nodes.allSatisfy(isListening), "a subscription ends on its own connection")
        for name in names {
            for node in nodes { batch.directives.append(.unsubscribe(key: name.bytes, node: node)) }
        }
        if isLast { subscriptions.setWanted(false, at: batch.now) }
    }

    mutating func handlePush(_ node: Int, on connection: ConnectionID, push: Push, into batch: inout Batch) {
        guard subscriptions[node].phase == .ready(connection) else { return }
        switch push {
        case .message(let message, let key): post(.received(message, ResourceKey(bytes: key)), of: node)
        case .subscribed: post(.subscription(subscriptions[node].takeAnswered(), isConfirmed: true), of: node)
        case .unsubscribed: break
        case .refused(let text):
            post(.subscription(subscriptions[node].takeRefused(), isConfirmed: false), of: node)
            sessions[node].trust.warn(
                .notifications, report: .notificationsDenied(node: node, reason: text), into: &batch)
        }
    }

    /// Dials a subscription connection, if it is of use and the node's other connection is ready.
    private mutating func listen(_ node: Int, into batch: inout Batch) {
        guard subscriptions.areWanted, sessions[node].dialer.isReady, sessions[node].trust.alias == nil,
            subscriptions[node].phase == .idle
        else { return }
        dialListener(node, into: &batch)
    }

    private mutating func dialListener(_ node: Int, into batch: inout Batch) {
        let connection = newConnection()
        subscriptions[node].connect(connection, until: batch.now + batch.policy.dialTimeout(of: node))
        batch.directives.append(.listen(node: node, connection))
    }

    private mutating func backOffListener(_ node: Int, into batch: inout Batch) {
        subscriptions[node].backOff(at: &batch.context)
        post(.subscriptionsLost, of: node)
    }

    mutating func stopListening(_ node: Int, into batch: inout Batch) {
        if let connection = subscriptions[node].connection {
            batch.directives.append(.stopListening(node: node, connection))
        }
        subscriptions[node].close(at: batch.now)
        post(.subscriptionsLost, of: node)
    }
}

// MARK: - Time

extension Nodes {
    /// - Parameter isHolding: Whether a lease is held. If so, the timer also reads the node's clock and probes its server.
    func deadline(of node: Int, isHolding: Bool, policy: Policy) -> Instant {
        sessions[node].deadline(isHolding: isHolding, policy: policy)
    }

    var subscriptionsDeadline: Instant { subscriptions.deadline }

    mutating func recordLateWrite(since start: Instant, at now: Instant, policy: Policy) {
        for node in all { sessions[node].inFlight.restartTimeouts(since: start, at: now, policy: policy) }
    }

    /// The progress of one node through one timer input.
    struct Timer {
        fileprivate let node: Int
        fileprivate let receivedUntil: Instant
        fileprivate var stepsLeft: Int
    }

    func beginTimer(of node: Int, receivedUntil: Instant = .distantFuture) -> Timer {
        // Each command times out once.
        Timer(
            node: node, receivedUntil: receivedUntil,
            stepsLeft: sessions[node].waitingCount + Limits.callsPerTimer)
    }

    /// Does one thing that is due; false if nothing is left.
    mutating func handleNextDue(_ timer: inout Timer, isHolding: Bool, into batch: inout Batch) -> Bool {
        precondition(events.isEmpty, "time-outs are counted one by one")
        let node = timer.node
        let wasStalled = sessions[node].isStalled
        guard timer.stepsLeft > 0,
            let step = sessions[node].handleTimer(
                at: batch.context, isHolding: isHolding, receivedUntil: timer.receivedUntil)
        else { return false }
        timer.stepsLeft -= 1
        if sessions[node].isStalled != wasStalled { post(.availabilityChanged, of: node) }
        switch step {
        case .quarantineOver: batch.report(.quarantineOver(node: node))
        case .beginConfirmation: beginConfirmation(node, into: &batch)
        case .confirmationTimedOut:
            failConfirmation(node, reason: "connection timed out", into: &batch)
        case .resolveAlias: sessions.resolveAlias(of: node, into: &batch)
        case .send(let commands): batch.send(commands, to: node)
        case .connect: connect(node, into: &batch)
        case .disconnect(let reason, let kind): disconnect(node, reason: reason, kind: kind, into: &batch)
        case .late(let commands):
            if sessions[node].slowPeriod.recordTimeout(at: batch.now) { batch.report(.stalled(node: node)) }
            fail(commands, on: node, with: .timedOut, into: &batch)
        }
        return true
    }

    mutating func handleSubscriptionsTimer(_ batch: inout Batch) {
        if subscriptions.expire(at: batch.now) { for node in all { stopListening(node, into: &batch) } }
        for node in all where subscriptions[node].deadline <= batch.now {
            if let timedOutDial = subscriptions[node].connection {
                batch.directives.append(.stopListening(node: node, timedOutDial))
                backOffListener(node, into: &batch)
            } else if subscriptions.areWanted {
                dialListener(node, into: &batch)
            } else {
                subscriptions[node].close(at: batch.now)
            }
        }
    }
}
