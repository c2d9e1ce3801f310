// What a lease keeps only while something goes on, or after something went wrong. Most leases are at rest, and share one empty value.

extension Hold {
    struct Activity: Equatable, Sendable {
        var extending: ExtensionRound?
        var queued: QueuedExtension?
        /// Set until an extension that began later is decided.
        var doubt: Doubt?
        /// What its release leaves; nil for nothing, and before the release.
        var leaving: Leaving?
        /// The votes when the lease was last in question, if that was after the attempt; see ``Hold/lastVotes``.
        var laterVotes: [Vote]?
        /// The round of ``Hold/lastVotes``, and when it began; 0 and nil for the attempt.
        var lastRound: UInt32 = 0
        var lastRoundStart: Instant?
        var keyAnswers = KeyAnswers()
        /// The votes of the extension that made the guards; see ``Hold/guardVotes``.
        var guardVotes: Tally?
        /// The keys of guards of the previous round that have not answered in that extension yet.
        var unheard: Keys?
        /// When the nodes that are not guards are tried next.
        var nextRepair = Instant.distantFuture
        /// Since when it is known that there is no spare node; the distant future if there is one.
        var bareSince = Instant.distantFuture
    }

    /// Any change gives the lease a copy of its own, even one to the value that it has. So ask ``isAtRest`` first where that is common.
    var activity: Activity {
        @inline(__always) _read { yield storedActivity.value }
        @inline(__always) _modify {
            isAtRest = false
            yield &storedActivity.value
        }
    }

    /// Frees the activity if nothing is left of it. After an extension that all nodes granted, no answer is to come.
    mutating func settle(_ policy: Policy) {
        guard !isAtRest, activity.extending == nil else { return }
        if activity.guardVotes?.isUnanimous == true {
            activity.guardVotes = nil
            activity.unheard = nil
            if activity.keyAnswers.round == guarding.round { activity.keyAnswers = KeyAnswers() }
        }
        if activity == Activity() { (storedActivity, isAtRest) = (policy.rest, true) }
    }
}
