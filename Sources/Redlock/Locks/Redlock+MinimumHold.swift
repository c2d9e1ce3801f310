internal import RedlockCore
internal import RedlockPlatform

extension Redlock {
    /// The time by which a node's report of an expiry can be late. etcd counts whole seconds.
    private static let expirySlack = Nanoseconds.seconds(3)
    private static let holdPolling = Nanoseconds.seconds(1)

    /// Acquires a lock that has a minimum hold, unless a node that answers has an earlier hold; see ``HoldSurvey``.
    ///
    /// A key with at most one TTL left may also be that of a failed attempt, which must not cost a job its run. So the
    /// request waits for such a key, even beyond its deadline.
    func acquire<Held: Lease>(holding request: AcquireRequest, by acquire: () async throws -> Held) async throws -> Held
    {
        var strayKeysEnd = Instant.distantFuture
        while true {
            let lease = try await acquire()
            let verdict: HoldSurvey.Verdict
            do { verdict = try await lease.storeMinimumHold(of: request) } catch {
                await lease.release()
                throw error
            }
            guard case .blocked(let holding, let end) = verdict else { return lease }
            await lease.release()
            strayKeysEnd = min(strayKeysEnd, driver.clock.now() + request.ttl + Self.expirySlack)
            let deadline = end <= strayKeysEnd ? max(end, request.deadline) : request.deadline
            guard try await waitUntilFree(request.key, on: holding, until: deadline) else {
                let votes = nodes.indices.map { holding.contains($0) ? Vote.heldByAnother : .granted }
                throw RedlockError(
                    .heldByAnother, "a minority of the nodes has an earlier holder's minimum hold, which has not ended",
                    resource: lease.resource, votes: lease.driver.votes(votes))
            }
        }
    }

    /// Returns false if one of these nodes still reports a holder of the key after the deadline. A shutdown ends the
    /// wait too, and refuses the next request.
    private func waitUntilFree(_ key: [UInt8], on nodes: NodeSet, until deadline: Instant) async throws -> Bool {
        let driver = driver(for: key)
        while !driver.isShuttingDown.withLock({ $0 }) {
            let isLast = deadline <= driver.clock.now()
            let answers = await driver.interruptibleRead(.read([key]))
            try WaitScope.check()
            let isHeld = nodes.contains { node in
                guard case .key(let report) = answers?[node].all.first else { return false }
                return report.value?.owner != nil
            }
            guard isHeld, !isLast else { return !isHeld }
            await Sleep(until: min(driver.clock.now() + Self.holdPolling, deadline + HoldSurvey.interval)).wait(
                on: driver)
        }
        return true
    }
}
