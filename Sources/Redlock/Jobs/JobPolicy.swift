extension Redlock {
    /// The retry policy and time limits of a job. Use the same policy in all processes.
    public struct JobPolicy: Hashable, Sendable {
        package static let attemptLimits = 1...1_000_000
        package static let delayLimits = Duration.milliseconds(1) ... .seconds(366 * 86_400)
        package static let timeLimits = Duration.seconds(1) ... .seconds(366 * 86_400)

        /// The maximum number of attempts per run, across all processes: 1 to 1,000,000. Default nil: 7 for a scheduled
        /// run, and no limit for a named run.
        ///
        /// An attempt that is cancelled or shut down does not count. Retries of a scheduled run also stop when the next
        /// run is due. A named run has no limit by default, so that it can run again after a fix is deployed.
        public var attempts: Int?
        /// The delay after the first failure: 1 ms to 366 days. Default 10 s. It doubles with each further failure, up
        /// to 6 minutes. A value above that is not doubled.
        public var retryDelay: Duration
        /// The maximum duration of an attempt: 1 s to 366 days. Default nil: no limit.
        ///
        /// After this time the body is cancelled, and the attempt has failed. The lock is renewed until the body has
        /// stopped, so that no other attempt runs concurrently. A body that ignores cancellation keeps the lock, unless
        /// ``Redlock/Configuration/maximumHold`` is set.
        public var timeLimit: Duration?
        /// The maximum delay between a run's due time and its first attempt: 1 s to 366 days. Default nil: the run may
        /// start until the next run is due.
        public var startingDeadline: Duration?

        /// Creates a policy. The call that uses the policy throws if a value is out of range.
        public init(
            attempts: Int? = nil, retryDelay: Duration = .seconds(10), timeLimit: Duration? = nil,
            startingDeadline: Duration? = nil
        ) {
            self.attempts = attempts
            self.retryDelay = retryDelay
            self.timeLimit = timeLimit
            self.startingDeadline = startingDeadline
        }

        /// The error message for the first value that is out of range; nil if the policy is valid.
        var problem: String? {
            if let attempts, !Self.attemptLimits.contains(attempts) {
                return "attempts is \(attempts); it must be from 1 to 1000000"
            }
            guard Self.delayLimits.contains(retryDelay) else {
                return "retryDelay is \(retryDelay); it must be from 1 ms to 366 days"
            }
            for case (let name, let time?) in [("timeLimit", timeLimit), ("startingDeadline", startingDeadline)]
            where !Self.timeLimits.contains(time) {
                return "\(name) is \(time); it must be from 1 second to 366 days"
            }
            return nil
        }
    }
}
