/// A release that leaves something. It is repeated until a quorum has it, because otherwise the work is done again.
struct KeepingRelease: Hashable, Sendable {
    /// Whether it leaves a completion record, and not the lock itself.
    let isCompletionRecord: Bool
    /// When the kept key expire.
    let expiry: Instant
    /// When the client gives up: after one TTL, or at the expiry.
    let deadline: Instant
    /// Until when the lock is kept on nodes that refuse the completion record. A node without free memory does so, and still extends.
    let keepsLockUntil: Instant
    var nextTry: Instant

    /// Nil if the release deletes the keys.
    ///
    /// - Parameter remembered: For how long the nodes remember that the work is done; nil if it is not done.
    init?(
        _ hold: Hold, minimumHold: Nanoseconds? = nil, isValid: Bool, remembered: Nanoseconds?,
        at context: borrowing Context
    ) {
        let ttl = hold.ttl
        if let remembered {
            (isCompletionRecord, expiry) = (true, context.now + context.rules.completionRecordTime(remembered, ttl: ttl))
        } else if let minimum = minimumHold, context.rules.keepsMinimumHold(hasWorked: hold.hasWorked) {
            (isCompletionRecord, expiry) = (false, hold.attempt.start + minimum)
        } else {
            return nil
        }
        guard expiry > context.now else { return nil }
        deadline = min(context.now + ttl, expiry)
        keepsLockUntil = isValid && isCompletionRecord ? min(deadline, hold.end) : context.now
        nextTry = context.now
        planTry(ttl: ttl, at: context)
    }

    func keptKey(at now: Instant) -> KeptKey {
        precondition(now < expiry, "remains have time left, because a time of zero deletes a completion record")
        let milliseconds = (expiry - now).millisecondsRoundedUp
        return isCompletionRecord ? .completionRecord(milliseconds: milliseconds) : .lock(milliseconds: milliseconds)
    }

    mutating func planTry(ttl: Nanoseconds, at context: borrowing Context) {
        nextTry = min(context.now + min(context.parameters.retryDelay, ttl / 10), deadline)
    }
}
