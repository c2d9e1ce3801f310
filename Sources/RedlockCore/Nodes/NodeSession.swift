/// One node, as this client knows it. The session decides whether a command is sent, queued or refused, and what the client itself
/// asks the node. Each of its parts tracks one thing, and knows none of the others.
struct NodeSession: Sendable {
    var dialer = Dialer()
    var inFlight: CommandsInFlight
    var trust: NodeTrust
    var slowPeriod = SlowPeriod()
    var releaseRetries = ReleaseRetries()
    private var queued = QueuedCommands()
    /// Until when requests wait for the node, since votes have failed for lack of a ``Confirmation``; nil if none have.
    private var confirmationExpectedBy: Instant?
    private(set) var owed = OwedReleases()
    private(set) var recentWrites = RecentWrites()
    private var probedAt = Instant.distantPast
    /// Whether the next probe reads back a record that this client has written.
    private var isReadingBack = false

    init(node: Int = 0, inFlightLimit: InFlightLimit = InFlightLimit()) {
        inFlight = CommandsInFlight(limit: inFlightLimit)
        trust = NodeTrust(node: node)
    }

    var isStalled: Bool { inFlight.isStalled }
    var hasQueued: Bool { !queued.all.isEmpty }
    var waitingCount: Int { inFlight.all.count + queued.all.count }
    var isFull: Bool { waitingCount >= inFlight.limit.size }
    /// All reclaims must arrive within the quarantine, so they cannot wait for the limit to grow.
    var isFullForReclaims: Bool { waitingCount >= inFlight.limit.limits.upperBound }

    /// Whether it is connected and not stalled, and its answer to a release counts.
    var isResponsive: Bool { dialer.isReady && !isStalled && trust.alias == nil }

    /// Whether it is connected, and has not been silent for longer than the patience.
    func isHealthy(at context: borrowing Context) -> Bool {
        dialer.isReady && context.now < inFlight.silentSince + context.policy.patience
    }

    /// From when the node is expected to grant. That is never for a node which has been away for longer than a reconnect takes.
    func grantsFrom(for workload: Workload, at context: borrowing Context) -> Instant {
        let trustedFrom = trust.grantsCountFrom(for: workload, at: context)
        guard let expectedBack = slowDialEnd(at: context) ?? confirmationExpectedBy ?? dialer.expectedBack else {
            return trustedFrom
        }
        return context.now < expectedBack ? max(trustedFrom, expectedBack) : .distantFuture
    }

    /// The deadline of a dial for which commands have waited beyond the connect timeout; see ``Parameters/slowDials``.
    private func slowDialEnd(at context: borrowing Context) -> Instant? {
        guard let oldest = queued.all.first, oldest.sentAt + context.policy.connectTimeout < context.now else {
            return nil
        }
        return dialer.firstDialDeadline ?? trust.confirmation.dial?.deadline
    }

    /// Whether a shutdown has to wait for a write that no broadcast tracks.
    ///
    /// - Parameter includingLate: Whether a release that has timed out is awaited too, because the link may still hold it back.
    func awaitsReleases(includingLate: Bool) -> Bool {
        let awaitsReplication = recentWrites.watchEnd != nil
        if awaitsReplication { return true }
        let awaitsLate = includingLate && owed.hasTriesLeft
        if awaitsLate, owed.count > 0 { return true }
        return inFlight.hasUnawaitedWrites(includingTimedOut: awaitsLate)
    }
}

// MARK: - Commands

extension NodeSession {
    enum Submission: Hashable, Sendable {
        /// Send it now.
        case send
        /// It is sent when the connection is ready and confirmed.
        case queued
        /// It is sent when the stall has ended, and is late until then.
        case queuedBehindStall
        /// A release that is sent first on the next connection.
        case owed(droppedOldest: Bool)
        /// The release of a failed attempt that never reached the node. It would only add to the load of a slow server.
        case needless
        /// It was not sent, and will not be.
        case failed(Vote.Failure)
    }

    /// Takes a command. A release follows its SET on the same connection, so it need not wait for the answer to the SET.
    ///
    /// No limit applies to releases: each other command has one release at most, and must have it.
    mutating func submit(_ pending: PendingCommand, policy: Policy) -> Submission {
        if pending.command.isRelease {
            let hasNoKey = queued.takeUnsentOwner(pending.command.ownerID) && pending.purpose == .none
            guard dialer.isReady else { return .owed(droppedOldest: owed.add(pending)) }
            if hasNoKey { return .needless }
            owed.resetTries()
        } else if let failure = refusal(of: pending.content, at: pending.sentAt, policy: policy) {
            return .failed(failure)
        } else if isHeldBack(pending.content, at: pending.sentAt, policy: policy) {
            queued.append(pending)
            _ = queued.markLate()
            return .queuedBehindStall
        } else if !dialer.isReady || !trust.isConfirmed(at: pending.sentAt, policy: policy) && pending.command.isVote {
            queued.append(pending)
            return .queued
        }
        inFlight.append(pending)
        return .send
    }

    /// Whether the node has just lost data.
    func awaitsReclaims(at now: Instant, policy: Policy) -> Bool {
        now < trust.memory.changeSeenAt + policy.times.reaction
    }

    /// Whether a command has to wait for the end of a stall. A ``Reclaim`` does not, because it must arrive within the quarantine.
    private func isHeldBack(_ content: PendingCommand.Content, at now: Instant, policy: Policy) -> Bool {
        guard isStalled, !content.command.isRepair else { return false }
        let mayReclaim = content.isRenewal && awaitsReclaims(at: now, policy: policy)
        return !mayReclaim || !trust.isConfirmed(at: now, policy: policy)
    }

    /// Why the session refuses a command other than a release; nil if it accepts the command.
    ///
    /// A repair is sent now or not at all. It is never queued, so it delays nothing else, and a lease that ends meanwhile
    /// has nothing to take back. An acquire does not wait for a stalled node either, because that would use up the time of its attempt.
    private func refusal(of content: PendingCommand.Content, at now: Instant, policy: Policy) -> Vote.Failure? {
        guard waitingCount < (content.isOptionalRepair ? Limits.commandsBeforeRepairs : Limits.commandsPerNode) else {
            return .overloaded
        }
        guard dialer.isReady else {
            return dialer.failure ?? (content.command.isRepair ? .unreachable("not connected") : nil)
        }
        if isStalled, trust.alias == nil, content.command.isAcquire || content.isOptionalRepair { return .stalled }
        return trust.reasonNotToCount(content, sentAt: now, at: now, policy: policy)
    }

    /// Notes that the session itself sends this command.
    private mutating func track(_ command: Command, at context: borrowing Context)
        -> Command
    {
        inFlight.append(PendingCommand(command, at: context))
        return command
    }

    /// Takes the oldest command in flight, which was answered.
    mutating func takeAnswered(at context: borrowing Context) -> PendingCommand {
        let answered = inFlight.takeAnswered(at: context)
        if !isStalled { dialer.endOutage() }
        return answered
    }

    /// Sends a command again, with the source of its script, because the node does not know the script. Returns nil if
    /// it had the source already.
    mutating func resend(_ pending: PendingCommand, at context: borrowing Context) -> Command? {
        precondition(dialer.isReady, "a command is repeated on its own connection")
        var command = pending.command
        guard command.scriptMode != .source else { return nil }
        command.scriptMode = .source
        inFlight.append(
            PendingCommand(
                command, purpose: pending.purpose, broadcast: pending.broadcast, for: pending.content.workload,
                retries: pending.content.retries, at: context))
        return command
    }

    /// The unanswered releases that the node may refuse because it lacks their script, with the source of the script.
    var releasesWithSource: [Command] {
        (0..<inFlight.all.count).compactMap {
            var command = inFlight.all[$0].command
            guard command.isRelease, command.scriptMode == .digest else { return nil }
            command.scriptMode = .source
            return command
        }
    }

    /// Remembers a write that the server has carried out or refused; see ``RecentWrites``.
    mutating func remember(_ write: PendingCommand.Content, in batch: borrowing Batch) {
        guard batch.policy.quarantines else { return }
        recentWrites.add(write, at: batch.now)
        guard trust.hasReplicas else { return }
        recentWrites.watchEnd = batch.now + batch.policy.times.reaction
        if batch.isShuttingDown { hurryProbe(at: batch.context) }
    }

    /// Returns the recent writes, to be sent to a server that may not have had them.
    mutating func repeatWrites(at context: borrowing Context) -> [Command] {
        recentWrites.watchEnd = nil
        var commands: [Command] = []
        // The new server may lack the script, and learns it from the first release.
        var hasScript = false
        while var command = recentWrites.takeOldest() {
            command.scriptMode = hasScript ? .digest : .source
            hasScript = hasScript || command.isRelease
            commands.append(track(command, at: context))
        }
        return commands
    }
}

// MARK: - Connection

extension NodeSession {
    /// What to do when a connection is made or confirmed.
    struct Flush: Sendable {
        var send: [Command] = []
        /// The acquires among them that had counted as late. The node has its veto again.
        var pendingAgain: [Purpose] = []
        /// Queued commands that nobody wants any more.
        var unwanted: [PendingCommand] = []
        /// Queued commands that are not sent, because their votes would not count.
        var failed: [(pending: PendingCommand, failure: Vote.Failure)] = []
    }

    /// Notes that the connection is made and identified. Owed releases go out before the queued commands.
    mutating func open(_ connection: ConnectionID, facts: NodeFacts, isWanted: (Purpose) -> Bool, in batch: inout Batch)
        -> Flush
    {
        dialer.becomeReady(connection, at: batch.now)
        let recordChange = observe(facts, isHandshake: true, askedAt: dialer.dialledAt + facts.lookupTime, in: &batch)
        trust.confirmation.confirm(at: dialer.dialledAt + facts.lookupTime)
        probedAt = dialer.dialledAt
        isReadingBack = false

        var first: [Command] = []
        if batch.policy.watchesClocks { first.append(beginSample(at: batch.context)) }
        if let recordChange { first += write(recordChange, at: batch.context) }
        first += owed.takeAll(at: batch.now).map { track($0, at: batch.context) }
        var flush = flushQueue(at: batch.context, isWanted: isWanted)
        flush.send = first + flush.send
        return flush
    }

    /// Takes the commands out of the queue that the last confirmation covers, unless the node is stalled.
    mutating func flushQueue(at context: borrowing Context, isWanted: (Purpose) -> Bool) -> Flush {
        var flush = Flush()
        if trust.isConfirmed(at: context.now, policy: context.policy) { confirmationExpectedBy = nil }
        while !isStalled, let first = queued.all.first, trust.isConfirmed(at: first.sentAt, policy: context.policy) {
            var (pending, wasLate) = queued.removeFirst()
            if !isWanted(pending.purpose) {
                flush.unwanted.append(pending)
            } else if let failure = trust.reasonNotToCount(
                pending.content, sentAt: context.now, at: context.now, policy: context.policy)
            {
                flush.failed.append((pending, failure))
            } else {
                pending.sentAt = context.now
                pending.deadline = context.now + context.policy.nodeTimeout
                inFlight.append(pending)
                flush.send.append(pending.command)
                if wasLate, pending.command.isAcquire { flush.pendingAgain.append(pending.purpose) }
            }
        }
        return flush
    }

    mutating func removeQueued() -> [PendingCommand] { queued.removeAll() }

    /// Takes a dial that has failed to confirm the server, and returns the queued commands that fail with it. None do while the answer
    /// to a probe can confirm the server, or while the server is so slow that the next dial may well succeed.
    mutating func recordFailedConfirmation(at context: borrowing Context) -> [PendingCommand] {
        let isSlow = isStalled || inFlight.lastDelay > context.policy.nodeTimeout
        guard hasQueued, !isSlow else { return [] }
        guard !trust.confirmation.hasEvidence else {
            hurryProbe(at: context)
            return []
        }
        confirmationExpectedBy = confirmationExpectedBy ?? context.now + context.policy.connectTimeout
        return removeQueued()
    }

    /// What the end of a connection, or a failed dial, leaves to do.
    struct Disconnection {
        /// The commands that get no answer, and their vote.
        let undecided: [PendingCommand]
        let failure: Vote.Failure
        let droppedReleases: Int
        let isNewOutage: Bool
    }

    /// Unconfirmed releases are owed from here on. Acquires are not: the attempt or the lease releases them at its end, on every node
    /// that was asked.
    mutating func endConnection(reason: String, kind: Outage, at context: inout Context) -> Disconnection {
        let failure: Vote.Failure = dialer.isReady ? .connectionLost(reason) : .unreachable(reason)
        if dialer.isReady { recentWrites.forgetOld(at: min(inFlight.waitingSince, context.now)) }
        let sent = inFlight.removeAll()
        var droppedReleases = 0
        for pending in sent { releaseRetries.recordUnanswered(pending.command) }
        for pending in sent where pending.command.isRelease {
            if owed.add(pending) { droppedReleases += 1 }
        }
        owed.countFailedConnection()
        slowPeriod = SlowPeriod()
        confirmationExpectedBy = nil
        let isNewOutage = dialer.backOff(reason: reason, kind: kind, at: &context)
        return Disconnection(
            undecided: sent + removeQueued(), failure: failure, droppedReleases: droppedReleases,
            isNewOutage: isNewOutage)
    }

    mutating func close() {
        dialer.close()
        owed = OwedReleases()
        releaseRetries = ReleaseRetries()
    }
}

// MARK: - Clock samples and probes

extension NodeSession {
    private var takesQuestions: Bool { dialer.isReady && !isStalled && waitingCount < Limits.commandsPerNode }

    /// When to read the node's clock while a lease is held.
    func sampleDeadline(_ policy: Policy) -> Instant {
        policy.watchesClocks && takesQuestions ? trust.clock.due : .distantFuture
    }

    /// Begins to read the clock if that is due. Call it before sending anything that counts, so that a clock jump is
    /// known before the vote.
    mutating func sampleIfDue(at context: borrowing Context) -> Command? {
        sampleDeadline(context.policy) <= context.now ? beginSample(at: context) : nil
    }

    /// The same for the order in wait queues, which needs the clock even if it is not watched.
    mutating func sampleForOrder(at context: borrowing Context) -> Command? {
        isResponsive && !isFull && trust.clock.due <= context.now ? beginSample(at: context) : nil
    }

    private mutating func beginSample(at context: borrowing Context) -> Command {
        trust.clock.recordSampleSent(at: context.now)
        return track(Command(asking: .clock), at: context)
    }

    private func probeDeadline(interval: Nanoseconds, policy: Policy) -> Instant {
        policy.quarantines && takesQuestions ? probedAt + interval : .distantFuture
    }

    /// Probes the server if that is due. Call it before sending anything that counts, so that a changed role or a lost record is
    /// known before the vote. A renewal that finds its key gone must know why, so it has a shorter interval.
    mutating func probeIfDue(beforeRenewal: Bool = false, at context: borrowing Context) -> Command? {
        var interval = context.policy.probeInterval
        if beforeRenewal { interval = min(interval, Limits.probeIntervalOfRenewals) }
        guard probeDeadline(interval: interval, policy: context.policy) <= context.now else { return nil }
        probedAt = context.now
        return track(Command(asking: .identity), at: context)
    }

    /// Makes the next probe due now.
    mutating func hurryProbe(at context: borrowing Context) { probedAt = context.now - context.policy.probeInterval }

    /// Takes the answer to a probe, and returns the commands that follow from it.
    mutating func recordProbe(_ facts: NodeFacts, sentAt: Instant, in batch: inout Batch) -> [Command] {
        recentWrites.forgetOld(at: sentAt)
        let recordChange = observe(facts, isHandshake: false, askedAt: sentAt, in: &batch)
        if !trust.needsConfirmation(batch.policy) { trust.confirmation.confirm(at: sentAt) }
        let wasReadBack = isReadingBack
        isReadingBack = false
        // If the write has failed, the next regular probe tries again.
        guard let recordChange, !wasReadBack else { return [] }
        return write(recordChange, at: batch.context)
    }

    private mutating func observe(_ facts: NodeFacts, isHandshake: Bool, askedAt: Instant, in batch: inout Batch)
        -> Command?
    {
        let recordChange = trust.observe(facts, isHandshake: isHandshake, askedAt: askedAt, into: &batch)
        if trust.confirmation.hasEvidence { recentWrites.watchEnd = nil }
        return recordChange
    }

    /// Writes the record and reads it back, because another client may have been first.
    private mutating func write(_ change: Command, at context: borrowing Context)
        -> [Command]
    {
        isReadingBack = true
        return [change, Command(asking: .identity)].map { track($0, at: context) }
    }

    /// When to begin a confirmation, if this client holds or acquires locks.
    func confirmationDeadline(_ policy: Policy) -> Instant {
        guard dialer.isReady else { return .distantFuture }
        let forReplacement = trust.confirmation.due(from: replaceableFrom(policy), policy: policy)
        guard trust.needsConfirmation(policy) else { return forReplacement }
        return min(forReplacement, trust.confirmation.due(waitingSince: inFlight.waitingSince, policy: policy))
    }

    /// From when a new connection that answers shows that the open one is dead, as it is after a NAT has dropped it.
    func replaceableFrom(_ policy: Policy) -> Instant {
        inFlight.replaceableFrom(
            connectedAt: dialer.connectedAt, silence: policy.silenceBeforeReplacement(of: trust.node))
    }
}

// MARK: - Time

extension NodeSession {
    enum TimerStep: Sendable {
        case connect
        /// Close the connection for this reason.
        case disconnect(reason: String, Outage)
        case late([PendingCommand])
        case quarantineOver
        case beginConfirmation
        case confirmationTimedOut
        /// Check again whether the server has its vote under another name.
        case resolveAlias
        /// Read the node's clock, probe the server, or repeat releases.
        case send([Command])
    }

    /// Whether the server is probed and confirmed although no vote is being sent.
    private func isWatched(isHolding: Bool) -> Bool {
        isHolding || isStalled || hasQueued || recentWrites.watchEnd != nil
    }

    /// When this session next needs ``handleTimer(at:isHolding:receivedUntil:)``. `isHolding`: this client holds a lease.
    func deadline(isHolding: Bool, policy: Policy) -> Instant {
        var deadline = min(dialer.deadline, inFlight.silenceDeadline(policy))
        deadline = min(deadline, inFlight.nextTimeout)
        deadline = min(deadline, trust.deadline(policy))
        if takesQuestions { deadline = min(deadline, releaseRetries.deadline) }
        if let end = recentWrites.watchEnd { deadline = min(deadline, end) }
        if isWatched(isHolding: isHolding) {
            deadline = min(deadline, confirmationDeadline(policy))
            deadline = min(deadline, probeDeadline(interval: policy.probeInterval, policy: policy))
        }
        return isHolding ? min(deadline, sampleDeadline(policy)) : deadline
    }

    /// Returns one thing that is due. Call it until it returns nil.
    ///
    /// - Parameter receivedUntil: Answers that arrived after this instant may be unread.
    mutating func handleTimer(at context: borrowing Context, isHolding: Bool, receivedUntil: Instant = .distantFuture)
        -> TimerStep?
    {
        let receivedUntil = min(receivedUntil, context.now)
        if inFlight.nextTimeout <= receivedUntil {
            let late = inFlight.timeOutNext()
            guard isStalled else { return .late([late]) }
            dialer.beginStall(at: context)
            return .late([late] + queued.markLate())
        }
        if trust.endQuarantineIfOver(at: context.now) { return .quarantineOver }
        if trust.confirmation.timeout <= receivedUntil { return .confirmationTimedOut }
        if let end = recentWrites.watchEnd, end <= context.now { recentWrites.watchEnd = nil }
        let isWatched = isWatched(isHolding: isHolding)
        if isWatched, confirmationDeadline(context.policy) <= context.now { return .beginConfirmation }
        if dialer.phase != .closed, let alias = trust.alias, alias.until <= context.now { return .resolveAlias }
        if isHolding, let command = sampleIfDue(at: context) { return .send([command]) }
        if isWatched, let command = probeIfDue(at: context) { return .send([command]) }
        if takesQuestions, releaseRetries.deadline <= context.now {
            let releases = releaseRetries.takeDue(at: context)
            for release in releases { inFlight.append(release) }
            return .send(releases.map(\.command))
        }
        if inFlight.silenceDeadline(context.policy) <= receivedUntil {
            return .disconnect(reason: "it stopped answering", .unreachable)
        }
        guard dialer.deadline <= context.now else { return nil }
        guard dialer.connection != nil else { return .connect }
        guard let error = dialer.handshakeError else {
            return .disconnect(reason: "connection timed out", .unreachable)
        }
        return .disconnect(reason: "\(error); connection timed out", .turnedAway)
    }
}
