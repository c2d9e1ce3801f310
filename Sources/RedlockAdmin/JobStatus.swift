public import Redlock
internal import RedlockCore
internal import RedlockJobs
internal import RedlockPlatform

/// What has become of a job's runs, as its record says; see `Redlock.jobStatus(of:)`.
public struct JobStatus: Hashable, Sendable {
    /// One try of one process at a run. Anybody who may write to the nodes can put any characters into its texts. ``description``
    /// escapes them.
    public struct Attempt: Hashable, Sendable {
        /// The name of the run.
        public let run: String
        /// One more than the number of earlier failures of the run.
        public let number: Int
        /// Whether the policy of its process allows no further attempt at the run.
        public let isLastAllowed: Bool
        /// How its process names itself (`Redlock.Configuration.holder`); empty if it does not.
        public let holder: String
        /// When it began, by the clock of its process.
        public let startTime: Redlock.Timestamp
        /// How long it took; nil while it runs, and if its process has died.
        public let duration: Duration?
        /// Why it failed; nil if it did not.
        public let failure: String?
        /// The exit code with which a command failed; otherwise nil.
        public let exitCode: Int32?
    }

    /// The attempt that began last; nil if all runs were skipped.
    package let latest: Attempt?
    /// The attempt that runs now; nil if there is none.
    public let running: Attempt?
    /// The latest attempt, if it was cancelled or shut down and no other has begun since.
    public let interrupted: Attempt?
    /// The last attempt that succeeded; nil if none has.
    public let lastSuccess: Attempt?
    /// The last attempt that failed, also if its process has died; nil if none has.
    public let lastFailure: Attempt?
    /// The name of the run that was skipped last, or of the first of several in a row; nil if none was.
    public let lastSkipped: String?
}

extension Redlock {
    /// Reads the record of a job from all nodes. It changes nothing, and takes up to three round trips.
    ///
    /// - Returns: Nil if no run of a job with this name has ever begun or been skipped, or the nodes have lost its record. A plain lock leaves none.
    /// - Throws: `RedlockError` with the code `unavailable` if too few nodes answer, or `invalidArgument` if the name is empty, too long or reserved, or if several are given.
    public func jobStatus(of resource: some ResourceConvertible) async throws(RedlockError) -> JobStatus? {
        let resource = resource.lockResource
        var record = try await jobRecord(of: resource)
        guard record.latest != nil || record.lastSkipped != nil else { return nil }
        if let latest = record.latest, latest.outcome == nil, try await !mayHold(resource, lease: latest.holder.lease) {
            // The attempt may have ended in order since the first read.
            record = try await jobRecord(of: resource)
            if record.latest == latest { record.add(latest.afterLease) }
        }
        return JobStatus(record)
    }

    private func mayHold(_ resource: Resource, lease: String) async throws(RedlockError) -> Bool {
        let lock = try await status(of: resource)
        return lock.state == .unclear || lock.holders.contains { $0.id.hasPrefix(lease) }
    }

    func jobRecord(of resource: Resource) async throws(RedlockError) -> JobRecord {
        let lock = try configuration.key(of: resource)
        let reading = await readRecord(under: RecordKey.job(lock), of: lock)
        guard majority.isMet(by: reading.votes.granting) else {
            throw RedlockError(
                .unavailable, "too few nodes could read the job's record", resource: resource,
                votes: votes(reading.votes))
        }
        return reading.records[0]
    }
}

extension JobStatus {
    fileprivate init(_ record: JobRecord) {
        latest = record.latest.map(Attempt.init)
        running = record.latest?.outcome == nil ? latest : nil
        interrupted = record.latest?.outcome == .interrupted ? latest : nil
        lastSuccess = record.lastSuccess.map(Attempt.init)
        lastFailure = record.lastFailure.map(Attempt.init)
        lastSkipped = record.lastSkipped.map(ScheduledRun.name(at:))
    }
}

extension JobStatus.Attempt: CustomStringConvertible {
    fileprivate init(_ attempt: RunAttempt) {
        run = attempt.run.name
        number = attempt.number
        isLastAllowed = attempt.isLastAllowed
        holder = attempt.holder.name
        startTime = Redlock.Timestamp(millisecondsSince1970: attempt.startedAt)
        duration = attempt.endedAt.map { .milliseconds(max($0 - attempt.startedAt, 0)) }
        if case .failed(let reason, let code) = attempt.outcome {
            failure = reason
            exitCode = code
        } else {
            failure = nil
            exitCode = nil
        }
    }

    /// One line: `run v42, attempt 1, started 2026-12-01T03:00:02Z by web-3 pid=4711, took 7.2 s: exit code 3`.
    public var description: String {
        var text = "run \(run.excerpt()), attempt \(number), started \(startTime)"
        if !holder.isEmpty { text += " by \(holder.excerpt())" }
        if let duration { text += ", took \(LockStatus.seconds(duration))" }
        if let failure { text += ": \(failure.excerpt())" }
        return text
    }
}
