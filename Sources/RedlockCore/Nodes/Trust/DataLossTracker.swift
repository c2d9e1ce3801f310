/// Tracks whether a node may have lost locks, and when that was noticed.
///
/// After a restart, a failover, a restore, a flush or an eviction, a node may lack the key of a valid lease. A new
/// server cannot be told from one that has lost everything. The rule: *a node that may have lost keys grants nothing
/// until every lease that it may have granted has ended* (``QuarantineLength``). NFS recovers its locks this way (RFC
/// 7530, section 9.6.2). Holders reclaim their keys meanwhile (Reclaim.swift), but safety does not depend on them.
///
/// For example, a holder renews at 5 s and is then cut off. The node comes back empty, and a client notices that at
/// 10 s. The lease ends at 34.7 s, and the node grants locks again at 46 s.
///
/// The quarantine starts when the first client notices the loss. That client stores the time in the ``DataLossMarker``.
/// The server's uptime cannot be used instead: an old primary may renew leases until clients reach its successor.
///
/// A server that the operator has declared durable loses nothing in a restart. If it passes the checks before and after
/// the restart, has kept its marker, and was not in a full quarantine, it pauses only for holders to check their keys.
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
    /// The time at which the quarantine ends for other clients. A holder must restore its key before then, so this time
    /// errs on the early side.
    private(set) var sharedEnd = Instant.distantPast
    /// Whether the latest new connection has confirmed the server's ``ServerInfo/durability``; nil before the first.
    var isDurable: Bool?
    /// The ID of the last ``DataLossMarker`` that this client tried to store; nil once the node has a valid marker.
    private(set) var proposedID: UInt64?
    /// Whether the node denies this client permission to store a ``DataLossMarker``. Locking may still be allowed.
    var isMarkerDenied = false
    /// The error with which the node rejected this client's ``DataLossMarker``. The client ignores the node's grants
    /// until the node reports a valid marker.
    var writeError: String?
    private var restores = RestoreWatch()

    /// The latest quarantine, even if it has already ended.
    func quarantine(_ policy: Policy) -> Quarantine {
        Quarantine(hasEvicted ? .eviction : .dataLoss(loss.cause), since: loss.noticedAt, until: end(policy))
    }

    /// The time at which the latest quarantine ends for this client.
    func end(_ policy: Policy) -> Instant { loss.noticedAt + policy.quarantine.after(loss.cause) }

    var hasEvicted: Bool { loss.cause == .lostData && seen?.evictions ?? 0 > 0 }

    /// Whether `info` shows the same server as last time, with no data lost since then.
    func isUnchanged(_ info: ServerInfo) -> Bool {
        guard let seen, info.incarnation == seen.incarnation, info.evictions == seen.evictions else { return false }
        guard let id = seen.ownMarker?.id, info.clock != nil else { return true }
        return info.ownMarker?.id == id
    }

    /// Checks the server info for signs of a data loss. The first row that matches applies:
    ///
    /// | Server         | Marker                             | The quarantine                                         |
    /// | -------------- | ---------------------------------- | ------------------------------------------------------ |
    /// | changed        | older than the last contact        | begins now, in full                                    |
    /// | new or changed | a durable restart that we doubt    | began at the marker's time, in full                    |
    /// | changed        | any other but a durable restart    | began at the marker's time, in full                    |
    /// | new or changed | any other valid one                | is the marker's, or none if that says "declared empty" |
    /// | new or changed | none that is valid                 | begins now, for the inferred cause                     |
    /// | unchanged      | declared empty                     | ends, if its cause was the first use                   |
    /// | unchanged      | another client's, in place of none | has the worse cause and the later start of the two     |
    /// | unchanged      | any other valid one                | stays                                                  |
    /// | unchanged      | replaced by one that is invalid    | begins now, for the inferred cause                     |
    /// | unchanged      | ours is missing, and is not denied | begins again                                           |
    ///
    /// - Parameter lastContact: The time at which this client last reached the previously known server.
    mutating func observe(
        _ info: ServerInfo, isHandshake: Bool, askedAt: Instant, lastContact: Instant, at context: borrowing Context
    ) {
        var info = info
        info.isRolledBack = restores.observe(info, after: seen, askedAt: askedAt, at: context.now)
        // If the server does not identify itself, a new connection may have reached any server.
        let isNew = !isUnchanged(info) || (isHandshake && info.incarnation == nil)
        let before = exchange(&seen, with: info)
        if isNew, before != nil { changeSeenAt = context.now }
        let policy = context.policy
        guard policy.quarantines else { return }

        let wasDurable = isDurable ?? true
        if isHandshake { isDurable = info.durability == .confirmed }
        // The brief quarantine never replaces a full one that is still running.
        let isInFullQuarantine = loss.cause > .durableRestart && context.now < end(policy)
        let mayBeBrief = isHandshake && wasDurable && isDurable == true && !isInFullQuarantine

        if let (marker, age) = info.validMarker(policy) {
            share(marker.cause, since: askedAt - age, policy: policy)
            let stored = DataLoss(cause: marker.cause(under: policy.quarantine), noticedAt: context.now - age)
            if isNew {
                recordChange(
                    storedAs: stored, lastContact: before == nil ? nil : lastContact, mayBeBrief: mayBeBrief,
                    at: context.now)
            } else {
                merge(stored, isFromAnotherClient: before?.ownMarker == nil && marker.id != proposedID)
            }
            writeError = nil
            proposedID = nil
            return
        }
        // Without a clock, the marker could not be read.
        let isNewLoss = isNew || (info.clock != nil && info.marker != before?.marker)
        // Restart the quarantine if this client's data-loss marker is missing. The node has either rejected the marker
        // or been flushed again, so the keys that holders reclaimed may be missing too.
        let isProposalMissing = proposedID != nil && !isMarkerDenied
        guard isNewLoss || isProposalMissing else { return }
        let cause =
            isNewLoss ? info.causeOfLoss(wasKnown: before != nil, mayBeBrief: mayBeBrief, policy: policy) : loss.cause
        loss = DataLoss(cause: cause, noticedAt: context.now)
        share(cause, since: askedAt, policy: policy)
    }

    /// Records the quarantine that other clients apply. Their clocks may run fast, so the allowed drift is subtracted.
    private mutating func share(_ cause: DataLossMarker.Cause, since start: Instant, policy: Policy) {
        let length = policy.quarantine.after(cause)
        sharedEnd = cause == .declaredEmpty ? .distantPast : start + (length - policy.drift(of: length))
    }

    /// Takes in the marker of a server that this client sees for the first time, or whose process or data has changed.
    ///
    /// The marker normally gives the start of the quarantine. But a marker older than `lastContact` describes an
    /// earlier loss, so a full quarantine then starts now.
    ///
    /// - Parameter lastContact: The time at which this client last reached the previous server; nil if there was none.
    private mutating func recordChange(
        storedAs stored: DataLoss, lastContact: Instant?, mayBeBrief: Bool, at now: Instant
    ) {
        // The writer may have known less: that the server is not durable, or that it had been used.
        let understatesLoss = stored.cause == .durableRestart ? !mayBeBrief : lastContact != nil
        if let lastContact, stored.noticedAt < lastContact {
            loss = DataLoss(cause: max(stored.cause, .lostData), noticedAt: now)
        } else if understatesLoss {
            loss = DataLoss(cause: max(stored.cause, .lostData), noticedAt: stored.noticedAt)
        } else if stored.cause != .declaredEmpty {
            loss = stored
        }
    }

    /// Takes in the marker of a server that has not changed.
    private mutating func merge(_ stored: DataLoss, isFromAnotherClient: Bool) {
        if stored.cause == .declaredEmpty {
            // `redlock init --never-used` ends the quarantine of a new server, but not one that follows a loss.
            if loss.cause == .firstUse { loss = DataLoss() }
        } else if isFromAnotherClient {
            // Another client stored its marker first. Use the worse cause and the later time of the two observations.
            loss = DataLoss(cause: max(stored.cause, loss.cause), noticedAt: max(stored.noticedAt, loss.noticedAt))
        }
    }

    /// Returns the ``DataLossMarker`` to store, if the one that was last seen is invalid or hides a known loss.
    mutating func proposeMarker(policy: Policy, random: () -> UInt64) -> DataLossMarker? {
        guard policy.quarantines, let seen, let clock = seen.clock else { return nil }
        guard var marker = seen.validMarker(policy)?.marker else {
            var proposal = DataLossMarker(for: seen, random: random(), cause: loss.cause, noticedAt: clock)
            if loss.cause == .durableRestart { proposal.earlierLossAt = seen.parsedMarker?.lastLossAt }
            proposedID = proposal.id
            return proposal
        }
        // Only a marker with a date shows a later restore. The table was declared empty when it was created.
        if marker.noticedAt == .zero, let createdAt = seen.createdAt, .zero < createdAt, createdAt <= clock {
            marker.noticedAt = createdAt
            return marker
        }
        // A new process may have taken the emptied server for a new one. Correct that, so that `--never-used` is
        // refused.
        guard marker.cause == .firstUse, loss.cause > .firstUse, seen.looksNew(policy) else { return nil }
        marker.cause = loss.cause
        return marker
    }
}

extension ServerInfo {
    /// The server's data-loss marker and its age; nil if there is no valid marker. A valid marker belongs to the
    /// current run of the server (its ``ServerInfo/incarnation``).
    ///
    /// A marker dated in the future is invalid. Such a date appears when the server's clock is set back, and would make
    /// every new process wait until that date. Nobody waits for a node that was declared empty.
    fileprivate func validMarker(_ policy: Policy) -> (marker: DataLossMarker, age: Nanoseconds)? {
        guard let marker = ownMarker, let clock,
            marker.noticedAt <= clock + policy.reaction || marker.cause == .declaredEmpty
        else { return nil }
        return (marker, max(clock - marker.noticedAt, .zero))
    }

    /// Infers the cause of the data loss for a node that has no valid marker.
    ///
    /// - Parameters:
    ///   - wasKnown: Whether this client has used the node before.
    ///   - mayBeBrief: Whether this client has no reason to doubt that a restart keeps the server's keys.
    fileprivate func causeOfLoss(wasKnown: Bool, mayBeBrief: Bool, policy: Policy) -> DataLossMarker.Cause {
        guard marker != nil else { return wasKnown || !looksNew(policy) ? .lostData : .firstUse }
        guard let kept = parsedMarker else { return .restored }
        if isRestored, kept.incarnation == incarnation { return .restored }
        guard mayBeBrief, let clock, kept != .deposed, kept.incarnation != incarnation, evictions ?? 0 == 0 else {
            return .lostData
        }
        return kept.showsQuarantine(of: policy.quarantine.full, at: clock) ? .lostData : .durableRestart
    }

    /// Whether the server shows no sign of earlier use: it has no marker and has evicted nothing, or its first marker
    /// is younger than one quarantine.
    package func looksNew(_ policy: Policy) -> Bool {
        guard let stored = ownMarker, let clock else { return marker == nil && evictions ?? 0 == 0 }
        return [.firstUse, .declaredEmpty].contains(stored.cause) && clock < stored.noticedAt + policy.quarantine.full
    }
}
