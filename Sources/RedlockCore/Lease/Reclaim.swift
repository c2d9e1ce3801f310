/// Restores a holder's key on a node that has lost data, so that the holder keeps the lock.
///
/// A restart, a failover or an eviction can erase the key of a valid lease, and the next renewal would then fail. The
/// rule: *a holder renews as soon as it notices the node's quarantine. That renewal sets the key if it is missing, and
/// counts as the node's vote.* There are three conditions:
///
/// 1. The node had confirmed the holder's key, and that key would not have expired yet. Otherwise the node may have
///    granted the lock to another client, and forgotten that grant.
/// 2. The quarantine began after that confirmation. Otherwise no data loss explains the missing key, so somebody has
///    deleted it on purpose.
/// 3. The quarantine has not ended. After that, another client may have had the lock.
///
/// A reclaim is safe if all clients use the same quarantine. The key kept other clients out until the data loss, and
/// the quarantine has kept them out since then.
///
/// For example, `withLock` renews at 5 s, so its key would last until 35 s. The node comes back empty, and its
/// quarantine begins at 8 s. A reclaim at 8.1 s counts. At 36 s the key would have expired, so the holder then needs a
/// quorum of other nodes.
struct Reclaim {
    enum Action {
        /// Set the key again. The node's reply to that command becomes its vote on the renewal.
        case setKey(milliseconds: Int64)
        case count(Vote, retryAt: Instant? = nil)
    }

    /// Whether the holder may still restore its key on this node; ``Reclaim`` lists the conditions. They must hold both
    /// when the command is sent and when the reply arrives.
    let isAllowed: Bool
    private let quarantine: Quarantine

    /// Checks whether the holder may restore its key on this node. Returns nil unless the node has lost data since it
    /// last confirmed that key.
    init?(on node: Int, for session: borrowing LockSession, effects: borrowing Effects) {
        guard let key = session.keys.key(on: node), effects.nodes.hasLostData(node, since: key.start)
        else { return nil }
        // Do not reclaim if the client's monotonic clock may have stopped, because the lease may have expired
        // unnoticed. Setting the key again would hide that. Only a renewal that finds the existing keys proves the
        // lease valid.
        let isCertain = session.machine.isValid(at: effects.now) && session.machine.lease.clockGain == nil
        let wouldStillExist = key.timeLeft(at: effects.context) != nil
        let keepsOthersOut = effects.nodes.keepsOthersOut(on: node, at: effects.context)
        isAllowed = isCertain && wouldStillExist && keepsOthersOut
        quarantine = effects.nodes.lastQuarantine(of: node, policy: effects.policy)
    }

    /// Decides whether to count the node's vote on a renewal, or to set the key again first.
    ///
    /// - Parameter reply: The command that was sent and the node's answer; nil if the node did not reply.
    func action(for vote: Vote, reply: (verb: Verb?, answer: Answer)?, at context: borrowing Context) -> Action {
        guard isAllowed else {
            // Even if the node has restored the key, count the key as missing. Another client may have acquired and
            // released the lock while the key was gone.
            return .count(reply?.answer == .repaired ? .missing : vote)
        }
        // Set the key now if the renewal was sent as `extend`, which cannot restore a missing key.
        //
        // Try even if the node reports that the key is taken. The key may just be reserved for a waiter, and a reclaim
        // overrides reservations.
        if vote.lacksKey, case .extend(let milliseconds) = reply?.verb { return .setKey(milliseconds: milliseconds) }
        let reaction = context.policy.reaction
        guard vote != .granted, !vote.isLate, context.now < quarantine.since + reaction else { return .count(vote) }
        // Retry soon, because a refusal early in the quarantine may be temporary. A data loss can bring back the
        // previous holder's key. That holder then resends its release, which frees the key.
        let undecided = vote.lacksKey ? .failed(.quarantined(quarantine, at: context.now)) : vote
        return .count(undecided, retryAt: context.now + reaction / Limits.reclaimTries)
    }
}
