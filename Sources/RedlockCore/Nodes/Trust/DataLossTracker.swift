/// Whether a node may have lost locks, and since when.
///
/// A server that restarts, or a replica that is promoted, may lack locks that their holders still rely on. The rule:
///
/// 1. *A node that may have lost locks grants nothing for the quarantine, and holders reclaim their keys meanwhile* (Reclaim.swift).
///    NFS recovers its locks this way (RFC 7530, section 9.6.2).
/// 2. *Until the recovery time has passed, its grant counts only if all nodes that answer grant; a job needs all nodes*
///    (``GrantQuorum``). So one surviving key protects a holder that could not reclaim.
/// 3. *No attempt outlasts the quarantine* (Validity.swift). So a grant that a node has forgotten is not counted after the node has
///    given the key to another client.
///
/// For example, a node comes back empty, and a client notices that at 10 s. Holders set their keys again at once. The node grants
/// requests from 13 s, subject to rule 2, and votes like any other node from 46 s, when every lock of 30 s that it lost has expired.
///
/// A second holder remains possible if all nodes that answer lack a holder's key when the quarantine ends, or a quorum does when the
/// recovery ends. A quarantine that covers the TTL rules out both.
///
/// All times count from when the first client notices the loss and stores that in the ``DataLossMarker``. A server's uptime would not
/// do, because a server can run for long before its address leads to it, or before it accepts the writes of a reclaim. A loss
/// during the recovery from another keeps the worse of the two causes, if this client or the record remembers the first.
struct DataLossTracker: Sendable {
    /// A loss of data, on this client's clock.
    struct DataLoss: Hashable, Sendable {
        var cause = DataLossMarker.Cause.declaredEmpty
        var noticedAt = Instant.distantPast

        func quarantineEnd(for workload: Workload, policy: Policy) -> Instant {
            noticedAt + policy.times.length(after: cause, for: workload)
        }

        fileprivate func followed(by next: DataLossMarker.Cause, at instant: Instant, policy: Policy) -> DataLoss {
            let isRecovering = instant < noticedAt + policy.times.recovery
            return DataLoss(cause: isRecovering ? max(cause, next) : next, noticedAt: instant)
        }
    }

    /// What the server said last; nil before the first handshake.
    @Boxed private(set) var seen: ServerInfo?
    /// When this client last saw that the node's data had changed under it.
    private(set) var changeSeenAt = Instant.distantPast
    /// The loss that this client's attempts wait for, at its latest possible time. It holds whether or not the node stores it.
    private(set) var loss = DataLoss()
    /// The loss that other clients wait for, at its earliest possible time. It limits reclaims.
    private(set) var sharedLoss = DataLoss()
    /// The ID of the record that this client has tried to store last; nil once the node has a valid record.
    var proposedID: UInt64?
    /// Whether this client's user has no permission to store the record. It may still write locks.
    var isMarkerDenied = false
    /// The error with which the node has refused that record. Its grants do not count until a probe finds a valid record.
    var writeError: String?

    func recoveryEnd(for workload: Workload, policy: Policy) -> Instant {
        loss.noticedAt + policy.times.raised(for: workload).recovery
    }

    /// The last recovery, which may be over.
    func recovery(for workload: Workload, policy: Policy) -> Quarantine {
        Quarantine(.recovering, since: loss.noticedAt, until: recoveryEnd(for: workload, policy: policy))
    }

    /// The last quarantine, which may be over.
    func quarantine(for workload: Workload, policy: Policy) -> Quarantine {
        Quarantine(
            .dataLoss(loss.cause), since: loss.noticedAt, until: loss.quarantineEnd(for: workload, policy: policy))
    }

    /// Whether this is the server that was seen last, and has lost nothing since. True if nothing shows a difference.
    func isUnchanged(_ info: ServerInfo) -> Bool {
        guard let seen else { return false }
        if let now = info.incarnation, let before = seen.incarnation, now != before { return false }
        guard let id = seen.ownMarker?.id, info.clock != nil else { return true }
        return info.ownMarker?.id == id
    }

    /// Whether another server would have looked different. A new connection may lead anywhere, so there that is required.
    private func canShowChange(_ info: ServerInfo) -> Bool {
        (info.incarnation != nil && seen?.incarnation != nil) || (info.clock != nil && seen?.ownMarker != nil)
    }

    /// Takes the answer to a handshake or a probe. Returns the record to store, without its ID, if the node has no valid one.
    ///
    /// - Parameter lastContact: When the node's address last led to the data that this client has used so far.
    mutating func observe(
        _ info: ServerInfo, isHandshake: Bool, askedAt: Instant, lastContact: Instant, at context: borrowing Context
    ) -> DataLossMarker? {
        let isNew = !isUnchanged(info) || (isHandshake && !canShowChange(info))
        let before = exchange(&seen, with: info)
        if isNew, before != nil { changeSeenAt = context.now }
        guard context.policy.quarantines else { return nil }

        guard let (marker, age) = info.validMarker(context.policy) else {
            let cause = info.causeOfLoss(wasKnown: before != nil, policy: context.policy)
            let wasOverwritten = info.marker != nil && info.marker != before?.marker
            let isNewLoss = isNew || wasOverwritten
            // The node has refused this client's record, or has been flushed again. Holders may not have reclaimed in either case.
            let isProposalMissing = proposedID != nil && !isMarkerDenied
            if isNewLoss || isProposalMissing {
                noticeLoss(isNewLoss ? cause : loss.cause, askedAt: askedAt, at: context)
            }
            return info.clock.map {
                DataLossMarker(incarnation: info.incarnation, id: 0, cause: loss.cause, noticedAt: $0)
            }
        }
        writeError = nil
        sharedLoss = DataLoss(cause: marker.cause, noticedAt: askedAt - age)
        let noticedAt = context.now - age
        if isNew, before != nil {
            // A record from before the last contact cannot be about this loss: the address has moved to a server with an old one.
            let start = noticedAt < lastContact ? context.now : noticedAt
            loss = loss.followed(by: max(marker.cause, .lostData), at: start, policy: context.policy)
        } else if before?.ownMarker == nil, marker.id != proposedID, marker.cause != .declaredEmpty {
            // Another client was first. Its record may have come while this client was proposing one.
            loss = DataLoss(cause: max(marker.cause, loss.cause), noticedAt: max(noticedAt, loss.noticedAt))
        }
        proposedID = nil
        return nil
    }

    private mutating func noticeLoss(_ cause: DataLossMarker.Cause, askedAt: Instant, at context: borrowing Context) {
        loss = loss.followed(by: cause, at: context.now, policy: context.policy)
        sharedLoss = DataLoss(cause: cause, noticedAt: askedAt)
    }
}

extension ServerInfo {
    /// The record of this incarnation, and the time since its loss was noticed.
    ///
    /// A record from the future is not valid. After a clock was set back, every new process would otherwise wait for it.
    fileprivate func validMarker(_ policy: Policy) -> (marker: DataLossMarker, age: Nanoseconds)? {
        guard let marker = ownMarker, let clock, marker.noticedAt <= clock + policy.times.reaction else { return nil }
        return (marker, max(clock - marker.noticedAt, .zero))
    }

    /// Why the node has no valid record.
    ///
    /// - Parameter wasKnown: Whether this client has used the node before.
    fileprivate func causeOfLoss(wasKnown: Bool, policy: Policy) -> DataLossMarker.Cause {
        guard let marker else { return wasKnown ? .lostData : .firstUse }
        guard let earlier = DataLossMarker(marker) else { return .restored }
        let isRecovering = clock.map { $0 < earlier.noticedAt + policy.times.recovery } == true
        return isRecovering ? max(earlier.cause, .lostData) : .lostData
    }
}

extension Quarantine {
    /// What a job waits for when its client meets a server for the first time; after that, the recovery; nil after both.
    package static func atFirstSight(of info: ServerInfo, at now: Instant, policy: Policy) -> Quarantine? {
        var lossTracker = DataLossTracker()
        let context = Context(now: now, policy: policy)
        _ = lossTracker.observe(info, isHandshake: true, askedAt: now, lastContact: .distantPast, at: context)
        let periods = [
            lossTracker.quarantine(for: .job, policy: policy), lossTracker.recovery(for: .job, policy: policy),
        ]
        return periods.first { now < $0.until }
    }
}
