/// Tracks whether a node may have lost locks, and when that was noticed.
///
/// After a restart or a failover, a node may lack locks that are still held. Two periods then begin: the *quarantine*,
/// and the *recovery*, which normally lasts longer. There are three rules:
///
/// 1. *A node that may have lost locks grants nothing during the quarantine, and holders reclaim their keys meanwhile*
///    (Reclaim.swift). NFS recovers its locks this way (RFC 7530, section 9.6.2).
/// 2. *Until the recovery time has passed, the node's grant counts only if every node that answers also grants. For a
///    job, all nodes must grant* (``GrantQuorum``). So one surviving key protects a holder that could not reclaim.
/// 3. *No attempt lasts longer than the quarantine* (Validity.swift). Otherwise an attempt could count a grant from
///    before the loss, after the node has given the key to another client.
///
/// For example, a node comes back empty, and a client notices that at 10 s. Holders set their keys again at once. From
/// 13 s, the node grants requests, subject to rule 2. By 46 s, every lost lock with a TTL of 30 s has expired, and the
/// node votes like any other.
///
/// Unless the quarantine covers the TTL, a second client can still acquire a held lock in two cases:
///
/// - When the quarantine ends, the holder's key is missing on every node that answers.
/// - When the recovery ends, the holder's key is missing on a quorum.
///
/// The quarantine and the recovery start when the first client notices the loss. That client stores the time in the
/// ``DataLossMarker``. The server's uptime cannot be used instead: a server may run for a long time before clients
/// reach it, or before it accepts the writes of a reclaim.
///
/// The uptime only shortens the quarantine after an old restart. *A server that no client has reached since its
/// restart, that has been in no replication since, and that has been up for longer than any job's quarantine, counts as
/// new.* Nobody has renewed a key there in that time, so leases of up to 60 s that counted on its lost keys have ended.
///
/// If the node loses data again during the recovery, the tracker keeps the worst cause that it knows of.
struct DataLossTracker: Sendable {
    /// The cause of a data loss, and when it was noticed on this client's clock.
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

    /// The server info from the last handshake or probe; nil before the first handshake.
    @Boxed private(set) var seen: ServerInfo?
    /// The last time at which this client found the node's server or data replaced.
    private(set) var changeSeenAt = Instant.distantPast
    /// The node's last data loss, from which this client measures the quarantine. Its `noticedAt` errs on the late
    /// side, so that the quarantine never ends too early. Set even if the marker could not be stored.
    private(set) var loss = DataLoss()
    /// The node's last data loss, from which other clients measure the quarantine. A holder must restore its key before
    /// that quarantine ends, so `noticedAt` errs on the early side.
    private(set) var sharedLoss = DataLoss()
    /// The ID of the last ``DataLossMarker`` that this client tried to store; nil once the node has a valid marker.
    var proposedID: UInt64?
    /// Whether the node denies this client permission to store a ``DataLossMarker``. Locking may still be allowed.
    var isMarkerDenied = false
    /// The error with which the node rejected this client's ``DataLossMarker``. The client ignores the node's grants
    /// until the node reports a valid marker.
    var writeError: String?

    func recoveryEnd(for workload: Workload, policy: Policy) -> Instant {
        loss.noticedAt + policy.times.raised(for: workload).recovery
    }

    /// The latest recovery period, even if it has already ended.
    func recovery(for workload: Workload, policy: Policy) -> Quarantine {
        Quarantine(.recovering, since: loss.noticedAt, until: recoveryEnd(for: workload, policy: policy))
    }

    /// The latest quarantine, even if it has already ended.
    func quarantine(for workload: Workload, policy: Policy) -> Quarantine {
        Quarantine(
            .dataLoss(loss.cause), since: loss.noticedAt, until: loss.quarantineEnd(for: workload, policy: policy))
    }

    /// Whether `info` shows the same server as last time, with no data lost since then.
    func isUnchanged(_ info: ServerInfo) -> Bool {
        guard let seen, info.incarnation == seen.incarnation else { return false }
        guard let id = seen.ownMarker?.id, info.clock != nil else { return true }
        return info.ownMarker?.id == id
    }

    /// Checks the server info for signs of a data loss.
    ///
    /// - Parameter lastContact: The time at which this client last reached the previously known server.
    /// - Returns: The ``DataLossMarker`` to store if the node has no valid one. The caller must set the marker's ID.
    mutating func observe(
        _ info: ServerInfo, isHandshake: Bool, askedAt: Instant, lastContact: Instant, at context: borrowing Context
    ) -> DataLossMarker? {
        // If the server does not identify itself, a new connection may have reached any server.
        let isNew = !isUnchanged(info) || (isHandshake && info.incarnation == nil)
        let before = exchange(&seen, with: info)
        if isNew, before != nil { changeSeenAt = context.now }
        guard context.policy.quarantines else { return nil }

        guard let (marker, age) = info.validMarker(context.policy) else {
            let cause = info.causeOfLoss(wasKnown: before != nil, policy: context.policy)
            let wasOverwritten = info.marker != nil && info.marker != before?.marker
            let isNewLoss = isNew || wasOverwritten
            // Restart the quarantine if this client's data-loss marker is missing. The node has either rejected the
            // marker or been flushed again, so the keys that holders reclaimed may be missing too.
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
            // The server or its data has changed, so start a quarantine. The data-loss marker normally gives the start
            // time. But a marker older than `lastContact` describes an earlier loss, so the quarantine then starts now.
            let start = noticedAt < lastContact ? context.now : noticedAt
            loss = loss.followed(by: max(marker.cause, .lostData), at: start, policy: context.policy)
        } else if before?.ownMarker == nil, marker.id != proposedID, marker.cause != .declaredEmpty {
            // Another client stored its data-loss marker first. Merge that marker with this client's own observation:
            // use the worse cause and the later time.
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
    /// The server's data-loss marker and its age; nil if there is no valid marker. A valid marker belongs to the
    /// current run of the server (its ``ServerInfo/incarnation``).
    ///
    /// A marker dated in the future is invalid. Such a date appears when the server's clock is set back, and would make
    /// every new process wait until that date.
    fileprivate func validMarker(_ policy: Policy) -> (marker: DataLossMarker, age: Nanoseconds)? {
        guard let marker = ownMarker, let clock, marker.noticedAt <= clock + policy.times.reaction else { return nil }
        return (marker, max(clock - marker.noticedAt, .zero))
    }

    /// Infers the cause of the data loss for a node that has no valid marker.
    ///
    /// - Parameter wasKnown: Whether this client has used the node before.
    fileprivate func causeOfLoss(wasKnown: Bool, policy: Policy) -> DataLossMarker.Cause {
        guard let marker, !isRestartOld(policy) else { return wasKnown ? .lostData : .firstUse }
        guard let earlier = DataLossMarker(marker) else { return .restored }
        let isRecovering = clock.map { $0 < earlier.noticedAt + policy.times.recovery } == true
        return isRecovering ? max(earlier.cause, .lostData) : .lostData
    }

    /// Whether the marker is from before a restart that no lease can have outlasted.
    private func isRestartOld(_ policy: Policy) -> Bool {
        guard hasAlwaysBeenAlone, let earlier = marker.flatMap(DataLossMarker.init), earlier != .deposed else {
            return false
        }
        let longest = policy.times.raised(for: .longestJob).recovery
        return earlier.incarnation != incarnation && uptime ?? .zero > longest
    }
}

extension Quarantine {
    /// The waiting period that a job would face if a new client connected to this server now. This is the quarantine
    /// while it lasts, then the recovery period, and nil once both have ended.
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
