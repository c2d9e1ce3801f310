package import RedlockCore

/// What the holder of a job's lock does, from its grant to its release.
///
/// A lock keeps runs apart, but does not stop a late process from repeating one. The rule: *a job's lock is its name. Its holder reads the
/// job's record, decides whether a run is due, and stores the outcome before it releases.* It also stores the beginning of an attempt,
/// so that the next holder can count one whose process has died.
///
/// A holder's first write has version n + 2, once it has seen version n on a quorum while its lease was valid. Its outcome has n + 3,
/// once a quorum has n + 2. So of its writes that arrive after its lease, none is higher than the next holder's first one.
///
/// The machine has no effects. The client carries out each ``Action``, and stops if the lease ends before the work begins.
package struct JobMachine: Sendable {
    package enum Action: Sendable {
        /// Send the ``nodeRequest``, and pass the answers to ``JobMachine/receive(_:)``.
        case askNodes
        /// No quorum has carried out the ``nodeRequest``. Send it again after a pause, or give up.
        case retry([Vote])
        /// Do the work, and call ``JobMachine/finish(_:at:)``.
        case work(RunAttempt)
        /// Release the lock without any work.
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

    /// An attempt of an earlier holder that was found without an outcome. This holder reports it.
    package private(set) var abandoned: RunAttempt?
    /// The due times of the runs that nobody will do. This holder reports them.
    package private(set) var skipped: Range<Int64>?

    /// The first action is ``Action/askNodes``.
    ///
    /// - Parameter now: The wall clock in milliseconds since 1970, here and below.
    package init(_ request: RunRequest, lock: [UInt8], holder: RunAttempt.Holder, quorum: Quorum, at now: Int64) {
        self.request = request
        self.holder = holder
        self.quorum = quorum
        grantedAt = now
        jobKey = RecordKey.job(lock)
        runKey = RecordKey.run(request.run.name, of: lock)
    }

    package var nodeRequest: AdminRequest {
        var request: AdminRequest =
            switch state {
            case .reading: RecordReading.request(for: [jobKey, runKey])
            case .writingBack(let reading): .send(reading.writeBacks)
            case .writing(let commands, _): .send(commands)
            }
        // The fastest quorum may have a node whose record cannot be read.
        request.endsAtQuorum = !hasFailedOnce
        // On a slow server, each retry would time out as the first try has.
        request.waitsForLateReplies = hasFailedOnce
        return request
    }

    package mutating func receive(_ answers: [AdminRequest.Answers]) -> Action {
        switch state {
        case .reading:
            let reading = RecordReading(of: [jobKey, runKey], from: answers)
            if let retry = retry(unlessQuorum: reading.votes) { return retry }
            state = .writingBack(reading)
            return reading.writeBacks.isEmpty ? decide(from: reading) : .askNodes
        case .writingBack(let reading):
            return retry(unlessQuorum: answers.map(\.vote)) ?? decide(from: reading)
        case .writing(_, let next):
            return retry(unlessQuorum: answers.map(\.vote)) ?? next
        }
    }

    /// Takes the outcome of the work, and returns the attempt with it. The next action is ``Action/askNodes``.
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
        // A long attempt may have outlived the key of its run.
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
        case .done, .backingOff, .gaveUp: break
        }
    }

    private mutating func store(_ attempt: RunAttempt, then next: Action) {
        let pendingFrom = record.pendingFrom
        record.add(attempt)
        guard !request.isRerun || attempt.outcome == .succeeded else {
            // The status shows the attempt, but a run that was done stays done.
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
