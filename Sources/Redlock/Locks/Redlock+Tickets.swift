internal import RedlockCore
internal import RedlockJobs
internal import RedlockPlatform
internal import RedlockText

// Passing a lease to another process.

extension Redlock.Lease {
    /// Ends the lease in this process and leaves the lock held, for another process to adopt.
    ///
    /// The lease is extended first, and is not renewed after that. The ticket has the TTL with which the lease was
    /// acquired, and promises no more, even after a longer ``extend(ttl:)``. After this call, the lease behaves as if it
    /// had been released. An adopted lease gives the ticket that was adopted.
    ///
    /// The call also waits for the slower nodes to answer or time out, for at most a tenth of the TTL. If the task is
    /// cancelled, or `withWaitsEnding` ends the wait, the call still returns the ticket.
    ///
    /// No holder restores a ticket's key, and the default ``Redlock/Configuration/quarantine`` covers only a TTL of up
    /// to 30 s. With a TTL that the quarantine does not cover, the call therefore waits up to 10 s until a quorum
    /// confirms that it has the key on disk and on its replicas, and cannot evict it. Redis needs `appendonly yes` for
    /// that. If the check fails, this process still holds the lease.
    ///
    /// - Throws: ``RedlockError`` with the code `notExtended`, `expired`, `lost` or `released` if the lease could not
    ///   be extended, or with `invalidArgument` if it is not an exclusive lock of one resource, or has a minimum hold.
    ///   If the nodes cannot keep the key, the code is `invalidArgument`, and if they do not in time, `unavailable`.
    public func detach() async throws(RedlockError) -> Redlock.LeaseTicket {
        guard mode == .exclusive, !state.withLock({ $0.hasMinimumHold }) else {
            throw RedlockError(
                .invalidArgument,
                "only an exclusive lock on one resource, with no minimum hold, can be converted to a ticket",
                resource: resource)
        }
        try await extend()
        await waitForSlowerNodes()
        try await TicketCheck(resource, ttl: Duration(ttl), of: redlock)?.waitUntilKept(self)
        return try await detachWithoutExtension()
    }

    /// Waits up to a tenth of the TTL for the slower nodes to set or extend the lease's key too.
    ///
    /// No holder restores a detached lease's key. If the process exited before a slow node got the key, the lock might
    /// not survive the failure of another node.
    package func waitForSlowerNodes() async {
        // Use a read as a barrier: each node replies in order, so the read finishes after the lease's commands.
        var read = AdminRequest.read([redlock.configuration.keyPrefixBytes + resource.bytes])
        read.latestEnd = driver.clock.now() + ttl / 10
        _ = await driver.interruptibleRead(read)
    }

    /// Converts the lease into a ticket, like `detach()`, but does not extend the lease first. Use this only for a
    /// lease that was just granted, or extended by `detach()`.
    package func detachWithoutExtension() async throws(RedlockError) -> LeaseTicket {
        let promise = ReplyPromise<Bool>()
        guard await promise.wait(on: driver.time, { driver.post(.detach(session, promise)) }) else {
            throw loss ?? RedlockError(.released, "the lease was released", resource: resource)
        }
        // A node replies in order, so a quorum has given the keys back to the ticket when this read ends.
        if let ticket { _ = await redlock.readKeys(at: [ticket.key], endingAtQuorum: true) }
        return LeaseTicket(self)
    }
}

extension Redlock {
    /// Converts a ticket into a lease: extends the lock's keys, and makes this process their owner on a quorum.
    ///
    /// One process at a time can adopt a ticket, so a queue may deliver it twice. Another process can adopt it again
    /// only after the adopter has detached the lease. If the adopter dies, the lock expires, or ``release(_:)`` frees it.
    ///
    /// The call does not wait for another adopter. It waits until a quarantine ends, and keeps the ticket alive
    /// meanwhile. `withWaitsEnding` interrupts that wait with the code `unavailable`, but cancellation does not.
    ///
    /// A failure releases nothing, so this client can retry until the ticket's TTL expires. Use the same nodes and key prefix
    /// as the ``Redlock`` that created the ticket.
    ///
    /// - Parameters:
    ///   - ticket: The ticket that ``Lease/detach()`` returned.
    ///   - autoRenew: Whether the lease is renewed until it is released.
    /// - Throws: ``RedlockError`` with the code `heldByAnother` if the ticket is adopted already, `lost` if its lease
    ///   has ended, or `unavailable` if too few nodes answered. The code is `invalidArgument` if the ticket's key
    ///   prefix is not this client's, or if the ticket needs a larger quorum than this client uses. Other possible
    ///   codes are `expired` and `shutDown`.
    public func adopt(_ ticket: LeaseTicket, autoRenew: Bool = true) async throws(RedlockError) -> Lease {
        try check(ticket)
        let driver = driver(for: ticket.key)
        var details = plainRequest
        details.key = ticket.key
        details.ttl = Nanoseconds(ticket.ttl)
        details.deadline = driver.clock.now()
        details.waitsOutQuarantine = true
        details.autoRenew = autoRenew
        let request = LockRequest()
        driver.post(
            .adopt(request, ticket.resource, details, Adoption(ticket.ownerID, fencingToken: ticket.fencingToken)))
        // Ignore cancellation, so that a cancelled task also gets the lease, and can release it.
        let scope = WaitScope.current
        let registration = scope?.add { request.cancel(at: driver) }
        await Suspension.wait(on: driver.time) { request.suspend($0) }
        scope?.remove(registration)
        do throws(RedlockError) {
            let lease = try request.takeLease(
                Lease.self, of: ticket.resource, ttl: details.ttl, from: self, driver: driver)
            lease.ticket = ticket
            return lease
        } catch {
            throw await failure(toAdopt: ticket, error)
        }
    }

    private func failure(toAdopt ticket: LeaseTicket, _ error: RedlockError) async -> RedlockError {
        guard error.code != .cancelled else { return RedlockError(outageOf: ticket, error.votes) }
        guard error.code == .heldByAnother || error.code == .unavailable else { return error }
        let keys = await readKeys(at: [ticket.key])[0].map { try? $0.get() }
        let owned = NodeSet(first: keys.count).filter { keys[$0]?.isOfLease(ticket.ownerID) == true }
        let silent = NodeSet(first: keys.count).filter { keys[$0] == nil }
        if isOver(ticket, mayBeOn: owned.union(silent)) { return RedlockError(endOf: ticket, votes: error.votes) }
        guard error.code == .heldByAnother, !owned.isEmpty else { return RedlockError(outageOf: ticket, error.votes) }
        return RedlockError(
            .heldByAnother, "the ticket is adopted already", resource: ticket.resource, votes: error.votes)
    }

    /// Extends the lock of a ticket to a full TTL, also if the ticket is adopted.
    package func extend(_ ticket: LeaseTicket) async throws(RedlockError) {
        try check(ticket)
        let votes = await send(.extend(milliseconds: ticket.ttl.millisecondsRoundedUp), toKeyOf: ticket)
        guard !majority.isMet(by: votes.granting) else { return }
        throw isOver(ticket, mayBeOn: NodeSet(first: votes.count).filter { votes[$0] != .missing })
            ? RedlockError(endOf: ticket, votes: driver.votes(votes))
            : RedlockError(outageOf: ticket, driver.votes(votes))
    }

    /// Releases the lock of a ticket: deletes its key on each node where the key still belongs to the ticket's lease.
    ///
    /// The call is safe to retry, and never extends the lock. It uses the ticket's key prefix, and also works if the
    /// ticket is adopted. Quarantined nodes count towards the quorum.
    ///
    /// - Returns: False if the lock was already expired, lost or released. Another client may have acquired the lock
    ///   meanwhile.
    /// - Throws: ``RedlockError`` with the code `unavailable` if no quorum of the ticket's nodes confirmed that the key
    ///   is gone.
    @discardableResult
    public func release(_ ticket: LeaseTicket) async throws(RedlockError) -> Bool {
        let origin = ticket.origin
        let votes = await send(.release(), toKeyOf: ticket)
        let deleted = votes.count { $0 == .granted }
        let confirming = zip(databases, votes).filter { $1 == .granted || $1 == .missing }.map(\.0)
        guard origin.isFreed(by: confirming, deleted: deleted) else {
            throw RedlockError(
                .unavailable,
                "too few of the ticket's nodes confirmed the release; the lock may last for the rest of its ttl",
                resource: ticket.resource, votes: driver.votes(votes))
        }
        let lacking = zip(databases, votes).filter { $1 == .missing }.map(\.0)
        return !origin.isFreed(by: lacking, deleted: 0)
    }

    /// Whether the ticket's node lists differ from this client's. Two addresses of one server count as different nodes.
    package func hasOtherNodes(than ticket: LeaseTicket) -> Bool {
        ticket.origin.lists != TicketOrigin(self).lists
    }

    private func send(_ verb: Verb, toKeyOf ticket: LeaseTicket) async -> [Vote] {
        var request = TicketRequest(verb, key: ticket.key, ticket: ticket.ownerID)
        while true {
            guard let votes = request.receive(await ask(request.nodeRequest, inPartitionOf: ticket.key)) else {
                continue
            }
            if majority.isMet(by: votes.granting), let repair = request.repairRequest {
                _ = await ask(repair, inPartitionOf: ticket.key)
            }
            return votes
        }
    }

    /// Whether the ticket's lease has certainly ended: the nodes that may have its key do not form a quorum. While nodes
    /// are being replaced, a quorum must be ruled out in both the old and the new node list.
    private func isOver(_ ticket: LeaseTicket, mayBeOn nodes: NodeSet) -> Bool {
        guard ticket.origin.sharesList(with: self) else { return false }
        return !majority.isMetInOneList(by: nodes)
    }

    /// Throws if this client's settings do not fit the ticket.
    private func check(_ ticket: LeaseTicket) throws(RedlockError) {
        _ = try configuration.key(of: ticket.resource)
        try checkOrigin(of: ticket)
        try configuration.checkTTL(ticket.ttl, of: ticket.resource)
    }

    private func checkOrigin(of ticket: LeaseTicket) throws(RedlockError) {
        let origin = ticket.origin
        guard origin.keyPrefix == configuration.keyPrefixBytes else {
            throw RedlockError(
                .invalidArgument,
                "the ticket was issued with the key prefix '\(origin.keyPrefix.printable)'; use the same prefix",
                resource: ticket.resource)
        }
        guard quorum >= origin.quorum || origin.sharesList(with: self) else {
            throw RedlockError(
                .invalidArgument,
                "the ticket needs a quorum of \(origin.quorum) nodes, but this client's quorum is \(quorum); use the same nodes",
                resource: ticket.resource)
        }
    }
}

extension RedlockError {
    fileprivate init(outageOf ticket: LeaseTicket, _ votes: [NodeVote]) {
        self.init(
            .unavailable, "too few nodes extended the ticket's lease; it may still be held, so retry",
            resource: ticket.resource, votes: votes)
    }

    fileprivate init(endOf ticket: LeaseTicket, votes: [NodeVote]) {
        self.init(
            .lost, "the ticket's lease has expired, was released, or was lost by the nodes", resource: ticket.resource,
            votes: votes)
    }
}
