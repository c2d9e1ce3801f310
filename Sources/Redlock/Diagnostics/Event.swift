internal import RedlockCore
internal import RedlockPlatform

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

            /// The request is queued at ``Event/position``. Reported when the request has to wait behind other requests
            /// of this process. Also reported whenever its position changes in the queue on the nodes, which all
            /// processes share.
            public static let queued = Kind(rawValue: "queued")
            /// An attempt began: all nodes are being asked. ``Event/attempt`` is its number.
            public static let attempt = Kind(rawValue: "attempt")
            /// A node voted on an attempt or a renewal. ``Event/votes`` contains only that vote.
            public static let vote = Kind(rawValue: "vote")
            /// A node rejected the fencing token as too low, so the client proposes a higher one:
            /// ``Event/proposedFencingToken``. This takes another round trip.
            public static let fencingTokenRaised = Kind(rawValue: "fencingTokenRaised")
            /// An attempt failed and will be retried in ``Event/retryIn`` at the latest.
            public static let retry = Kind(rawValue: "retry")
            /// A call without a time limit, such as `lead` or `runOnSchedule`, keeps waiting because of a problem, such
            /// as an outage or another program's key. Not reported if another client simply holds the lock.
            ///
            /// Each distinct reason is reported once, up to 16 reasons. The list of reported reasons is reset whenever
            /// an attempt finds that another client holds the lock.
            public static let stillWaiting = Kind(rawValue: "stillWaiting")
            /// The lock was acquired. It is valid for ``Event/expiresIn``.
            public static let acquired = Kind(rawValue: "acquired")
            /// The caller got an error instead of a lock.
            public static let refused = Kind(rawValue: "refused")
            /// The lease was renewed, automatically or by `extend`. It is valid for ``Event/expiresIn``.
            public static let renewed = Kind(rawValue: "renewed")
            /// A renewal failed. The lease is still valid for ``Event/expiresIn``. Not reported while a renewal is only
            /// waiting for slow nodes; ``nodeStalled`` reports those nodes.
            public static let renewalFailed = Kind(rawValue: "renewalFailed")
            /// The lease's key was set on a node where it was missing. ``Event/node`` is the node's endpoint.
            public static let repaired = Kind(rawValue: "repaired")
            /// The lease cannot be kept, and its holder has been told to stop. ``Event/expiresIn`` is the time left for
            /// stopping. Not reported for a shutdown.
            public static let lost = Kind(rawValue: "lost")
            /// Your `body` closure may be stuck: it is still running 5 s after the client cancelled it. Also reported
            /// if the `body` of `runOnSchedule` is still running when the next run is due.
            public static let stillRunning = Kind(rawValue: "stillRunning")
            /// A lease was deallocated without being released. Renewal stops, and the lock expires.
            public static let dropped = Kind(rawValue: "dropped")
            /// The lease was released.
            public static let released = Kind(rawValue: "released")
            /// The lease has ended, but no quorum has confirmed its release. The client retries in the background.
            /// Until that succeeds or the TTL expires, other clients may find the lock held.
            public static let releaseFailed = Kind(rawValue: "releaseFailed")
            /// The lease was released before the end of its minimum hold, and no quorum has confirmed that the key
            /// stays for the remaining time. Another client may acquire the lock early.
            public static let minimumHoldLost = Kind(rawValue: "minimumHoldLost")
            /// An attempt at ``Event/run`` began in this process. ``Event/runAttempt`` is its number.
            public static let runStarted = Kind(rawValue: "runStarted")
            /// The run succeeded. ``Event/code`` is `notRecorded` if too few nodes recorded the success.
            public static let runSucceeded = Kind(rawValue: "runSucceeded")
            /// An attempt at a run failed, or could not be recorded. ``Event/reason`` gives the cause. After the last
            /// attempt, ``Event/code`` is `attemptsExhausted`. If a process dies during an attempt, the next holder of
            /// the job's lock reports the failure.
            public static let runFailed = Kind(rawValue: "runFailed")
            /// This process waits for ``Event/retryIn`` before retrying a failed run.
            public static let runDelayed = Kind(rawValue: "runDelayed")
            /// A job's run was interrupted by cancellation or by the client's shutdown. Another process can retry the
            /// run.
            public static let runInterrupted = Kind(rawValue: "runInterrupted")
            /// Scheduled runs were skipped because they had not succeeded when the next run became due. ``Event/run``
            /// is the first skipped run. Reported by a process that was waiting for that run, or else by the next
            /// holder of the job's lock.
            public static let runSkipped = Kind(rawValue: "runSkipped")
            /// A connection to a node was established.
            public static let nodeConnected = Kind(rawValue: "nodeConnected")
            /// A node is unavailable: its connection closed, or the first connection failed. The client tries again
            /// after ``Event/retryIn``. During one outage, the event repeats only if the kind of problem changes.
            /// ``Event/reason`` describes the problem:
            ///
            /// - There is no answer at the address.
            /// - The node answers, but cannot grant locks (wrong password, too many clients, a replica, a Sentinel).
            /// - The node answers that it is not ready.
            public static let nodeDisconnected = Kind(rawValue: "nodeDisconnected")
            /// A node is slow or hangs: a command is unanswered after the node timeout. Not reported again until the
            /// node has recovered (``nodeResponsive``) or reconnected.
            public static let nodeStalled = Kind(rawValue: "nodeStalled")
            /// A slow node answers in time again. With the defaults, the node must first go without a late reply for
            /// 5 s (on SQL servers, 13 s).
            public static let nodeResponsive = Kind(rawValue: "nodeResponsive")
            /// A node may have lost locks, so it grants no new ones until ``Event/quarantineEndsIn`` has passed.
            /// ``Event/reason`` gives the cause. See ``Configuration/quarantine`` and ``Configuration/watchesClocks``.
            public static let nodeQuarantined = Kind(rawValue: "nodeQuarantined")
            /// A node's clock has jumped or drifted ahead of this machine's clock, or the node has lost a key before
            /// its expiry. Holders renew their keys, or set them again. ``Event/reason`` has the details. Reported at
            /// most once a minute for each node.
            public static let nodeExpiresEarly = Kind(rawValue: "nodeExpiresEarly")
            /// Two nodes in the list are the same server, so this node's vote does not count. ``Event/reason`` names
            /// the other node. Not reported again while the two nodes share that server.
            public static let sameServer = Kind(rawValue: "sameServer")
            /// The client could not check a node's data-loss marker or its clock. ``Event/reason`` names the check and
            /// the cause. Locking continues without that check. Reported once for each of the two checks on a node.
            public static let nodeUnverified = Kind(rawValue: "nodeUnverified")
            /// A node has a memory limit and evicts keys, including locks. ``Event/reason`` names the policy. Reported
            /// once for each node.
            public static let nodeEvicts = Kind(rawValue: "nodeEvicts")
            /// ``Configuration/credentials`` or a password file failed to provide a node's credentials, so the previous
            /// credentials stay in use. Not reported again until a refresh has succeeded.
            public static let credentialsFailed = Kind(rawValue: "credentialsFailed")
            /// More than 16,384 releases were waiting for a node to reconnect, so the client dropped the oldest
            /// release. That lock's key stays on the node until its TTL expires.
            public static let releaseDropped = Kind(rawValue: "releaseDropped")
            /// This process makes requests faster than the nodes can answer: a request was refused, or a lease was
            /// lost, while its command was waiting to be sent. Not reported again until the backlog has cleared.
            public static let overloaded = Kind(rawValue: "overloaded")
            /// The node refused a subscription, usually because its user lacks permission for the channels `redlock:*`.
            /// Waiting callers poll instead, and are not served in order. Reported once for each node.
            public static let notificationsDenied = Kind(rawValue: "notificationsDenied")
            /// An internal error: the library's timer fires repeatedly without making progress. ``Event/reason`` names
            /// the component. Locking continues, but timers are up to 10 ms late from then on. Please report this bug.
            /// Reported once for each ``Redlock``.
            public static let noProgress = Kind(rawValue: "noProgress")
        }

        /// The kind of the event.
        public let kind: Kind
        /// The resource, in events about a lock; otherwise nil.
        public var resource: Resource?
        /// The sequence number of the request, in events about a lock; otherwise nil. Each partition of a ``Redlock``
        /// counts from 1. All events of one request, and of the resulting lease, have the same number.
        public var request: Int?
        /// The ``Lease/id``, in `acquired` and all later events about that lease. `redlock status` prints the same ID.
        public var lease: String?
        /// The name of the run, in events about a job.
        public var run: String?
        /// The request's position in the queue, in ``Kind/queued``; 1 means next. Each other process counts as one
        /// position, however many requests it has queued.
        public var position: Int?
        /// The time since the request, in ``Kind/acquired``, ``Kind/retry`` and ``Kind/refused``.
        public var waited: Duration?
        /// The time since the lock was granted, in ``Kind/released``, ``Kind/releaseFailed`` and ``Kind/lost``. For a
        /// release, the time ends when a quorum has confirmed the release.
        public var held: Duration?
        /// The endpoint of the node, in events about a node and in ``Kind/repaired``; otherwise nil.
        public var node: String?
        /// The votes of the nodes; empty if the event involves no voting.
        public var votes: [NodeVote] = []
        /// The number of the request's latest attempt to acquire the lock, starting at 1; nil if the request made no
        /// attempt.
        public var attempt: Int?
        /// The attempt number for ``run``, starting at 1 and counted across all processes.
        public var runAttempt: Int?
        /// The fencing token of the lease, in ``Kind/acquired``.
        public var fencingToken: Int64?
        /// The token that is offered to the nodes, in ``Kind/fencingTokenRaised``.
        public var proposedFencingToken: Int64?
        /// The lease's remaining validity, in ``Kind/acquired``, ``Kind/renewed``, ``Kind/renewalFailed`` and
        /// ``Kind/lost``. Zero or more.
        public var expiresIn: Duration?
        /// The time until the next attempt, in ``Kind/retry``, ``Kind/nodeDisconnected`` and ``Kind/runDelayed``. Zero
        /// or more.
        public var retryIn: Duration?
        /// The node's remaining quarantine time, in ``Kind/nodeQuarantined``. Zero or more.
        public var quarantineEndsIn: Duration?
        /// The remaining quarantine time for jobs and leaders with the client's TTL.
        package var jobQuarantineEndsIn: Duration?
        /// How long this process is known to have been paused: 50 ms or more. Nil unless a pause explains the event.
        ///
        /// A pause means that the process was stopped, starved of CPU or suspended.
        public var pause: Duration?
        /// A human-readable reason. The wording may change, so programs should use ``code`` and ``votes``.
        public var reason: String?
        /// The code of the error, in ``Kind/retry``, ``Kind/stillWaiting``, ``Kind/refused``, ``Kind/renewalFailed``,
        /// ``Kind/lost`` and some events of runs; nil in all other events. The code distinguishes ordinary contention
        /// (`heldByAnother`) from an outage (`unavailable`).
        public var code: RedlockError.Code?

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
            ("requests wait", quarantineEndsIn?.secondsText),
            ("jobs and leaders wait", jobQuarantineEndsIn?.secondsText),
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
