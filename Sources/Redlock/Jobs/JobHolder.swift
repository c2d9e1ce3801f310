internal import RedlockCore
internal import RedlockIO
package import RedlockJobs
internal import RedlockPlatform

/// The holder of a job's lock. It reads and writes the job's record of attempts on the nodes, and reports each attempt
/// as events. A `JobMachine` decides whether an attempt is due, and what to store.
package struct JobHolder<Held: Lease>: Sendable {
    /// The delay before retrying a failed read or write of the job's record.
    private static var retryInterval: Nanoseconds { .milliseconds(200) }

    package let lease: Held
    /// The machine is on the heap because it is large. An async function reserves room for each copy of a holder that
    /// it may make, and a task keeps that memory until it ends.
    private let machine: Locked<JobMachine>
    private var clock: MonotonicClock { lease.driver.clock }

    /// Creates the holder for a job's lock that was just acquired. `now` is in milliseconds since 1970.
    init(_ lease: Held, for request: JobRequest, at now: Int64) {
        let redlock = lease.redlock
        let holder = RunAttempt.Holder(name: redlock.configuration.holder.identity.label, lease: lease.id)
        self.lease = lease
        machine = Locked(
            JobMachine(request.rules, lock: request.key, holder: holder, quorum: redlock.majority, at: now))
    }

    /// Reads the job's record. If the job should run now, records that a new attempt has started.
    ///
    /// - Returns: The attempt, or the reason for not starting one; nil if the lease became invalid first.
    /// - Throws: `CancellationError`, or `unavailable` if no quorum could read and write the record within one TTL.
    func begin() async throws -> RunStart<Held>? {
        let deadline = clock.now() + lease.ttl
        while await lease.isValidAfterCheck() {
            switch try await machine.withLock({ $0.isReading }) ? readNodes() : askNodes() {
            case .work(let attempt):
                reportFindings()
                report(attempt)
                return .begun(attempt, self)
            case .decline(let reason):
                reportFindings()
                return .declined(reason)
            case .retry(let votes):
                guard clock.now() < deadline else {
                    throw error(
                        .unavailable, message: "too few nodes could read and write the job's record", votes: votes)
                }
                try WaitScope.check()
                await backOff(isInterruptible: true)
            case .askNodes, .release: break
            }
        }
        return nil
    }

    /// Stores and reports the outcome of the attempt, and releases the lock.
    ///
    /// - Parameters:
    ///   - outcome: What is stored. The record never expires, so a reason must contain no text of the user's.
    ///   - errorText: The full reason of a failure. It may contain a secret, so only this process's event gets it.
    ///   - onRetry: Called with the nodes' votes before each retry of the write.
    /// - Throws: Only if `outcome` is `.succeeded`: `notRecorded` if no quorum stored the success, or else `lost` if
    ///   the lock was lost.
    package func finish(
        _ outcome: RunAttempt.Outcome, errorText: String? = nil, onRetry: ([NodeVote]) -> Void = { _ in }
    ) async throws(RedlockError) {
        let now = clock.wallMilliseconds
        let attempt = machine.withLock { $0.finish(outcome, at: now) }
        let votes = await store(outcome, onRetry: onRetry)
        var failure: RedlockError?
        if outcome == .succeeded, let votes {
            let message =
                "the run succeeded, but too few nodes have recorded its completion: another process may run it again"
            failure = error(.notRecorded, message: message, votes: votes)
        }
        report(attempt, error: failure, errorText: errorText)
        await lease.release()
        if let failure { throw failure }
        if outcome == .succeeded, let loss = lease.loss, loss.code == .lost { throw loss }
    }

    /// Stores the outcome in the job's record. Returns nil if a quorum has stored it; otherwise returns the votes of
    /// the last try.
    ///
    /// Only the write of `.succeeded` is retried, because a missing outcome already counts as a failed attempt.
    /// Retries continue for one TTL, and after that until the lease is invalid or the caller is asked to stop.
    private func store(_ outcome: RunAttempt.Outcome, onRetry: ([NodeVote]) -> Void) async -> [Vote]? {
        let earliestEnd = clock.now() + lease.ttl
        while case .retry(let votes) = await askNodes() {
            let hasTime = clock.now() < earliestEnd || lease.isValid && !WaitScope.isInterrupted
            // Stop retrying if a shutdown has begun to release the lease. The shutdown closes the connections next, so
            // further retries could not reach the nodes.
            guard outcome == .succeeded, hasTime, !lease.state.releaseBegun else { return votes }
            onRetry(lease.driver.votes(votes))
            await backOff(isInterruptible: false)
        }
        return nil
    }

    private func askNodes() async -> JobMachine.Action {
        let answers = await lease.driver.adminRequest(machine.withLock { $0.nodeRequest })
        return machine.withLock { $0.receive(answers) }
    }

    private func readNodes() async throws -> JobMachine.Action {
        guard let answers = await lease.driver.interruptibleRead(machine.withLock { $0.nodeRequest }) else {
            try WaitScope.check()
            throw CancellationError()
        }
        return machine.withLock { $0.receive(answers) }
    }

    private func backOff(isInterruptible: Bool) async {
        await Sleep(until: clock.now() + Self.retryInterval, isInterruptible: isInterruptible).wait(on: lease.driver)
    }

    private func error(_ code: RedlockError.Code, message: String, votes: [Vote]) -> RedlockError {
        RedlockError(code, message, resource: lease.resource, votes: lease.driver.votes(votes))
    }
}

// MARK: - Events

extension JobHolder {
    private func reportFindings() {
        let (abandoned, skipped) = machine.withLock { ($0.abandoned, $0.skipped) }
        if let abandoned { report(abandoned) }
        guard let skipped else { return }
        reportSkip(
            of: ScheduledRun.name(at: skipped.lowerBound),
            reason:
                "it failed, or could not start before the next run was due (an outage, a quarantine or a slow earlier run); "
                + "the schedule continues with \(ScheduledRun.name(at: skipped.upperBound))"
        )
    }

    /// Reports `runSkipped` for a run that this process has given up on, unless `reportFindings` reports that run.
    func reportGivingUp(_ run: Run) {
        guard let due = run.times?.last, machine.withLock({ $0.skipped })?.contains(due) != true else { return }
        reportSkip(of: run.name, reason: "the run has not succeeded, and it is too late to start an attempt")
    }

    private func reportSkip(of run: String, reason: String) {
        var event = Redlock.Event(kind: .runSkipped)
        event.resource = lease.resource
        event.run = run
        event.reason = reason
        lease.driver.observe(event)
    }

    private func report(_ attempt: RunAttempt, error: RedlockError? = nil, errorText: String? = nil) {
        var event: Redlock.Event
        switch attempt.outcome {
        case nil: event = Redlock.Event(kind: .runStarted)
        case .interrupted: event = Redlock.Event(kind: .runInterrupted)
        case .succeeded:
            event = Redlock.Event(kind: .runSucceeded)
            event.code = error?.code
            event.reason = error?.message
        case .failed(let reason, _):
            event = Redlock.Event(kind: .runFailed)
            event.reason = errorText ?? reason
            if attempt.number >= machine.withLock({ $0.request.attempts }) { event.code = .attemptsExhausted }
        }
        event.resource = lease.resource
        event.run = attempt.run.name
        event.runAttempt = attempt.number
        event.lease = attempt.holder.lease
        lease.driver.observe(event)
    }
}
