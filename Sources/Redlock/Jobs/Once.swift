internal import RedlockCore
internal import RedlockJobs

extension Redlock {
    /// Runs `body` under the job's lock, unless this run has succeeded already, in any process.
    ///
    /// ```swift
    /// try await redlock.once("announcement", run: "new-prices-2027", waitingUpTo: .seconds(600)) { _ in
    ///     try await mailAllCustomers()
    /// }
    /// ```
    ///
    /// Use `withLock` instead for a task that keeps its own record, such as a database migration. The record of `once`
    /// would outlive a rollback.
    ///
    /// The job's name is also the name of its lock, so runs of the job exclude each other and any plain lock with that
    /// name.
    ///
    /// A call makes at most one attempt. If the attempt does not succeed, the next call tries again:
    /// - If `body` throws, exceeds the time limit or loses the lock, the attempt has failed. The next call first waits
    ///   for the policy's retry delay, even if that delay is longer than `wait`.
    /// - If the process dies, the attempt has failed too, but there is no retry delay.
    /// - If `body` is cancelled by its caller or by a shutdown, the attempt is not a failure, and there is no delay.
    ///
    /// - Parameters:
    ///   - resource: The name of the job: at most 512 bytes with the key prefix.
    ///   - run: The name of the run: 1 to 128 bytes. All processes must use the same name.
    ///   - ttl: The time after which the lock expires if its holder dies: 10 ms (on etcd 5 s) to 24 hours. Default:
    ///     ``Configuration/ttl``, 30 s.
    ///   - wait: How long to wait while another process holds the lock, in order to take over if that process fails.
    ///     Allow enough time for that process to finish its work, because the call throws `heldByAnother` after this
    ///     time.
    ///   - retention: How long the nodes keep the run's record after its last attempt: 1 s to 366 days. By default, the
    ///     record is kept forever, in a key of about 1 kB. The job's last success is always kept until the next one.
    ///   - rerun: Whether to make an attempt at once, even if the run is done or has no attempt left. Every call that
    ///     passes true runs `body`. If that fails, a run that was done stays done.
    ///   - policy: The retry policy and time limits.
    ///   - isolation: The caller's actor. Keep the default.
    ///   - body: The work, which must respond to cancellation. If it throws, the nodes store the error's type, and the
    ///     event `runFailed` has its text.
    /// - Returns: The value that `body` returned; nil if the run has already succeeded, or is skipped because its
    ///   deadline has passed.
    /// - Throws: The same errors as ``withLock(_:ttl:waitingUpTo:reentrant:isolation:_:)``; `CancellationError` if
    ///   `body` returned after its caller was cancelled; or ``RedlockError`` with the code `timeLimitExceeded`,
    ///   `attemptsExhausted` or `notRecorded`. The last means that no quorum stored the success. The client retries
    ///   that write for one TTL, and after that until the lease is lost or the caller is cancelled.
    @discardableResult
    public func once<Value>(
        _ resource: some ResourceConvertible, run: String, ttl: Duration? = nil, waitingUpTo wait: Duration,
        rememberedFor retention: Duration? = nil, rerun: Bool = false, policy: JobPolicy = JobPolicy(),
        isolation: isolated (any Actor)? = #isolation, _ body: (JobRun<Lease>) async throws -> Value
    ) async throws -> Value? {
        let request = try JobRequest(
            resource.lockResource, run: ScheduledRun(run), ttl: ttl, retention: retention, isRerun: rerun,
            policy: policy, configuration: configuration)
        return try await once(request, waitingUpTo: wait, isolation: isolation, body)
    }

    /// Performs a named run with a fencing token: pass `.fenced`. Otherwise the same as
    /// ``once(_:run:ttl:waitingUpTo:rememberedFor:rerun:policy:isolation:_:)``.
    @discardableResult
    public func once<Value>(
        _ resource: some ResourceConvertible, _ kind: LockKind<FencedLease>, run: String, ttl: Duration? = nil,
        waitingUpTo wait: Duration,
        rememberedFor retention: Duration? = nil, rerun: Bool = false, policy: JobPolicy = JobPolicy(),
        isolation: isolated (any Actor)? = #isolation, _ body: (JobRun<FencedLease>) async throws -> Value
    ) async throws -> Value? {
        let request = try JobRequest(
            resource.lockResource, run: ScheduledRun(run), ttl: ttl, retention: retention, isRerun: rerun,
            policy: policy, configuration: configuration)
        return try await once(request, waitingUpTo: wait, isolation: isolation, body)
    }

    /// Performs a run of a schedule, for a job that something else starts. The nodes keep its record until the next
    /// run is due. Otherwise the same as
    /// ``once(_:run:ttl:waitingUpTo:rememberedFor:rerun:policy:isolation:_:)``.
    @discardableResult
    public func once<Value>(
        _ resource: some ResourceConvertible, run: ScheduledRun, ttl: Duration? = nil, waitingUpTo wait: Duration,
        rerun: Bool = false, policy: JobPolicy = JobPolicy(),
        isolation: isolated (any Actor)? = #isolation, _ body: (JobRun<Lease>) async throws -> Value
    ) async throws -> Value? {
        let request = try JobRequest(
            resource.lockResource, run: run, ttl: ttl, isRerun: rerun, policy: policy, configuration: configuration)
        return try await once(request, waitingUpTo: wait, isolation: isolation, body)
    }

    /// Performs a run of a schedule with a fencing token: pass `.fenced`. Otherwise the same as
    /// ``once(_:run:ttl:waitingUpTo:rememberedFor:rerun:policy:isolation:_:)``.
    @discardableResult
    public func once<Value>(
        _ resource: some ResourceConvertible, _ kind: LockKind<FencedLease>, run: ScheduledRun, ttl: Duration? = nil,
        waitingUpTo wait: Duration,
        rerun: Bool = false, policy: JobPolicy = JobPolicy(),
        isolation: isolated (any Actor)? = #isolation, _ body: (JobRun<FencedLease>) async throws -> Value
    ) async throws -> Value? {
        let request = try JobRequest(
            resource.lockResource, run: run, ttl: ttl, isRerun: rerun, policy: policy, configuration: configuration)
        return try await once(request, waitingUpTo: wait, isolation: isolation, body)
    }

    private func once<Held, Value>(
        _ request: JobRequest, waitingUpTo wait: Duration, isolation: isolated (any Actor)?,
        _ body: (JobRun<Held>) async throws -> Value
    ) async throws -> Value? {
        var request = request
        switch try await beginRun(&request, waitingUpTo: wait) as RunStart<Held> {
        case .begun(let attempt, let holder):
            return try await work(on: attempt, as: holder, timeLimit: request.timeLimit, isolation: isolation, body)
                .result.get()
        case .declined(.gaveUp(let last)):
            throw RedlockError(attemptsExhaustedBy: last, of: request.resource, rerunOption: "`rerun: true`")
        case .declined: return nil
        }
    }

    /// Runs the body for an attempt that `beginRun` has started, stores the outcome, and releases the lock.
    func work<Held, Value>(
        on attempt: RunAttempt, as holder: JobHolder<Held>, timeLimit: Duration?, isolation: isolated (any Actor)?,
        _ body: (JobRun<Held>) async throws -> Value
    ) async -> (outcome: RunAttempt.Outcome, result: Result<Value?, any Error>) {
        let lease = holder.lease
        let run = JobRun(
            name: attempt.run.name, dueTime: ScheduledRun(attempt.run).dueTime, attempt: attempt.number, lease: lease)
        let timer = timeLimit.map(lease.stop(after:))
        var value: Value?
        let ended = await execute(under: lease, isolation: isolation) {
            value = try await body(run)
            // If the task is cancelled or the lease is invalid, the body may have returned early, with its work
            // unfinished. Throw in both cases, so that the attempt is not recorded as a success.
            try Task.checkCancellation()
            guard lease.isValid else { throw lease.endedEarly }
        }
        if let timer { lease.driver.post(.cancelSleep(timer)) }
        let bodyResult = value == nil ? ended : .success(())
        var result: Result<Value?, any Error> = ended?.map { value } ?? .failure(lease.endedEarly)
        var outcome = RunAttempt.Outcome.succeeded
        var errorText: String?
        if case .failure(let error) = result {
            let loss = await lease.lossOrLapse()
            let wasStopped = loss.map { $0.code == .shutDown } ?? Task.isCancelled
            outcome = wasStopped ? .interrupted : .failed(reason: loss?.message ?? "threw \(error.storedName)")
            errorText = loss?.message ?? "\(error)"
            result = .failure((loss ?? error as? RedlockError)?.replacing(bodyResult) ?? error)
        }
        do { try await holder.finish(outcome, errorText: errorText) } catch {
            result = .failure(error.replacing(bodyResult))
        }
        return (outcome, result)
    }
}

extension Error {
    /// The qualified name of the error's type, and the code of a ``RedlockError``. Neither can contain a secret.
    fileprivate var storedName: String {
        if let error = self as? RedlockError { return "RedlockError (\(error.code))" }
        // Leave out the module, and the "(unknown context at …)" of a private type.
        let parts = String(reflecting: type(of: self)).split(separator: ".").dropFirst()
        return parts.filter { !$0.hasPrefix("(") }.joined(separator: ".")
    }
}

extension Redlock.Lease {
    fileprivate var endedEarly: RedlockError {
        RedlockError(.lost, "the lease ended before the work finished", resource: resource)
    }

    /// Starts a timer that cancels the job's work after `limit`. Renewal of the lease continues.
    fileprivate func stop(after limit: Duration) -> Sleep {
        let reason = RedlockError(.timeLimitExceeded, "time limit of \(limit) exceeded", resource: resource)
        let timer = Sleep(until: driver.clock.now() + Nanoseconds(limit)) { [state] in state.stepDown(reason) }
        driver.post(.sleep(timer))
        return timer
    }
}
