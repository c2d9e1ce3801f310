/// Tracks whether a node may have lost locks, and when that was noticed.
///
/// After a restart, a failover, a flush or an eviction, a node may lack the key of a lease that is still valid. A new
/// server cannot be told from one that has lost everything. The rule: *a node that may have lost keys grants nothing
/// until every lease that it may have granted has ended* (``QuarantineLength``). NFS recovers its locks this way (RFC
/// 7530, section 9.6.2). Holders reclaim their keys meanwhile (Reclaim.swift), but safety does not depend on them.
///
/// For example, a holder renews at 5 s and is then cut off. The node comes back empty, and a client notices that at
/// 10 s. The lease ends at 34.7 s, and the node grants locks again at 46 s.
///
/// The quarantine starts when the first client notices the loss. That client stores the time in the ``DataLossMarker``.
/// The server's uptime cannot be used instead: an old primary may renew leases until clients reach its successor.
struct DataLossTracker: Sendable {
    /// The cause of a data loss, and when it was noticed on this client's clock.
    struct DataLoss: Hashable, Sendable {
        var cause = DataLossMarker.Cause.declaredEmpty
        var noticedAt = Instant.distantPast
    }

    /// The server info from the last handshake or probe; nil before the first handshake.
    @Boxed private(set) var seen: ServerInfo?
    /// The last time at which this client found the node's server or data replaced.
    private(set) var changeSeenAt = Instant.distantPast
    /// The node's last data loss, from which this client measures the quarantine. Its `noticedAt` errs on the late
    /// side, so that the quarantine never ends too early. Set even if the marker could not be stored.
    private(set) var loss = DataLoss()
    /// The time from which other clients measure the quarantine. A holder must restore its key before that quarantine
    /// ends, so this time errs on the early side.
    private(set) var sharedStart = Instant.distantPast
    /// The ID of the last ``DataLossMarker`` that this client tried to store; nil once the node has a valid marker.
    private(set) var proposedID: UInt64?
    /// Whether the node denies this client permission to store a ``DataLossMarker``. Locking may still be allowed.
    var isMarkerDenied = false
    /// The error with which the node rejected this client's ``DataLossMarker``. The client ignores the node's grants
    /// until the node reports a valid marker.
    var writeError: String?

    /// The latest quarantine, even if it has already ended.
    func quarantine(lasting length: Nanoseconds) -> Quarantine {
        let hasEvicted = loss.cause == .lostData && seen?.evictions ?? 0 > 0
        return Quarantine(
            hasEvicted ? .eviction : .dataLoss(loss.cause), since: loss.noticedAt, until: loss.noticedAt + length)
    }

    /// Whether `info` shows the same server as last time, with no data lost since then.
    func isUnchanged(_ info: ServerInfo) -> Bool {
        guard let seen, info.incarnation == seen.incarnation, info.evictions == seen.evictions else { return false }
        guard let id = seen.ownMarker?.id, info.clock != nil else { return true }
        return info.ownMarker?.id == id
    }

    /// Checks the server info for signs of a data loss.
    ///
    /// - Parameter lastContact: The time at which this client last reached the previously known server.
    mutating func observe(
        _ info: ServerInfo, isHandshake: Bool, askedAt: Instant, lastContact: Instant, at context: borrowing Context
    ) {
        // If the server does not identify itself, a new connection may have reached any server.
        let isNew = !isUnchanged(info) || (isHandshake && info.incarnation == nil)
        let before = exchange(&seen, with: info)
        if isNew, before != nil { changeSeenAt = context.now }
        guard context.policy.quarantines else { return }

        if let (marker, age) = info.validMarker(context.policy) {
            sharedStart = marker.cause == .declaredEmpty ? .distantPast : askedAt - age
            let stored = DataLoss(cause: marker.cause, noticedAt: context.now - age)
            if isNew, before != nil {
                recordChange(storedAs: stored, lastContact: lastContact, at: context.now)
            } else {
                merge(stored, isFromAnotherClient: before?.ownMarker == nil && marker.id != proposedID)
            }
            writeError = nil
            proposedID = nil
            return
        }
        let wasOverwritten = info.marker != nil && info.marker != before?.marker
        let isNewLoss = isNew || wasOverwritten
        // Restart the quarantine if this client's data-loss marker is missing. The node has either rejected the marker
        // or been flushed again, so the keys that holders reclaimed may be missing too.
        let isProposalMissing = proposedID != nil && !isMarkerDenied
        if isNewLoss || isProposalMissing {
            let cause = isNewLoss ? info.causeOfLoss(wasKnown: before != nil) : loss.cause
            loss = DataLoss(cause: cause, noticedAt: context.now)
            sharedStart = askedAt
        }
    }

    /// Starts a quarantine because a known server or its data has changed. The data-loss marker normally gives the
    /// start. But a marker older than `lastContact` describes an earlier loss, so the quarantine then starts now.
    private mutating func recordChange(storedAs stored: DataLoss, lastContact: Instant, at now: Instant) {
        let start = stored.noticedAt < lastContact ? now : stored.noticedAt
        loss = DataLoss(cause: max(stored.cause, .lostData), noticedAt: start)
    }

    /// Takes in the marker of a server that this client sees for the first time, or that has not changed.
    private mutating func merge(_ stored: DataLoss, isFromAnotherClient: Bool) {
        if stored.cause == .declaredEmpty {
            // `redlock init` ends the quarantine of a new server, but not one that follows a loss.
            if loss.cause == .firstUse { loss = DataLoss() }
        } else if isFromAnotherClient {
            // Another client stored its marker first. Use the worse cause and the later time of the two observations.
            loss = DataLoss(cause: max(stored.cause, loss.cause), noticedAt: max(stored.noticedAt, loss.noticedAt))
        }
    }

    /// Returns the ``DataLossMarker`` to store, if the one that was last seen is invalid or hides a known loss.
    mutating func proposeMarker(at context: inout Context) -> DataLossMarker? {
        guard context.policy.quarantines, let seen, let clock = seen.clock else { return nil }
        guard var marker = seen.validMarker(context.policy)?.marker else {
            let proposal = DataLossMarker(for: seen, random: context.random(), cause: loss.cause, noticedAt: clock)
            proposedID = proposal.id
            return proposal
        }
        // A new process may have taken the emptied server for a new one. Correct that, so that `redlock init` refuses.
        guard seen.looksNew, loss.cause > .firstUse else { return nil }
        marker.cause = loss.cause
        return marker
    }
}

extension ServerInfo {
    /// The server's data-loss marker and its age; nil if there is no valid marker. A valid marker belongs to the
    /// current run of the server (its ``ServerInfo/incarnation``).
    ///
    /// A marker dated in the future is invalid. Such a date appears when the server's clock is set back, and would make
    /// every new process wait until that date.
    fileprivate func validMarker(_ policy: Policy) -> (marker: DataLossMarker, age: Nanoseconds)? {
        guard let marker = ownMarker, let clock, marker.noticedAt <= clock + policy.reaction else { return nil }
        return (marker, max(clock - marker.noticedAt, .zero))
    }

    /// Infers the cause of the data loss for a node that has no valid marker.
    ///
    /// - Parameter wasKnown: Whether this client has used the node before.
    fileprivate func causeOfLoss(wasKnown: Bool) -> DataLossMarker.Cause {
        guard let marker else { return wasKnown || !looksNew ? .lostData : .firstUse }
        return DataLossMarker(marker) == nil ? .restored : .lostData
    }

    /// Whether the server shows no sign of earlier use: it has no marker and has evicted nothing, or clients may still
    /// be waiting for the end of its first quarantine.
    package var looksNew: Bool {
        guard let stored = ownMarker, let clock else { return marker == nil && evictions ?? 0 == 0 }
        return stored.cause == .firstUse && clock < stored.noticedAt + QuarantineLength.automatic.forTTL(.forever)
    }
}

extension Quarantine {
    /// The quarantine that a new client with the default TTL would face if it connected to this server now; nil if
    /// there is none.
    package static func atFirstSight(of info: ServerInfo, at now: Instant, policy: Policy) -> Quarantine? {
        var lossTracker = DataLossTracker()
        let context = Context(now: now, policy: policy)
        lossTracker.observe(info, isHandshake: true, askedAt: now, lastContact: .distantPast, at: context)
        let quarantine = lossTracker.quarantine(lasting: policy.quarantine.shortest)
        return now < quarantine.until ? quarantine : nil
    }
}
