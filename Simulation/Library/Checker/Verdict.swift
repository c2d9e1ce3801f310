/// The oracles that check a run. Each one checks one guarantee.
package enum Oracle: String, Hashable, Sendable, CaseIterable {
    /// Two holders of one resource had valid leases at the same moment.
    case overlap
    /// While a holder had a valid lease, a quorum of nodes was free for another client.
    case quorumMargin = "quorum-margin"
    /// A lease was valid for longer than a quorum had promised to keep its key.
    case validity
    /// A write of an earlier holder reached the resource after a later holder got the lock.
    case staleWrite = "stale-write"
    /// A fencing token was not higher than that of a grant made before this one was requested, or two grants had the
    /// same token.
    case fencingOrder = "fencing-order"
    /// A fencing token is higher than clocks and raises can explain: a bad counter was adopted.
    case fencingRange = "fencing-range"
    /// The same as `fencingOrder` for two grants that were requested at the same time. Only two simultaneous holders
    /// can cause it.
    case fencingOvertaken = "fencing-overtaken"
    /// The protected resource accepted a write after one of a later holder, both with their tokens.
    case outOfOrderWrite = "out-of-order-write"
    /// A command changed a key that was not its sender's, created one without asking for the lock, or set only some of its names.
    case ownership
    /// A repair was sent for a lease that is not held or was not extended, or with a key that outlives the lease's
    /// other keys.
    case repair
    /// An owner ID was used for two attempts.
    case ownerIDReuse = "owner-id-reuse"
    /// A lease that had lapsed became valid again.
    case resurrection
    /// A caller got no answer, or two.
    case answers
    /// A holder could know that no quorum has its key, and still relied on its lease.
    case lossNotice = "loss-notice"
    /// A client ignored that its wall clock had gained on its boot clock.
    case clockGain = "clock-gain"
    /// An event gave another time of waiting or of holding than a clock beside the process measured.
    case durations
    /// A lease was valid beyond its maximum hold, or a request made too many attempts.
    case limits
    /// A key outlived its attempt although its release could have been delivered.
    case orphanKey = "orphan-key"
    /// All faults are over, and still no client gets a lock that is wanted and free.
    case liveness
    /// A resource was free and wanted, and no client tried to get it.
    case lostWakeUp = "lost-wake-up"
    /// Waiting clients ask again and again while nothing changes.
    case polling
    /// A resource was granted again before its minimum hold was over, or a minimum hold was left without its work.
    case minimumHold = "minimum-hold"
    /// A run of a job began again after its success was stored, or after its last attempt.
    case once
    /// More clients held permits of a resource than it has.
    case permits
    /// New readers were let in while a writer waited for long.
    case passing
    /// A later caller of a process was served before an earlier one.
    case order
    /// Without any fault, a caller was served before one of another process that had come earlier, and that it excludes.
    case overtaking
    /// Without any fault, the caller that has waited longest could have had the lock, and nobody got it.
    case idle
    /// Without any fault, all contenders for a free lock were refused.
    case winner
    /// A caller was told that another client holds the lock, although no holder or waiter was in its way.
    case falseRefusal = "false-refusal"
    /// A request was refused, or a lease was lost, although the nodes could have served all in time.
    case load
    /// An engine was due again and again and did nothing, or the run used too many steps. The run would not have
    /// ended.
    case progress
    /// A grant counted although its node was quarantined or recovering, or an attempt outlasted the quarantine.
    case quarantine
    /// A grant depended on a recovering node, although another node had refused or could still answer.
    case veto
    /// A holder lost its lock to restarts or failovers, although it could reach the nodes.
    case retention
    /// A node was quarantined without a reason, or a new process had to wait for longer than one quarantine.
    case recovery
    /// Always fails, to show that a failure is reported.
    case canary

    /// The place of the oracle in `allCases`.
    var index: Int { Self.indices[self] ?? 0 }

    private static let indices = Dictionary(uniqueKeysWithValues: allCases.enumerated().map { ($1, $0) })

    /// Whether a violation can harm the work that the lock protects.
    package var isSafety: Bool {
        !isLiveness && ![.answers, .durations, .load, .passing, .falseRefusal].contains(self)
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

    /// Whether this library has broken its guarantee. Another lock has promised nothing.
    package let isBug: Bool
}

package enum Verdict: String, Hashable, Sendable, CaseIterable {
    /// Every guarantee has held.
    case held
    /// A guarantee was violated after an assumption was broken. This is no evidence against the library.
    case inconclusive = "outside-guarantee"
    /// A guarantee was violated, and no assumption was broken.
    case violated
}
