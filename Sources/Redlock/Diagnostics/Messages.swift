internal import RedlockCore

// The errors and message texts for refused requests and lost leases. Tests/Command/messages.txt shows the common
// messages as users see them.

extension Refusal {
    func error(of resource: Resource, votes: [NodeVote]) -> RedlockError {
        RedlockError(reason.code, namingLock: message(on: resource), resource: resource, votes: votes)
    }

    /// Returns the message for a thrown error. If several resources were requested, the message names the one that
    /// blocked the request.
    func message(on resource: Resource) -> String {
        guard reason == .heldByAnother else { return "could not acquire lock '\(resource)': \(message)" }
        let name = takenName.flatMap { resource.all.dropFirst(Int($0)).first } ?? resource
        return contention(for: "lock '\(name)'").adding(pause: pause)
    }

    /// The message for an event. The text omits the resource, because the event has a field for it.
    var message: String { cause.adding(pause: pause) }

    private func contention(for lock: String) -> String {
        if ahead == .holder { return "\(lock) is held by this process" }
        if isReserved { return "\(lock) is reserved for a client that has waited longer" }
        if isSplit { return "\(lock) is contended" }
        if isForeign {
            return "\(lock) is blocked by another program's key. If that key is application data rather than a lock, "
                + "set a key prefix on all clients (keyPrefix, --key-prefix)"
        }
        let holder = takenName == nil ? "another client" : "another client or task"
        let state = permits.map { "has no free permit (of \($0))" } ?? "is held by \(holder)"
        return "\(lock) \(state)" + (waitersAhead > 0 ? "; waiters ahead: \(waitersAhead)" : "")
    }

    private var cause: String {
        switch reason {
        case .heldByAnother: contention(for: "it")
        case .unavailable where isSplit:
            "several clients each hold a minority of the nodes; keys of dead clients must expire first"
        case .unavailable where votes.allSatisfy { $0 == .failed(.overloaded) }: Self.overload
        case .unavailable: votes.summary
        case .denied: "access denied; check the URL and the permissions"
        case .expired: "the attempt exceeded the TTL or its time limit (3 s by default)"
        case .cancelled: "the task was cancelled"
        case .shutDown: Loss.Reason.shutDown.message
        }
    }

    static let overload =
        "the nodes cannot keep up with this process's request rate; check their latency, or reduce concurrency"

    /// Returns the detail text for a vote if the request was blocked by another request of this process; otherwise nil.
    func detail(of vote: Vote) -> String? {
        switch (ahead, vote) {
        case (.holder, .heldByAnother), (.holder, .notAsked): "this process already holds the lock"
        case (.contender, .notAsked): "queued behind other tasks in this process"
        case (_, _): nil
        }
    }
}

extension Refusal.Reason {
    var code: RedlockError.Code {
        switch self {
        case .heldByAnother: .heldByAnother
        case .unavailable: .unavailable
        case .denied: .accessDenied
        case .expired: .expired
        case .cancelled: .cancelled
        case .shutDown: .shutDown
        }
    }
}

extension [Vote] {
    /// A short text that explains why these votes are not a quorum.
    fileprivate var summary: String {
        let failed = filter { if case .failed = $0 { true } else { false } }
        guard !failed.isEmpty else { return "too few nodes confirmed it" }
        func verb(_ count: Int) -> String { count == 1 ? "is" : "are" }
        let quarantined = failed.count(where: \.isQuarantined)
        let state = quarantined == failed.count ? "in quarantine" : "unavailable"
        guard count > 1 else { return "the node is \(state)" }
        let others = quarantined == failed.count ? 0 : quarantined
        let first = "\(failed.count - others) of \(count) nodes \(verb(failed.count - others)) \(state)"
        return others == 0 ? first : "\(first), and \(others) \(verb(others)) in quarantine"
    }
}

extension RedlockError {
    /// Creates the error for a request that exceeds the limit of sessions.
    init(tooManySessionsFor resource: Resource) {
        let message = "\(Limits.sessions) locks are already held or pending (the per-client limit)"
        self.init(.unavailable, message, resource: resource)
    }
}

extension ExtensionRefusal {
    func error(of resource: Resource, votes: [NodeVote]) -> RedlockError {
        RedlockError(reason.code, message, resource: resource, votes: votes)
    }

    var message: String {
        (reason == .notExtended ? "\(reason.message): \(votes.summary)" : reason.message).adding(pause: pause)
    }
}

extension ExtensionRefusal.Reason {
    var code: RedlockError.Code {
        switch self {
        case .notExtended: .notExtended
        case .expired: .expired
        case .lost: .lost
        case .released: .released
        }
    }

    var message: String {
        switch self {
        case .notExtended: "the lease keeps its previous expiry"
        case .expired: "the lease expired"
        case .lost: "the lease is lost"
        case .released: "the lease was released"
        }
    }
}

extension Loss {
    func error(of resource: Resource, votes: [NodeVote]) -> RedlockError {
        guard reason == .maximumHold else {
            return RedlockError(reason == .shutDown ? .shutDown : .lost, message, resource: resource, votes: votes)
        }
        // The holder has asked for this end, so do not call the lock lost.
        return RedlockError(.lost, namingLock: "lock '\(resource)': \(message)", resource: resource, votes: votes)
    }

    var message: String {
        let reason = reason == .taken && followsDataLoss ? .notReclaimed : reason
        let blamesNodes = reason == .notExtended && pause == nil
        let text = blamesNodes ? "\(reason.message): \(votes.summary)" : reason.message
        return text.adding(clockGain: clockGain).adding(pause: pause)
    }
}

extension Loss.Reason {
    var message: String {
        switch self {
        case .notExtended: "could not renew it in time"
        case .expired: "the lease expired"
        case .taken: "its key was deleted, evicted or overwritten"
        case .keyGone: "a node lost its key early (clock jump or eviction), and too few other nodes have it"
        case .notReclaimed: "its key was lost in a restart or a failover, and could not be restored in time"
        case .clockGained: "the lease may have expired, and too few nodes confirmed it"
        case .maximumHold: "maximum hold time reached (maximumHold, --max-hold)"
        case .shutDown: "the client was shut down"
        }
    }

    /// Whether the lease's keys are still on the nodes, so that other clients are excluded until the validity ends.
    var leavesKeysIntact: Bool { [.notExtended, .expired, .maximumHold, .shutDown].contains(self) }
}

extension String {
    fileprivate func adding(pause: Nanoseconds?) -> String {
        pause.map { "\(self); this process did not run for at least \($0.textRoundedDown)" } ?? self
    }

    fileprivate func adding(clockGain: Nanoseconds?) -> String {
        guard let clockGain else { return self }
        return "\(self); this machine was suspended, or its clock was set forward, by \(clockGain.textRoundedDown)"
    }
}

extension Nanoseconds {
    /// The duration as text, rounded down: `310 ms`, `3.1 s`.
    fileprivate var textRoundedDown: String {
        let milliseconds = count / 1_000_000
        guard milliseconds >= 1_000 else { return "\(milliseconds) ms" }
        return "\(milliseconds / 1_000).\(milliseconds % 1_000 / 100) s"
    }
}
