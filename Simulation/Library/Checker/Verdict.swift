/// A named check of one guarantee, under which violations are reported. The comment on each case describes a violation.
package enum Oracle: String, Hashable, Sendable, CaseIterable {
    /// Two holders of one resource had valid leases at the same moment.
    case overlap
    /// While a holder had a valid lease, a quorum of nodes could have granted the lock to another client.
    case quorumMargin = "quorum-margin"
    /// A lease was valid for longer than a quorum had promised to keep its key.
    case validity
    /// An earlier holder's write reached the protected resource after a later holder had acquired the lock.
    case staleWrite = "stale-write"
    /// A lease had a fencing token that was not higher than an earlier lease's token, although it was requested after
    /// the earlier lease was granted. Or two leases had the same token.
    case fencingOrder = "fencing-order"
    /// A fencing token was too high to come from a wall clock or from raising a counter, so a client adopted a corrupt
    /// counter.
    case fencingRange = "fencing-range"
    /// Fencing tokens were out of order, as in `fencingOrder`, but the two requests overlapped in time. This can happen
    /// only if two clients hold the lock at once.
    case fencingOvertaken = "fencing-overtaken"
    /// The protected resource accepted an earlier holder's write after a later holder's write, although both writes had
    /// fencing tokens.
    case outOfOrderWrite = "out-of-order-write"
    /// A command changed another owner's key, a renewal created a key, or an acquire of several resources set only some
    /// of the keys.
    case ownership
    /// A client sent a repair for a lease that it did not hold or had failed to renew, or the repaired key would
    /// outlive the lease's other keys.
    case repair
    /// An owner ID was used for two attempts.
    case ownerIDReuse = "owner-id-reuse"
    /// An expired lease became valid again.
    case resurrection
    /// A caller received no answer, a late answer, two answers, or an answer that it had not asked for.
    case answers
    /// A holder still relied on its lease, although it could have detected that no quorum had its key.
    case lossNotice = "loss-notice"
    /// A client ignored that its wall clock had advanced more than its monotonic boot clock, a sign that its machine
    /// may have been stopped.
    case clockGain = "clock-gain"
    /// A client reported a wait, a hold or a pause whose duration did not match the checker's own measurement.
    case durations
    /// A maximum hold time was enforced too late or too early, a request made too many attempts, or a renewal shortened
    /// a lease.
    case limits
    /// A key remained on a node after its attempt had ended, although the release could have been delivered.
    case orphanKey = "orphan-key"
    /// No client acquired a free lock that had waiters, although all faults had ended.
    case liveness
    /// A lock was free and had waiters, but no waiter made an attempt.
    case lostWakeUp = "lost-wake-up"
    /// Waiters made too many attempts while the holder of the lock did not change.
    case polling
    /// A lock was granted again before its minimum hold had ended, or a holder left a minimum hold although its work
    /// never started.
    case minimumHold = "minimum-hold"
    /// A run of a job started again after its success was stored, or after its last allowed attempt. Or it started on a
    /// machine whose clock is hours wrong.
    case once
    /// A semaphore had more holders than permits.
    case permits
    /// New readers acquired the lock ahead of a writer that had waited for a long time.
    case passing
    /// A caller was served before an earlier caller in the same process.
    case order
    /// In a run without faults, a caller was served before an earlier, conflicting caller in another process.
    case overtaking
    /// In a run without faults, a lock stayed free although the longest-waiting caller could have acquired it.
    case idle
    /// In a run without faults, all contenders for a free lock were refused.
    case winner
    /// A caller was told that another client holds the lock, although there was no conflicting holder or waiter.
    case falseRefusal = "false-refusal"
    /// A request was refused, or a lease was lost, although the nodes could have served all requests in time.
    case load
    /// The run was stuck: an engine's timer fired repeatedly without any effect, the run exceeded its maximum number of
    /// steps, or an engine's state was corrupt.
    case progress
    /// A client counted a grant from a quarantined node, or an attempt took too long.
    case quarantine
    /// A holder lost its lock because of restarts or failovers, although it could reach the nodes.
    case retention
    /// A client warned about a node whose clock and keys were intact, or a new process had to wait for longer than one
    /// quarantine.
    case recovery
    /// A follower showed a leader whose lease was not on a quorum, or another value or token than that of the term. Or it
    /// showed no leader while a lease was valid, or was late in a run without faults.
    case leader
    /// A follower showed an older term after a newer one.
    case termOrder = "term-order"
    /// A deliberate violation that tests whether failures are reported. The `canary` mutant, a test variant of the
    /// library, causes it in every run.
    case canary

    /// The index of the oracle in `allCases`.
    var index: Int { Self.indices[self] ?? 0 }

    private static let indices = Dictionary(uniqueKeysWithValues: allCases.enumerated().map { ($1, $0) })

    /// Whether a violation can harm the work that the lock protects.
    package var isSafety: Bool {
        !isLiveness && ![.answers, .durations, .load, .passing, .falseRefusal, .leader, .termOrder].contains(self)
    }

    package var isLiveness: Bool {
        switch self {
        case .liveness, .orphanKey, .lostWakeUp, .polling, .order, .overtaking, .idle, .winner,
            .progress, .retention, .recovery:
            true
        default: false
        }
    }
}

/// A violated guarantee.
package struct Violation: Hashable, Sendable {
    package let oracle: Oracle
    package let at: Int64
    package let message: String
    package let excuse: Excuse?

    /// Whether the violation is a bug in this library. Always false for other lock implementations, to which our
    /// guarantees do not apply.
    package let isBug: Bool
}

package enum Verdict: String, Hashable, Sendable, CaseIterable {
    /// No guarantee was violated.
    case held
    /// A guarantee was violated, but not by a bug in this library: an assumption was broken, or the run used another
    /// lock implementation.
    case inconclusive = "outside-guarantee"
    /// A guarantee was violated, and no broken assumption explains the violation. This is a bug.
    case violated
}
