internal import RedlockCore

// Messages of errors and events: the reasons of refusals, risks and losses.

extension Nanoseconds {
    /// The length as text, rounded down: `310 ms`, `3.1 s`.
    fileprivate var textRoundedDown: String {
        let milliseconds = count / 1_000_000
        guard milliseconds >= 1_000 else { return "\(milliseconds) ms" }
        return "\(milliseconds / 1_000).\(milliseconds % 1_000 / 100) s"
    }

    /// The text for a gain of the client's wall clock.
    fileprivate var clockGainText: String {
        "the wall clock of this machine gained \(textRoundedDown) on its boot clock: it was set, or the machine was stopped"
    }

    /// The text for the length of a pause.
    fileprivate var pauseText: String {
        "this process did not run for at least \(textRoundedDown), or its event loop was blocked"
    }
}

extension Refusal {
    var message: String {
        let text = messageWithoutPause
        return pause.map { "\(text); meanwhile \($0.pauseText)" } ?? text
    }

    /// The message; if several resources were asked for, it names the first that was taken.
    func message(on resource: Resource) -> String {
        guard reason == .heldByAnother, ahead == nil, let index = takenName.map(Int.init),
            resource.all.indices.contains(index)
        else { return message }
        return "another client, or another task of this process, holds '\(resource.all[index])'"
    }

    private var messageWithoutPause: String {
        switch (reason, ahead) {
        case (.unavailable, _) where isSplit:
            "no client has a quorum, and the votes stay split: keys of dead clients may have to expire first"
        case (.unavailable, nil) where votes.allSatisfy { $0 == .failed(.overloaded) }:
            "this process asks for more than the nodes answer in time, so they were not asked"
        case (.unavailable, nil) where votes.contains(where: \.isInQuarantine):
            "\(reason.message): after a start or a failover, new locks wait for the quarantine (Configuration.quarantine)"
        case (.heldByAnother, nil) where isReserved:
            "the lock is reserved for a client that came earlier and waits for it"
        case (.heldByAnother, nil) where waitersAhead > 0:
            "another client holds the lock, and \(waitersAhead == 1 ? "one that came earlier waits" : "\(waitersAhead) that came earlier wait") for it"
        case (.heldByAnother, .holder):
            "this process itself holds the lock: this task or another of its tasks acquired it"
        case (.heldByAnother, .contender):
            "another client holds the lock, and other tasks of this process are ahead in the queue"
        case (_, .holder):
            "\(reason.message); this process holds the lock itself"
        case (_, .contender):
            "\(reason.message); other tasks of this process are ahead in the queue for the lock"
        case (_, _):
            reason.message
        }
    }

    /// More about a vote that this request did not get itself.
    func detail(of vote: Vote) -> String {
        switch (ahead, vote) {
        case (.holder, .heldByAnother), (.holder, .notAsked): "this process holds the lock itself"
        case (.contender, .notAsked): "other tasks of this process are ahead"
        case (_, _): ""
        }
    }
}

extension Vote {
    fileprivate var isInQuarantine: Bool {
        guard case .failed(.quarantined(let quarantine, _)) = self else { return false }
        return if case .dataLoss = quarantine.reason { true } else { false }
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
        case .otherPermits: .invalidArgument
        }
    }

    var message: String {
        switch self {
        case .heldByAnother: "another client holds the lock"
        case .unavailable: "too few nodes could be reached or could vote"
        case .denied: "too many nodes refuse this user; check the password and the permissions with `redlock doctor`"
        case .expired: "the nodes took longer to grant the lock than its validity or the quarantine allows"
        case .cancelled: "the task was cancelled"
        case .shutDown: "the coordinator is shut down"
        case .otherPermits(let count): "it has \(count) permits now; all clients must name the same number"
        }
    }
}

extension ExtensionRefusal {
    var message: String { pause.map { "\(reason.message); \($0.pauseText)" } ?? reason.message }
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
        case .notExtended: "no quorum of nodes extended the lease; it stays valid until the end it had"
        case .expired: "the validity of the lease is over"
        case .lost: "the lease is lost"
        case .released: "the lease was released"
        }
    }
}

extension RiskReport {
    var message: String {
        let text = clockGain.map { "\(risk.message): \($0.clockGainText)" } ?? risk.message
        return pause.map { "\(text): \($0.pauseText)" } ?? text
    }
}

extension Risk {
    var message: String {
        switch self {
        case .noSpareNode: "no spare node is left: if another fails, the lease cannot be extended"
        case .notExtended: "the lease could not be extended so far"
        case .clockGained: "the lease is checked again, and may be over"
        }
    }
}

extension Loss {
    var message: String {
        let text = clockGain.map { "\(reason.message): \($0.clockGainText)" } ?? reason.message
        return pause.map { "\(text): \($0.pauseText)" } ?? text
    }
}

extension Loss.Reason {
    var message: String {
        switch self {
        case .notExtended: "the end of validity is near and the lease was not extended"
        case .expired: "the validity of the lease is over"
        case .taken: "a quorum of nodes no longer has the lock"
        case .clockJumped:
            "a node's clock was set forward, and without it no quorum has the lock (Configuration.watchesClocks)"
        case .keyGone:
            "a node lost the lock before its time, and without that node no quorum has it (Configuration.watchesClocks)"
        case .notReclaimed: "a node lost the lock in a restart or a failover, and it could not be restored in time"
        case .clockGained: "the lease may be over, and no quorum of nodes confirmed it"
        case .maximumHold: "the lease was held for as long as it may be (Configuration.maximumHold)"
        case .shutDown: "the client was shut down"
        }
    }
}
