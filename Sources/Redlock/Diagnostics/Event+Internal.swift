// The command, the simulator and the tests observe more kinds of events than users do. `publish` converts their
// events to those of the public API.

// MARK: - Kinds that are not published

extension Redlock.Event.Kind {
    /// The request is queued at `position`. Reported when the request has to wait behind other requests
    /// of this process. Also reported whenever an attempt finds another position in the queue on the nodes, which all
    /// processes share.
    package static let queued = Self(rawValue: "queued")
    /// An attempt began: all nodes are being asked. `attempt` is its number.
    package static let attempt = Self(rawValue: "attempt")
    /// A node rejected the fencing token as too low, so the client proposes a higher one:
    /// `proposedFencingToken`. This takes another round trip.
    package static let fencingTokenRaised = Self(rawValue: "fencingTokenRaised")
    /// An attempt failed and will be retried in `retryIn` at the latest.
    package static let retry = Self(rawValue: "retry")
    /// The lease was renewed, automatically or by `extend`. It is valid for `expiresIn`.
    package static let renewed = Self(rawValue: "renewed")
    /// The lease's key was set on a node where it was missing. `node` is the node's endpoint.
    package static let repaired = Self(rawValue: "repaired")
    /// More than 16,384 releases were waiting for a node to reconnect, so the client dropped the oldest
    /// release. That lock's key stays on the node until its TTL expires.
    package static let releaseDropped = Self(rawValue: "releaseDropped")
}

// MARK: - Rare warnings that are published without a constant

extension Redlock.Event.Kind {
    /// This process makes requests faster than the nodes can answer: a request was refused, or a lease was
    /// lost, while its command was waiting to be sent. Not reported again until the backlog has cleared.
    package static let overloaded = Self(rawValue: "overloaded")
    /// An internal error: the library's timer fires repeatedly without making progress. `reason` names
    /// the component. Locking continues, but timers are up to 10 ms late from then on. Please report this bug.
    /// Reported once for each `Redlock`.
    package static let noProgress = Self(rawValue: "noProgress")
}

// MARK: - Kinds that are published under a more general name

extension Redlock.Event.Kind {
    /// A lease was deallocated without being released. Renewal stops, and the lock expires.
    package static let dropped = Self(rawValue: "dropped")
    /// The lease was released before the end of its minimum hold, and no quorum has confirmed that the key
    /// stays for the remaining time. Another client may acquire the lock early.
    package static let minimumHoldLost = Self(rawValue: "minimumHoldLost")
    /// This process waits for `retryIn` before retrying a failed run.
    package static let runDelayed = Self(rawValue: "runDelayed")
    /// Scheduled runs were skipped because they had not succeeded when the next run became due. `run`
    /// is the first skipped run. Reported by a process that was waiting for that run, or else by the next
    /// holder of the job's lock.
    package static let runSkipped = Self(rawValue: "runSkipped")
    /// A connection to a node was established.
    package static let nodeConnected = Self(rawValue: "nodeConnected")
    /// A slow node answers in time again. With the defaults, the node must first go without a late reply for
    /// 5 s (on SQL and etcd, 13 s).
    package static let nodeResponsive = Self(rawValue: "nodeResponsive")
    /// A node is unavailable: its connection closed, or the first connection failed. The client tries again
    /// after `retryIn`. During one outage, the event repeats only if the kind of problem changes.
    /// `reason` describes the problem:
    ///
    /// - There is no answer at the address.
    /// - The node answers, but cannot grant locks (wrong password, too many clients, a replica, a Sentinel).
    /// - The node answers that it is not ready.
    package static let nodeDisconnected = Self(rawValue: "nodeDisconnected")
    /// A node is slow or hangs: a command is unanswered after the node timeout. Not reported again until the
    /// node has recovered (`nodeResponsive`) or reconnected.
    package static let nodeStalled = Self(rawValue: "nodeStalled")
    /// A node's clock has jumped or drifted ahead of this machine's clock, or the node has lost a key before
    /// its expiry. Holders renew their keys, or set them again. `reason` has the details. Reported at
    /// most once a minute for each node.
    package static let nodeExpiresEarly = Self(rawValue: "nodeExpiresEarly")
    /// Two nodes in the list are the same server, so this node's vote does not count. `reason` names
    /// the other node. Not reported again while the two nodes share that server.
    package static let sameServer = Self(rawValue: "sameServer")
    /// The client could not check a node's data-loss marker or its clock. `reason` names the check and
    /// the cause. Locking continues without that check. Reported once for each of the two checks on a node.
    package static let nodeUnverified = Self(rawValue: "nodeUnverified")
    /// A node has a memory limit and evicts keys, including locks. `reason` names the policy. Reported
    /// once for each node.
    package static let nodeEvicts = Self(rawValue: "nodeEvicts")
    /// `Configuration/credentials` or a password file failed to provide a node's credentials, so the previous
    /// credentials stay in use. Not reported again until a refresh has succeeded.
    package static let credentialsFailed = Self(rawValue: "credentialsFailed")
    /// The node refused a subscription, usually because its user lacks permission for the channels `redlock:*`.
    /// Waiting callers poll instead, and are not served in order. Reported once for each node.
    package static let notificationsDenied = Self(rawValue: "notificationsDenied")
}

extension Redlock.Event {
    /// Converts this event to what users see, with the same severity. Returns false if its kind is not published.
    mutating func publish() -> Bool {
        assignedSeverity = severity
        switch kind {
        case .queued, .attempt, .fencingTokenRaised, .retry, .renewed, .repaired, .releaseDropped:
            return false
        case .dropped, .minimumHoldLost: kind = .releaseFailed
        case .runDelayed: kind = .stillWaiting
        case .runSkipped:
            kind = .runFailed
            reason = reason.map { "skipped: \($0)" }
        case .nodeConnected, .nodeResponsive: kind = .nodeAvailable
        case .nodeDisconnected, .nodeStalled: kind = .nodeUnavailable
        case .nodeExpiresEarly, .sameServer, .nodeUnverified, .nodeEvicts, .credentialsFailed, .notificationsDenied:
            kind = .nodeMisconfigured
        default: break
        }
        return true
    }
}
