package import RedlockCore

/// The state machine for the holder of a job's lock, from acquiring the lock to releasing it.
///
/// A lock keeps runs from overlapping, but does not stop a late process from repeating a run. The rule: *a job locks
/// its own name. The holder reads the job's record, decides whether a run is due, and stores the outcome before
/// releasing the lock.* The holder also stores the start of an attempt, so that the next holder can count an attempt
/// whose process has died.
///
/// Record versions keep a delayed write from overwriting the next holder's record. A holder reads version n from a
/// quorum while its lease is valid, and writes the start as n + 2. It writes the outcome as n + 3, but only after a
/// quorum has stored the start.
///
/// If the start (n + 2) is delayed, the next holder reads at least n, and writes at least n + 2. If the outcome (n + 3)
/// is delayed, the next holder reads at least n + 2, and writes at least n + 4. A node accepts only a higher version,
/// so neither delayed write can overwrite the next holder's record.
///
/// The holder reads from every node that is not down, and not only from the fastest quorum. If a node has lost its
/// data, a slower one may have the only copy. The read also connects a new process to all those nodes, so its writes
/// reach them, however short the job is.
///
/// This type does no I/O. The client carries out each ``Action``, and stops if the lease ends before the work begins.
package struct JobMachine: Sendable {
    package enum Action: Sendable {
        /// Send the ``nodeRequest``, and pass the answers to ``JobMachine/receive(_:)``.
        case askNodes
        /// The ``nodeRequest`` did not succeed on a quorum. Send it again after a backoff, or give up.
        case retry([Vote])
        /// Do the work, and call ``JobMachine/finish(_:at:)``.
        case work(RunAttempt)
        /// Release the lock without running the job.
        case decline(RunRequest.Reason)
        /// The outcome is stored. Release the lock.
        case release
    }

    private enum State {
        case reading
        case writingBack(RecordReading)
        case writing([Command], then: Action)
    }

    package let request: RunRequest
    private let holder: RunAttempt.Holder
    private let grantedAt: Int64
    private let quorum: Quorum
    private let jobKey: [UInt8]
    private let runKey: [UInt8]
    private var state = State.reading
    private var hasFailedOnce = false
    private var record = JobRecord()

    /// An earlier holder's attempt that has no recorded outcome. The current holder reports this attempt to observers.
    package private(set) var abandoned: RunAttempt?
    /// The due times of the runs that were missed and will never be performed. The current holder reports these runs to
    /// observers.
    package private(set) var skipped: Range<Int64>?

    /// Creates the state machine for a holder that has just acquired the lock. The first action is ``Action/askNodes``.
    ///
    /// - Parameter now: The wall clock in milliseconds since 1970, as in all methods of this type.
    package init(_ request: RunRequest, lock: [UInt8], holder: RunAttempt.Holder, quorum: Quorum, at now: Int64) {
        self.request = request
        self.holder = holder
        self.quorum = quorum
        grantedAt = now
        jobKey = RecordKey.job(lock)
        runKey = RecordKey.run(request.run.name, of: lock)
    }

    /// Whether the ``nodeRequest`` changes nothing, so that the holder may abandon it.
    package var isReading: Bool { if case .reading = state { true } else { false } }

    package var nodeRequest: AdminRequest {
        var request: AdminRequest =
            switch state {
            case .reading: ClockError.request(reading: [jobKey, runKey], for: self.request.run)
            case .writingBack(let reading): .send(reading.writeBacks)
            case .writing(let commands, _): .send(commands)
            }
        // After a failure, wait for all nodes instead of only the fastest quorum, which may fail again.
        request.endsAtQuorum = !isReading && !hasFailedOnce
        request.limitsWaitForMinority = true
        // When retrying, keep waiting for a quorum beyond the usual timeout. Otherwise every retry would time out on a
        // slow server.
        request.waitsForLateReplies = hasFailedOnce
        return request
    }

    package mutating func receive(_ answers: [AdminRequest.Answers]) -> Action {
        switch state {
        case .reading:
            let reading = RecordReading(of: [jobKey, runKey], from: answers)
            if let retry = retry(unlessQuorum: reading.votes) { return retry }
            if let error = ClockError(from: answers, quorum: quorum, at: grantedAt) {
                return .decline(.wrongClock(error))
            }
            state = .writingBack(reading)
            return reading.writeBacks.isEmpty ? decide(from: reading) : .askNodes
        case .writingBack(let reading):
            return retry(unlessQuorum: answers.map(\.vote)) ?? decide(from: reading)
        case .writing(_, let next):
            return retry(unlessQuorum: answers.map(\.vote)) ?? next
        }
    }

    /// Records the outcome of the work, and returns the completed attempt. The next action is ``Action/askNodes``.
    @discardableResult
    package mutating func finish(_ outcome: RunAttempt.Outcome, at now: Int64) -> RunAttempt {
        guard case .writing(_, then: .work(var attempt)) = state else { preconditionFailure("no attempt has begun") }
        attempt.outcome = outcome
        attempt.endedAt = now
        record.version += 1
        store(attempt, then: .release)
        return attempt
    }

    private mutating func retry(unlessQuorum votes: [Vote]) -> Action? {
        guard !quorum.isMet(by: votes.granting) else { return nil }
        hasFailedOnce = true
        return .retry(votes)
    }

    private mutating func decide(from reading: RecordReading) -> Action {
        let ofJob = reading.records[0]
        let ofRun = reading.records[1]
        let found = ofRun.version > ofJob.version ? ofRun : ofJob
        record = found
        if let latest = found.latest, latest.outcome == nil {
            abandoned = latest.afterLease
            record.add(latest.afterLease)
        }
        // Find the previous attempt at this run. The run's own record may have expired during a long attempt, so fall
        // back to the unfinished attempt in the job's record.
        let previous = [ofRun.latest?.afterLease, abandoned].compactMap { $0 }.first { $0.run.name == request.run.name }
        switch request.decide(after: previous, in: record, at: grantedAt) {
        case .begin(let number):
            if let times = request.run.times { skipped = record.skipRuns(before: times.last) }
            record.version += 2
            let attempt = RunAttempt(
                run: request.run, number: number, holder: holder, startedAt: grantedAt,
                isLastAllowed: number >= request.attempts)
            store(attempt, then: .work(attempt))
        case .decline(let reason):
            if let times = request.run.times { moveSchedule(past: times, because: reason) }
            guard record != found else { return .decline(reason) }
            record.version += 2
            state = .writing([.write(record, under: jobKey, for: nil)], then: .decline(reason))
        }
        return .askNodes
    }

    private mutating func moveSchedule(past times: DueTimes, because reason: RunRequest.Reason) {
        switch reason {
        case .notPending: record.pendingFrom = times.next
        case .tooLate:
            record.pendingFrom = record.pendingFrom ?? times.last
            skipped = record.skipRuns(before: times.next)
        case .done, .backingOff, .gaveUp, .otherTimeZone, .wrongClock: break
        }
    }

    private mutating func store(_ attempt: RunAttempt, then next: Action) {
        let pendingFrom = record.pendingFrom
        record.add(attempt)
        guard !request.isRerun || attempt.outcome == .succeeded else {
            // A forced rerun must not overwrite an earlier success under `runKey` unless it succeeds too. So write only
            // to `jobKey`, which makes the job's status show the attempt.
            record.pendingFrom = pendingFrom
            state = .writing([.write(record, under: jobKey, for: nil)], then: next)
            return
        }
        let writes: [Command] = [
            .write(record, under: runKey, for: request.lifetime), .write(record, under: jobKey, for: nil),
        ]
        state = .writing(writes, then: next)
    }
}
