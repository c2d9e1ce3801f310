/// The decisions of Redlock for one process, about lock requests, nodes and all that passes between them.
///
/// It takes inputs with the time, and gives out directives; it has no other effects. The production driver and the
/// simulator carry the directives out. With the same inputs, times and random numbers, both get the same decisions.
///
/// It orders the shutdown, and routes inputs and news between three parts: ``Nodes``, ``Requests`` and ``Waiting``.
///
/// Words: an *input* is what the engine is given. A *batch* is inputs that are handled together. An *attempt* is one
/// try of a request at all nodes. A *broadcast* is one command to several nodes. A *vote* is what one node said to one
/// command, and a *tally* is the votes of one attempt or extension. *Guards* of a lease are the nodes that are known to
/// have its key. A *quarantined* node casts no votes for a while. The *head* is the one request of this process that asks
/// the nodes for a resource, or holds it. docs/architecture.md explains more words.
package struct Engine: Sendable {
    let policy: Policy
    var nodes: Nodes
    var requests: Requests
    var waiting = Waiting()
    private var shutdown = Shutdown.no
    /// The finished parts of the last batch, kept for their capacity.
    private var spareParts: [BroadcastPart] = []
    /// Whether to append ``Directive/report(_:)``. It may change at any time.
    package var reports: Bool

    private enum Shutdown {
        case no
        case draining
        case done
    }

    package init(_ parameters: Parameters, defect: Defect? = nil) {
        precondition(
            (1...Limits.nodes).contains(parameters.nodes), "1 to \(Limits.nodes) nodes, not \(parameters.nodes)")
        policy = Policy(parameters, defect: defect)
        reports = parameters.reports
        nodes = Nodes(count: parameters.nodes, inFlightLimit: parameters.inFlightLimit)
        requests = Requests(policy: policy)
    }

    /// Returns a name for a request that is about to be made; nil if ``Limits/locks`` requests are being served.
    package mutating func newLock() -> LockID? { requests.locks.newLock() }

    /// When the engine next needs ``Input/timer``.
    ///
    /// Ask after every batch: the engine recognizes a pause of the process by a call that comes much later than this.
    /// The getter is mutating, because it keeps the instant, and because Swift would otherwise copy the engine and each
    /// session.
    package var nextDeadline: Instant {
        mutating get {
            guard shutdown != .done else { return .distantFuture }
            var next = min(requests.deadline, waiting.deadline, nodes.subscriptionsDeadline)
            for node in nodes.all { next = min(next, nodes.deadline(of: node, isHolding: requests.isHolding, policy)) }
            requests.pauses.expectCall(at: next)
            return next
        }
    }

    /// Notes that the shell has only now written the commands of the batches since this instant. Their node timeout counts
    /// from now, because a process that is late is not a node that is slow. Validity does not change.
    package mutating func wroteLate(batchesSince start: Instant, at now: Instant) {
        nodes.wroteLate(since: start, at: now, policy)
    }

    /// Handles a batch: inputs that came together, in order. The effect is the same as one by one. It takes the inputs
    /// out of the array, which saves a copy of each.
    ///
    /// - Parameter wall: The client's wall clock at this instant, in microseconds since 1970; nil if the shell does not
    ///   read it.
    package mutating func handle(
        _ inputs: inout [Input], at now: Instant, wall: Int64? = nil, using generator: inout any RandomNumberGenerator,
        into directives: inout [Directive]
    ) {
        requests.pauses.detectPause(at: now)
        var batch = Batch(context: Context(now: now, policy: policy), reports: reports, isShuttingDown: shutdown != .no)
        swap(&batch.context.generator, &generator)
        swap(&batch.directives, &directives)
        swap(&batch.finishedParts, &spareParts)
        batch.finishedParts.empty()
        // Before the inputs, because they may answer commands from before a gain of the clock. Such answers say nothing
        // about the time after the gain.
        if let wall, shutdown != .done { requests.compareClocks(wall: wall, &nodes, &waiting, &batch) }
        inputs.reverse()
        while !inputs.isEmpty { handle(inputs.removeLast(), &batch) }
        spareParts = batch.flushParts()
        swap(&batch.context.generator, &generator)
        swap(&batch.directives, &directives)
    }

    package mutating func handle(
        _ input: Input, at now: Instant, wall: Int64? = nil, using generator: inout any RandomNumberGenerator,
        into directives: inout [Directive]
    ) {
        var inputs = [input]
        handle(&inputs, at: now, wall: wall, using: &generator, into: &directives)
    }
}

// MARK: - Routing

extension Engine {
    private mutating func handle(_ input: Input, _ batch: inout Batch) {
        guard shutdown != .done else { return answerAfterShutdown(input, &batch) }
        switch input {
        case .start: for node in nodes.all { nodes.connect(node, &batch) }
        case .acquire(let lock, let request) where shutdown == .no:
            requests.acquire(lock, request, &nodes, &waiting, &batch)
        case .adopt(let lock, let request, let adoption) where shutdown == .no:
            requests.adopt(lock, request, adoption, &nodes, &waiting, &batch)
        case .acquire(let lock, let request), .adopt(let lock, let request, _):
            requests.turnAway(lock, request, &nodes, &batch)
        case .extend(let lock, let caller, let ttl): requests.extend(lock, caller, ttl: ttl, &nodes, &waiting, &batch)
        case .detach(let lock): requests.detach(lock, &nodes, &batch)
        case .drop(let lock): requests.drop(lock, &nodes, &waiting, &batch)
        case .release(let lock): requests.release(lock, &nodes, &waiting, &batch)
        case .beginWork(let lock): requests.beginWork(lock)
        case .finish(let lock, let end, let time):
            requests.release(lock, remembered: policy.rules.isDone(end) ? time : nil, &nodes, &waiting, &batch)
        case .cancel(let lock): requests.abandon(lock, .cancelled, &nodes, waiting, &batch)
        case .adminRequest(let id, let adminRequest): requests.adminRequests.begin(adminRequest, id, &nodes, &batch)
        case .connected(let node, let connection, let handshake):
            nodes.connected(node, connection, handshake, isWanted: { requests.isWanted($0) }, &batch)
        case .complained(let node, let connection, let text): nodes.complained(node, connection, text)
        case .disconnected(let node, let connection, let reason, let kind):
            nodes.disconnected(node, connection, reason, kind, &batch)
        case .answers(let node, let connection, let answers):
            for answer in answers where shutdown != .done {
                route(answer, of: node, connection, &batch)
                finishInput(&batch)
            }
            return
        case .pushed(let node, let connection, let push): nodes.pushed(node, connection, push, &batch)
        case .timer(let heardUntil): timer(heardUntil: heardUntil, &batch)
        case .shutdown: beginShutdown(&batch)
        }
        finishInput(&batch)
    }

    private mutating func route(_ answer: Answer, of node: Int, _ connection: ConnectionID, _ batch: inout Batch) {
        guard let match = nodes.match(answer, of: node, connection, isWanted: { requests.isWanted($0) }, &batch) else {
            return
        }
        if match.order.command.isExtension,
            requests.reclaim(
                after: match.vote, on: match.order.command, for: match.order.purpose, of: node, &nodes, &waiting, &batch
            )
        {
            return
        }
        requests.count(match.vote, answer, of: node, for: match.order.purpose, &nodes, &waiting, &batch)
    }

    private mutating func routeNews(_ batch: inout Batch) {
        while let (node, news) = nodes.nextNews(&batch) {
            switch news {
            case .failed(let purpose, let failure):
                requests.count(.failed(failure), of: node, for: purpose, &nodes, &waiting, &batch)
            case .distrusted(let quarantine):
                requests.distrust(node, quarantine, .clockJumped, &nodes, &waiting, &batch)
            case .lostData: requests.renewLeases(on: node, &nodes, &waiting, &batch)
            case .listening: waiting.subscribeAll(on: node, &nodes, &batch)
            case .deaf: waiting.forgetSubscriptions(on: node)
            case .subscription(let id?, isConfirmed: false): waiting.forgetSubscriptions(on: node, of: id)
            case .subscription(let id, _):
                guard policy.rules.checksAfterSubscribing, let head = id.flatMap(waiting.head) else { continue }
                requests.notify(head, by: node, &nodes, &waiting, &batch)
            case .heard(let message, let name):
                for head in waiting.heads(listeningTo: name) {
                    requests.hear(message, from: node, head, &nodes, &waiting, &batch)
                }
            }
        }
    }

    /// Follows up one input, or one answer of many, so that a batch has the same effect as its parts one by one.
    private mutating func finishInput(_ batch: inout Batch) {
        if nodes.hasNews { routeNews(&batch) }
        if requests.locks.hasChanges { requests.applyChanges(&waiting, &batch) }
        while waiting.advance(&nodes, &batch)
            || !requests.backlog.isEmpty && requests.admitNext(&nodes, &waiting, &batch)
        {
            requests.takeTurns(&nodes, &waiting, &batch)
            requests.applyChanges(&waiting, &batch)
        }
        if shutdown == .draining { finishShutdownWhenDrained(&batch) }
    }

    private mutating func timer(heardUntil: Instant, _ batch: inout Batch) {
        for node in nodes.all {
            var timer = nodes.timer(of: node, heardUntil: heardUntil)
            while nodes.step(&timer, isHolding: requests.isHolding, &batch) { routeNews(&batch) }
            requests.applyChanges(&waiting, &batch)
        }
        nodes.subscriptionsTimer(&batch)
        routeNews(&batch)
        waiting.timer(&nodes, &batch)
        requests.timer(&nodes, &waiting, &batch)
    }
}

// MARK: - Shutdown

extension Engine {
    private mutating func beginShutdown(_ batch: inout Batch) {
        guard shutdown == .no else { return }
        shutdown = .draining
        batch.isShuttingDown = true
        requests.shutDown(&nodes, &waiting, &batch)
        for node in nodes.all { nodes.stopListening(node, &batch) }
    }

    /// Ends the shutdown when no request and no release is left. That moment comes: a lease lasts until its holder
    /// releases it or its validity is over, and no release is awaited on more than two connections, or for longer than a
    /// TTL if it leaves something.
    private mutating func finishShutdownWhenDrained(_ batch: inout Batch) {
        guard requests.locks.count == 0, !nodes.awaitsReleases(policy) else { return }
        for node in nodes.all { nodes.close(node, &batch) }
        routeNews(&batch)
        shutdown = .done
        _ = batch.flushParts()
        batch.directives.append(.closed)
    }

    /// Answers requests that come after the shutdown, so that no caller waits forever.
    private mutating func answerAfterShutdown(_ input: Input, _ batch: inout Batch) {
        switch input {
        case .acquire(let lock, _), .adopt(let lock, _, _):
            requests.locks.giveBack(lock)
            let votes = [Vote](repeating: .failed(.unreachable("shut down")), count: nodes.all.count)
            batch.answer(.refused(lock, Refusal(reason: .shutDown, attempts: 0, votes: votes)))
        case .extend(let lock, let caller, _):
            let refusal = ExtensionRefusal(reason: .released, votes: [])
            batch.answer(.notExtended(lock, refusal, callers: [caller]))
        case .detach(let lock):
            batch.answer(.detached(lock, false))
        case .adminRequest(let id, _):
            batch.answer(.adminAnswered(id, AdminRequests.answersAfterShutdown(nodes: nodes.all.count, at: batch.now)))
        case .start, .drop, .release, .beginWork, .finish, .cancel, .connected, .complained, .disconnected, .answers,
            .pushed,
            .timer, .shutdown:
            break
        }
    }
}

// MARK: - What shells may read

extension Engine {
    /// The owner ID of the request's current attempt; nil if the request is over or has not begun.
    package func ownerID(of lock: LockID) -> OwnerID? {
        requests.locks.index(of: lock).flatMap { requests.locks[$0].readAttempt(\.ownerID) }
    }

    /// Why a node casts no votes; nil if it does.
    package func quarantine(of node: Int, at now: Instant) -> Quarantine? { nodes.quarantine(of: node, at: now) }

    package func health(at now: Instant) -> Health {
        let voting = nodes.all.filter { nodes.isUsable($0, at: now) }
        return Health(
            voting: voting, hasQuorum: policy.quorum.isMet(by: voting), spare: policy.quorum.spare(among: voting),
            leases: requests.locks.heldCount, waiting: requests.locks.waitingCount,
            owedReleases: nodes.all.reduce(0) { $0 + nodes.owedReleases(of: $1) }, commands: nodes.commands)
    }

    /// The parts that are due, for the report of an engine that makes no progress: `a lock`, `node 2`.
    package mutating func dueParts(at now: Instant) -> [String] {
        var parts: [String] = []
        if requests.deadline <= now { parts.append("a lock") }
        if waiting.deadline <= now { parts.append("a queue") }
        if nodes.subscriptionsDeadline <= now { parts.append("a subscription") }
        for node in nodes.all where nodes.deadline(of: node, isHolding: requests.isHolding, policy) <= now {
            parts.append("node \(node)")
        }
        return parts
    }
}
