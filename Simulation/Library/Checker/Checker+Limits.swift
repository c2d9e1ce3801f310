import RedlockCore

// The limits of a request: no lease beyond its maximum hold, not too many attempts, and no extension that shortens the
// validity.

extension Checker {
    private func began(_ caller: Int) -> Instant? {
        let attempt = attempt(of: caller)
        return attempt < 0 ? nil : attempts[Int(attempt)].began
    }

    /// Checks each grant and each extension: a lease must end by its maximum hold, counted from the start of its
    /// attempt on the holder's clock.
    mutating func checkMaximumHold(_ caller: Int) {
        guard evidence == .everything, let maximum = callers[caller].request.maximumHold, let began = began(caller)
        else { return }
        countCheck(.limits)
        let beyond = holders.all[callers[caller].hold].validUntil - (began + maximum)
        guard beyond > .zero else { return }
        violate(
            .limits,
            message:
                "\(name(attempt(of: caller))) may hold for \(Format.length(maximum.count)), and its lease is valid for "
                + "\(Format.length(beyond.count)) longer")
    }

    /// Checks a loss by maximum hold: the request must have one, and the lease must end with it.
    mutating func checkLossByMaximumHold(_ caller: Int, validUntil: Instant) {
        guard evidence == .everything, let began = began(caller) else { return }
        countCheck(.limits)
        let name = name(attempt(of: caller))
        guard let maximum = callers[caller].request.maximumHold else {
            return violate(.limits, message: "\(name) lost its lease by a maximum hold that it had not asked for")
        }
        let early = began + maximum - validUntil
        // The attempt may begin before a connection is there and the command is sent. A clock jump makes the attempt older,
        // too.
        guard early > Nanoseconds(options.nodeTimeout + options.connectTimeout),
            clients[callers[caller].client].shownStop == nil, faults.allSatisfy({ $0.kind != .clientClockJump })
        else { return }
        violate(.limits, message: "\(name) lost its lease by its maximum hold, \(Format.length(early.count)) too early")
    }

    /// Checks the number of attempts, with each attempt and with each number that a caller gets.
    mutating func checkAttempts(_ caller: Int, count: Int) {
        guard let most = callers[caller].request.maximumAttempts else { return }
        countCheck(.limits)
        guard count > most else { return }
        violate(
            .limits,
            message: "\(client: callers[caller].client) made \(count) attempts for a request that may make \(most)")
    }

    /// Checks an extension: a TTL that is shorter than the rest of the lease must not shorten it.
    mutating func checkExtension(_ caller: Int, to validUntil: Instant) {
        let hold = callers[caller].hold
        guard evidence == .everything, hold >= 0 else { return }
        countCheck(.limits)
        let before = holders.all[hold]
        guard validUntil < before.validUntil, !before.isUnconfirmed else { return }
        violate(
            .limits,
            message: "\(name(ofHold: hold)) was told that it was extended, until "
                + "\(Format.length((before.validUntil - validUntil).count)) before its end")
    }
}

// MARK: - Jumps of a client's wall clock

// If a client's wall clock gains on its boot clock, time may have passed that the boot clock did not count. A lease
// that would be over in this case must not be relied on until a quorum has extended it.

extension Checker {
    /// Finds, when the client's process acts, the open leases that are over if the gain since its last turn is time
    /// that passed.
    mutating func recordTurn(_ client: Int, last: Instant?) {
        let gain = clients[client].gain
        let stop = clients[client].unseenStop
        clients[client].gain = 0
        clients[client].unseenStop = nil
        clients[client].overdue = []
        guard options.watchesClocks, !clients[client].isShuttingDown, let last else { return }
        let time = clientTime(client)
        // One microsecond for the resolution of the wall clock.
        guard gain > clients[client].rules.drift(of: time - last).count + 1_000 else { return }
        if let stop, gain >= stop.length - 1_000 { clients[client].shownStop = stop }
        for hold in holders.open() where holders.all[hold].client == client && holders.all[hold].grantedAt < now {
            let left = (holders.all[hold].validUntil - time).count
            if left > 0, left < gain - 2_000 { clients[client].overdue.append((hold, gain)) }
        }
    }

    /// Checks these leases at the end of the turn.
    mutating func checkOverdue(_ client: Int) {
        let overdue = clients[client].overdue
        clients[client].overdue = []
        for (index, gain) in overdue {
            countCheck(.clockWatch)
            guard holders.all[index].isOpen, holders.all[index].end > now else { continue }
            violate(
                .clockWatch,
                message: "the wall clock of \(client: client) gained \(Format.length(gain)) on its boot clock, and "
                    + "\(name(ofHold: index)) still relies on a lease that may have expired")
        }
    }

    /// Records that a holder learned that its lease is valid until this instant at most, or not at all, until it is
    /// extended.
    mutating func reduceValidity(of caller: Int, to validUntil: Instant) {
        let hold = callers[caller].hold
        guard callers[caller].phase == .held, !callers[caller].isLost, hold >= 0 else { return }
        guard validUntil <= clientTime(callers[caller].client) else {
            holders.all[hold].validUntil = min(holders.all[hold].validUntil, validUntil)
            return recomputeEnd(hold)
        }
        guard holders.all[hold].isOpen else { return }
        closeHold(hold, reason: "shortened after a clock jump")
        holders.all[hold].isUnconfirmed = true
    }

    /// Records that a quorum has extended an unconfirmed lease, so it was held all the time.
    mutating func confirmLease(of caller: Int, validUntil: Instant) {
        let hold = callers[caller].hold
        guard hold >= 0, holders.all[hold].isUnconfirmed else { return }
        holders.all[hold].isUnconfirmed = false
        holders.all[hold].validUntil = max(holders.all[hold].validUntil, validUntil)
        reopen(hold)
    }

    /// Checks a grant after a stop of the client's machine. If its wall clock was right again by then, the stop counts.
    mutating func checkAge(_ caller: Int) {
        let client = callers[caller].client
        let attempt = attempt(of: caller)
        guard options.watchesClocks, evidence == .everything, attempt >= 0, let stop = clients[client].shownStop,
            attempts[Int(attempt)].start <= stop.at
        else { return }
        countCheck(.clockWatch)
        // On the client's clock, which did not count the stop. One millisecond for the resolution of the wall clock.
        let latest =
            attempts[Int(attempt)].began + Nanoseconds(attempts[Int(attempt)].ttl - stop.length) + .milliseconds(1)
        let beyond = holders.all[callers[caller].hold].validUntil - latest
        guard beyond > .zero else { return }
        violate(
            .clockWatch,
            message:
                "\(name(attempt)) was granted a lease that is valid for \(Format.length(beyond.count)) longer than its ttl "
                + "less the \(Format.length(stop.length)) for which the client's machine was stopped, as its wall clock "
                + "had shown")
    }
}
