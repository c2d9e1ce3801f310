internal import RedlockCore

/// Checks that a quorum of nodes keeps the key of a ticket that outlasts the quarantine; see ``KeyDurability``.
package struct TicketCheck {
    /// The pause between two samples doubles within this range.
    private static let pauses = Nanoseconds.milliseconds(2)...Nanoseconds.milliseconds(100)
    private static let timeLimit = Nanoseconds.seconds(10)

    private let redlock: Redlock
    private let resource: Resource
    private let key: [UInt8]
    private let ttl: Nanoseconds

    /// Returns nil if the quarantine covers the TTL, or is too short to cover any.
    package init?(_ resource: Resource, ttl: Duration, of redlock: Redlock) {
        guard Nanoseconds(ttl) > redlock.configuration.settings.reliance else { return nil }
        self.redlock = redlock
        self.resource = resource
        self.ttl = Nanoseconds(ttl)
        key = redlock.configuration.keyPrefixBytes + resource.bytes
    }

    /// Throws if the nodes' configuration rules out the ticket, so that the caller need not wait for the lock first.
    package func checkConfiguration() async throws(RedlockError) {
        var nodes = redlock.nodes.map { _ in KeyDurability() }
        _ = try await sample(&nodes, ownerID: nil, allNodesUntil: nil)
    }

    /// Waits until a quorum keeps the lease's key, even if the task is cancelled.
    package func waitUntilKept(_ lease: Lease) async throws(RedlockError) {
        do { try await waitUntilKept(lease.state.ownerID) { lease.isValid } } catch { throw lease.loss ?? error }
    }

    package func waitUntilKept(_ ticket: LeaseTicket) async throws(RedlockError) {
        try await waitUntilKept(ticket.ownerID) { true }
    }

    private func waitUntilKept(_ ownerID: OwnerID, while isHeld: () -> Bool) async throws(RedlockError) {
        let driver = redlock.driver(for: key)
        let deadline = driver.clock.now() + Self.timeLimit
        var nodes = redlock.nodes.map { _ in KeyDurability() }
        var pause = Self.pauses.lowerBound
        var isFirst = true
        while true {
            let states = try await sample(&nodes, ownerID: ownerID, allNodesUntil: isFirst ? nil : deadline)
            isFirst = false
            if redlock.majority.isMet(by: NodeSet(first: nodes.count).filter { states[$0] == .kept }) { return }
            guard isHeld(), driver.clock.now() + Self.pauses.upperBound * 2 < deadline else {
                throw refusal(.unavailable, states: states, advice: "Retry")
            }
            await Sleep(until: driver.clock.now() + pause, isInterruptible: false).wait(on: driver)
            pause = min(pause * 2, Self.pauses.upperBound)
        }
    }

    /// Asks all nodes once. Throws if too many of them can never keep the key.
    ///
    /// - Parameter deadline: The end of the wait for a slow minority; nil not to wait for it.
    private func sample(_ nodes: inout [KeyDurability], ownerID: OwnerID?, allNodesUntil deadline: Instant?)
        async throws(RedlockError)
        -> [KeyDurability.State]
    {
        var request = AdminRequest.send([Command(asking: .key, key: key), Command(asking: .persistence)])
        request.endsAtQuorum = deadline == nil
        request.latestEnd = deadline ?? .distantFuture
        let askedAt = redlock.driver.clock.now()
        var states: [KeyDurability.State] = []
        for (node, answers) in await redlock.ask(request, inPartitionOf: key).enumerated() {
            guard case .key(let report) = answers.all.first, case .identity(.server(let info)) = answers.all.last else {
                states.append(.pending("the server is unavailable"))
                continue
            }
            let hasKey = ownerID.map(report.isOfLease) ?? false
            states.append(nodes[node].observe(info, hasKey: hasKey, askedAt: askedAt, answeredAt: answers.at))
        }
        let unfit = NodeSet(first: nodes.count).filter { if case .never = states[$0] { true } else { false } }
        guard redlock.majority.isOutOfReach(without: unfit) else { return states }
        let reasons = states.indices.map { unfit.contains($0) ? states[$0] : .kept }
        let quarantine = QuarantineLength.covering(ttl).full.secondsRoundedUp
        throw refusal(
            .invalidArgument, states: reasons,
            advice: "Otherwise shorten the ttl, or give all clients a `quarantine` of \(quarantine) s, "
                + "for which a node that has lost data then grants nothing")
    }

    private func refusal(_ code: RedlockError.Code, states: [KeyDurability.State], advice: String) -> RedlockError {
        let reasons = zip(redlock.nodes, states).compactMap { node, state -> String? in
            switch state {
            case .kept: nil
            case .pending(let reason), .never(let reason): "\(node): \(reason)"
            }
        }
        let covered = Duration(redlock.configuration.settings.reliance).components.seconds
        return RedlockError(
            code,
            "a ticket with a ttl above \(covered) s outlasts the quarantine, so it needs nodes that keep its key (\(reasons.joined(separator: "; "))). "
                + "\(advice), or hold the lock in a running process, with `redlock run` or `withLock`",
            resource: resource)
    }
}
