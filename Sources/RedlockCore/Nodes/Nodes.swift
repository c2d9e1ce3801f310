/// The part of the engine that knows the nodes. It passes each input to its ``Node``, and answers the questions that concern several.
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
        /// It takes subscriptions from now on.
        case listening
        /// All subscriptions on it have ended.
        case subscriptionsLost
        /// Notifications from it cannot be relied on from now on; see ``Listener/isFailing``.
        case listenerFailed
        case subscription(LocalQueueID?, isConfirmed: Bool)
        case received(Channel.Message, ResourceKey)
    }

    let all: NodeSet
    private var nodes: [Node]
    /// When the last loss of data on any node was noticed. Every vote reads it.
    private var lastLossAt = Instant.distantPast
    private(set) var wantsSubscriptions = false
    /// When the subscription connections are closed because nobody uses them.
    private var listenersCloseAt = Instant.distantFuture
    private var broadcasts: UInt64 = 0
    /// The commands of all broadcasts, to each node.
    private(set) var commands = 0

    init(_ nodes: [Node]) {
        all = NodeSet(first: nodes.count)
        self.nodes = nodes
    }

    /// Passes an input to a node, and does what may follow from any input.
    ///
    /// - Parameter isWanted: Whether a command that was queued is still of use.
    mutating func update<Result>(
        _ node: Int, isWanted: (Purpose) -> Bool, in batch: inout Batch, by input: (inout Node, inout Batch) -> Result
    ) -> Result {
        precondition(batch.nodeEvents.isEmpty, "node events must be handled before the next vote")
        let connection = nodes[node].connectionID
        let before = nodes[node].availability(for: .longestJob, at: batch.context)
        let result = input(&nodes[node], &batch)
        let hasConnectionChanged = nodes[node].connectionID != connection
        if hasConnectionChanged || nodes[node].trust.aliasEnd <= batch.now {
            nodes.resolveAlias(of: node, into: &batch)
        }
        nodes[node].finishInput(availabilityBefore: before, isWanted: isWanted, into: &batch)
        if hasConnectionChanged { listen(node, into: &batch) }
        if lastLossAt < nodes[node].trust.lossTracker.loss.noticedAt {
            lastLossAt = nodes[node].trust.lossTracker.loss.noticedAt
            for other in all { nodes[other].trust.veto.recoveryEnd = lastLossAt + batch.policy.times.recovery }
        }
        return result
    }

    /// Sends a command to the nodes that can be asked. Returns the votes of the others. The caller counts those once all
    /// nodes have been asked, so that no decision comes before a send.
    ///
    /// A release is kept for nodes that cannot be reached. They are neither asked nor failed. A node that queues the command behind a
    /// stall counts as failed, although it is sent the command later.
    @discardableResult
    mutating func broadcast(
        _ command: Command, to targets: NodeSet, purpose: Purpose, for workload: Workload = .request,
        into batch: inout Batch
    ) -> (asked: NodeSet, failed: [NodeFailure]) {
        broadcasts += 1
        let id = BroadcastID(number: broadcasts)
        let pending = PendingCommand(.init(command, purpose: purpose, for: workload), broadcast: id, at: batch.context)
        var sent = NodeSet()
        var queued = NodeSet()
        var failed: [NodeFailure] = []
        for node in targets {
            switch nodes[node].submit(pending, into: &batch) {
            case .send: sent.insert(node)
            case .queued: queued.insert(node)
            case .notAsked: break
            case .failed(let failure): failed.append((node, failure))
            }
        }
        let awaited = sent.union(queued)
        if !awaited.isEmpty {
            commands &+= awaited.count
            batch.directives.append(.broadcast(command, to: sent, id: id, awaiting: awaited))
        }
        return (awaited, failed)
    }
}

// MARK: - Availability

extension Nodes {
    /// The nodes that are expected to answer a release in time.
    func responsive(at context: borrowing Context) -> NodeSet {
        all.filter { nodes[$0].availability(at: context).status == .ready }
    }

    /// The nodes that answer, however slowly, and whose grants count at this instant.
    func voting(by instant: Instant, at context: borrowing Context) -> NodeSet {
        all.filter {
            let availability = nodes[$0].availability(at: context)
            return [.ready, .stalled].contains(availability.status) && availability.trustedFrom <= instant
        }
    }

    /// When an attempt can win again, after reconnects, quarantines and recoveries. It is now if one can, or if no end is expected
    /// by the limit.
    func outageEnd(for workload: Workload, limit: Instant, at context: borrowing Context) -> Instant {
        func grantsFrom(_ node: Int) -> Instant {
            nodes[node].availability(for: workload, at: context).grantsFrom(waitingUntil: limit)
        }
        func canWin(at instant: Instant) -> Bool {
            grantQuorum(for: workload, at: instant, policy: context.policy).isMet(
                byOnly: all.filter { grantsFrom($0) <= instant })
        }
        guard !canWin(at: context.now) else { return context.now }
        let changes = all.flatMap {
            [
                grantsFrom($0), nodes[$0].trust.lossTracker.recoveryEnd(for: workload, policy: context.policy),
                nodes[$0].trust.veto.mustGrantUntil,
            ]
        }
        return changes.filter { $0 <= limit && canWin(at: $0) }.min() ?? context.now
    }

    /// Whether a quarantine, or for a job a recovery, has lasted beyond this instant.
    func hasHadQuarantine(since instant: Instant, for workload: Workload, policy: Policy) -> Bool {
        (workload.isJob && instant < recoveryEnd(for: workload, policy: policy))
            || all.contains { quarantine(of: $0, for: workload, at: instant, policy: policy) != nil }
    }

    /// Whether an attempt or a renewal may begin: a quorum is below its in-flight limits, or waiting would not help.
    /// So a slow minority does not set the pace, and an outage is reported at once.
    ///
    /// - Parameters:
    ///   - waitsForStalled: Whether to wait for stalled and unconfirmed nodes even if no node is full. Otherwise one stall would fail a whole backlog.
    ///   - isRenewal: See ``Node/isFull(forRenewal:)``.
    func hasCapacity(at context: borrowing Context, waitsForStalled: Bool, isRenewal: Bool = false) -> Bool {
        if !waitsForStalled, all.allSatisfy({ nodes[$0].waitingCount < nodes[$0].limit.size }) { return true }
        var present = all
        var busy = NodeSet()
        for node in all {
            switch nodes[node].availability(at: context).status {
            case .down, .alias: present.remove(node)
            case _ where nodes[node].awaitsReclaims(at: context):
                // All reclaims must arrive within the quarantine, so they cannot wait for the limit to grow.
                busy[node] = nodes[node].waitingCount >= context.policy.inFlightLimit.upperBound
            case .stalled, .silent: busy.insert(node)
            case .ready, .starting:
                // An attempt would use up its time in the node's queue.
                busy[node] = nodes[node].isFull(forRenewal: isRenewal) || waitsForStalled && !nodes[node].queued.isEmpty
            }
        }
        let free = present.subtracting(busy)
        return context.policy.quorum.isMet(by: free) || !context.policy.quorum.isMet(by: present)
    }

    /// The votes of an attempt or a renewal that was never sent, because too few nodes had capacity.
    func failuresWithoutCapacity(at context: borrowing Context) -> [NodeFailure] {
        all.map { node in
            switch nodes[node].availability(at: context).status {
            case .down: (node, nodes[node].unreachable)
            case .stalled, .silent: (node, .stalled)
            case .ready, .starting, .alias: (node, .overloaded)
            }
        }
    }

    /// When the first dials of this process end at the latest; nil if they have ended.
    var firstDialsDeadline: Instant? {
        all.lazy.compactMap {
            if case .starting(let end) = nodes[$0].state { end } else { nil }
        }.max()
    }

    /// The nodes that reject this client for good.
    func denying(at now: Instant) -> NodeSet {
        all.filter { min(nodes[$0].connectionDenial.finalAt, nodes[$0].acquireDenial.finalAt) <= now }
    }
}

// MARK: - Trust

extension Nodes {
    /// Whether this client has noticed after this instant that the node may have lost data.
    func hasLostData(_ node: Int, since instant: Instant) -> Bool {
        instant < nodes[node].trust.lossTracker.changeSeenAt
    }

    /// Whether the node's quarantine still keeps such requests out, from clients with this one's settings and a fast clock.
    func keepsOut(_ workload: Workload, on node: Int, at context: borrowing Context) -> Bool {
        let loss = nodes[node].trust.lossTracker.sharedLoss
        let end = loss.quarantineEnd(for: workload, policy: context.policy)
        return context.now + context.policy.drift(of: end - loss.noticedAt) < end
    }

    func quarantine(of node: Int, for workload: Workload, at now: Instant, policy: Policy) -> Quarantine? {
        nodes[node].trust.quarantine(for: workload, at: now, policy: policy)
    }

    /// The quarantine after the node's last loss of data. It may be over.
    func lastQuarantine(of node: Int, for workload: Workload, policy: Policy) -> Quarantine {
        nodes[node].trust.lossTracker.quarantine(for: workload, policy: policy)
    }

    /// The recovery after the node's last loss of data. It may be over.
    func recovery(of node: Int, for workload: Workload, policy: Policy) -> Quarantine {
        nodes[node].trust.lossTracker.recovery(for: workload, policy: policy)
    }

    /// When the last recovery of any node ends.
    private func recoveryEnd(for workload: Workload, policy: Policy) -> Instant {
        lastLossAt + policy.times.raised(for: workload).recovery
    }

    /// Whose grants win an attempt that begins at this instant.
    func grantQuorum(for workload: Workload, at instant: Instant, policy: Policy) -> GrantQuorum {
        guard instant < recoveryEnd(for: workload, policy: policy) else {
            return GrantQuorum(majority: policy.quorum, voters: all)
        }
        let recovering = all.filter { instant < nodes[$0].trust.lossTracker.recoveryEnd(for: workload, policy: policy) }
        let required = distinct.filter { workload.isJob || instant < nodes[$0].trust.veto.mustGrantUntil }
        return GrantQuorum(majority: policy.quorum, voters: distinct, recovering: recovering, required: required)
    }

    /// Whether a vote that is sent to the node now would count; see ``PrimaryCheck``.
    func isConfirmed(_ node: Int, at context: borrowing Context) -> Bool {
        nodes[node].trust.isConfirmed(at: context.now, policy: context.policy)
    }

    /// The nodes whose grants do not count now, because the quarantine of a successor may be over.
    func unconfirmed(at context: borrowing Context) -> NodeSet {
        context.policy.needingPrimaryCheck.filter {
            nodes[$0].trust.primaryCheck.confirmedAt + context.policy.longestAttempt <= context.now
        }
    }

    /// Reads the clocks that have not been read lately.
    mutating func sampleClocks(_ batch: inout Batch) {
        for node in responsive(at: batch.context) { nodes[node].sampleClockForOrder(&batch) }
    }

    /// What the nodes' clocks read at this instant, as the time since 1970; nil if all readings are much older. It is the median, so that
    /// one wrong clock does not matter.
    mutating func wallClock(at instant: Instant, into batch: inout Batch) -> Nanoseconds? {
        // A watched clock is read along with the votes anyway, whenever a sample is due.
        if !batch.context.policy.watchesClocks { sampleClocks(&batch) }
        let offsets = all.compactMap { nodes[$0].trust.clock.offset }.sorted()
        guard !offsets.isEmpty,
            all.contains(where: { instant - nodes[$0].trust.clock.answeredAt < ClockWatch.interval * 2 })
        else { return nil }
        return Nanoseconds(instant.nanoseconds + offsets[offsets.count / 2].count)
    }

    /// All nodes but second names of a server.
    var distinct: NodeSet { all.filter { nodes[$0].trust.alias == nil } }

    mutating func reportVanishedKey(on node: Int, early: Nanoseconds, into batch: inout Batch) {
        nodes[node].trust.reportEarlyExpiry(.keyVanished(node: node, early: early), into: &batch)
    }
}

// MARK: - Subscriptions

extension Nodes {
    func isListening(_ node: Int) -> Bool { nodes[node].listener.isReady }

    /// Whether a release is expected to wake this process. A holder has a quorum of nodes, and one notification is enough.
    func canNotify(_ policy: Policy) -> Bool {
        !policy.quorum.isMetInOneList(by: all.filter { nodes[$0].listener.isFailing })
    }

    /// Subscribes to the channels of a resource; false if that is not possible now. If the node has no connection for it, one
    /// is dialled, and ``Event/listening`` follows.
    mutating func subscribe(to key: ResourceKey, on node: Int, for id: LocalQueueID, into batch: inout Batch) -> Bool {
        wantsSubscriptions = true
        listenersCloseAt = .distantFuture
        listen(node, into: &batch)
        return nodes[node].listener.subscribe(to: key, for: id, into: &batch)
    }

    /// - Parameter isLast: Whether no other resource is subscribed to.
    mutating func unsubscribe(from names: [ResourceKey], on targets: NodeSet, isLast: Bool, into batch: inout Batch) {
        precondition(targets.allSatisfy(isListening), "cannot unsubscribe without a connection")
        for name in names {
            for node in targets { batch.directives.append(.unsubscribe(key: name.bytes, node: node)) }
        }
        guard isLast else { return }
        wantsSubscriptions = false
        listenersCloseAt = batch.now + Limits.listenerLinger
    }

    mutating func handlePush(_ push: Push, of node: Int, on id: ConnectionID, into batch: inout Batch) {
        guard let reason = nodes[node].listener.handlePush(push, on: id, into: &batch) else { return }
        nodes[node].trust.warn(.notifications, report: .notificationsDenied(node: node, reason: reason), into: &batch)
    }

    /// Dials a subscription connection, if it is of use and the node's other connection is open.
    private mutating func listen(_ node: Int, into batch: inout Batch) {
        guard wantsSubscriptions, nodes[node].listener.isIdle, nodes[node].isConnected, nodes[node].trust.alias == nil
        else { return }
        nodes[node].listener.dial(&batch)
    }

    func subscriptionsDeadline(_ policy: Policy) -> Instant {
        all.reduce(listenersCloseAt) { min($0, nodes[$1].listener.deadline(policy)) }
    }

    mutating func handleSubscriptionsTimer(_ batch: inout Batch) {
        if listenersCloseAt <= batch.now {
            listenersCloseAt = .distantFuture
            for node in all { nodes[node].listener.stop(&batch) }
        }
        for node in all where nodes[node].listener.deadline(batch.policy) <= batch.now {
            nodes[node].listener.handleTimer(&batch)
            listen(node, into: &batch)
        }
    }
}

// MARK: - Time

extension Nodes {
    /// See ``Node/deadline(isHolding:policy:)``.
    func deadline(of node: Int, isHolding: Bool, policy: Policy) -> Instant {
        nodes[node].deadline(isHolding: isHolding, policy: policy)
    }

    func waitingCount(of node: Int) -> Int { nodes[node].waitingCount }

    mutating func recordLateWrite(since start: Instant, at now: Instant, policy: Policy) {
        for node in all {
            nodes[node].inFlight.restartTimeouts(since: start, at: now, policy: policy)
        }
    }
}

// MARK: - Shutdown

extension Nodes {
    func owedReleases(of node: Int) -> Int { nodes[node].outbox.owedReleases }

    /// A shutdown waits until a probe has shown that the replicas have the last writes.
    mutating func hurryProbes(at context: borrowing Context) {
        for node in all where nodes[node].isConnected { nodes[node].hurryProbe(at: context) }
    }

    /// Whether a shutdown has to wait for writes that no broadcast tracks.
    ///
    /// The rule: *a write in flight is awaited until it is late, like a vote. Beyond that, a node is awaited only if the other nodes make no
    /// quorum.* A key that stays on a minority keeps nobody out.
    ///
    /// - Parameter end: When the shutdown stops waiting in any case.
    func awaitsWrites(until end: Instant, at context: borrowing Context) -> Bool {
        guard context.now < end else { return false }
        if nodes.contains(where: { $0.inFlight.hasUnawaitedWrites(includingLate: false) }) {
            return true
        }
        guard context.policy.awaitsOutboxes else { return false }
        let delivering = all.filter { nodes[$0].isDelivering(by: end, at: context) }
        return !delivering.isEmpty && !context.policy.quorum.isMet(by: responsive(at: context).subtracting(delivering))
    }

    /// Fails the commands that wait for a connection, so that a shutdown does not wait for a node that it does not need.
    mutating func dropQueued(_ batch: inout Batch) {
        for node in all {
            let dropped = nodes[node].queued.removeAll()
            nodes[node].fail(dropped, with: .unreachable("shut down"), into: &batch)
        }
    }

    mutating func close(_ batch: inout Batch) {
        for node in all { nodes[node].close(&batch) }
    }
}
