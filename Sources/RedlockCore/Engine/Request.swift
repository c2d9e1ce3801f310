/// A request for a lock.
package struct AcquireRequest: Hashable, Sendable {
    package var key: [UInt8]
    package var ttl: Nanoseconds
    /// The latest instant at which an attempt normally begins. It starts as the caller's deadline:
    ///
    /// | While | The deadline |
    /// | --- | --- |
    /// | nodes are unavailable | is moved by an ``OutageAllowance``, or by an ``Adoption`` in a quarantine |
    /// | the ``Backlog`` is too long for a new request | is moved to the present |
    /// | the votes are split between clients | stays, but the request retries after it |
    /// | an attempt waits for overloaded nodes | stays, but that attempt can begin late |
    package var deadline: Instant
    package var mode: Mode
    /// Whether the deadline is extended until a quarantine ends, as for a job; see ``OutageAllowance``.
    package var waitsOutQuarantine: Bool
    /// Whether the lease is renewed until it is released.
    package var autoRenew: Bool
    /// Whether the lease is always released when the holder's work ends. During a shutdown, the engine keeps renewing
    /// such a lease until the holder releases it.
    package var isScoped = false
    /// Whether the request fails as soon as too many nodes deny access to this client's user. Otherwise the request
    /// keeps waiting.
    package var endsIfDenied = false
    /// The maximum number of attempts; nil if only the deadline limits them.
    package var maximumAttempts: Int?
    /// The maximum time for which the lease may be held, from the start of the winning attempt; nil for no limit.
    package var maximumHold: Nanoseconds?
    /// The minimum time for which other clients stay locked out; nil for no minimum. The time starts with the attempt
    /// that acquired the lock. If the holder releases earlier, the key stays on the nodes until the time is over.
    package var minimumHold: Nanoseconds?
    /// The clock reading from which fencing tokens are proposed; nil if the request needs no fencing token.
    package var wallClock: WallClockReading?
    /// The ``Announcement/encodedText`` that the lease's renewals write; nil for none. It needs a fencing token.
    package var announcedText: [UInt8]?

    package init(
        key: [UInt8], ttl: Nanoseconds, deadline: Instant, maximumAttempts: Int? = nil, autoRenew: Bool = false,
        maximumHold: Nanoseconds? = nil, minimumHold: Nanoseconds? = nil, mode: Mode = .exclusive,
        waitsOutQuarantine: Bool = false, wallClock: WallClockReading? = nil
    ) {
        self.waitsOutQuarantine = waitsOutQuarantine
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

/// The client's wall clock at the time of a lock request, in microseconds since 1970.
///
/// Proposed fencing tokens are based on the wall clock, which the core cannot read. So the core adds the elapsed
/// monotonic time to this reading.
package struct WallClockReading: Hashable, Sendable {
    package var microseconds: Int64
    package var at: Instant

    package init(microseconds: Int64, at: Instant) {
        self.microseconds = microseconds
        self.at = at
    }

    /// Estimates the wall-clock time at `now` by adding the elapsed time to this reading. The result is clamped to the
    /// range from 1 to ``Limits/fencingProposal``.
    func microseconds(at now: Instant) -> Int64 {
        let clamped = min(max(microseconds, 1), Limits.fencingProposal)
        return min(clamped + max((now - at).count, 0) / 1_000, Limits.fencingProposal)
    }
}

/// The details of a granted lease, which are returned to the caller.
package struct Grant: Hashable, Sendable {
    package var validUntil: Instant
    package var attempts: Int
    package var tally: Tally
    /// The fencing token, which is higher than the tokens of all earlier grants; nil if no token was requested.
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

/// The reason why a request was not granted, with details for the error message.
package struct Refusal: Hashable, Sendable {
    package enum Reason: Hashable, Sendable {
        /// Another client holds the resource, or is ahead in the wait queue.
        case heldByAnother
        /// Too few nodes answered, or the votes remained split between competing clients.
        case unavailable
        /// Too many nodes reject this client's user, password or commands.
        case denied
        /// The attempt took too long to reach a quorum. Either the lease would already have expired, or the attempt
        /// exceeded its time limit (slightly less than 3 s by default).
        case expired
        case cancelled
        case shutDown
    }

    /// The kind of request in the same process that blocked this request.
    package enum Ahead: Hashable, Sendable {
        /// Another request of this process holds the lease.
        case holder
        /// Other requests of this process are ahead in the local queue, and are still waiting for the lock.
        case contender
    }

    package var reason: Reason
    package var attempts: Int
    /// The votes of the last attempt. A request that made no attempt reports the votes of the request ahead of it in
    /// the local queue.
    package var votes: [Vote]
    /// The kind of request in this process that blocked this request; nil if there was none.
    package var ahead: Ahead?
    /// The number of requests from other processes that are ahead in the wait queues.
    package var waitersAhead = 0
    /// Whether the lock is free, but the nodes reserve it for a request that is ahead in the wait queues.
    package var isReserved = false
    /// Whether the lock is held by a client that does not use this library.
    package var isForeign = false
    /// Whether the votes were split: no client was seen to hold a quorum.
    package var isSplit = false
    /// The semaphore's number of permits, if the request was for a permit.
    package var permits: UInt16?
    /// In a request for several resources, the index of the resource that is held or reserved; nil if unknown.
    package var takenName: UInt8?
    /// A lower bound on how long this process was paused during the attempt; nil unless that explains the refusal.
    ///
    /// If the pause made the attempt expire, ``votes`` requested before the pause ended appear as pending.
    package var pause: Nanoseconds?

    package init(reason: Reason, attempts: Int, votes: [Vote]) {
        self.reason = reason
        self.attempts = attempts
        self.votes = votes
    }
}

/// The reason why a lease could not be extended. The failure does not change the lease's validity.
package struct ExtensionRefusal: Hashable, Sendable {
    package enum Reason: Hashable, Sendable {
        /// No quorum extended the lease in time.
        case notExtended
        /// The lease had already expired, or expired before enough nodes answered.
        case expired
        /// The lease had been reported as lost.
        case lost
        /// The lease had already been released.
        case released
    }

    package var reason: Reason
    package var votes: [Vote]
    /// A lower bound on how long this process was paused after the lease's last confirmation; nil unless the pause
    /// explains the failure.
    package var pause: Nanoseconds?

    package init(reason: Reason, votes: [Vote], pause: Nanoseconds? = nil) {
        self.reason = reason
        self.votes = votes
        self.pause = pause
    }
}

/// The reason why a lease ended without a release. A loss is reported once, if possible before the validity ends.
package struct Loss: Hashable, Sendable {
    package enum Reason: Hashable, Sendable {
        /// The lease is about to expire, because it was not renewed in time.
        case notExtended
        /// The lease has already expired, because this process was stopped or starved of CPU time.
        case expired
        /// The key is gone from a quorum of nodes. Another client may already have the lock.
        case taken
        /// A key disappeared from a node before its expiry, so the lease no longer has a quorum. Another client may
        /// have the lock.
        case keyGone
        /// The lease no longer has a quorum, because a node lost its data. The holder could not restore the key on that
        /// node before the quarantine ended, so another client may have the lock.
        case notReclaimed
        /// After the lease's last confirmation, the client's wall clock jumped forward by more than the remaining
        /// validity (see ``ClockGain``).
        case clockGained
        /// The lease has reached its maximum hold time.
        case maximumHold
        case shutDown
    }

    package var reason: Reason
    package var validUntil: Instant
    /// The votes of the last failed renewal, including late answers. If no renewal has failed, these are the votes that
    /// granted the lease.
    ///
    /// If a pause of this process prevented the renewal, votes requested before the pause ended appear as pending.
    package var votes: [Vote]
    /// A lower bound on how long this process was paused after the lease's last confirmation; nil unless the pause
    /// explains the loss.
    package var pause: Nanoseconds?
    /// How much more the client's wall clock has advanced than its monotonic clock since the lease was last confirmed
    /// (see ``ClockGain``). Nil if the difference is within the allowed drift.
    package var clockGain: Nanoseconds?
    /// Whether a node has lost data since the lease was last confirmed, which explains a missing key.
    package var followsDataLoss = false
}

extension Loss {
    package init(_ reason: Reason, validUntil: Instant) { self.init(reason: reason, validUntil: validUntil, votes: []) }
}
