package import RedlockCore
package import RedlockJobs
internal import RedlockPlatform
internal import RedlockText

// The steps that start an attempt at a job's run. Both the library's jobs and the `redlock` command use this code.

/// The cases are on the heap, so that the frames of the async functions that pass them on stay small.
package indirect enum RunStart<Held: Lease>: Sendable {
    /// An attempt has started. The caller must do the work, and then call ``JobHolder/finish(_:)``.
    case begun(RunAttempt, JobHolder<Held>)
    /// No attempt was started, for the given reason. The caller does not hold the lock.
    case declined(RunRequest.Reason)
}

extension Redlock {
    /// Starts an attempt at the job's run, if one is due.
    ///
    /// If the run has already succeeded, the function returns without waiting for the job's lock. Otherwise it acquires
    /// the lock. If the previous attempt failed, it also waits for the retry delay.
    ///
    /// - Parameter wait: The limit of each wait for the lock.
    package func beginRun<Held>(_ request: inout JobRequest, waitingUpTo wait: Duration)
        async throws
        -> RunStart<Held>
    {
        while true {
            if let success = await success(of: request) { return .declined(.done(success)) }
            do {
                let start: RunStart<Held> = try await decideUnderLock(&request, waitingUpTo: wait)
                guard case .declined(.backingOff(let milliseconds)) = start else { return start }
                var event = Event(kind: .runDelayed)
                event.resource = request.resource
                event.run = request.run.name
                event.retryIn = .milliseconds(milliseconds)
                event.reason = "the previous attempt failed"
                driver.observe(event)
                await Sleep(until: driver.clock.now() + .milliseconds(milliseconds)).wait(on: driver)
            } catch let error as RedlockError {
                // Check again before failing: another process may have completed the run while this process was
                // waiting.
                guard let success = await success(of: request) else { throw error }
                return .declined(.done(success))
            }
        }
    }

    private func decideUnderLock<Held>(_ request: inout JobRequest, waitingUpTo wait: Duration) async throws
        -> RunStart<Held>
    {
        let limit = request.rules.lockWait(upTo: Nanoseconds(wait), at: driver.clock.wallMilliseconds)
        let wanted = request
        return try await acquireAndUse(
            wanted.resource, LockKind<Held>.job, ttl: wanted.ttl, waitingUpTo: Duration(limit), renewal: .scoped
        ) { lease -> RunStart<Held>? in
            let now = driver.clock.wallMilliseconds
            request.moveOnIfSuperseded(at: now)
            let holder = JobHolder(lease, for: request, at: now)
            let start: RunStart<Held>?
            do { start = try await holder.begin() } catch {
                await lease.release()
                throw error
            }
            guard let start else { return nil }
            if case .declined = start { await lease.release() }
            if case .declined(.otherTimeZone(let run)) = start {
                throw RedlockError(otherTimeZoneOf: run, of: request.resource)
            }
            if case .declined(.wrongClock(let error)) = start {
                request.hasWrongClock = true
                throw RedlockError(error, of: request.resource)
            }
            let hasGivenUp = if case .declined(.tooLate) = start { true } else { request.run != wanted.run }
            if hasGivenUp, wanted.isResponsible, await success(of: wanted) == nil {
                holder.reportGivingUp(wanted.rules.run)
            }
            return start
        }
    }

    /// Returns the run's successful attempt, if the nodes that reply have a record of it; always nil for a rerun. Also
    /// writes the record back to nodes that have lost it.
    private func success(of request: JobRequest) async -> RunAttempt? {
        guard !request.rules.isRerun else { return nil }
        let key = RecordKey.run(request.run.name, of: request.key)
        var read = ClockError.request(reading: [key], for: request.rules.run)
        read.endsAtQuorum = true
        let answers = await ask(read, inPartitionOf: request.key)
        // A wrong clock asks for the wrong run. The holder of the lock reports that.
        guard ClockError(from: answers, quorum: majority, at: driver.clock.wallMilliseconds) == nil else { return nil }
        let reading = RecordReading(of: [key], from: answers)
        if !reading.writeBacks.isEmpty {
            driver(for: request.key).post(.adminRequest(.send(reading.writeBacks), ReplyPromise()))
        }
        return reading.records[0].latest.flatMap { $0.outcome == .succeeded ? $0 : nil }
    }

    /// Reads the job record under `key`, in the partition of the job's lock. `lock` is that lock's key.
    package func readRecord(under key: [UInt8], of lock: [UInt8]) async -> RecordReading {
        RecordReading(of: [key], from: await ask(RecordReading.request(for: [key]), inPartitionOf: lock))
    }

    package var majority: Quorum { Quorum(nodes: nodes.count, lists: lists) }
}

extension RedlockError {
    fileprivate init(otherTimeZoneOf run: Run, of resource: Resource) {
        let message =
            "the job's last run, \(run.name.excerpt()), was scheduled in another time zone than this machine's, so the "
            + "job could run twice. Give the schedule one zone on all machines, with `--time-zone` or `timeZone:`"
        self.init(.invalidArgument, message, resource: resource)
    }

    /// The code is `unavailable`, so that a scheduler tries again, and goes on once the clock has been set.
    fileprivate init(_ error: ClockError, of resource: Resource) {
        let minutes = (abs(error.lead) + 30_000) / 60_000
        let message =
            "this machine's clock is \(minutes / 60) h \(minutes % 60) min \(error.lead > 0 ? "ahead of" : "behind") "
            + "the nodes' clocks, so it runs no scheduled job; correct the clock that is wrong"
        self.init(.unavailable, message, resource: resource)
    }

    /// Creates the error for a run that has no attempts left.
    ///
    /// - Parameters:
    ///   - last: The last attempt, which has failed.
    ///   - rerunOption: The option that requests another attempt, as the message should show it.
    package init(attemptsExhaustedBy last: RunAttempt, of resource: Resource, rerunOption: String) {
        let reason = if case .failed(let reason, _) = last.outcome { reason } else { "" }
        let message =
            "run '\(last.run.name.printable)' failed on attempt \(last.number) and has no attempts left: \(reason.excerpt()). "
            + "To try again, pass \(rerunOption)"
        self.init(.attemptsExhausted, message, resource: resource)
    }
}
