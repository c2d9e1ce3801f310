public import Redlock
internal import RedlockCore
internal import RedlockJobs
internal import RedlockText

/// The state of a job's runs, read from the job record; see `Redlock.jobStatus(of:)`.
public struct JobStatus: Hashable, Sendable {
    /// One attempt at a run. The strings are untrusted: anyone with write access to the nodes can set them.
    /// ``description`` escapes them.
    public struct Attempt: Hashable, Sendable {
        /// The name of the run.
        public let run: String
        /// The attempt number: 1 plus the number of earlier failures of the same run.
        public let number: Int
        /// Whether this attempt's retry policy allows no further attempt at the run.
        public let isLastAllowed: Bool
        /// The name of the process that made the attempt (`Redlock.Configuration.holder`); empty if the process has no
        /// name.
        public let holder: String
        /// The start time of the attempt, by the clock of the process that made the attempt.
        public let startTime: Redlock.Timestamp
        /// The duration of the attempt; nil if the attempt is still running or its process died.
        public let duration: Duration?
        /// The reason why the attempt failed, such as an exit code or the type of an error; nil if the attempt has not
        /// failed. An error's text is not stored, because it may contain a secret.
        public let failure: String?
        /// The exit code of a failed `redlock run` attempt (76 if the lock was lost); otherwise nil.
        public let exitCode: Int32?
    }

    /// The attempt that began last; nil if all runs were skipped.
    package let latest: Attempt?
    /// The attempt in progress; nil if there is none.
    public let running: Attempt?
    /// The latest attempt, if it was cancelled or stopped by a shutdown; otherwise nil.
    public let interrupted: Attempt?
    /// The last attempt that succeeded; nil if none has.
    public let lastSuccess: Attempt?
    /// The last attempt that failed or whose process died; nil if there is none.
    public let lastFailure: Attempt?
    /// The name of the last skipped run, if any. If several runs were skipped at once, this names the first.
    public let lastSkipped: String?
}

extension Redlock {
    /// Reads the record of a job from all nodes. The call is read-only and takes up to three round trips.
    ///
    /// - Returns: Nil if the nodes have no record of a started or skipped run. Plain locks have no record.
    /// - Throws: `RedlockError` with the code `unavailable` if too few nodes answer, or `invalidArgument` if the name
    ///   is empty, too long or reserved, or if several names are given.
    public func jobStatus(of resource: some ResourceConvertible) async throws(RedlockError) -> JobStatus? {
        JobStatus(try await currentRecord(of: resource.lockResource))
    }

    /// Reads the record of a job, in which an attempt whose lease is gone has failed.
    func currentRecord(of resource: Resource) async throws(RedlockError) -> JobRecord {
        var record = try await jobRecord(of: resource)
        if let latest = record.latest, latest.outcome == nil, try await !mayHold(resource, lease: latest.holder.lease) {
            // The lease is gone, but the attempt may have finished normally since the first read. So read the record
            // again before treating the attempt's process as dead.
            record = try await jobRecord(of: resource)
            if record.latest == latest { record.add(latest.afterLease) }
        }
        return record
    }

    private func mayHold(_ resource: Resource, lease: String) async throws(RedlockError) -> Bool {
        let lock = try await status(of: resource)
        return lock.state == .unclear || lock.holders.contains { $0.id.hasPrefix(lease) }
    }

    /// - Parameter run: The name of a run, for the copy of the record that its latest attempt has left.
    func jobRecord(of resource: Resource, run: String? = nil) async throws(RedlockError) -> JobRecord {
        let lock = try configuration.key(of: resource)
        let reading = await readRecord(under: run.map { RecordKey.run($0, of: lock) } ?? RecordKey.job(lock), of: lock)
        guard majority.isMet(by: reading.votes.granting) else {
            throw RedlockError(
                .unavailable, "too few nodes could read the job's record", resource: resource,
                votes: votes(reading.votes))
        }
        return reading.records[0]
    }
}

extension JobStatus {
    init?(_ record: JobRecord) {
        guard record.latest != nil || record.lastSkipped != nil else { return nil }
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

    /// A one-line summary:
    /// `run v42, attempt 1, started 2026-12-01T03:00:02Z by web-3 pid=4711, took 7.2 s: exit code 3`.
    public var description: String {
        var text = "run \(run.excerpt()), attempt \(number), started \(startTime)"
        if !holder.isEmpty { text += " by \(holder.excerpt())" }
        if let duration { text += ", took \(LockStatus.seconds(duration))" }
        if let failure { text += ": \(failure.excerpt())" }
        return text
    }
}
