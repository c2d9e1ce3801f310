import RedlockCore

/// A node that sets or renews a key *promises* to keep the key for the TTL minus the drift allowance, measured on the
/// holder's clock. A holder may rely on a long TTL only as far as the quarantine covers it, so the promise ends there.
///
/// A lease depends on a quorum of promises, and any two quorums share a node. So two correct clients can hold one lock
/// only if a node breaks a promise and grants the key to the other client. Such a grant is a ``DoubleGrant``. The
/// checker excuses a second holder only with this evidence.
struct Promise: Sendable {
    var until = Instant.distantPast
    var madeAt = Clock.never
    /// The part of the key's TTL on which the holder may rely, and the rest.
    var length: Int64 = 0
    var surplus: Int64 = 0
    /// The reading of the node's clock at which the key expires.
    var expiresAt = Int64.min
    /// The node's standing when it granted the attempt; nil if it did not.
    var standing: Standing?
    /// How the node lost the key, or its last renewal. The next full renewal ends this.
    var loss: (cause: HistoryRecord.Cause, at: Int64)?
    var isByDeposed = false
    /// Whether the node has refused to set the key again.
    var isRepairRefused = false
    var isReleased = false

    func lasts(until instant: Instant) -> Bool { !isReleased && instant <= until }
}

/// A key that a node lacks although it has promised to keep it, and the circumstances at that moment.
struct MissingKey: Sendable {
    let holder: Int
    /// The client that gets the key instead, or could get it.
    let competitor: Int
    let node: Int
    let at: Int64
    let promise: Promise
    /// How much longer the key should have lasted.
    let timeLeft: Int64
    /// Whether the node's clock has passed the key's expiry.
    let hasExpired: Bool
    /// When the holder got its lease; ``Clock/never`` while its attempt is under way.
    let grantedAt: Int64
    let dataLoss: DataLoss?
    /// The node's standing and the length of its quarantine, for the competitor.
    let standing: Standing
    let quarantine: Int64
}

/// A node has given a key to one attempt while it had promised that key to another.
struct DoubleGrant: Sendable {
    let attempts: Set<Int32>
    let key: MissingKey
    /// Whether a deposed primary made the second promise.
    let isByDeposed: Bool
}

/// The promises of all nodes to all attempts.
struct Promises: Sendable {
    /// What one command changes.
    struct Update {
        let attempt: Int32
        let node: Int
        let resource: Int
        var promise: Promise
        /// The other attempts to which the node has promised the resource.
        let others: [Int32]
        var doubleGrants: [DoubleGrant] = []
    }

    private let nodes: Int
    private var table: [Promise] = []
    /// For each resource and node, the attempts whose promises may still last.
    private var promised: [[Int32]]
    private var doubleGrants: [Set<Int32>: [DoubleGrant]] = [:]

    init(_ options: SimulationOptions) {
        nodes = options.nodes
        promised = Array(repeating: [], count: options.resources * options.nodes)
    }

    private(set) subscript(attempt: Int32, on node: Int) -> Promise {
        get { table[Int(attempt) * nodes + node] }
        set { table[Int(attempt) * nodes + node] = newValue }
    }

    func attempts(for resource: Int, on node: Int) -> [Int32] { promised[resource * nodes + node] }

    func doubleGrants(between one: Int32, and other: Int32) -> [DoubleGrant] {
        doubleGrants[[one, other], default: []]
    }

    mutating func addAttempt() { table += repeatElement(Promise(), count: nodes) }

    mutating func release(_ attempt: Int32, on node: Int) { self[attempt, on: node].isReleased = true }

    mutating func recordLoss(of attempt: Int32, on node: Int, cause: HistoryRecord.Cause, at now: Int64) {
        self[attempt, on: node].loss = (cause, now)
    }

    mutating func apply(_ update: Update) {
        self[update.attempt, on: update.node] = update.promise
        promised[update.resource * nodes + update.node] = update.others + [update.attempt]
        for grant in update.doubleGrants { doubleGrants[grant.attempts, default: []].append(grant) }
    }
}

extension RunState {
    /// Nil for a command that changes no promise.
    func promiseUpdate(for command: HistoryRecord.Execution, byDeposed: Bool) -> Promises.Update? {
        guard command.attempt >= 0, let ttl = command.ttl, command.isGranted || command.isRepair else { return nil }
        let attempt = self[attempt: command.attempt]
        let node = command.node
        let others = promises.attempts(for: attempt.resource, on: node).filter {
            $0 != command.attempt && promises[$0, on: node].lasts(until: time(of: self[attempt: $0].client))
        }
        var update = Promises.Update(
            attempt: command.attempt, node: node, resource: attempt.resource,
            promise: promises[command.attempt, on: node], others: others)
        update.promise.isRepairRefused = !command.isGranted
        guard command.isGranted else { return update }

        let start = byDeposed ? lastConfirmedTime(of: attempt.client, onDeposed: node) : time(of: attempt.client)
        let length = min(ttl, Nanoseconds(options.reliance(of: attempt.client)))
        let end = start + (length - clients[attempt.client].drift(of: length))
        if end >= update.promise.until {
            update.promise.until = end
            update.promise.madeAt = now
            update.promise.length = length.count
            update.promise.surplus = (ttl - length).count
            update.promise.expiresAt = nodes[node].clock.reading(at: now) + ttl.count
            // The new primary does not know what the old one grants.
            update.promise.loss = byDeposed ? (.restart, now) : nil
            update.promise.isByDeposed = byDeposed
        }
        // The attempt of an adoption consists of renewals.
        if command.isAcquire || attempt.lease == nil {
            update.promise.standing =
                byDeposed ? .trusted : standing(of: node, for: attempt.client, at: now)
        }
        update.doubleGrants = others.filter { self[attempt: $0].excludes(attempt) }.map {
            DoubleGrant(
                attempts: [$0, command.attempt], key: missingKey(of: $0, on: node, for: attempt),
                isByDeposed: byDeposed)
        }
        return update
    }

    /// A deposed primary may answer forever, but its votes count only until the client's last primary check expires.
    private func lastConfirmedTime(of client: Int, onDeposed node: Int) -> Instant {
        guard let deposedAt = visibleDeposal(of: node, for: client) else { return time(of: client) }
        return min(time(of: client), deposedAt + Nanoseconds(SimulationOptions.primaryCheckLifetime))
    }

    /// From when the client can see that the node's primary was deposed, on the client's clock. Nil if it cannot,
    /// because the protection is off.
    ///
    /// The promotion of a listed replica shows at once. Any other shows only in the next regular dial, and a fault can
    /// make that fail.
    func visibleDeposal(of node: Int, for client: Int) -> Instant? {
        guard options.toleratesAmnesia, let deposal = nodes[node].deposal else { return nil }
        guard !watchesReplica(client, of: node, at: deposal.at) else { return deposal.onClocks[client] }
        let mayFail = faults.contains {
            $0.kind != .switchover && $0.affects(client, on: node, during: deposal.at...now)
        }
        let nextDial = SimulationOptions.dialInterval + options.dialTimeout(ofNode: node)
        return mayFail ? nil : deposal.onClocks[client] + Nanoseconds(nextDial)
    }

    /// Whether the node lists a replica that the client has not given up.
    func watchesReplica(_ client: Int, of node: Int, at time: Int64) -> Bool {
        let age = clients[client].time(at: time) - clients[client].beganOnClock
        let replicas = options.replicas(ofNode: node)
        return replicas == .following || replicas == .lagging && age.count < SimulationOptions.suspicion
    }

    func lastFault(_ kinds: [Fault.Kind], on node: Int, during span: ClosedRange<Int64>) -> Fault? {
        faults.last { kinds.contains($0.kind) && $0.nodes.contains(node) && span.overlaps($0.at...$0.end) }
    }

    /// The circumstances under which a node lacks the key of a lease.
    func missingKey(of lease: ObservedLease, on node: Int, for competitor: Int, at moment: Int64) -> MissingKey {
        let promise = evidence == .probes ? presumedPromise(to: lease, on: node) : promises[lease.attempt, on: node]
        return missingKey(
            promise, holder: lease.client, lease: lease.id, on: node, for: competitor,
            at: moment)
    }

    private func missingKey(of number: Int32, on node: Int, for competitor: ObservedAttempt) -> MissingKey {
        let attempt = self[attempt: number]
        return missingKey(
            promises[number, on: node], holder: attempt.client, lease: attempt.lease, on: node, for: competitor.client,
            at: now)
    }

    private func missingKey(
        _ promise: Promise, holder: Int, lease: Int?, on node: Int, for competitor: Int, at moment: Int64
    ) -> MissingKey {
        let time = clients[holder].time(at: moment)
        return MissingKey(
            holder: holder, competitor: competitor, node: node, at: moment, promise: promise,
            timeLeft: promise.lasts(until: time) ? (promise.until - time).count : 0,
            hasExpired: nodes[node].highestReading(during: min(promise.madeAt, moment)...moment) >= promise.expiresAt,
            grantedAt: lease.map { leases[$0].grantedAt } ?? Clock.never, dataLoss: nodes[node].dataLoss,
            standing: standing(of: node, for: competitor, at: moment),
            quarantine: options.quarantine(of: competitor))
    }

    /// A live run does not show votes. So any node may have voted in the lease's last round, and only a loss after the
    /// start of that round can have taken the key.
    private func presumedPromise(to lease: ObservedLease, on node: Int) -> Promise {
        let length = min(options.ttl, options.reliance(of: lease.client))
        let roundStart = max(lease.start, min(lease.end - length, lease.renewedAt)) - evidence.delay
        var promise = Promise(until: lease.validUntil, madeAt: roundStart, length: length)
        if let loss = nodes[node].dataLoss, loss.at >= roundStart { promise.loss = (.restart, loss.at) }
        let shortage = lastFault([.evict], on: node, during: roundStart...now)
        if nodes[node].unseenLossAt >= min(roundStart, shortage?.at ?? roundStart) {
            promise.loss = (.unseen, nodes[node].unseenLossAt)
        }
        return promise
    }
}
