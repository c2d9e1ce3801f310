import Redlock

/// Decides when `redlock run` warns about problems with renewing its lock.
///
/// The rule: *warn once when a renewal fails or less than half of the TTL is left. Print one more message when a
/// renewal succeeds again.*
///
/// The TTL condition detects a renewal that hangs instead of failing. A healthy lease is renewed well before then.
struct RenewalNotice {
    /// The resource and expiry time of the current lease; nil while no lock is held.
    private var lease: (resource: Resource, validUntil: ContinuousClock.Instant)?
    private var hasWarned = false

    /// Records an event, and returns the message to print for it, if any.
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

    /// Returns a one-time warning if the lease is still valid but less than half of the TTL is left.
    mutating func lineIfOverdue(ttl: Duration, at now: ContinuousClock.Instant) -> String? {
        guard let lease, !hasWarned, (.zero..<ttl / 2).contains(lease.validUntil - now) else { return nil }
        hasWarned = true
        return "the renewal of lock '\(lease.resource)' is overdue; waiting for the nodes to answer"
    }
}
