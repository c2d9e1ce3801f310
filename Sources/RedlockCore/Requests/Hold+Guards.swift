// Which nodes keep other clients out while the lease is held, and how lost guards are replaced.

extension Hold {
    /// The guards of the lease. A quorum of them keeps other clients out. Each guard more is a node that may be lost.
    struct Guard: Sendable {
        /// The keys of the last round that a quorum granted. Their nodes are the guards: they granted, extended, or were
        /// repaired. Validity ends before the keys do.
        var keys: Keys
        /// Nodes that were given the key again, but whose votes do not count. They are not guards.
        var uncounted = NodeSet()
        /// The round of ``keys``; 0 is the attempt.
        var round: UInt32 = 0
        /// Every node that a repair was sent to.
        var repaired = NodeSet()
        /// The last extension failed. Nothing is repaired until one is won.
        var isFailing = false
        /// How often the nodes that are not guards were tried since the round.
        var repairs: UInt8 = 0
        /// The risk that was last reported to the holder.
        var risk: Risk?

        var nodes: NodeSet { keys.nodes }
    }

    /// Keys that nodes are known to have.
    struct Keys: Equatable, Sendable {
        var until: Instant
        var ttl: Nanoseconds
        /// When the round that set or extended them was won. These nodes had answered by then.
        var wonAt: Instant
        var nodes: NodeSet

        /// When that round began.
        var start: Instant { until - ttl }

        /// How long they must still last on a clock that keeps to the drift; nil if they may be over.
        func left(at context: borrowing Context) -> Nanoseconds? {
            let left = until - context.policy.drift(of: ttl) - context.now
            return left > .zero ? left : nil
        }
    }

    /// One try to set the key on the nodes that are not guards.
    struct Repair: Hashable, Sendable {
        var nodes: NodeSet
        var round: UInt32
        var milliseconds: Int64
    }
}

// MARK: - The guards

extension Hold {
    /// Notes what a vote says about a guard. The vote is of the round that was won, before or after its decision, or of
    /// a round under way.
    ///
    /// A node that does not answer an extension keeps its key until the old end. It stops being a guard when the next
    /// round is won without it. A node that reports its key gone stops being one at once.
    mutating func updateGuard(_ vote: Vote, of node: Int, round: UInt32, at context: inout Context) {
        switch vote {
        case .granted, .fencingTokenTooLow:
            guard round == guarding.round else { break }
            guarding.keys.nodes.insert(node)
            if !isAtRest { activity.hear(NodeSet(node)) }
        case .missing, .heldByAnother:
            guard context.rules.guardsNeedTheKey else { break }
            guarding.keys.nodes.remove(node)
            guarding.uncounted.remove(node)
            if !isAtRest { activity.hear(NodeSet(node)) }
        case .pending, .notAsked, .failed: break
        }
        planRepair(at: &context)
    }

    /// Counts a vote of an extension after its decision. If that extension is the last one that was won, a node that
    /// extended is one more guard.
    mutating func countLateExtension(_ vote: Vote, of node: Int, round: UInt32, at context: inout Context) {
        keepLateVote(vote, of: node, round: round)
        if round == guarding.round { activity.recordGuardVote(vote, of: node) }
        updateGuard(vote, of: node, round: round, at: &context)
    }

    /// Makes the nodes that extended the guards, because a quorum of them did. But if an extension by a longer TTL had
    /// made the keys last longer already, its nodes stay the guards: only they have such keys.
    mutating func guarded(by round: ExtensionRound, at context: inout Context) {
        precondition(context.policy.extensionQuorum.isMet(by: round.tally.granted), "guards come from a quorum")
        precondition(round.number > guarding.round, "guards come from a later round")
        let keysUntil = round.start + round.ttl
        if keysUntil >= guarding.keys.until {
            activity.unheard.append(guarding.keys)
            activity.hear(round.tally.locked.union(round.tally.refused))
            guarding.keys = Keys(until: keysUntil, ttl: round.ttl, wonAt: context.now, nodes: round.tally.granted)
            guarding.round = round.number
            activity.guardVotes = round.tally
        }
        guarding.isFailing = false
        guarding.repairs = 0
        activity.nextRepair = .distantFuture
        planRepair(at: &context)
    }

    /// The votes of the last round that was won. Those of an extension are kept until they are unanimous.
    private var guardVotes: Tally {
        guarding.round == 0 ? attempt.tally : activity.guardVotes ?? attempt.tally.unanimous
    }

    /// Whether the result of every node is known in the round that was won, and no extension is under way.
    private var isGuardKnown: Bool {
        // The short way saves a copy of the votes.
        isAtRest ? guarding.round > 0 || attempt.tally.isComplete : !isExtending && guardVotes.isComplete
    }
}

// MARK: - Repair

extension Hold {
    /// When ``beginRepair(isHeld:at:)`` must be called.
    @inline(__always)
    func repairDeadline(isHeld: Bool, _ policy: Policy) -> Instant {
        let next = activity.nextRepair
        guard next < .distantFuture else { return next }
        let mayRepair = policy.rules.mayRepair(isHeld: isHeld, isExtending: isExtending, hasFailed: guarding.isFailing)
        return mayRepair ? next : .distantFuture
    }

    /// Plans a repair as soon as it is known which nodes are not guards, unless one is planned already.
    mutating func planRepair(at context: inout Context) {
        if guarding.nodes.count == context.parameters.nodes {
            if !isAtRest { activity.nextRepair = .distantFuture }
        } else if activity.nextRepair == .distantFuture, guarding.repairs < Limits.repairsPerRound,
            isGuardKnown
        {
            let delay = context.rules.repairDelay(ttl: ttl, repairs: Int(guarding.repairs), random: context.random())
            // By then the previous repair is answered, or has timed out.
            let pause = guarding.repairs == 0 ? delay : max(delay, context.parameters.nodeTimeout)
            activity.nextRepair = context.now + pause
        }
    }

    /// Begins a repair of the nodes that are not guards, with keys that end when the others do.
    mutating func beginRepair(isHeld: Bool, at context: inout Context) -> Repair? {
        guard repairDeadline(isHeld: isHeld, context.policy) <= context.now else { return nil }
        activity.nextRepair = .distantFuture
        guarding.repairs += 1
        planRepair(at: &context)
        let milliseconds = context.rules.repairMilliseconds(left: guarding.keys.until - context.now, ttl: ttl)
        guard milliseconds > 0 else { return nil }
        let nodes = NodeSet(first: context.parameters.nodes).subtracting(guarding.nodes)
            .subtracting(guarding.uncounted)
        return Repair(nodes: nodes, round: guarding.round, milliseconds: milliseconds)
    }

    mutating func addRepaired(_ nodes: NodeSet) {
        guarding.repaired = guarding.repaired.union(nodes)
    }

    /// Counts the vote on a repair; true if the repair set the key. A repair votes on nothing: its round was won
    /// without it, and the next round asks the node like all others.
    mutating func countRepair(_ vote: Vote, of node: Int, round: UInt32, at context: inout Context) -> Bool {
        precondition(round <= guarding.round, "a repair follows a round that was won")
        // The lease was extended since. This key ends too early to count, and the extension has asked the node itself.
        guard round == guarding.round else { return false }
        // The node set the key, but its vote does not count.
        if case .failed(.quarantined) = vote { guarding.uncounted.insert(node) }
        updateGuard(vote, of: node, round: round, at: &context)
        return vote == .granted || guarding.uncounted.contains(node)
    }
}

// MARK: - Risk

extension Hold {
    /// Returns what to report to the holder, or nil if nothing is new. Call it after every vote and at the deadline.
    ///
    /// A risk is reported only if it is greater than the one reported last. When no risk is left, that is reported
    /// once.
    mutating func updateRisk(at context: borrowing Context) -> RiskNews? {
        updateBareSince(at: context)
        let reported = guarding.risk
        let risk = risk(at: context)
        if let risk {
            if let reported, reported >= risk { return nil }
            guarding.risk = risk
            var report = RiskReport(risk: risk, validUntil: validUntil, votes: riskVotes(risk))
            report.clockGain = activity.doubt?.gain
            return .atRisk(report)
        }
        guard reported != nil else { return nil }
        guarding.risk = nil
        return .recovered(validUntil: validUntil)
    }

    /// When validity has run down so far, or a spare node has been missing for so long, that the holder must know.
    @inline(__always)
    func riskDeadline(_ policy: Policy) -> Instant {
        let isNews = policy.rules.isNews(.notExtended, reported: guarding.risk)
        let deadline = wantsExtension && isNews ? riskInstant : .distantFuture
        guard activity.bareSince < .distantFuture, guarding.risk == nil, isGuardKnown else {
            return deadline
        }
        return min(deadline, repairEnd(policy))
    }

    /// The deadline for repairs.
    private func repairEnd(_ policy: Policy) -> Instant {
        activity.bareSince
            + policy.rules.repairTime(ttl: ttl, nodeTimeout: policy.parameters.nodeTimeout)
    }

    /// Notes whether there is a spare node. While votes are missing this is unknown, and the state does not change.
    private mutating func updateBareSince(at context: borrowing Context) {
        if context.policy.quorum.hasSpare(among: guarding.nodes) {
            if !isAtRest { activity.bareSince = .distantFuture }
        } else if activity.bareSince == .distantFuture, isGuardKnown {
            activity.bareSince = context.now
        }
    }

    private mutating func risk(at context: borrowing Context) -> Risk? {
        if activity.doubt != nil { return .clockGained }
        if guarding.isFailing || (wantsExtension && context.now >= riskInstant) { return .notExtended }
        guard !context.policy.quorum.hasSpare(among: guarding.nodes) else { return nil }
        // A reported risk ends only when there is a spare node again.
        guard isGuardKnown else { return guarding.risk }
        return guarding.risk != nil || context.now >= repairEnd(context.policy) ? .noSpareNode : nil
    }

    /// It is renewed, and has not reached the maximum hold.
    private var wantsExtension: Bool { autoRenew && validUntil < end }

    /// When only half of the TTL is left. A lease that is renewed begins to do so after a third of the TTL, so it
    /// is late by then.
    private var riskInstant: Instant { validUntil - ttl / 2 }

    private func riskVotes(_ risk: Risk) -> [Vote] {
        switch risk {
        case .clockGained: lastVotes
        case .notExtended: guarding.isFailing ? lastVotes : activity.extending?.tally.votes ?? lastVotes
        case .noSpareNode: guardVotes.votes
        }
    }
}

// MARK: - Guards whose keys may end too early

extension Hold {
    /// The TTL of a renewal that neither the holder nor the plan has asked for. It never lowers a key's expiry.
    func unplannedTTL(at now: Instant) -> Nanoseconds { max(guarding.keys.until - now, autoRenew ? ttl : .zero) }

    /// The extension under way, if the node granted it.
    func extensionGranted(by node: Int) -> UInt32? {
        guard let round = activity.extending, round.tally.granted.contains(node) else { return nil }
        return round.number
    }

    /// Drops the node from the guards, because its keys that were to end by this instant may end too early. True if the
    /// lease is left without a quorum of guards, so that another client may get the lock at any moment.
    mutating func distrust(_ node: Int, _ vote: Vote, endingBefore end: Instant, _ policy: Policy) -> Bool {
        guard guarding.nodes.contains(node), guarding.keys.until <= end else { return false }
        guarding.keys.nodes.remove(node)
        var votes = lastVotes
        votes[node] = vote
        activity.laterVotes = votes
        return !policy.quorum.isMet(by: guarding.nodes)
    }
}
