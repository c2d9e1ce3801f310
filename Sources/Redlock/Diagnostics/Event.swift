internal import RedlockCore
internal import RedlockText

extension Redlock {
    /// An event that the client reports, for logs and metrics; see ``Redlock/events(bufferingNewest:)``.
    ///
    /// A property that does not apply to an event is nil or empty.
    public struct Event: Hashable, Sendable {
        /// The kinds of events. More may be added, so a `switch` over them needs a default.
        public struct Kind: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
            /// The name, as it appears in logs.
            public let rawValue: String
            /// The name of the kind.
            public var description: String { rawValue }

            /// Creates a kind from its name.
            public init(rawValue: String) {
                self.rawValue = rawValue
            }

            /// A lock was acquired, after ``Event/waited``.
            public static let acquired = Kind(rawValue: "acquired")
            /// The caller got an error instead of a lock, after ``Event/waited``. ``Event/code`` distinguishes ordinary
            /// contention (`heldByAnother`) from an outage (`unavailable`).
            public static let refused = Kind(rawValue: "refused")
            /// A node voted on an attempt or a renewal. ``Event/votes`` contains only that vote. For metrics by node.
            public static let vote = Kind(rawValue: "vote")
            /// A renewal failed. The lease is still valid, and the client retries. Not reported while a renewal only
            /// waits for a node that hangs; `nodeUnavailable` reports that node.
            public static let renewalFailed = Kind(rawValue: "renewalFailed")
            /// The lease cannot be kept, and its holder has been told to stop. Not reported for a shutdown.
            public static let lost = Kind(rawValue: "lost")
            /// The lease was released, after ``Event/held``.
            public static let released = Kind(rawValue: "released")
            /// No quorum confirmed the end of a lease, or the lease was deallocated without a release. The lock may
            /// stay held until its TTL expires. With a minimum hold, it may instead become free too early.
            public static let releaseFailed = Kind(rawValue: "releaseFailed")
            /// Requests, renewals or releases succeed again, and none has failed for 5 s. ``Event/reason`` names the
            /// operation, and counts its failures.
            public static let recovered = Kind(rawValue: "recovered")
            /// `lead` or `runOnSchedule` keeps waiting because of a problem, such as an outage or another program's
            /// key, or a job waits to retry a failed attempt. Not reported if another client simply holds the lock.
            public static let stillWaiting = Kind(rawValue: "stillWaiting")
            /// A body may be stuck: it is still running 5 s after it was cancelled, or the next run of its schedule is
            /// due. A shutdown waits for such a body.
            public static let stillRunning = Kind(rawValue: "stillRunning")
            /// This process has become the leader.
            public static let startedLeading = Kind(rawValue: "startedLeading")
            /// This process is no longer the leader. ``Event/reason`` gives the cause, unless the body ended by itself.
            public static let stoppedLeading = Kind(rawValue: "stoppedLeading")
            /// An attempt at ``Event/run`` began in this process.
            public static let runStarted = Kind(rawValue: "runStarted")
            /// The run succeeded. ``Event/code`` is `notRecorded` if too few nodes recorded the success.
            public static let runSucceeded = Kind(rawValue: "runSucceeded")
            /// An attempt at ``Event/run`` failed, or a scheduled run was skipped. After the last attempt,
            /// ``Event/code`` is `attemptsExhausted`. If a process dies during an attempt, the next holder of the job's
            /// lock reports the failure.
            public static let runFailed = Kind(rawValue: "runFailed")
            /// A run was interrupted by cancellation or by a shutdown. Another process can repeat it at once.
            public static let runInterrupted = Kind(rawValue: "runInterrupted")
            /// A node is connected, or answers in time again.
            public static let nodeAvailable = Kind(rawValue: "nodeAvailable")
            /// A node is unreachable, rejects this client, or has not answered within the node timeout. During one
            /// outage, the event repeats only if the kind of problem changes.
            public static let nodeUnavailable = Kind(rawValue: "nodeUnavailable")
            /// A node may have lost locks, so it grants no new ones for a time. The description says how long that is.
            /// See ``Configuration/quarantine``.
            public static let nodeQuarantined = Kind(rawValue: "nodeQuarantined")
            /// A node needs an operator: it evicts keys or expires them early, is listed twice, or denies a permission,
            /// or its credentials could not be refreshed. Locking continues, except after an eviction. Run
            /// `redlock doctor`.
            public static let nodeMisconfigured = Kind(rawValue: "nodeMisconfigured")
        }

        /// The kind of the event.
        public internal(set) var kind: Kind
        /// The resource, in events about a lock.
        public var resource: Resource?
        /// The ``Lease/id``, in `acquired` and all later events about that lease. `redlock status` prints the same ID.
        public var lease: String?
        /// The name of the run, in events about a job.
        public var run: String?
        /// The endpoint of the node, in events about a node.
        public var node: String?
        /// The votes of the nodes; empty if the event involves no voting.
        public var votes: [NodeVote] = []
        /// The time since the request, in ``Kind/acquired`` and ``Kind/refused``.
        public var waited: Duration?
        /// The time since the lock was granted, in ``Kind/released``, ``Kind/lost`` and a failed release. For a
        /// release, the time ends when a quorum has confirmed the release.
        public var held: Duration?
        /// A human-readable reason. The wording may change, so programs should use ``code`` and ``votes``.
        public var reason: String?
        /// The code of the error, in ``Kind/refused``, ``Kind/renewalFailed``, ``Kind/lost``, and some events of
        /// waiting and of runs.
        public var code: RedlockError.Code?

        /// The sequence number of the request. Each partition counts from 1. All events of one request, and of the
        /// resulting lease, have the same number.
        package var request: Int?
        /// The request's position in the queue; 1 means next. Each other process counts as one position, however many
        /// requests it has queued.
        package var position: Int?
        /// The number of the request's latest attempt to acquire the lock, from 1; nil if the request made no attempt.
        package var attempt: Int?
        /// The attempt number for ``run``, starting at 1 and counted across all processes.
        package var runAttempt: Int?
        package var fencingToken: Int64?
        /// The higher token that is offered to the nodes after one of them has rejected the first.
        package var proposedFencingToken: Int64?
        /// The lease's remaining validity. Zero or more.
        package var expiresIn: Duration?
        /// The time until the next attempt. Zero or more.
        package var retryIn: Duration?
        /// The node's remaining quarantine time. Zero or more.
        package var quarantineEndsIn: Duration?
        /// How long this process was stopped, starved of CPU or suspended: 50 ms or more. Nil unless that explains the
        /// event.
        package var pause: Duration?
        /// The severity, if it does not follow from the kind.
        var assignedSeverity: Severity?

        /// Creates an event with only a kind, for tests of code that reads events. Set the other properties as needed.
        public init(kind: Kind) {
            self.kind = kind
        }
    }
}

extension Redlock.Event: CustomStringConvertible {
    /// The event as one line of text for a log.
    public var description: String {
        let subject = [kind.rawValue.inWords, resource.map { "'\($0)'" }, node].compactMap { $0 }
        let fields: [(label: String, value: String?)] = [
            ("run", run?.printable),
            ("lease", lease?.printable),
            ("position", position?.description),
            ("attempt", attempt?.description),
            ("attempt", runAttempt?.description),
            ("token", fencingToken?.description),
            ("token", proposedFencingToken?.description),
            ("expires in", expiresIn?.millisecondsText),
            ("retrying in", retryIn?.millisecondsText),
            ("ends in", quarantineEndsIn?.secondsText),
            ("waited", waited?.millisecondsText),
            ("held for", held?.millisecondsText),
        ]
        var parts = [subject.joined(separator: " ")]
        parts += fields.compactMap { label, value in value.map { "\(label) \($0)" } }
        if code == .attemptsExhausted { parts.append("no attempts left") }
        guard kind != .vote else { return (parts + votes.map(\.description)).joined(separator: ", ") }
        let explanation = reason.map { ": \($0)" } ?? ""
        return parts.joined(separator: ", ") + explanation + votes.failuresText
    }
}

extension Duration {
    fileprivate var millisecondsText: String { "\(Int((self / .milliseconds(1)).rounded())) ms" }
    fileprivate var secondsText: String { "\(Nanoseconds(self).secondsRoundedUp) s" }
}
