import RedlockCore

// This file has all the rules by which the checker excuses a violation, in the order of docs/guarantees.md. An excused
// violation is outside the guarantee, and is not a bug.
//
// The rule: *a fault excuses a violation only with evidence that the fault caused it.* For a second holder, the
// evidence is a key of the first holder's lease that a node had promised to keep, but granted to the second holder (the
// *competitor*); see ``Promise``. The validity of a lease and the quarantine have their own invariants, whose
// violations are never excused.

/// An assumption on which the guarantees depend.
///
/// Two documented assumptions have no case, because the simulator never breaks them: that nodes give no false answers
/// (docs/guarantees.md), and that an address does not move to an unrelated server ("The primary check" in
/// docs/internals/algorithm.md).
package enum Assumption: String, Hashable, Sendable, CaseIterable {
    // Assumptions behind the guarantee "One holder at a time" in docs/guarantees.md.
    case clockRates = "bounded-drift"
    case clockSteps = "no-clock-jump"
    case memory = "keys-kept"
    case visibleDataLoss = "data-loss-visible"
    case onePrimary = "one-primary"
    case listedReplica = "replica-listed"
    case oneNodeList = "same-nodes"
    case bootClocks = "client-clock-runs"
    // The assumption behind the guarantee "A holder learns of a loss in advance".
    case promptWrites = "no-pause-before-write"
    // The assumption that replaces the quarantine if that is below 8 s, or differs between the clients.
    case reclaim = "reclaim-in-time"
    // The assumption behind the guarantee "A job runs once".
    case jobRecords = "job-records-kept"
    // The assumption behind the guarantee "Fencing tokens rise".
    case fencingCounters = "fencing-counters-kept"

    /// The text for reports: how the assumption was broken and, where possible, how to prevent that.
    package var breachDescription: String {
        switch self {
        case .clockRates: "Clock rates differed by more than the drift factor allows."
        case .clockSteps:
            "A node's clock jumped forward, so keys expired early. Only a fencing token makes this harmless."
        case .memory:
            "A node lost a key before it expired, while the quarantine was off or in a way that clients cannot see."
        case .visibleDataLoss:
            "A node lost its data, and clients could not tell when: its clock jumped, or it hides its identity."
        case .onePrimary: "An old primary kept granting locks after a failover."
        case .listedReplica:
            "An old primary that listed no replica kept renewing locks after a failover. Stop or demote it before its address moves."
        case .oneNodeList: "Clients used different servers for the same lock."
        case .bootClocks: "The holder's clock stood still while its virtual machine was stopped."
        case .promptWrites: "The holder was paused between its check and its write. Only a fencing token prevents this."
        case .reclaim:
            "Nodes lost the holder's key, and the holder did not restore it within a quarantine that was too short. "
                + "The same quarantine of 8 s or more in all clients prevents a second holder."
        case .jobRecords: "Nodes lost the record of a job, or a minimum hold. The quarantine protects neither."
        case .fencingCounters: "Nodes lost their fencing counters, and a client's wall clock was behind the last token."
        }
    }
}

/// The reason why a violation is not a bug: a broken assumption, with the evidence for it.
package struct Excuse: Hashable, Sendable {
    package let assumption: Assumption
    /// A sentence that describes what happened to which keys, without a final full stop.
    package let evidence: String
    /// The ID of the lease that the guarantee does not cover.
    let lease: Int
}

/// An assumption that was broken on one node. `deed` describes the evidence, and follows the node's name in a sentence,
/// as in "node 1 lost the key of client 2".
private typealias Breach = (assumption: Assumption, node: Int, deed: String)

// MARK: - One holder at a time

extension RunState {
    /// Returns the excuse for two conflicting leases that were both granted, or nil if there is none. On every node
    /// that granted both leases, a fault must explain the second grant.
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
        // A grant by an old primary after a failover is always excused here. ``Validity`` separately checks that
        // clients stop counting the old primary's votes in time.
        let breaches = grants.compactMap { grant in
            grant.isByDeposed
                ? (.onePrimary, grant.key.node, "had an old primary that granted to \(client: grant.key.competitor)")
                : breach(behind: grant.key)
        }
        guard options.lock == .textbook, !breaches.isEmpty else { return Excuse(breaches, for: earlier) }
        return Excuse(breaches + earlierLosses(of: earlier, except: breaches.map(\.node)), for: earlier)
    }

    /// Returns a breach for each node outside `known` that also lacks the lease's key. The textbook lock never restores
    /// a lost key, so losses accumulate until one more fault leaves a quorum without the key.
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

    /// Returns the excuse for two overlapping leases in a run on real servers. Such a history contains no votes, and
    /// its readings of the keys may be slightly stale. So the checker assumes that any node may have voted for both
    /// leases, unless the quarantine or a surviving key rules that out.
    private func excuse(forLiveOverlapOf holder: ObservedLease, with competitor: ObservedLease) -> Excuse? {
        let client = clients[holder.client]
        let moment = min(competitor.grantedAt, holder.end - 1)
        let isExposed = client.margin(without: freeNodes(despite: holder, for: competitor.client, at: moment)) <= 0
        let keys = client.nodes.map { missingKey(of: holder, on: $0, for: competitor.client, at: moment) }
        return Excuse(
            keys.compactMap(breach).filter { isExposed || $0.assumption != .reclaim }, for: holder)
    }

    /// Returns the excuse for a valid lease whose key is missing on the `free` nodes, so that the competitor could
    /// acquire the lock. Returns nil if the key would be missing on a quorum even without the faults.
    func excuse(forMarginOf lease: ObservedLease, without free: NodeSet, for competitor: Int, at moment: Int64)
        -> Excuse?
    {
        let taken = free.map { missingKey(of: lease, on: $0, for: competitor, at: moment) }.filter(hasCause)
        guard clients[lease.client].margin(without: free.subtracting(NodeSet(taken.map(\.node)))) > 0 else {
            return nil
        }
        return Excuse(taken.compactMap(breach), for: lease)
    }

    /// Whether a fault explains the missing key: an assumption was broken, the node is still quarantined, or the holder
    /// may never have received the node's grant. Of these causes, only a broken assumption yields an ``Excuse``.
    private func hasCause(_ key: MissingKey) -> Bool {
        guard key.timeLeft > 0, key.promise.loss != nil else { return breach(behind: key) != nil }
        let delivery = key.promise.madeAt...key.promise.madeAt + options.releaseGrace
        let mayBeUnknown =
            key.promise.standing == .quarantined
            || faults.contains { $0.affects(key.holder, on: key.node, during: delivery) }
        return mayBeUnknown || key.standing == .quarantined || breach(behind: key) != nil
    }

    /// Returns the broken assumption that explains why the competitor could set this key, or nil if there is none.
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
        if case let gain = nodes[key.node].clockGain(since: since), gain >= key.timeLeft + key.promise.surplus {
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
        guard let obstacle = failedReclaim(of: key) else { return nil }
        if outlastsQuarantine(key) { return (.reclaim, key.node, "\(loss), \(obstacle)") }
        // The quarantine outlasts the lease only if the clocks that measure the two agree.
        if clients[key.holder].stoppedUntil >= since { return (.bootClocks, key.node, "\(loss), \(obstacle)") }
        return ratesDifferedAt >= since ? (.clockRates, key.node, "\(loss), \(obstacle)") : nil
    }

    /// Whether the key was lost in a failover, and the holder missed the deadline to reclaim it because the holder was
    /// still connected to the old primary and had no reason to reconnect.
    private func staysWithOldPrimary(_ key: MissingKey) -> Bool {
        guard let deposal = nodes[key.node].deposal, key.promise.isByDeposed || key.promise.loss?.at == deposal.at,
            key.standing != .quarantined
        else { return false }
        let reconnectedAt = self[client: key.holder, node: key.node].readyAt
        return !watchesReplica(key.holder, of: key.node, at: deposal.at)
            && reconnectedAt > deposal.at + SimulationOptions.primaryCheckLifetime
    }

    /// Whether the node hid its data loss from the competitor, or a forward jump of the node's clock ended the
    /// quarantine early.
    private func isConcealed(_ key: MissingKey) -> Bool {
        guard let loss = key.dataLoss, key.standing != .quarantined else { return false }
        return loss.isHidden[key.competitor]
            || key.at - loss.noticedAt < key.quarantine && nodes[key.node].clockGain(since: loss.noticedAt) > 0
    }

    /// Describes the last fault that may have removed data from the node, in parentheses. Returns an empty string if
    /// there was no such fault.
    private func fault(behindLossOn node: Int, at moment: Int64) -> String {
        let fault = faults.last {
            $0.at <= moment && ($0.kind == .breakLock || $0.kind.takesData && $0.nodes.contains(node))
        }
        return fault.map { " (at \(Format.seconds($0.at)): \($0.sentence))" } ?? ""
    }
}

// MARK: - A holder learns of a loss in advance

extension RunState {
    /// Returns the excuse for a write that is being sent now and may arrive after its lease has ended: the network
    /// delays the write, or the holder was paused. Returns nil if the write is on time.
    func excuse(forWriteOf lease: ObservedLease, plannedAt: Int64, isHeldUp: Bool) -> Excuse? {
        if isHeldUp {
            return Excuse(assumption: .promptWrites, evidence: "the network delayed the write", lease: lease.id)
        }
        // In a run on real servers, ignore delays of up to 5 ms, because a real process is never exactly on time.
        guard now - plannedAt > (evidence == .probes ? 5 * Format.millisecond : 0) else { return nil }
        let delay = "\(lease.holder) was paused, and sent its write \(Format.measured(now - plannedAt)) late"
        return Excuse(assumption: .promptWrites, evidence: delay, lease: lease.id)
    }
}

// MARK: - Restarts and failovers

extension RunState {
    /// Returns the nodes that lack the lease's key, and whose grants would count toward the competitor's quorum.
    func freeNodes(despite lease: ObservedLease, for competitor: Int, at moment: Int64) -> NodeSet {
        clients[lease.client].nodes.filter {
            nodes[$0].isUp && !nodes[$0].isReplica && !hasKey(of: lease.attempt, on: $0, at: moment)
                && standing(of: $0, for: competitor, at: moment) == .trusted
        }
    }

    /// Whether the promise of a lost key outlasts the competitor's quarantine, because that quarantine is below 8 s or
    /// shorter than the holder's.
    private func outlastsQuarantine(_ key: MissingKey) -> Bool {
        key.quarantine < max(SimulationOptions.shortestSafeQuarantine, options.quarantine(of: key.holder))
            && key.quarantine < options.quarantine(covering: key.promise.length)
    }

    /// Describes why the holder could not restore a lost key before the competitor's quarantine ended. Returns nil if
    /// the holder could have restored the key, if the node is still quarantined, or if clients could not see the
    /// loss.
    private func failedReclaim(of key: MissingKey) -> String? {
        guard key.promise.loss?.cause == .restart, key.standing != .quarantined, let loss = key.dataLoss else {
            return nil
        }
        // A run on real servers does not show when clients noticed the data loss. So use the latest possible end of the
        // quarantine, which is the time of the competitor's grant.
        let end = max(loss.noticedAt + key.quarantine, evidence == .probes ? key.at : 0)
        return obstacle(toReclaiming: key, during: loss.noticedAt...end).map {
            "and the holder could not restore it before the quarantine ended at \(Format.measured(end)) (\($0))"
        }
    }

    private func obstacle(toReclaiming key: MissingKey, during quarantine: ClosedRange<Int64>) -> String? {
        let delays = faults.filter { !$0.isSlight }.map {
            (fault: $0, length: $0.delay(between: key.holder, and: key.node, during: quarantine))
        }
        // A reclaim has a time margin, so delays explain a missed reclaim only if they add up to a tenth of the
        // quarantine.
        if delays.map(\.length).reduce(0, +) >= key.quarantine / 10,
            let worst = delays.max(by: { $0.length < $1.length })
        {
            return "at \(Format.seconds(worst.fault.at)): \(worst.fault.sentence)"
        }
        if key.promise.isRepairRefused { return "the node had another client's key" }
        if key.grantedAt > quarantine.lowerBound { return "its attempt was still in progress" }
        let reaction = min(clients[key.holder].quarantine.count, 3 * Format.second)
        let toReconnect = reaction / 6 + options.connectTimeout
        let needed = max(reaction, toReconnect)
        return key.quarantine < needed ? "with its settings, noticing a loss can take \(Format.length(needed))" : nil
    }
}

extension Fault {
    /// Whether the fault is minor enough to occur in any network: a delay of up to 100 ms, or up to 2 % packet loss.
    var isSlight: Bool { kind == .delay && amount <= 100 * Format.millisecond || kind == .loss && amount <= 20 }

    /// Whether the fault can affect the client's connection to the node during `span`. A partition or packet loss
    /// counts for twice its duration, because TCP backs off its retransmissions.
    func affects(_ client: Int, on node: Int, during span: ClosedRange<Int64>) -> Bool {
        let backoff = [.partition, .loss].contains(kind) ? duration : 0
        return span.overlaps(at...end + backoff) && (clients.isEmpty || clients.contains(client))
            && (nodes.isEmpty || nodes.contains(node))
    }

    /// Estimates for how long the fault can prevent the client from setting a key on the node, or from noticing that
    /// the key is missing.
    fileprivate func delay(between client: Int, and node: Int, during span: ClosedRange<Int64>) -> Int64 {
        guard affects(client, on: node, during: span) else { return 0 }
        return switch kind {
        case .pauseClient, .suspend, .freeze, .pauseNode: min(end, span.upperBound) - max(at, span.lowerBound)
        // The effect of these faults outlasts the fault itself, until the next retry.
        case .partition, .fail, .evict, .hideInfo, .garbleInfo: duration + Retransmission.first
        case .blockDials, .reset, .loss: Format.second
        // Connecting and reclaiming a key take about ten messages, and the fault delays each message.
        case .delay, .slow, .slowDisk: 10 * amount
        default: 0
        }
    }
}

extension Fault.Kind {
    var takesData: Bool {
        stopsNode
            || [.flush, .delete, .evict, .promote, .demote, .switchover, .restore].contains(
                self)
    }
}

// MARK: - A job runs once

extension RunState {
    /// Returns the excuse for a holder that did not find a job's record or a minimum hold. There is an excuse only if
    /// the `lacking` nodes are a quorum, and would not be a quorum without the nodes that lost the data (`losers`).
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
    /// Returns the excuse for a fencing token that is not higher than an earlier token. That normally takes two faults
    /// together. Nodes must have lost the earlier token, because otherwise every quorum has a node that stores it. And
    /// the client's wall clock must be behind that token, because a client proposes at least its wall-clock time.
    func excuse(forTokenOf lease: ObservedLease, notAbove earlier: ObservedLease, lostBy losers: NodeSet) -> Excuse? {
        if let excuse = excuse(forOverlapOf: earlier, with: lease), excuse.assumption == .oneNodeList { return excuse }
        let wall = lease.request.wall?.microseconds ?? clients[lease.client].wall.reading(at: lease.start) / 1_000
        guard let token = earlier.fencingToken, min(wall, Limits.fencingProposal) <= token else { return nil }
        // An old primary that still answers after a failover lacks all tokens that the new primary has accepted.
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
    /// Combines the breaches into one excuse, which names the assumption of the first breach. Returns nil if `breaches`
    /// is empty.
    fileprivate init?(_ breaches: [Breach], for lease: ObservedLease) {
        guard let first = breaches.first else { return nil }
        let sentences = Dictionary(grouping: breaches, by: \.deed).map { deed, breaches in
            "\(Fault.list("node", indices: Set(breaches.map(\.node)).sorted())) \(deed)"
        }
        let evidence = sentences.sorted().joined(separator: "; ")
        self.init(assumption: first.assumption, evidence: evidence, lease: lease.id)
    }
}
