internal import RedlockCore
internal import RedlockPlatform

extension Redlock {
    private static let holdPolling = Nanoseconds.seconds(1)

    /// Acquires a lock that has a minimum hold, unless a node that answers has an earlier hold; see ``HoldSurvey``.
    ///
    /// The request waits for a hold that ends soon even beyond its deadline; see ``HoldSurvey/Hold``.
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
            guard case .blocked(let hold) = verdict else { return lease }
            await lease.release()
            strayKeysEnd = min(strayKeysEnd, driver.clock.now() + HoldSurvey.strayKeyWait)
            let deadline = hold.end <= strayKeysEnd ? max(hold.end, request.deadline) : request.deadline
            guard try await waitForEnd(of: hold, under: request.key, until: deadline) else {
                let votes = nodes.indices.map { $0 == hold.node ? Vote.heldByAnother : .notAsked }
                throw RedlockError(
                    .heldByAnother,
                    "\(nodes[hold.node]) still has an earlier minimum hold; "
                        + "`redlock break` with `--owner \(Lease.id(of: hold.ownerID))` would end it",
                    resource: lease.resource, votes: lease.driver.votes(votes))
            }
        }
    }

    /// Waits until the hold has expired, or its node no longer has it. Returns false if the deadline comes first. A
    /// shutdown ends the wait too, and refuses the next request.
    private func waitForEnd(of hold: HoldSurvey.Hold, under key: [UInt8], until deadline: Instant) async throws -> Bool
    {
        let driver = driver(for: key)
        var read = AdminRequest.read([key])
        read.nodes = NodeSet(hold.node)
        while driver.clock.now() < hold.end, !driver.isShuttingDown.withLock({ $0 }) {
            guard driver.clock.now() < deadline else { return false }
            await Sleep(until: min(driver.clock.now() + Self.holdPolling, deadline, hold.end)).wait(on: driver)
            let answers = await driver.interruptibleRead(read)
            try WaitScope.check()
            if case .key(let report) = answers?[hold.node].all.first, !report.isOfLease(hold.ownerID) { break }
        }
        return true
    }
}
