import Redlock

/// Decides when the command warns about the renewals of its lock.
///
/// An operator should hear of trouble before the lock is lost, but not of each retry. The rule: *warn once when a renewal fails or less
/// than half of the TTL is left, and once when a renewal succeeds after that.* The second condition covers servers that hang: their
/// renewal stays open, and may never fail. A renewal is due after a third of the TTL, so a healthy lease never meets that condition.
struct RenewalNotice {
    /// Nil while no lock is held.
    private var lease: (resource: Resource, validUntil: ContinuousClock.Instant)?
    private var hasWarned = false

    /// The line to print for an event, if any.
    mutating func line(after event: Redlock.Event, at now: ContinuousClock.Instant) -> String? {
        guard let resource = event.resource else { return nil }
        switch event.kind {
        case .acquired, .renewed:
            let hasRecovered = hasWarned && event.kind == .renewed
            lease = (resource, now + (event.expiresIn ?? .zero))
            hasWarned = false
            return hasRecovered ? "renewals of lock '\(resource)' have recovered" : nil
        case .renewalFailed where !hasWarned:
            hasWarned = true
            return "could not renew lock '\(resource)'; retrying\(event.votes.failuresText)"
        case .lost, .released, .releaseFailed:
            lease = nil
            return nil
        default: return nil
        }
    }

    /// The line to print if the lease is valid, but less than half of its TTL is left.
    mutating func lineIfOverdue(ttl: Duration, at now: ContinuousClock.Instant) -> String? {
        guard let lease, !hasWarned, (.zero..<ttl / 2).contains(lease.validUntil - now) else { return nil }
        hasWarned = true
        return "the renewal of lock '\(lease.resource)' is overdue; waiting for the nodes to answer"
    }
}
