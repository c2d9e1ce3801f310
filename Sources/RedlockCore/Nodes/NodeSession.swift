/// One node, as this client knows it: its connection, the commands that it has not answered, and the releases that it
/// is owed.
///
/// Answers come in the order of the commands. So an answer belongs to the oldest unanswered command, and commands need no
/// numbers.
struct NodeSession: Sendable {
    /// Every phase can also become closed, by a shutdown.
    enum Phase: Hashable, Sendable {
        /// Not dialled yet. Can become connecting.
        case idle
        /// Being dialled and identified. Can become ready, or backing off.
        case connecting(ConnectionID, deadline: Instant)
        /// Commands may be sent. Can become backing off.
        case ready(ConnectionID)
        /// Will be dialled again. Can become connecting.
        case backingOff(until: Instant, reason: String)
        /// Shut down. The last phase.
        case closed
    }

    /// A command and its purpose. It is a class that never changes, so that all nodes of a broadcast share one copy.
    final class Order: Sendable {
        let command: Command
        let purpose: Purpose
        /// Whose quarantine applies.
        let workload: Workload

        init(_ command: consuming Command, _ purpose: Purpose, for workload: Workload = .request) {
            self.workload = workload
            self.command = command
            self.purpose = purpose
        }
    }

    struct Entry: Sendable {
        var order: Order
        /// Nil once its part in the broadcast is over.
        var broadcast: BroadcastID?
        var sentAt: Instant
        var deadline: Instant

        var purpose: Purpose { order.purpose }
        var command: Command {
            @inline(__always) _read { yield order.command }
            set { order = Order(newValue, purpose, for: order.workload) }
        }

        /// A command that is sent now, and times out after the node timeout.
        init(
            _ command: consuming Command, _ purpose: Purpose = .none, _ broadcast: BroadcastID? = nil,
            for workload: Workload = .request, at context: borrowing Context
        ) {
            order = Order(command, purpose, for: workload)
            self.broadcast = broadcast
            sentAt = context.now
            deadline = context.now + context.parameters.nodeTimeout
        }
    }

    /// Its index in the list.
    let node: Int
    private(set) var phase = Phase.idle
    /// Commands that were sent and not answered, oldest first. The first `timedOut` of them have timed out.
    private var unanswered = Deque<Entry>()
    private var timedOut = 0
    /// Commands that wait for the connection, or for a ``Confirmation``. A command that is still here at its deadline was never sent, so it was
    /// never applied.
    private var queued = Deque<Entry>()
    /// Releases for the next connection. They do not expire: a hanging node may wake and apply a SET that it was sent
    /// long ago.
    private var owed = Deque<Entry>()
    var recentReleases = RecentReleases()
    /// Until when requests wait for the node, which has no connection or has stalled; nil while it answers.
    private(set) var expectedBack: Instant?
    /// Which server it is, and whether it may have lost locks.
    var memory = NodeMemory()
    var confirmation = Confirmation()
    /// Set if its clock jumped, or if a key of ours vanished from it. It may be over.
    var distrust: Quarantine?
    /// The end of the quarantine for requests, and of the distrust; nil once that was reported.
    var quarantineEnd: Instant?
    var warnings: Set<Warning> = []
    var clock = ClockWatch()
    private(set) var inFlightLimit: InFlightLimit
    private var probedAt = Instant.distantPast
    /// Whether the next probe reads back a record that this client has written.
    private var isReadingBack = false
    /// The servers that its address led to lately.
    var names = ServerNames()
    /// The node that has this server's vote, if it is another node.
    var alias: Alias?
    private var lastHeard = Instant(nanoseconds: 0)
    private(set) var dialledAt = Instant(nanoseconds: 0)
    private var connectedAt = Instant(nanoseconds: 0)
    private var failures = 0
    /// Whether no connection has ended yet, and no dial has failed.
    private var isFirstDial = true
    /// Connections and dials that have ended since the last connection that got a new release, or began without owed ones. A node
    /// that was never reached has had its tries.
    private var endsWithDebt = 2
    /// The first error in answer to the handshake that is under way.
    private var complaint: String?
    /// The outage that was reported last; nil while there is a connection, and before the first one.
    private var reportedOutage: Outage?

    init(node: Int = 0, inFlightLimit: InFlightLimit = InFlightLimit()) {
        self.node = node
        self.inFlightLimit = inFlightLimit
    }

    /// The node left a command unanswered for longer than the node timeout. It gets no acquires and extensions until it
    /// has answered what timed out.
    var isStalled: Bool { timedOut > 0 }
    /// Whether a shutdown has to wait for a command that is no vote in flight: a change of the record, a release of an earlier
    /// connection, or the probe that ``RecentReleases`` waits for.
    ///
    /// - Parameter includingLate: Whether a release that has timed out is awaited too, because the link may still hold it back: until the
    ///   connection ends, and on the next one.
    func awaitsReleases(includingLate: Bool) -> Bool {
        let isPatient = includingLate && endsWithDebt < 2
        if isPatient, !owed.isEmpty { return true }
        if recentReleases.watchEnd != nil { return true }
        return ((isPatient ? 0 : timedOut)..<unanswered.count).contains {
            let (command, isInFlight) = (unanswered[$0].command, $0 >= timedOut && unanswered[$0].broadcast != nil)
            return command.isRelease && !isInFlight || command.isRecordChange
        }
    }

    /// Takes out a command that waits for the connection.
    mutating func dropQueued() -> Entry? { queued.popFirst() }
    /// Whether a command is unanswered, so that a reply can come.
    var isAsked: Bool { !unanswered.isEmpty }
    var owedCount: Int { owed.count }
    var waitingCount: Int { unanswered.count + queued.count }
    var firstDialDeadline: Instant? {
        if isFirstDial, case .connecting(_, let deadline) = phase { deadline } else { nil }
    }
    var isFull: Bool { waitingCount >= inFlightLimit.size }

    /// Whether it is connected and not stalled, and its votes count.
    func isUsable(at now: Instant) -> Bool {
        guard case .ready = phase else { return false }
        return !isStalled && alias == nil && quarantineEnd ?? now <= now
    }

    /// Whether it is connected and not stalled, and its answer to a release counts.
    var isResponsive: Bool {
        if case .ready = phase { !isStalled && alias == nil } else { false }
    }

    var connection: ConnectionID? {
        switch phase {
        case .connecting(let connection, _), .ready(let connection): connection
        case .idle, .backingOff, .closed: nil
        }
    }
}

// MARK: - Commands

extension NodeSession {
    enum Submission: Hashable, Sendable {
        /// Send it now.
        case send
        /// It is sent when the connection is ready, or fails at its deadline.
        case queued
        /// A release that is sent first on the next connection.
        case owed(droppedOldest: Bool)
        /// It was not sent, and will not be.
        case failed(Vote.Failure)
    }

    /// Takes a command. A release follows its SET on the same connection, so it need not wait for the answer to the SET.
    ///
    /// The limits of the other commands do not apply to releases: each of those has one release at most, and must have
    /// it.
    mutating func submit(_ entry: Entry, _ policy: Policy) -> Submission {
        if entry.command.isRelease {
            guard case .ready = phase else { return .owed(droppedOldest: owe(entry)) }
            endsWithDebt = 0
        } else if let failure = problem(with: entry.order, at: entry.sentAt, policy) {
            return .failed(failure)
        } else if case .connecting = phase {
            var entry = entry
            // A process that has just started has had no time to connect. The connect timeout limits this wait.
            if isFirstDial { entry.deadline = .distantFuture }
            queued.append(entry)
            return .queued
        } else if !isConfirmed(at: entry.sentAt, policy), entry.command.isVote {
            var entry = entry
            // The connect timeout limits this wait too.
            entry.deadline = .distantFuture
            queued.append(entry)
            return .queued
        }
        unanswered.append(entry)
        return .send
    }

    /// Why the session refuses a command other than a release; nil if it accepts the command.
    ///
    /// A repair is sent now or not at all. It is never queued, so it delays nothing else, and a lease that ends meanwhile
    /// has nothing to take back.
    private mutating func problem(with order: Order, at now: Instant, _ policy: Policy) -> Vote.Failure? {
        let limit = order.command.isRepair && !order.isRenewal ? Limits.commandsBeforeRepairs : Limits.commandsPerNode
        guard waitingCount < limit else { return .overloaded }
        switch phase {
        case .ready:
            guard alias != nil || !isStalled else { return .stalled }
            return barrier(to: order, at: now, policy)
        case .connecting:
            return order.command.isRepair ? .unreachable("not connected") : nil
        case .backingOff(_, let reason):
            return .unreachable(reason)
        case .idle, .closed:
            return .unreachable("not connected")
        }
    }

    /// Why the node is not sent this command, because its votes do not count; nil if it is sent.
    private mutating func barrier(to order: Order, at now: Instant, _ policy: Policy) -> Vote.Failure? {
        guard let failure = doubt(about: order, sentAt: now, at: now, policy), !isSentInDoubt(order, at: now, policy)
        else { return nil }
        return failure
    }

    /// Remembers a release that the server has carried out or refused; see ``RecentReleases``.
    mutating func remember(_ release: Order, _ batch: borrowing Batch) {
        recentReleases.add(release, at: batch.now)
        guard confirmation.replicas.count > 0, confirmation.replicas.seenAt >= memory.changeSeenAt else { return }
        recentReleases.watchEnd = batch.now + batch.policy.times.reaction
        if batch.isShuttingDown { hurryProbe(at: batch.context) }
    }

    /// Returns the recent releases, to be sent to a server that may not have had them.
    mutating func repeatReleases(at context: borrowing Context) -> [Command] {
        recentReleases.watchEnd = nil
        var commands: [Command] = []
        while var release = recentReleases.takeOldest() {
            // The new server may lack the script, and learns it from the first release.
            release.scriptMode = commands.isEmpty ? .source : .digest
            commands.append(ask(release, at: context))
        }
        return commands
    }

    /// Keeps a release for the next connection. Nobody counts its vote from here on. True if the oldest release was
    /// dropped for it.
    private mutating func owe(_ release: Entry) -> Bool {
        guard phase != .closed else { return false }
        var release = release
        release.order = Order(release.command, .none)
        release.broadcast = nil
        owed.append(release)
        guard owed.count > Limits.owedReleasesPerNode else { return false }
        _ = owed.popFirst()
        return true
    }
}

// MARK: - Connection

extension NodeSession {
    /// Begins to dial, unless the node is connected, being dialled, or shut down.
    mutating func connect(_ connection: ConnectionID, at context: borrowing Context) -> Bool {
        switch phase {
        case .idle, .backingOff:
            phase = .connecting(connection, deadline: context.now + context.parameters.connectTimeout)
            dialledAt = context.now
            beginOutage(at: context)
            complaint = nil
            return true
        case .connecting, .ready, .closed:
            return false
        }
    }

    private mutating func beginOutage(at context: borrowing Context) {
        expectedBack = expectedBack ?? context.now + context.parameters.reconnectWait
    }

    mutating func complained(_ connection: ConnectionID, _ text: String) {
        if case .connecting(connection, _) = phase, complaint == nil { complaint = text }
    }

    /// What to do when a connection is made or confirmed.
    struct Arrival: Sendable {
        var send: [Command] = []
        /// Queued commands that nobody wants any more.
        var drop: [Entry] = []
        /// Queued commands that are not sent, because their votes would not count.
        var failed: [(entry: Entry, failure: Vote.Failure)] = []
    }

    /// Notes that the connection is made and identified. Owed releases go out before any command that may set a key; then
    /// the queued commands that are still wanted.
    mutating func connected(
        _ connection: ConnectionID, _ facts: NodeFacts, isWanted: (Purpose) -> Bool, _ batch: inout Batch
    ) -> Arrival {
        phase = .ready(connection)
        connectedAt = batch.now
        reportedOutage = nil
        if owed.isEmpty { endsWithDebt = 0 }
        expectedBack = nil
        let change = observe(facts, isHandshake: true, askedAt: dialledAt, &batch)
        confirmation.confirm(at: dialledAt)
        probedAt = dialledAt
        isReadingBack = false
        return open(changingRecord: change, at: batch.context, isWanted: isWanted)
    }

    private mutating func open(
        changingRecord change: Command?, at context: borrowing Context, isWanted: (Purpose) -> Bool
    ) -> Arrival {
        var arrival = Arrival()
        // Deadlines must not fall along the queue. Queued commands keep theirs, if they have one.
        let latest = context.now + context.parameters.nodeTimeout
        let deadline = min(queued.first?.deadline ?? latest, latest)
        if context.parameters.watchesClocks { arrival.send.append(beginSample(at: context, deadline: deadline)) }
        if let change { arrival.send += write(change, at: context, deadline: deadline) }
        while var release = owed.popFirst() {
            release.command = release.command.delayed(by: context.now - release.sentAt)
            release.sentAt = context.now
            release.deadline = deadline
            unanswered.append(release)
            arrival.send.append(release.command)
        }
        sendQueued(into: &arrival, at: context, isWanted: isWanted)
        return arrival
    }

    /// Takes the commands out of the queue that the last confirmation covers.
    mutating func sendQueued(into arrival: inout Arrival, at context: borrowing Context, isWanted: (Purpose) -> Bool) {
        let latest = context.now + context.parameters.nodeTimeout
        while var entry = queued.first, isConfirmed(at: entry.sentAt, context.policy) {
            _ = queued.popFirst()
            guard isWanted(entry.purpose) else {
                arrival.drop.append(entry)
                continue
            }
            if let failure = barrier(to: entry.order, at: context.now, context.policy) {
                arrival.failed.append((entry, failure))
                continue
            }
            entry.sentAt = context.now
            entry.deadline = min(entry.deadline, latest)
            unanswered.append(entry)
            arrival.send.append(entry.command)
        }
    }

    /// Notes that the connection ended, or was never made. Returns the commands that this leaves undecided.
    ///
    /// Releases that were not confirmed are owed from here on. Acquires are not: the attempt or the lease releases them
    /// at its end, on every node that was asked. `isNews`: the outage has begun, or is of another kind than before.
    mutating func disconnected(_ connection: ConnectionID, reason: String, kind: Outage, at context: inout Context) -> (
        undecided: [(entry: Entry, failure: Vote.Failure)], droppedReleases: Int, isNews: Bool
    )? {
        guard connection == self.connection else { return nil }
        var failure = Vote.Failure.unreachable(reason)
        // The pause counts from the start of a dial, so that one which hangs does not cost a holder its time to reclaim.
        var pauseStart = dialledAt
        if case .ready = phase {
            failure = .connectionLost(reason)
            pauseStart = context.now
            if Limits.isProven(connectedAt: connectedAt, at: context.now) { failures = 0 }
        }

        inFlightLimit.reset()
        var undecided: [(entry: Entry, failure: Vote.Failure)] = []
        var droppedReleases = 0
        while let entry = unanswered.popFirst() {
            if entry.command.isRelease, owe(entry) { droppedReleases += 1 }
            if timedOut > 0 {
                timedOut -= 1
            } else {
                undecided.append((entry, failure))
            }
        }
        while let entry = queued.popFirst() { undecided.append((entry, failure)) }
        let delay = min(Limits.reconnectDelay(after: failures, random: context.random()), context.policy.probeInterval)
        phase = .backingOff(until: max(pauseStart + delay, context.now), reason: reason)
        beginOutage(at: context)
        // For all that a new process knows, the outage is old.
        let wasNeverReached = memory.seen == nil && kind != .notReady
        if kind == .denied || wasNeverReached { expectedBack = .distantPast }
        failures += 1
        isFirstDial = false
        endsWithDebt += 1
        defer { reportedOutage = kind.reported }
        return (undecided, droppedReleases, isNews: kind.reported != reportedOutage)
    }

    /// The unanswered releases that the node may refuse because it lacks their script, with the source of the script.
    var releasesInFull: [Command] {
        (0..<unanswered.count).compactMap {
            var command = unanswered[$0].command
            guard command.isRelease, command.scriptMode == .digest else { return nil }
            command.scriptMode = .source
            return command
        }
    }

    mutating func close() {
        precondition(connection == nil, "a node is disconnected before it is closed")
        phase = .closed
        owed = Deque()
    }
}

// MARK: - Asking for the clock, and what the server is

extension NodeSession {
    /// Begins to read the node's clock. The answer comes before those of all commands that are sent later.
    private mutating func beginSample(at context: borrowing Context, deadline: Instant? = nil) -> Command {
        clock.began(at: context.now)
        return ask(Command(asking: .clock), at: context, deadline: deadline)
    }

    /// Notes that the session itself sends this command.
    private mutating func ask(_ command: Command, at context: borrowing Context, deadline: Instant? = nil) -> Command {
        var entry = Entry(command, at: context)
        entry.deadline = deadline ?? entry.deadline
        unanswered.append(entry)
        return entry.command
    }

    /// Begins to read the clock, watched or not, if that is due.
    mutating func sampleForOrder(at context: borrowing Context) -> Command? {
        isResponsive && !isFull && clock.due <= context.now ? beginSample(at: context) : nil
    }

    /// When to read the node's clock while a lease is held. A stalled node is asked nothing.
    func sampleDeadline(_ policy: Policy) -> Instant {
        guard case .ready = phase, policy.parameters.watchesClocks, !isStalled,
            waitingCount < Limits.commandsPerNode
        else { return .distantFuture }
        return clock.due
    }

    /// When to probe the server.
    private func probeDeadline(interval: Nanoseconds, _ policy: Policy) -> Instant {
        guard case .ready = phase, policy.parameters.quarantines, !isStalled, waitingCount < Limits.commandsPerNode
        else { return .distantFuture }
        return probedAt + interval
    }

    /// Probes the server if that is due. Call it before sending anything that counts, so that a changed role or a lost record is
    /// known before the vote. A renewal that finds its key gone must know why, so it has a shorter interval.
    mutating func probeIfDue(beforeRenewal: Bool = false, at context: borrowing Context) -> Command? {
        let interval =
            beforeRenewal
            ? min(Limits.probeIntervalOfRenewals, context.policy.probeInterval) : context.policy.probeInterval
        guard probedAt + interval <= context.now, probeDeadline(interval: interval, context.policy) <= context.now
        else {
            return nil
        }
        probedAt = context.now
        return ask(Command(asking: .identity), at: context)
    }

    /// Makes the next probe due now.
    mutating func hurryProbe(at context: borrowing Context) { probedAt = context.now - context.policy.probeInterval }

    /// Takes the answer to a probe, and returns the commands that follow from it.
    mutating func probed(_ facts: NodeFacts, sentAt: Instant, _ batch: inout Batch) -> [Command] {
        let change = observe(facts, isHandshake: false, askedAt: sentAt, &batch)
        if !batch.context.parameters.confirmed.contains(node) { confirmation.confirm(at: sentAt) }
        // If the write has failed, the next regular probe tries again.
        guard !exchange(&isReadingBack, with: false), let change else { return [] }
        return write(change, at: batch.context)
    }

    /// Writes the record and reads it back, because another client may have been first.
    private mutating func write(_ change: Command, at context: borrowing Context, deadline: Instant? = nil) -> [Command]
    {
        isReadingBack = true
        return [change, Command(asking: .identity)].map { ask($0, at: context, deadline: deadline) }
    }

    /// Whether a vote counts in a round that has begun by this instant.
    @inline(__always)
    private func isConfirmed(at instant: Instant, _ policy: Policy) -> Bool {
        confirmation.covers(instant, policy) || !policy.parameters.confirmed.contains(node)
    }

    /// Whether commands wait for the connection, or for a confirmation.
    var hasQueued: Bool { !queued.isEmpty }

    /// When to begin a confirmation, if this client holds or acquires locks.
    @inline(__always)
    func confirmationDeadline(_ policy: Policy) -> Instant {
        guard case .ready = phase, policy.parameters.confirmed.contains(node) else { return .distantFuture }
        return confirmation.due(policy)
    }

    /// Begins to read the clock if that is due. Call it before sending anything that counts, so that a clock jump is
    /// known before the vote. No extension is sent without reading the clock; extensions that are sent together share
    /// one reading.
    mutating func sampleIfDue(beforeExtension: Bool = false, at context: borrowing Context) -> Command? {
        let due = sampleDeadline(context.policy)
        let isWanted = beforeExtension && due < .distantFuture && clock.lastSample != context.now
        guard due <= context.now || isWanted else { return nil }
        return beginSample(at: context)
    }
}

// MARK: - Answers and time

extension NodeSession {
    /// Takes the oldest unanswered command, which was answered. ``isAsked`` must be true. If ``isStalled`` was true, the
    /// command had timed out, and that was counted as its vote.
    mutating func answered(at context: borrowing Context) -> Entry {
        let entry = unanswered.removeFirst()
        if inFlightLimit.isUsed(by: unanswered.count + 1) {
            inFlightLimit.answered(after: context.now - entry.sentAt, timeout: context.parameters.nodeTimeout)
        }
        if timedOut > 0 { timedOut -= 1 }
        if !isStalled { expectedBack = nil }
        lastHeard = context.now
        return entry
    }

    /// Sends a command again, with the source of its script, because the node does not know the script. Returns nil if
    /// it had the source already.
    ///
    /// - Parameters:
    ///   - isWanted: Whether its purpose is still wanted. If not, it is not sent again, because it may come after its own
    ///     release. An acquire would then leave a key, and the answer to an extension would look like a lost key.
    ///   - isLate: Whether it had timed out. Its part in the broadcast ended then, but its vote may still come.
    mutating func resend(_ entry: Entry, isWanted: Bool, isLate: Bool, at context: borrowing Context) -> Command? {
        precondition(connection != nil, "a command is repeated on its own connection")
        var again = entry
        guard again.command.scriptMode == .digest, isWanted else { return nil }
        again.command.scriptMode = .source
        again.sentAt = context.now
        again.deadline = context.now + context.parameters.nodeTimeout
        if isLate { again.broadcast = nil }
        unanswered.append(again)
        return again.command
    }

    /// Gives the commands that were sent since `start` the whole node timeout from now. They keep the instant at which
    /// they were sent, because the clock watch needs a lower bound there.
    mutating func wroteLate(since start: Instant, at now: Instant, _ policy: Policy) {
        precondition(start <= now, "a command is written after its batch")
        var index = unanswered.count
        while index > timedOut, unanswered[index - 1].sentAt >= start {
            index -= 1
            unanswered.look(at: index) { $0.deadline = now + policy.parameters.nodeTimeout }
        }
        // The node had nothing to answer, so it was not silent.
        if index == 0 { lastHeard = now }
    }

    enum TimerStep: Sendable {
        case connect
        /// Close the connection for this reason.
        case disconnect(reason: String, Outage)
        case timedOut(Entry)
        case quarantineOver
        case beginConfirmation
        case confirmationTimedOut
        /// Check again whether the server has its vote under another name.
        case appoint
        /// Read the node's clock, or ask what the server is.
        case send(Command)
    }

    /// Whether the server is probed and confirmed although no vote is being sent.
    @inline(__always)
    private func isWatched(isHolding: Bool) -> Bool { isHolding || hasQueued || recentReleases.watchEnd != nil }

    /// When this session next needs ``onTimer(at:isHolding:heardUntil:)``. `isHolding`: this client holds a lease.
    mutating func deadline(isHolding: Bool, _ policy: Policy) -> Instant {
        var deadline = Instant.distantFuture
        switch phase {
        case .idle, .closed: return .distantFuture
        case .connecting(_, let end): deadline = end
        case .backingOff(let until, _): deadline = until
        case .ready: deadline = silenceDeadline(policy)
        }
        if timedOut < unanswered.count { deadline = min(deadline, unanswered.look(at: timedOut) { $0.deadline }) }
        if !queued.isEmpty { deadline = min(deadline, queued.look(at: 0) { $0.deadline }) }
        if let alias { deadline = min(deadline, alias.until) }
        if let quarantineEnd { deadline = min(deadline, quarantineEnd) }
        deadline = min(deadline, confirmation.timeout(policy))
        if let end = recentReleases.watchEnd { deadline = min(deadline, end) }
        if isWatched(isHolding: isHolding) {
            deadline = min(
                deadline, confirmationDeadline(policy), probeDeadline(interval: policy.probeInterval, policy))
        }
        return isHolding ? min(deadline, sampleDeadline(policy)) : deadline
    }

    /// Returns one thing that is due. Call it until it returns nil.
    ///
    /// - Parameter heardUntil: Answers that arrived after this instant may be unread.
    mutating func onTimer(at context: borrowing Context, isHolding: Bool, heardUntil: Instant = .distantFuture)
        -> TimerStep?
    {
        let heardUntil = min(heardUntil, context.now)
        if timedOut < unanswered.count, unanswered[timedOut].deadline <= heardUntil {
            if !isStalled { inFlightLimit.stalled() }
            timedOut += 1
            beginOutage(at: context)
            // A server that hangs may be replaced without a reset, so a holder begins to dial.
            confirmation.dropEvidence()
            return .timedOut(unanswered[timedOut - 1])
        }
        if let first = queued.first, first.deadline <= context.now {
            _ = queued.popFirst()
            return .timedOut(first)
        }
        if phase != .closed, let end = quarantineEnd, end <= context.now {
            quarantineEnd = nil
            return .quarantineOver
        }
        if confirmation.timeout(context.policy) <= heardUntil { return .confirmationTimedOut }
        if let end = recentReleases.watchEnd, end <= context.now { recentReleases.watchEnd = nil }
        let isWatched = isWatched(isHolding: isHolding)
        if isWatched, confirmationDeadline(context.policy) <= context.now { return .beginConfirmation }
        if phase != .closed, let alias, alias.until <= context.now { return .appoint }
        if isHolding, let command = sampleIfDue(at: context) { return .send(command) }
        if isWatched, let command = probeIfDue(at: context) { return .send(command) }
        switch phase {
        case .connecting(_, let deadline) where deadline <= context.now:
            let late = "connection timed out"
            guard let complaint else { return .disconnect(reason: late, .unreachable) }
            return .disconnect(reason: "\(complaint); \(late)", .turnedAway)
        case .backingOff(let until, _) where until <= context.now:
            return .connect
        case .ready where silenceDeadline(context.policy) <= heardUntil:
            return .disconnect(reason: "it stopped answering", .unreachable)
        case .idle, .connecting, .backingOff, .ready, .closed:
            return nil
        }
    }

    private mutating func silenceDeadline(_ policy: Policy) -> Instant {
        guard !unanswered.isEmpty else { return .distantFuture }
        return max(lastHeard, unanswered.look(at: 0) { $0.sentAt }) + policy.parameters.silenceTimeout
    }
}
