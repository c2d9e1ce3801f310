/// A request for a lock.
package struct AcquireRequest: Hashable, Sendable {
    package var key: [UInt8]
    package var ttl: Nanoseconds
    /// The last attempt begins at this instant, which an ``OutageAllowance`` moves. Only split votes, or a wait for capacity, lead to later ones.
    package var deadline: Instant
    package var mode: Mode
    package var workload: Workload
    /// Whether the lease is renewed until it is released.
    package var autoRenew: Bool
    /// Whether the lease is certain to be released when its work has stopped. A shutdown then renews it until that release.
    package var isScoped = false
    /// Whether it ends when too many nodes refuse this client's user, instead of waiting for that to change.
    package var endsIfDenied = false
    /// The most attempts; nil if only the deadline limits them.
    package var maximumAttempts: Int?
    /// The longest that the lease may be held, from the start of the attempt that won it; nil for no limit.
    package var maximumHold: Nanoseconds?
    /// For how long nobody else gets the lock, from the start of the attempt that won it; nil for no minimum. A release
    /// leaves the rest of this time on the nodes.
    package var minimumHold: Nanoseconds?
    /// If a fencing token is wanted, the reading from which its proposals are made; otherwise nil.
    package var wallClock: WallClockReading?

    /// Whose quarantine and recovery its attempts wait for. A lease without renewal, such as a ticket, has a TTL for its whole work, and
    /// waits no longer because of that. A ``Reclaim`` goes by the plain ``workload``, because other clients may have the default TTL.
    var attemptWorkload: Workload { autoRenew ? workload.outlasting(ttl) : workload }

    package init(
        key: [UInt8], ttl: Nanoseconds, deadline: Instant, maximumAttempts: Int? = nil, autoRenew: Bool = false,
        maximumHold: Nanoseconds? = nil, minimumHold: Nanoseconds? = nil, mode: Mode = .exclusive,
        workload: Workload = .request, wallClock: WallClockReading? = nil
    ) {
        self.workload = workload
        self.key = key
        self.mode = mode
        self.ttl = ttl
        self.deadline = deadline
        self.autoRenew = autoRenew
        self.maximumAttempts = maximumAttempts
        self.maximumHold = maximumHold
        self.minimumHold = minimumHold
        self.wallClock = wallClock
    }
}

/// The lease that a request adopts.
package struct Adoption: Hashable, Sendable {
    package let ownerID: OwnerID
    /// The fencing token of the lease; nil for none.
    package let fencingToken: Int64?

    package init(_ ownerID: OwnerID, fencingToken: Int64?) {
        self.ownerID = ownerID
        self.fencingToken = fencingToken
    }
}

/// A reading of a client's wall clock when it asked for a lock, in microseconds since 1970.
///
/// The core has no clock, so it computes later proposals from this reading and the monotonic time since.
package struct WallClockReading: Hashable, Sendable {
    package var microseconds: Int64
    package var at: Instant

    package init(microseconds: Int64, at: Instant) {
        self.microseconds = microseconds
        self.at = at
    }

    /// What the wall clock would read now if nobody had set it. The result is clamped to the range of proposals.
    func microseconds(at now: Instant) -> Int64 {
        let clamped = min(max(microseconds, 1), Limits.fencingProposal)
        return min(clamped + max((now - at).count, 0) / 1_000, Limits.fencingProposal)
    }
}

/// What the caller learns about a granted lease.
package struct Grant: Hashable, Sendable {
    package var validUntil: Instant
    package var attempts: Int
    package var tally: Tally
    /// Higher than the tokens of all earlier grants; nil if none was wanted.
    package var fencingToken: Int64?
    package var mode: Mode

    package init(validUntil: Instant, attempts: Int, tally: Tally, fencingToken: Int64? = nil, mode: Mode = .exclusive)
    {
        self.validUntil = validUntil
        self.attempts = attempts
        self.tally = tally
        self.fencingToken = fencingToken
        self.mode = mode
    }
}

/// Why a request got no lease.
package struct Refusal: Hashable, Sendable {
    package enum Reason: Hashable, Sendable {
        /// Another client holds the resource, or is next.
        case heldByAnother
        /// Too few nodes answered, or the votes stayed split.
        case unavailable
        /// Too many nodes refuse the user, the password or the commands.
        case denied
        /// No quorum had granted when the validity was over, or when the attempt had lasted as long as a quarantine.
        case expired
        case cancelled
        case shutDown
    }

    /// What is ahead of a request in its own process.
    package enum Ahead: Hashable, Sendable {
        /// Another request of this process holds the lease.
        case holder
        /// Other requests of this process are ahead, and have not got the lock.
        case contender
    }

    package var reason: Reason
    package var attempts: Int
    /// The votes of the last attempt. If the request made no attempt, those of the attempt ahead of it.
    package var votes: [Vote]
    /// Nil if no other request of this process is in the way.
    package var ahead: Ahead?
    /// How many requests of other processes are ahead in the wait queues.
    package var waitersAhead = 0
    /// Whether nobody holds the lock, and the nodes keep it for one of these.
    package var isReserved = false
    /// Whether another program has set the keys.
    package var isForeign = false
    /// Whether no client was seen to have a quorum.
    package var isSplit = false
    /// The number of permits, if the request was for one of them.
    package var permits: UInt16?
    /// The position of the name that another client holds, if the request was for several; nil if it is not known.
    package var takenName: UInt8?
    /// The shortest time for which this process did not run during the attempt; nil if that did not matter. If such an
    /// attempt expired, ``votes`` only has votes on commands that were sent after the pause. The others are pending.
    package var pause: Nanoseconds?

    package init(reason: Reason, attempts: Int, votes: [Vote]) {
        self.reason = reason
        self.attempts = attempts
        self.votes = votes
    }
}

/// Why an extension failed. The lease stays valid until its previous end.
package struct ExtensionRefusal: Hashable, Sendable {
    package enum Reason: Hashable, Sendable {
        /// No quorum extended it in time.
        case notExtended
        /// The lease's validity was over, or ended while the nodes answered.
        case expired
        /// The lease had been reported as lost.
        case lost
        /// It was released.
        case released
    }

    package var reason: Reason
    package var votes: [Vote]
    /// The shortest time for which this process did not run since a quorum last granted; nil if that did not matter.
    package var pause: Nanoseconds?

    package init(reason: Reason, votes: [Vote], pause: Nanoseconds? = nil) {
        self.reason = reason
        self.votes = votes
        self.pause = pause
    }
}

/// Why a lease ends without a release. Reported once, and before the end of validity if that is possible.
package struct Loss: Hashable, Sendable {
    package enum Reason: Hashable, Sendable {
        /// The end of validity is near, and no renewal has succeeded.
        case notExtended
        /// Validity is over, because this process was stopped, or did not get to run.
        case expired
        /// A quorum of nodes does not have the key any more. Another client may have the lock already.
        case taken
        /// A node lost the key before its time, and without that node no quorum has the key. Another client may
        /// have the lock.
        case keyGone
        /// A node lost its data, the key could not be set again during its quarantine, and without that node no quorum has the key.
        /// Another client may have the lock.
        case notReclaimed
        /// The client's wall clock gained more on its boot clock than was left of the validity, and no quorum has
        /// confirmed the lease since.
        case clockGained
        /// The lease was held for the maximum hold.
        case maximumHold
        case shutDown
    }

    package var reason: Reason
    package var validUntil: Instant
    /// The votes of the last renewal that failed, or else of the attempt that acquired the lease, including late
    /// answers. After a pause, only votes on commands that were sent after it; the others are pending.
    package var votes: [Vote]
    /// The shortest time for which this process did not run since a quorum last granted; nil if that did not matter.
    package var pause: Nanoseconds?
    /// The gain of the client's wall clock on its boot clock since a quorum last granted; nil if the gain is within the
    /// drift.
    package var clockGain: Nanoseconds?
}

extension Loss {
    package init(_ reason: Reason, validUntil: Instant) { self.init(reason: reason, validUntil: validUntil, votes: []) }
}
