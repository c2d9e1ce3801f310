/// Checks that a node's address still leads to the server at the other end of the open connection.
///
/// After a failover, the old primary may go on answering its old connections, while new clients lock on the new primary. The rule:
/// *a vote counts only if a new connection has reached the same server a short time before its round began.* A client that holds
/// or acquires locks therefore dials at intervals, and moves if it finds another server. The quarantine of the new primary is longer
/// by that short time, so it outlasts every lease that the old one renewed.
struct Confirmation: Sendable {
    /// The dial that is under way.
    private(set) var dial: (connection: ConnectionID, since: Instant)?
    private var lastDial = Instant.distantPast

    /// When to dial: at half of the lifetime, so that votes need not wait, and after a failure ten times in a lifetime.
    func due(confirmedAt: Instant, _ policy: Policy) -> Instant {
        guard dial == nil else { return .distantFuture }
        return max(confirmedAt + policy.confirmationLifetime / 2, lastDial + policy.confirmationLifetime / 10)
    }

    func timeout(_ policy: Policy) -> Instant {
        dial.map { $0.since + policy.parameters.connectTimeout } ?? .distantFuture
    }

    mutating func begin(_ connection: ConnectionID, at now: Instant) { (dial, lastDial) = ((connection, now), now) }

    /// Returns when the dial began; nil if none was under way.
    mutating func end() -> Instant? { dial.take()?.since }
}
