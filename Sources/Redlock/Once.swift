package import RedlockCore

extension Redlock {
    /// Runs `body` once for a run, in one of the processes that call this.
    ///
    /// When `body` has returned, the nodes remember for a time that the run is done, and every other call for the run
    /// returns nil. If too few nodes answer at that moment, the function keeps trying for one TTL, even if it is cancelled.
    ///
    /// The run is not done if `body` throws, if its process dies, or if `body` returns after it was cancelled: by a loss, a
    /// shutdown or the caller. Nor is it done if the lease is not valid when `body` returns, because `body` may have stopped for
    /// that reason. Then the next process that asks runs it; one that waits does so within the TTL.
    ///
    /// ```swift
    /// // Twenty machines start this at three o'clock.
    /// let run = try Schedule.cron("0 3 * * *").dueRun()
    /// try await redlock.once("nightly", run: run, waitingUpTo: .seconds(3_600)) { lease in
    ///     try await report()
    /// }
    /// ```
    ///
    /// The lock's key is the name of the resource, an `@`, and the run. Different runs can run at the same time. They share
    /// one fencing counter.
    ///
    /// The run is done once as long as more than half of the nodes remember it. Nodes that are restarted without their
    /// data forget it.
    ///
    /// - Parameters:
    ///   - resource: The name of the job.
    ///   - kind: `.exclusive` or `.fenced`.
    ///   - run: Which run of the job it is.
    ///   - ttl: How long the lock outlives a process that dies: 10 ms to 24 hours. Default 30 s.
    ///   - wait: How long to wait while another process runs the run, to take over if it fails; zero or more. Default zero.
    ///   - memory: For how long the nodes remember that the run is done: 1 s to 366 days. Default: one day. It must be
    ///     longer than the time between the first and the last process that ask for the run. The run of a schedule is
    ///     remembered at least until the next one is due.
    ///   - isolation: The actor that `body` runs on. Default: the caller's.
    ///   - body: The work. It must heed cancellation, as in ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)``.
    /// - Returns: The value that `body` returned; nil if the run was done already.
    /// - Throws: The same as ``withLock(_:_:ttl:waitingUpTo:reentrant:isolation:_:)``, and ``RedlockError`` with the code `notRemembered`
    ///   if `body` returned but no quorum took the completion record. If a quorum took it, the run is done, and no loss is
    ///   thrown. `CancellationError` if `body` returned after the caller was cancelled.
    @discardableResult
    public func once<Held, Value>(
        _ resource: some ResourceConvertible, _ kind: LockKind<Held>, run: ScheduledRun,
        ttl: Duration = Redlock.defaultTTL,
        waitingUpTo wait: Duration = .zero, rememberedFor memory: Duration = .seconds(86_400),
        isolation: isolated (any Actor)? = #isolation, _ body: (Held) async throws -> Value
    ) async throws -> Value? {
        var wait = self.wait(upTo: wait)
        return try await once(
            resource.lockResource, kind, run: run, ttl: ttl, &wait, rememberedFor: memory, isolation: isolation, body)
    }

    func once<Held, Value>(
        _ resource: Resource, _ kind: LockKind<Held>, run: ScheduledRun, ttl: Duration, _ wait: inout Wait,
        rememberedFor memory: Duration,
        isolation: isolated (any Actor)?, _ body: (Held) async throws -> Value
    ) async throws -> Value? {
        guard kind.isExclusive else {
            throw RedlockError(
                .invalidArgument, "a job that runs once has one holder: use .exclusive or .fenced", resource: resource)
        }
        guard (.seconds(1)...LockKind<Held>.longest).contains(memory) else {
            throw RedlockError(
                .invalidArgument, "the run is to be remembered for \(memory); it must be from 1 second to 366 days",
                resource: resource)
        }
        guard !run.name.isEmpty else {
            throw RedlockError(.invalidArgument, "the name of the run is empty", resource: resource)
        }
        let name = run.lock(of: resource)
        do {
            return try await hold(
                name, .once(rememberedFor: run.memory(atLeast: memory)), ttl: ttl, &wait, isolation: isolation, body)
        } catch let error as RedlockError where error.code == .alreadyDone && error.resource == name {
            return nil
        }
    }
}

extension ScheduledRun {
    /// What is locked for this run of a job.
    package func lock(of resource: Resource) -> Resource {
        // Refused when it is to be locked.
        guard !resource.bytes.isEmpty, !resource.isSeveral else { return resource }
        return Resource(bytes: resource.bytes + [Command.runSeparator] + [UInt8](name.utf8))
    }
}

extension Lease {
    /// Stores the name of this scheduled run under the key `JOB@`, so that `redlock status JOB` finds it without a search.
    func noteAsLatestRun(for time: Duration) {
        guard let end = resource.bytes.firstIndex(of: Command.runSeparator) else { return }
        let note = Command.Operation.note(
            String(decoding: resource.bytes[(end + 1)...], as: UTF8.self),
            milliseconds: Nanoseconds(time).millisecondsRoundedUp)
        let command = Command(
            note, key: redlock.configuration.keyPrefixBytes + resource.bytes[...end], ownerID: .anonymous)
        driver.post(.adminRequest(.send([command]), Answering()))
    }

    /// Notes that the work begins, so that a minimum hold applies.
    package func beginWork(_ kind: LockKind<some Lease>) {
        guard kind.hasMinimumHold else { return }
        state.withLock { $0.hasMinimumHold = true }
        driver.post(.beginWork(lock))
    }

    /// Releases the lock after its work.
    ///
    /// - Throws: Unless a quorum took the completion record: the loss of the lease, or else `notRemembered` if the work is done.
    package func finish(_ end: WorkEnd, _ kind: LockKind<some Lease>) async throws(RedlockError) {
        let memory = kind.memory
        let lapse = await lossOrLapse()
        await release(by: memory.map { .finish(lock, end, Nanoseconds($0)) } ?? .release(lock))
        if memory != nil, state.withLock({ $0.remembered?.isQuorum }) == true { return }
        if let loss = lapse ?? loss { throw loss }
        guard memory != nil, end == .succeeded else { return }
        throw RedlockError(
            .notRemembered,
            "the work is done, but only \(tooFewRemembering ?? 0) of \(redlock.nodes.count) nodes are known to remember it: "
                + "another process may do it again",
            resource: resource)
    }

    /// How many nodes keep what the release left, if they are no quorum; otherwise nil.
    package var tooFewRemembering: Int? {
        state.withLock { $0.remembered }.flatMap { $0.isQuorum ? nil : Int($0.count) }
    }
}
