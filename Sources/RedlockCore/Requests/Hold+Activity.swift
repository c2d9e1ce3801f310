// What a lease keeps only while something goes on, or after something went wrong. Most leases are at rest, and share one empty value.

extension Hold {
    struct Activity: Equatable, Sendable {
        var extending: ExtensionRound?
        var queued: QueuedExtension?
        /// Set until an extension that began later is decided.
        var doubt: Doubt?
        /// What its release leaves; nil for nothing, and before the release.
        var keeping: KeepingRelease?
        /// The votes when the lease was last in question, if that was after the attempt; see ``Hold/lastVotes``.
        var laterVotes: [Vote]?
        /// The round of ``Hold/lastVotes``, and when it began; 0 and nil for the attempt.
        var lastRound: UInt32 = 0
        var lastRoundStart: Instant?
        var keyAnswers = KeyAnswers()
        /// The votes of the extension that made the guards; see ``Hold/guardVotes``.
        var guardVotes: Tally?
        /// The keys of earlier rounds, on nodes that have not answered a later one. Each node is in at most one of them.
        var unheard: [Keys] = []
        /// When the nodes that are not guards are tried next.
        var nextRepair = Instant.distantFuture
        /// Since when it is known that there is no spare node; the distant future if there is one.
        var bareSince = Instant.distantFuture
        /// Set by a shutdown: the lease is released when its validity is over, because nobody else will do it.
        var releasesAtEnd = false
    }

    /// Any change gives the lease a copy of its own, even one to the value that it has. So ask ``isAtRest`` first where that is common.
    var activity: Activity {
        @inline(__always) _read { yield storedActivity.value }
        @inline(__always) _modify {
            isAtRest = false
            yield &storedActivity.value
        }
    }

    /// Whether an extension is under way, or waits for capacity.
    var isExtending: Bool { @inline(__always) get { !isAtRest && activity.isExtending } }

    /// Frees the activity if nothing is left of it.
    mutating func settle(_ policy: Policy) {
        if !isAtRest, activity.settle(round: guarding.round) { (storedActivity, isAtRest) = (policy.rest, true) }
    }
}

// What each vote on an extension does. These are methods for speed; see ``OnHeap``.
extension Hold.Activity {
    /// A comparison with nil would copy the round.
    fileprivate var isExtending: Bool { if case .some = extending { true } else { false } }

    /// Records a vote, and returns its round; nil if that round is not under way.
    mutating func record(_ vote: Vote, of node: Int, inRound number: UInt32) -> ExtensionRound? {
        guard extending?.number == number else { return nil }
        extending?.tally.record(vote, of: node)
        return extending
    }

    mutating func keepLateVote(_ vote: Vote, of node: Int, round: UInt32) {
        if round == lastRound { laterVotes?[node] = vote }
    }

    mutating func recordGuardVote(_ vote: Vote, of node: Int) { guardVotes?.record(vote, of: node) }
    /// Forgets the earlier keys of nodes that have said what they have now.
    mutating func hear(_ nodes: NodeSet) {
        for index in unheard.indices { unheard[index].nodes = unheard[index].nodes.subtracting(nodes) }
        unheard.removeAll { $0.nodes.isEmpty }
    }

    /// Forgets the round that made the guards if all nodes granted it, because no answer is to come. True if nothing is left.
    fileprivate mutating func settle(round: UInt32) -> Bool {
        guard !isExtending, guardVotes?.isUnanimous != false else { return false }
        if guardVotes.take() != nil {
            unheard = []
            if keyAnswers.round == round { keyAnswers = Hold.KeyAnswers() }
        }
        return self == Self()
    }
}
