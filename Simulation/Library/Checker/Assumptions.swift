import RedlockCore

// Everything that the checker excuses, in the order of docs/guarantees.md.
//
// The rule: *a fault excuses a violation only with evidence that the fault caused it.* For a second holder, the evidence is a key of
// that very lease which a node had promised to keep, and gave to that very competitor; see ``Promise``. The validity of a lease and
// the quarantine have invariants of their own, which nothing excuses.

/// What the guarantees assume. The simulator neither moves an address to an unrelated server nor lets nodes lie, so those two
/// assumptions of docs/guarantees.md have no case.
package enum Assumption: String, Hashable, Sendable, CaseIterable {
    // One holder at a time
    case clockRates = "bounded-drift"
    case clockSteps = "no-clock-jump"
    case memory = "keys-kept"
    case visibleDataLoss = "data-loss-visible"
    case onePrimary = "one-primary"
    case listedReplica = "replica-listed"
    case oneNodeList = "same-nodes"
    case bootClocks = "client-clock-runs"
    // A holder learns of a loss in advance
    case promptWrites = "no-pause-before-write"
    // Restarts and failovers
    case reclaim = "reclaim-in-time"
    // A job runs once
    case jobRecords = "job-records-kept"
    // Fencing tokens rise
    case fencingCounters = "fencing-counters-kept"

    /// What has happened if the assumption is broken, and what prevents it.
    package var breachDescription: String {
        switch self {
        case .clockRates: "Clock rates differed by more than the drift factor allows."
        case .clockSteps:
            "A node's clock jumped forward, so keys expired early. Only a fencing token makes this harmless."
        case .memory:
            "A node lost a key before it expired, in a restart or a failover without the quarantine, or by an eviction."
        case .visibleDataLoss:
            "A node lost its data, and clients could not tell when: its clock jumped, or it hides its identity."
        case .onePrimary: "An old primary kept granting locks after a failover."
        case .listedReplica:
            "An old primary that listed no replica kept renewing locks after a failover. Stop or demote it before its address moves."
        case .oneNodeList: "Clients used different servers for the same lock."
        case .bootClocks: "The holder's clock stood still while its virtual machine was stopped."
        case .promptWrites: "The holder was paused between its check and its write. Only a fencing token prevents this."
        case .reclaim:
            "Nodes lost the holder's key, and the holder did not restore it within the quarantine. A quarantine of the "
                + "TTL plus 1 % and 5 s prevents this."
        case .jobRecords: "Nodes lost the record of a job, or a minimum hold. The quarantine protects neither."
        case .fencingCounters: "Nodes lost their fencing counters, and a client's wall clock was behind the last token."
        }
    }
}

/// Why a violation is no bug.
package struct Excuse: Hashable, Sendable {
    package let assumption: Assumption
    /// What happened to which keys, as a sentence without its full stop.
    package let evidence: String
    /// The grant that the guarantee does not cover.
    let lease: Int
}

/// A broken assumption, and what shows it. The `deed` completes a sentence about the node.
private typealias Breach = (assumption: Assumption, node: Int, deed: String)

// MARK: - One holder at a time

extension RunState {
    /// Why two leases that exclude each other could both be granted. Every node that has granted both needs a cause.
    func excuse(forOverlapOf earlier: ObservedLease, with later: ObservedLease) -> Excuse? {
        if !options.views.isEmpty, clients[earlier.client].nodes != clients[later.client].nodes {
            let evidence = "\(earlier.holder) and \(later.holder) have different nodes"
            return Excuse(assumption: .oneNodeList, evidence: evidence, lease: earlier.id)
        }
        guard evidence == .everything else {
            return excuse(forLiveOverlapOf: earlier, with: later) ?? excuse(forLiveOverlapOf: later, with: earlier)
        }
        let grants = promises.doubleGrants(between: earlier.attempt, and: later.attempt)
        guard grants.allSatisfy({ $0.isByDeposed || hasCause($0.key) }) else { return nil }
        // ``Validity`` limits for how long the votes of an old primary may count.
        let breaches = grants.compactMap { grant in
            grant.isByDeposed
                ? (.onePrimary, grant.key.node, "had an old primary that granted to \(client: grant.key.competitor)")
                : breach(behind: grant.key)
        }
        guard options.lock == .textbook, !breaches.isEmpty else { return Excuse(breaches, for: earlier) }
        return Excuse(breaches + earlierLosses(of: earlier, except: breaches.map(\.node)), for: earlier)
    }

    /// The textbook lock never restores a key, so old losses add up until one more fault frees a quorum.
    private func earlierLosses(of lease: ObservedLease, except known: [Int]) -> [Breach] {
        nodes.indices.filter { !known.contains($0) && !hasKey(of: lease.attempt, on: $0, at: now) }.map { node in
            guard let loss = promises[lease.attempt, on: node].loss else {
                return (.memory, node, "had no key of \(lease.holder)")
            }
            return (
                .memory, node, "had already lost the key of \(lease.holder)\(fault(behindLossOn: node, at: loss.at))"
            )
        }
    }

    /// A live run shows no votes, and its readings of the keys may be a moment old. So any node may have voted for both leases, unless
    /// the quarantine or a surviving key rules that out.
    private func excuse(forLiveOverlapOf holder: ObservedLease, with competitor: ObservedLease) -> Excuse? {
        let client = clients[holder.client]
        let moment = min(competitor.grantedAt, holder.end - 1)
        let isExposed = client.margin(without: freeNodes(despite: holder, for: competitor.client, at: moment)) <= 0
        let keys = client.nodes.map { missingKey(of: holder, on: $0, for: competitor.client, at: moment) }
        return Excuse(keys.compactMap(breach).filter { isExposed || $0.assumption != .reclaim }, for: holder)
    }

    /// Why the competitor could have these nodes while the lease is valid. The keys that faults took must make the difference.
    func excuse(forMarginOf lease: ObservedLease, without free: NodeSet, for competitor: Int, at moment: Int64)
        -> Excuse?
    {
        let taken = free.map { missingKey(of: lease, on: $0, for: competitor, at: moment) }.filter(hasCause)
        guard clients[lease.client].margin(without: free.subtracting(NodeSet(taken.map(\.node)))) > 0 else {
            return nil
        }
        return Excuse(taken.compactMap(breach), for: lease)
    }

    /// Whether a fault explains the missing key: an assumption broke, the node is still quarantined, or its grant may not have reached the
    /// holder. Only a broken assumption yields an excuse.
    private func hasCause(_ key: MissingKey) -> Bool {
        guard key.timeLeft > 0, key.promise.loss != nil else { return breach(behind: key) != nil }
        let delivery = key.promise.madeAt...key.promise.madeAt + options.releaseGrace
        let mayBeUnknown =
            key.promise.standing == .quarantined
            || faults.contains { $0.affects(key.holder, on: key.node, during: delivery) }
        return mayBeUnknown || key.standing == .quarantined || breach(behind: key) != nil
    }

    /// The broken assumption that let the competitor have this key.
    private func breach(behind key: MissingKey) -> Breach? {
        guard key.timeLeft > 0 else { return nil }
        let subject = "the key of \(client: key.holder)"
        let since = key.promise.madeAt
        let cause = key.promise.loss?.cause
        let loss = "lost \(subject)\(fault(behindLossOn: key.node, at: key.promise.loss?.at ?? key.at))"
        if key.hasExpired, ratesDifferedAt >= since {
            return (
                .clockRates, key.node,
                "expired \(subject) \(Format.measured(key.timeLeft)) early, by the holder's clock"
            )
        }
        if case let gain = nodes[key.node].clockGain(since: since), gain >= key.timeLeft {
            return (.clockSteps, key.node, "expired \(subject) after a clock step of \(Format.measured(gain))")
        }
        if cause == .unseen || cause == .restart && !options.toleratesAmnesia { return (.memory, key.node, loss) }
        if cause == .restart, isConcealed(key) { return (.visibleDataLoss, key.node, loss) }
        if key.hasExpired, clients[key.holder].stoppedUntil >= since {
            return (.bootClocks, key.node, "lacked \(subject) after the holder's machine was stopped")
        }
        if staysWithOldPrimary(key) {
            return (.listedReplica, key.node, "\(loss), and the holder was still on the old primary")
        }
        return failedReclaim(of: key).map { (.reclaim, key.node, "\(loss), \($0)") }
    }

    /// Whether a failover took the key, and the holder missed the time to reclaim because its old primary gave it no reason to dial.
    private func staysWithOldPrimary(_ key: MissingKey) -> Bool {
        guard let deposal = nodes[key.node].deposal, key.promise.isByDeposed || key.promise.loss?.at == deposal.at,
            key.standing != .quarantined
        else { return false }
        let reconnectedAt = self[client: key.holder, node: key.node].readyAt
        return !watchesReplica(key.holder, at: deposal.at)
            && reconnectedAt > deposal.at + SimulationOptions.primaryCheckLifetime
    }

    /// Whether the node hid its loss of data from the competitor, or a step of its clock has ended the quarantine early.
    private func isConcealed(_ key: MissingKey) -> Bool {
        guard let loss = key.dataLoss, key.standing != .quarantined else { return false }
        return loss.isHidden[key.competitor]
            || key.at - loss.noticedAt < key.quarantine && nodes[key.node].clockGain(since: loss.noticedAt) > 0
    }

    /// The last fault that can have taken data from the node, in parentheses.
    private func fault(behindLossOn node: Int, at moment: Int64) -> String {
        let fault = faults.last {
            $0.at <= moment && ($0.kind == .breakLock || $0.kind.takesData && $0.nodes.contains(node))
        }
        return fault.map { " (at \(Format.seconds($0.at)): \($0.sentence))" } ?? ""
    }
}

// MARK: - A holder learns of a loss in advance

extension RunState {
    /// Why a write that leaves its process now may arrive after its lease.
    func excuse(forWriteOf lease: ObservedLease, plannedAt: Int64, isHeldUp: Bool) -> Excuse? {
        if isHeldUp {
            return Excuse(assumption: .promptWrites, evidence: "the network delayed the write", lease: lease.id)
        }
        // A real process is never exactly on time.
        guard now - plannedAt > (evidence == .probes ? 5 * Format.millisecond : 0) else { return nil }
        let delay = "\(lease.holder) was paused, and sent its write \(Format.measured(now - plannedAt)) late"
        return Excuse(assumption: .promptWrites, evidence: delay, lease: lease.id)
    }
}

// MARK: - Restarts and failovers

extension RunState {
    /// The nodes that lack the key of a lease, and whose grants the competitor may count.
    func freeNodes(despite lease: ObservedLease, for competitor: Int, at moment: Int64) -> NodeSet {
        let all = clients[lease.client].nodes
        let lacking = all.filter {
            nodes[$0].isUp && !nodes[$0].isReplica && !hasKey(of: lease.attempt, on: $0, at: moment)
        }
        let granting = lacking.filter { standing(of: $0, for: competitor, at: moment) != .quarantined }
        let hasVeto = all.subtracting(granting).contains {
            options.runsJobs(competitor) || answers($0, to: competitor, at: moment)
        }
        return !hasVeto ? granting : granting.filter { standing(of: $0, for: competitor, at: moment) == .trusted }
    }

    /// Whether the client is certain to get a vote from the node. After a fault, it needs time to connect again.
    func answers(_ node: Int, to client: Int, at moment: Int64) -> Bool {
        isQuiet(client, node: node, since: moment - options.reconnectBound)
            && self[client: client, node: node].quarantinedUntil < clients[client].time(at: moment)
            && standing(of: node, for: client, at: moment) != .quarantined && !mayHaveJumped(node, for: client)
    }

    /// Why the holder could not restore a lost key before the competitor's quarantine ended; nil if it could have.
    private func failedReclaim(of key: MissingKey) -> String? {
        guard key.promise.loss?.cause == .restart, key.standing != .quarantined, let loss = key.dataLoss else {
            return nil
        }
        // A live run does not show when clients noticed the loss, but the quarantine had ended by the competitor's grant.
        let end = max(loss.noticedAt + key.quarantine, evidence == .probes ? key.at : 0)
        return obstacle(toReclaiming: key, during: loss.noticedAt...end).map {
            "and the holder could not restore it before the quarantine ended at \(Format.measured(end)) (\($0))"
        }
    }

    private func obstacle(toReclaiming key: MissingKey, during quarantine: ClosedRange<Int64>) -> String? {
        let delays = faults.filter { !$0.isSlight }.map {
            (fault: $0, length: $0.delay(between: key.holder, and: key.node, during: quarantine))
        }
        // A holder has time to spare, so a slight delay is no reason.
        if delays.map(\.length).reduce(0, +) >= key.quarantine / 10,
            let worst = delays.max(by: { $0.length < $1.length })
        {
            return "at \(Format.seconds(worst.fault.at)): \(worst.fault.sentence)"
        }
        if key.promise.isRepairRefused { return "the node had another client's key" }
        if key.grantedAt > quarantine.lowerBound { return "its attempt was still in progress" }
        let reaction = clients[key.holder].quarantineTimes.reaction.count
        let toReconnect = reaction / 6 + options.dialTimeout(ofNode: key.node)
        let needed = max(reaction, toReconnect)
        return key.quarantine < needed ? "with its settings, noticing a loss can take \(Format.length(needed))" : nil
    }
}

extension Fault {
    /// Whether it is what any network does on a bad day: a delay of up to 100 ms, or up to 2 % of loss.
    var isSlight: Bool { kind == .delay && amount <= 100 * Format.millisecond || kind == .loss && amount <= 20 }

    /// TCP backs off while it loses messages, so such a fault can last about twice as long for a connection.
    func affects(_ client: Int, on node: Int, during span: ClosedRange<Int64>) -> Bool {
        let backoff = [.partition, .loss].contains(kind) ? duration : 0
        return span.overlaps(at...end + backoff) && (clients.isEmpty || clients.contains(client))
            && (nodes.isEmpty || nodes.contains(node))
    }

    /// Roughly for how long the fault can keep the client from setting a key on the node, or from seeing that it has to.
    fileprivate func delay(between client: Int, and node: Int, during span: ClosedRange<Int64>) -> Int64 {
        guard affects(client, on: node, during: span) else { return 0 }
        return switch kind {
        case .pauseClient, .suspend, .freeze, .pauseNode: min(end, span.upperBound) - max(at, span.lowerBound)
        // These last beyond their end, until the next retry.
        case .partition, .fail, .evict, .hideInfo, .garbleInfo: duration + Retransmission.first
        case .blockDials, .reset, .loss: Format.second
        // To connect and to reclaim takes about ten messages.
        case .delay, .slow, .slowDisk: 10 * amount
        default: 0
        }
    }
}

extension Fault.Kind {
    fileprivate var takesData: Bool {
        stopsNode
            || [.flush, .delete, .evict, .promote, .demote, .switchover, .restore].contains(
                self)
    }
}

// MARK: - A job runs once

extension RunState {
    /// Why a holder did not find a record or a minimum hold. A quorum must lack it, and the nodes that lost it must make the difference.
    func excuse(for lease: ObservedLease, missing subject: String, on lacking: NodeSet, lostBy losers: NodeSet)
        -> Excuse?
    {
        let client = clients[lease.client]
        guard client.isQuorum(lacking), !client.isQuorum(lacking.subtracting(losers)) else { return nil }
        let breaches = lacking.intersection(losers).map {
            (Assumption.jobRecords, $0, "lost \(subject)")
        }
        return Excuse(breaches, for: lease)
    }
}

// MARK: - Fencing tokens rise

extension RunState {
    /// Why a lease's token is not above an earlier one. A node of every quorum knows the earlier token unless nodes have lost it, and a
    /// client proposes at least what its wall clock reads.
    func excuse(forTokenOf lease: ObservedLease, notAbove earlier: ObservedLease, lostBy losers: NodeSet) -> Excuse? {
        if let excuse = excuse(forOverlapOf: earlier, with: lease), excuse.assumption == .oneNodeList { return excuse }
        let wall = lease.request.wall?.microseconds ?? clients[lease.client].wall.reading(at: lease.start) / 1_000
        guard let token = earlier.fencingToken, min(wall, Limits.fencingProposal) <= token else { return nil }
        // A deposed primary lacks all tokens of its successor.
        let deposed = clients[lease.client].nodes.filter {
            lease.attempt >= 0 && promises[lease.attempt, on: $0].isByDeposed
        }
        let breaches = losers.union(deposed).map {
            (Assumption.fencingCounters, $0, "lost the token \(token)")
        }
        return Excuse(breaches, for: lease)
    }
}

extension Excuse {
    /// Nil without a breach.
    fileprivate init?(_ breaches: [Breach], for lease: ObservedLease) {
        guard let first = breaches.first else { return nil }
        let sentences = Dictionary(grouping: breaches, by: \.deed).map { deed, breaches in
            "\(Fault.list("node", indices: Set(breaches.map(\.node)).sorted())) \(deed)"
        }
        let evidence = sentences.sorted().joined(separator: "; ")
        self.init(assumption: first.assumption, evidence: evidence, lease: lease.id)
    }
}
