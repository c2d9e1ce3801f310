extension Redlock {
    /// The run that the body of a job is to do.
    public struct JobRun<Held: Lease>: Sendable {
        /// The name of the run, such as `2026-12-01T03:00Z` or `v42`. It is the same in all attempts, so it can be an idempotency key.
        public let name: String
        /// When the run was due; nil without a schedule.
        public let dueTime: Timestamp?
        /// One more than the number of attempts at this run that have failed, in any process.
        public let attempt: Int
        /// The lease of the job's lock. It is renewed while the body runs.
        public let lease: Held
    }
}
