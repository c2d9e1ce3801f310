internal import RedlockCore

/// The lock that lets only one process at a time adopt a ticket.
///
/// All adopters of a ticket use its owner ID, so the nodes cannot tell them apart. The rule: *an adopter first acquires
/// an ordinary lock that is named after the ticket, and holds it until it has released or detached the lease.* Whoever
/// extends the ticket's key first extends the claim, for a longer time. So if the adopter is paused or dies, the
/// ticket's key expires first, and no second adopter can take over a lease that the first may still use or release.
///
/// For example, an adopter renews both locks at 10 s, and is then paused. The ticket's key expires at 40 s, and the
/// claim at 50 s. A second `adopt` fails at any time.
struct TicketClaim: Sendable {
    /// The extra TTL. The two locks are not renewed at the same moment, so it must exceed a renewal interval.
    private static let margin = Rules.renewalInterval(ttl: Limits.longestTTL) * 2

    private let lease: Lease

    /// Acquires the claim without waiting for another adopter, even if the task is cancelled. Waits until a quarantine
    /// ends, because the nodes may have lost another adopter's claim. Only the end of a ``WaitScope`` interrupts that.
    init(on ticket: LeaseTicket, by redlock: Redlock) async throws(RedlockError) {
        var details = redlock.plainRequest
        details.key = Self.key(of: ticket)
        let driver = redlock.driver(for: details.key)
        details.ttl = Self.ttl(covering: Nanoseconds(ticket.ttl))
        details.deadline = driver.clock.now()
        details.waitsOutQuarantine = true
        details.autoRenew = true
        details.maximumHold = nil
        let resource = Resource(bytes: Array(details.key.dropFirst(ticket.keyPrefix.count)))
        let request = LockRequest()
        let keepAlive = Task.detached { await Self.keepAlive(ticket, by: redlock) }
        let scope = WaitScope.current
        let registration = scope?.add { request.cancel(at: driver) }
        defer {
            keepAlive.cancel()
            scope?.remove(registration)
        }
        driver.post(.acquire(request, resource, details))
        await Suspension.wait(on: driver.time) { request.suspend($0) }
        do {
            lease = try request.takeLease(Lease.self, of: resource, ttl: details.ttl, from: redlock, driver: driver)
        } catch {
            let message =
                error.code == .heldByAnother
                ? "the ticket is adopted already" : "too few nodes could record the adoption of the ticket"
            let code = error.code == .cancelled ? .unavailable : error.code
            throw RedlockError(code, message, resource: ticket.resource, votes: error.votes)
        }
    }

    /// Extends the ticket's key each second until the task is cancelled, because a quarantine can outlast its TTL.
    private static func keepAlive(_ ticket: LeaseTicket, by redlock: Redlock) async {
        let key = ticket.keyPrefix + ticket.resource.bytes
        let driver = redlock.driver(for: key)
        let ttl = Nanoseconds(ticket.ttl)
        while true {
            let next = driver.clock.now() + min(ttl / 3, .seconds(1))
            await Sleep(until: next).wait(on: driver)
            guard next <= driver.clock.now(), !Task.isCancelled else { return }
            await extend(on: ticket, by: redlock)
            let command = Command(
                .verb(.extend(milliseconds: ttl.millisecondsRoundedUp)), key: key, ownerID: ticket.ownerID)
            driver.post(.adminRequest(.send([command]), ReplyPromise()))
        }
    }

    private static func key(of ticket: LeaseTicket) -> [UInt8] {
        let suffix = ":redlock-adopter-\(Lease.id(of: ticket.ownerID))".utf8
        let name = (ticket.keyPrefix + ticket.resource.bytes).prefix(Limits.resourceBytes - suffix.count)
        return Array(name) + suffix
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

// MARK: - The claim of another process

extension TicketClaim {
    /// Makes any adopter's claim outlast an extension of the ticket's key.
    static func extend(on ticket: LeaseTicket, by redlock: Redlock) async {
        let milliseconds = ttl(covering: Nanoseconds(ticket.ttl)).millisecondsRoundedUp
        await send(.extend(milliseconds: milliseconds), toClaimOn: ticket, by: redlock)
    }

    /// Deletes any adopter's claim. Call this only after the ticket's key is gone.
    static func release(on ticket: LeaseTicket, by redlock: Redlock) async {
        await send(.release(), toClaimOn: ticket, by: redlock)
    }

    private static func send(_ verb: Verb, toClaimOn ticket: LeaseTicket, by redlock: Redlock) async {
        let key = key(of: ticket)
        let reports = await redlock.readKeys(at: [key], endingAtQuorum: true)[0]
        for ownerID in Set(reports.compactMap { try? $0.get().value?.owner?.ownerID }) {
            var command = Command(.verb(verb), key: key, ownerID: ownerID)
            command.isForeign = true
            var request = AdminRequest.send([command])
            request.endsAtQuorum = true
            _ = await redlock.driver(for: key).adminRequest(request)
        }
    }
}
