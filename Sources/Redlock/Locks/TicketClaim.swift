internal import RedlockCore

/// The lock that lets only one process at a time adopt a ticket.
///
/// All adopters of a ticket use its owner ID, so the nodes cannot tell them apart. The rule: *an adopter first acquires
/// an ordinary lock that is named after the ticket, and holds it until it has released or detached the lease.* The
/// claim's TTL is longer than the ticket's. So if the adopter is paused or dies, the ticket's key expires first, and no
/// second adopter can take over a lease that the first may still use or release.
///
/// For example, an adopter renews both locks at 10 s, and is then paused. The ticket's key expires at 40 s, and the
/// claim at 50 s. A second `adopt` fails at any time.
struct TicketClaim: Sendable {
    /// The extra TTL. The two locks are not renewed at the same moment, so it must exceed a renewal interval.
    private static let margin = Rules.renewalInterval(ttl: Limits.longestTTL) * 2

    private let lease: Lease

    /// Acquires the claim without waiting for another adopter, even if the task is cancelled.
    init(on ticket: LeaseTicket, by redlock: Redlock) async throws(RedlockError) {
        let prefix = redlock.configuration.keyPrefixBytes
        let suffix = [UInt8](":redlock-adopter-\(Lease.id(of: ticket.ownerID))".utf8)
        let room = max(Limits.resourceBytes - prefix.count - suffix.count, 0)
        let resource = Resource(bytes: ticket.resource.bytes.prefix(room) + suffix)
        var details = redlock.plainRequest
        details.key = prefix + resource.bytes
        let driver = redlock.driver(for: details.key)
        details.ttl = Self.ttl(covering: Nanoseconds(ticket.ttl))
        details.deadline = driver.clock.now()
        details.autoRenew = true
        details.maximumHold = nil
        let request = LockRequest()
        driver.post(.acquire(request, resource, details))
        await Suspension.wait(on: driver.time) { request.suspend($0) }
        do {
            lease = try request.takeLease(Lease.self, of: resource, ttl: details.ttl, from: redlock, driver: driver)
        } catch {
            let message = error.code == .heldByAnother ? "the ticket is adopted already" : error.message
            throw RedlockError(error.code, message, resource: ticket.resource, votes: error.votes)
        }
    }

    private static func ttl(covering ttl: Nanoseconds) -> Nanoseconds { min(ttl + margin, Limits.longestTTL) }

    /// Keeps the claim for as long as the adopted lease lives, and tells its holder to stop if the claim is lost.
    func attach(to adopted: Lease) {
        adopted.claim = self
        lease.state.onLoss { [state = adopted.state, resource = adopted.resource] loss in
            guard let loss else { return }
            state.stepDown(RedlockError(loss.code, loss.message, resource: resource, votes: loss.votes))
        }
    }

    /// Makes the claim outlast an extension of the ticket's key by `ttl`.
    func extend(covering ttl: Nanoseconds) async throws(RedlockError) {
        try await lease.extend(ttl: Duration(Self.ttl(covering: ttl)))
    }

    func release() async { await lease.sendRelease() }
}
