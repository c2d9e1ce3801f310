/// How a holder keeps its lock on a node that has lost data.
///
/// A restart or a failover can erase the key of a valid lease, and the next renewal would then fail. The rule: *a holder renews as soon
/// as it notices the node's quarantine. That renewal sets the key if it is missing, and counts as the node's vote.*
/// There are three conditions:
///
/// 1. The node had confirmed a key that would not have expired yet. Otherwise the node may have forgotten a grant to another client.
/// 2. The quarantine began after that confirmation. Otherwise somebody has deleted the key on purpose.
/// 3. The quarantine has not ended (3 s for requests, 36 s for jobs of any TTL). After that, another client may have had the lock.
///
/// That is safe among clients with the same quarantine: the key kept them out until the loss, and the quarantine has done so since.
///
/// For example, a request renews at 5 s, so its key would last until 35 s. The node comes back empty, and its quarantine begins at 8 s.
/// A reclaim at 8.1 s counts. A holder that is paused until 12 s is too late, and needs a quorum of other nodes.
struct Reclaim {
    enum Action {
        /// The answer to that is the node's vote on the renewal.
        case setKey(milliseconds: Int64)
        case count(Vote, retryAt: Instant? = nil)
    }

    /// Whether the three conditions hold. They must hold both when the key is sent and when the answer comes.
    let isAllowed: Bool
    private let quarantine: Quarantine

    /// Nil unless the node has lost data since it last confirmed the lease's key.
    init?(on node: Int, for session: borrowing LockSession, effects: borrowing Effects) {
        guard let key = session.keys.key(on: node), effects.nodes.hasLostData(node, since: key.start)
        else { return nil }
        // If this machine's clock has stood still, only keys that are there can show that the lease has not lapsed.
        let isCertain = session.machine.isValid(at: effects.now) && session.machine.lease.clockGain == nil
        let wouldStillExist = key.timeLeft(at: effects.context) != nil
        let keepsOthersOut = effects.nodes.keepsOut(session.request.workload, on: node, at: effects.context)
        isAllowed = isCertain && wouldStillExist && keepsOthersOut
        quarantine = effects.nodes.lastQuarantine(of: node, for: session.request.workload, policy: effects.policy)
    }

    /// What to do with the node's vote on a renewal.
    ///
    /// - Parameter reply: What the node was asked and what it said; nil if it said nothing.
    func action(for vote: Vote, reply: (verb: Verb?, answer: Answer)?, at context: borrowing Context) -> Action {
        guard isAllowed else {
            // A key that was set after the quarantine does not count, because another holder may have come and gone.
            return .count(reply?.answer == .repaired ? .missing : vote)
        }
        // This renewal began before the loss was known, or had to wait for a confirmation.
        // A reservation for a waiter looks like another holder, and gives way to a reclaim.
        if vote.lacksKey, case .extend(let milliseconds) = reply?.verb { return .setKey(milliseconds: milliseconds) }
        let reaction = context.policy.times.reaction
        guard vote != .granted, !vote.isLate, context.now < quarantine.since + reaction else { return .count(vote) }
        // The key in the way may be that of the previous holder, whose client is about to release it here too.
        let undecided = vote.lacksKey ? .failed(.quarantined(quarantine, at: context.now)) : vote
        return .count(undecided, retryAt: context.now + reaction / Limits.reclaimTries)
    }
}
