/// The part of the engine that manages the nodes. It routes each input to the right ``Node``, and answers queries that
/// involve several nodes.
///
/// The inputs are transport events and commands to send. The outputs are votes and ``Event`` values. This type has no
/// access to sessions, waiters or any other part of the engine, and its state is private to this file.
struct Nodes: Sendable {
    /// An event on a node that the other parts of the engine must handle.
    enum Event: Sendable {
        /// A command has timed out, or will get no reply.
        case failed(Purpose, Vote.Failure)
        /// The client has sent an acquire late, after reporting it as timed out. So the node may still vote.
        case pendingAgain(Purpose)
        /// The node's keys may expire early by this amount: the size of a forward clock jump, or `forever` after a data
        /// loss.
        case keysShortened(by: Nanoseconds)
        /// The node now accepts subscriptions.
        case listening
        /// All subscriptions on the node were lost.
        case subscriptionsLost
        /// The node's notifications are no longer reliable; see ``Listener/isFailing``.
        case listenerFailed
        case subscription(Subscriber?, isConfirmed: Bool)
        case received(Channel.Message, ResourceKey)
    }

    let all: NodeSet
    private var nodes: [Node]
    /// The time at which this client started; nil once it has had a grant. See ``OutageAllowance``.
    var startingSince: Instant?
    /// Whether waiters need subscriptions.
    private(set) var wantsSubscriptions = false
    private var isFollowing = false
    /// When to close the subscription connections because they are unused.
    private var listenersCloseAt = Instant.distantFuture
    private var broadcasts: UInt64 = 0
    private var lastTieBreaker: UInt64?
    /// The number of commands broadcast so far. A command for three nodes counts three times.
    private(set) var commands = 0

    init(_ nodes: [Node]) {
        all = NodeSet(first: nodes.count)
        self.nodes = nodes
    }

    /// Lets the closure `input` change a node, and then updates the state that depends on that node.
    ///
    /// - Parameter isWanted: Whether an unsent command is still needed.
    mutating func update<Result>(
        _ node: Int, isWanted: (Purpose) -> Bool, in batch: inout Batch, by input: (inout Node, inout Batch) -> Result
    ) -> Result {
        precondition(batch.nodeEvents.isEmpty, "node events must be handled before the next vote")
        let connection = nodes[node].connectionID
        let before = nodes[node].availability(at: batch.context)
        let result = input(&nodes[node], &batch)
        let hasConnectionChanged = nodes[node].connectionID != connection
        if hasConnectionChanged || nodes[node].trust.aliasEnd <= batch.now {
            nodes.resolveAlias(of: node, into: &batch)
        }
        nodes[node].finishInput(availabilityBefore: before, isWanted: isWanted, into: &batch)
        if hasConnectionChanged { listen(node, into: &batch) }
        return result
    }

    /// Sends a command to the target nodes. Returns the nodes that were asked, and the nodes that failed at once. The
    /// caller records the failures afterward, so that no round is decided before all its commands are sent.
    ///
    /// A node in `failed` may still get the command later. A release for an unreachable node waits in the ``Outbox``,
    /// and that node is in neither result.
    @discardableResult
    mutating func broadcast(
        _ command: Command, to targets: NodeSet, purpose: Purpose, into batch: inout Batch
    ) -> (asked: NodeSet, failed: [NodeFailure]) {
        broadcasts += 1
        let id = BroadcastID(number: broadcasts)
        let pending = PendingCommand(.init(command, purpose: purpose), broadcast: id, at: batch.context)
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

    /// The nodes that are replying, even if slowly, and that are out of quarantine at `instant`.
    func voting(by instant: Instant, at context: borrowing Context) -> NodeSet {
        all.filter {
            let availability = nodes[$0].availability(at: context)
            return [.ready, .stalled].contains(availability.status) && availability.trustedFrom <= instant
        }
    }

    /// Returns the time until which a request should wait for enough nodes to become available. Returns the current
    /// time if waiting is pointless: either there is no outage, or the outage is expected to last beyond `limit`.
    func outageEnd(limit: Instant, at context: borrowing Context) -> Instant {
        func grantsFrom(_ node: Int) -> Instant {
            nodes[node].availability(at: context).grantsFrom(waitingUntil: limit)
        }
        func canWin(at instant: Instant) -> Bool {
            context.policy.quorum.isMet(by: all.filter { grantsFrom($0) <= instant })
        }
        guard !canWin(at: context.now) else { return context.now }
        return all.map(grantsFrom).filter { $0 <= limit && canWin(at: $0) }.min() ?? context.now
    }

    /// The start of the latest quarantine that was not over at `instant`; nil if there is none.
    func quarantineStart(lastingBeyond instant: Instant, policy: Policy) -> Instant? {
        all.lazy.compactMap { quarantine(of: $0, at: instant, policy: policy)?.since }.max()
    }

    /// Whether another attempt or renewal may begin. It is enough that a quorum of nodes is below the in-flight limit,
    /// so a slow minority does not limit throughput.
    ///
    /// If too many nodes are down for a quorum, the attempt may also begin, so that it fails at once.
    ///
    /// - Parameters:
    ///   - waitsForStalled: Whether a node with unsent or timed-out commands counts as busy even below its limit.
    ///     New requests then wait in this client instead of failing.
    ///   - isRenewal: See ``Node/isFull(forRenewal:)``.
    func hasCapacity(at context: borrowing Context, waitsForStalled: Bool, isRenewal: Bool = false) -> Bool {
        if !waitsForStalled, all.allSatisfy({ nodes[$0].waitingCount < nodes[$0].limit.size }) { return true }
        var present = all
        var busy = NodeSet()
        for node in all {
            switch nodes[node].availability(at: context).status {
            case .down, .alias: present.remove(node)
            case _ where nodes[node].awaitsReclaims(at: context):
                // The node has lost data, and holders must restore their keys before its quarantine ends. There is no
                // time to raise the in-flight limit gradually, so use the highest limit.
                busy[node] = nodes[node].waitingCount >= context.policy.inFlightLimit.upperBound
            case .stalled, .silent: busy.insert(node)
            case .ready, .starting:
                // Unsent commands also make a node busy, because an attempt would time out while waiting behind them.
                busy[node] = nodes[node].isFull(forRenewal: isRenewal) || waitsForStalled && !nodes[node].queued.isEmpty
            }
        }
        let free = present.subtracting(busy)
        return context.policy.quorum.isMet(by: free) || !context.policy.quorum.isMet(by: present)
    }

    /// Returns a failure for each node, to explain why an attempt or a renewal could not be sent.
    func failuresWithoutCapacity(at context: borrowing Context) -> [NodeFailure] {
        all.map { node in
            switch nodes[node].availability(at: context).status {
            case .down: (node, nodes[node].unreachable)
            case .stalled, .silent: (node, .stalled)
            case .ready, .starting, .alias: (node, .overloaded)
            }
        }
    }

    /// For each node, the failure that an attempt would meet now because the node is down or in quarantine, or
    /// `pending`.
    func expectedVotes(at context: borrowing Context) -> [Vote] {
        all.map { node in
            guard nodes[node].downtime == nil else { return .failed(nodes[node].unreachable) }
            let quarantine = quarantine(of: node, at: context.now, policy: context.policy)
            return quarantine.map { .failed(.quarantined($0, at: context.now)) } ?? .pending
        }
    }

    /// The latest connect deadline among the nodes in the state `starting`; nil if no node is in that state.
    var firstDialsDeadline: Instant? {
        all.lazy.compactMap {
            if case .starting(let end) = nodes[$0].state { end } else { nil }
        }.max()
    }

    /// The nodes that deny this client access, and for which retrying is no longer expected to help; see ``Denial``.
    func denying(at now: Instant) -> NodeSet {
        all.filter { min(nodes[$0].connectionDenial.finalAt, nodes[$0].acquireDenial.finalAt) <= now }
    }
}

// MARK: - Trust

extension Nodes {
    /// Whether this client has noticed a possible data loss on the node since `instant`.
    func hasLostData(_ node: Int, since instant: Instant) -> Bool {
        instant < nodes[node].trust.lossTracker.changeSeenAt
    }

    /// Whether the node's quarantine still stops all other clients from acquiring a lock. Assumes that they have the
    /// same settings as this client.
    func keepsOthersOut(on node: Int, at context: borrowing Context) -> Bool {
        context.now < nodes[node].trust.lossTracker.sharedEnd
    }

    func quarantine(of node: Int, at now: Instant, policy: Policy) -> Quarantine? {
        nodes[node].trust.quarantine(at: now, policy: policy)
    }

    /// The quarantine after the node's last data loss, even if it has already ended.
    func lastQuarantine(of node: Int, policy: Policy) -> Quarantine {
        nodes[node].trust.lossTracker.quarantine(policy)
    }

    /// Whether the node's server was confirmed as the primary recently enough to vote now.
    func isConfirmed(_ node: Int, at context: borrowing Context) -> Bool {
        nodes[node].trust.isConfirmed(at: context.now, policy: context.policy)
    }

    /// The nodes whose server has not recently been confirmed to be the primary. Their grants are ignored, because
    /// another server may have taken over, on which another client has its key.
    func unconfirmed(at context: borrowing Context) -> NodeSet {
        context.policy.needingPrimaryCheck.filter {
            nodes[$0].trust.primaryCheck.confirmedAt + context.policy.longestAttempt <= context.now
        }
    }

    /// Requests the time from each responsive node whose clock was not sampled recently.
    mutating func sampleClocks(_ batch: inout Batch) {
        for node in responsive(at: batch.context) { nodes[node].sampleClockForOrder(&batch) }
    }

    /// Estimates the nodes' wall-clock time at `instant`, as the time since 1970; nil if there is no recent sample.
    /// Uses the median, so that one wrong clock does not matter.
    mutating func wallClock(at instant: Instant, into batch: inout Batch) -> Nanoseconds? {
        // Request clock samples here only if `watchesClocks` is off. If it is on, samples are already sent along with
        // the lock commands.
        if !batch.context.policy.watchesClocks { sampleClocks(&batch) }
        let offsets = all.compactMap { nodes[$0].trust.clock.offset }.sorted()
        guard !offsets.isEmpty,
            all.contains(where: { instant - nodes[$0].trust.clock.answeredAt < ClockWatch.interval * 2 })
        else { return nil }
        return Nanoseconds(instant.nanoseconds + offsets[offsets.count / 2].count)
    }

    /// Returns the number that orders a request among those of the same microsecond in the nodes' wait queues.
    ///
    /// Requests with the same order would remove each other's entry. The numbers are consecutive, because a burst of
    /// requests for several resources reaches one queue from one process. They begin at random, to tell clients apart.
    mutating func tieBreaker(at context: inout Context) -> UInt64 {
        let next = (lastTieBreaker ?? context.random()) &+ 1
        lastTieBreaker = next
        return next
    }

    mutating func reportUnreadableLeader(on node: Int, reason: String, into batch: inout Batch) {
        nodes[node].trust.warnings.reportOnce(
            .leader, report: .unverified(node: node, "cannot read the leader (\(reason))"), into: &batch)
    }

    mutating func reportVanishedKey(on node: Int, early: Nanoseconds, into batch: inout Batch) {
        nodes[node].trust.reportEarlyExpiry(.keyVanished(node: node, early: early), into: &batch)
    }
}

// MARK: - Subscriptions

extension Nodes {
    func isListening(_ node: Int) -> Bool { nodes[node].listener.isReady }

    /// Whether this process can expect a notification when a lock is released. False if subscriptions are failing on
    /// enough nodes to form a quorum: the holder might have its key on only those nodes, so no notification would
    /// arrive. With fewer failing nodes, every quorum includes a node that can send one.
    func canNotify(_ policy: Policy) -> Bool {
        !policy.quorum.isMetInOneList(by: all.filter { nodes[$0].listener.isFailing })
    }

    /// Subscribes to the channels of a resource. Returns false if that is not possible now. Starts to open a
    /// subscription connection if needed, and ``Event/listening`` reports when that connection is ready.
    mutating func subscribe(to key: ResourceKey, on node: Int, for subscriber: Subscriber, into batch: inout Batch)
        -> Bool
    {
        if subscriber.topic == .turns { wantsSubscriptions = true }
        listenersCloseAt = .distantFuture
        listen(node, into: &batch)
        return nodes[node].listener.subscribe(to: key, for: subscriber, into: &batch)
    }

    /// Unsubscribes from the channels of these resources on the target nodes.
    ///
    /// - Parameter isLast: Whether these are the last subscriptions of this client.
    mutating func unsubscribe(from names: [ResourceKey], on targets: NodeSet, isLast: Bool, into batch: inout Batch) {
        precondition(targets.allSatisfy(isListening), "cannot unsubscribe without a connection")
        for name in names {
            for node in targets { batch.directives.append(.unsubscribe(key: name.bytes, node: node)) }
        }
        guard isLast else { return }
        wantsSubscriptions = false
        if !isFollowing { listenersCloseAt = batch.now + Limits.listenerLinger }
    }

    /// Records whether any follower needs subscriptions.
    mutating func setFollowing(_ isNeeded: Bool, into batch: inout Batch) {
        guard exchange(&isFollowing, with: isNeeded), !isNeeded, !wantsSubscriptions else { return }
        listenersCloseAt = batch.now + Limits.listenerLinger
    }

    mutating func handlePush(_ push: Push, of node: Int, on id: ConnectionID, into batch: inout Batch) {
        guard let reason = nodes[node].listener.handlePush(push, on: id, into: &batch) else { return }
        nodes[node].trust.warnings.reportOnce(
            .notifications, report: .notificationsDenied(node: node, reason: reason), into: &batch)
    }

    /// Opens a subscription connection if one is needed and the node's command connection is open.
    private mutating func listen(_ node: Int, into batch: inout Batch) {
        guard wantsSubscriptions || isFollowing, nodes[node].listener.isIdle, nodes[node].isConnected,
            nodes[node].trust.alias == nil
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
    /// Returns the time of the node's next timer; see ``Node/deadline(isHolding:policy:)``.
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

    /// Schedules an immediate request for each connected server's info. This speeds up a shutdown, which waits until
    /// the info shows that the last writes were replicated.
    mutating func hurryProbes(at context: borrowing Context) {
        for node in all where nodes[node].isConnected { nodes[node].hurryProbe(at: context) }
    }

    /// Whether a shutdown must still wait for background writes, such as releases that no caller awaits.
    ///
    /// Each write in flight must be answered or time out. Other undelivered writes no longer matter once a quorum of
    /// responsive nodes has received everything, because a key on a minority blocks no client.
    ///
    /// - Parameter end: The deadline of the shutdown.
    func awaitsWrites(until end: Instant, at context: borrowing Context) -> Bool {
        guard context.now < end else { return false }
        if nodes.contains(where: { $0.inFlight.hasUnawaitedWrites(includingLate: false) }) {
            return true
        }
        guard context.policy.awaitsOutboxes else { return false }
        let delivering = all.filter { nodes[$0].isDelivering(by: end, at: context) }
        return !delivering.isEmpty && !context.policy.quorum.isMet(by: responsive(at: context).subtracting(delivering))
    }

    /// Fails all queued commands, so that a shutdown does not wait for a connection to a node that is no longer needed.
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
