extension Redlock {
    /// The run that is passed to a job's body.
    public struct JobRun<Held: Lease>: Sendable {
        /// The name of the run, such as `2026-12-01T03:00Z` or `v42`. The name is the same in all attempts, so you can
        /// use it as an idempotency key.
        public let name: String
        /// The time when the run was due; nil if the job has no schedule.
        public let dueTime: Timestamp?
        /// The attempt number: 1 plus the number of failed attempts at this run, across all processes.
        public let attempt: Int
        /// The lease of the job's lock. It is renewed while the body runs.
        public let lease: Held

        /// Creates a run, for a test that calls a job's body directly. Acquire the lease on `InMemoryNodes`.
        public init(name: String, dueTime: Timestamp? = nil, attempt: Int = 1, lease: Held) {
            self.name = name
            self.dueTime = dueTime
            self.attempt = attempt
            self.lease = lease
        }
    }
}

extension Redlock.JobRun where Held == Redlock.FencedLease {
    /// The fencing token of the lease. A job has one if you pass `.fenced` to `once` or `runOnSchedule`.
    public var fencingToken: Int64 { lease.fencingToken }
}

extension Redlock.JobRun where Held == Redlock.Lease {
    /// This declaration exists only to give a helpful compiler error.
    @available(*, unavailable, message: "pass .fenced to once or runOnSchedule to get a fencing token")
    public var fencingToken: Int64 { fatalError() }
}
