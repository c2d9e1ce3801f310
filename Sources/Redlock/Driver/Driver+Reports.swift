internal import RedlockCore

// Converts the engine's reports to events.

extension Driver {
    func observe(_ event: Redlock.Event) {
        observers.tell(event)
        observers.wakeReaders()
    }

    /// Creates the event for an internal error: the timer keeps firing, but the engine makes no progress.
    ///
    /// - Parameter parts: The names of the engine's components whose deadline has passed.
    func noProgress(_ parts: [String]) -> Redlock.Event {
        var event = Redlock.Event(kind: .noProgress)
        let due = parts.isEmpty ? "an unknown timer" : parts.joined(separator: ", ")
        event.reason =
            "internal error: \(Limits.idleTimers) consecutive timers made no progress, and \(due) is still due; "
            + "please report this bug and include this message"
        return event
    }

    /// Starts a timer that reports a `stillRunning` warning after `delay`, unless the lease's body has finished by
    /// then. Can be called from any thread.
    @discardableResult
    func warnIfBodyRuns(under session: SessionID, after delay: Nanoseconds, reason: String) -> Sleep {
        let timer = Sleep(until: clock.now() + delay, isInterruptible: false) { [self] in
            guard callers.lease(of: session)?.withLock({ $0.hasBodyEnded }) == false else { return }
            report(.stillRunning, about: session, reason: reason)
        }
        post(.sleep(timer))
        return timer
    }

    func report(_ kind: Redlock.Event.Kind, about session: SessionID, reason: String) {
        guard var event = event(kind, about: session) else { return }
        event.reason = reason
        observe(event)
    }

    func reportFailedCredentials(of node: Int, reason: String) {
        var event = Redlock.Event(kind: .credentialsFailed)
        event.node = nodes[node]
        event.reason = "could not get new credentials, so the previous ones stay in use: \(reason)"
        observe(event)
    }

    /// Returns a `stillWaiting` event that says why an attempt was refused, or nil if that reason was already reported.
    ///
    /// Waiting for another client's lock is normal, and is not reported. Waiting for a key that is not in this
    /// library's format is reported, because that key may not be a lock and may never expire.
    private func stillWaiting(for session: SessionID, after refusal: Refusal) -> Redlock.Event? {
        guard refusal.reason != .heldByAnother || refusal.isForeign else {
            callers.forgetReasons(of: session)
            return nil
        }
        let votes = votes(of: refusal)
        let reasons = [refusal.reason.code.rawValue] + votes.compactMap(\.detail)
        guard callers.addReasons(reasons, of: session), var event = event(.stillWaiting, about: session) else {
            return nil
        }
        event.votes = votes
        event.reason = refusal.message
        event.code = refusal.reason.code
        return event
    }

    func event(_ kind: Redlock.Event.Kind, about session: SessionID) -> Redlock.Event? {
        guard let recipient = callers[session] else { return nil }
        var event = Redlock.Event(kind: kind)
        event.resource = recipient.resource
        event.request = recipient.number
        event.lease = recipient.lease.map { Lease.id(of: $0.ownerID) }
        return event
    }

    func event(for report: Report) -> Redlock.Event? {
        func about(
            _ kind: Redlock.Event.Kind, _ session: SessionID, _ votes: [Vote] = [], after pause: Nanoseconds? = nil
        ) -> Redlock.Event? {
            guard var event = self.event(kind, about: session) else { return nil }
            event.votes = self.votes(votes, after: pause)
            event.pause = pause.map { Duration($0) }
            return event
        }
        func about(_ kind: Redlock.Event.Kind, node: Int) -> Redlock.Event {
            var event = Redlock.Event(kind: kind)
            event.node = nodes[node]
            return event
        }
        func until(_ instant: Instant) -> Duration {
            Duration(max(instant - clock.now(), .zero))
        }

        var event: Redlock.Event?
        switch report {
        case .attempt(let session, let number):
            event = about(.attempt, session)
            event?.attempt = number
        case .vote(let session, let node, let vote):
            event = about(.vote, session)
            event?.votes = [nodeVote(vote, of: node)]
        case .raised(let session, let number, _):
            event = about(.fencingTokenRaised, session)
            event?.proposedFencingToken = number
        case .queued(let session, let position):
            event = about(.queued, session)
            event?.position = position
        case .refused(let session, let refusal, let retryAt, let waited):
            event = about(retryAt == nil ? .refused : .retry, session)
            event?.votes = votes(of: refusal)
            event?.pause = refusal.pause.map { Duration($0) }
            event?.attempt = refusal.attempts > 0 ? refusal.attempts : nil
            event?.retryIn = retryAt.map(until)
            event?.waited = Duration(waited)
            event?.reason = refusal.message
            event?.code = refusal.reason.code
        case .stillWaiting(let session, let refusal):
            event = stillWaiting(for: session, after: refusal)
        case .granted(let session, let grant, let ownerID, let waited):
            event = about(.acquired, session, grant.tally.votes)
            event?.lease = Lease.id(of: ownerID)
            event?.waited = Duration(waited)
            event?.attempt = grant.attempts
            event?.fencingToken = grant.fencingToken
            event?.expiresIn = until(grant.validUntil)
        case .extended(let session, let validUntil, let votes):
            event = about(.renewed, session, votes)
            event?.expiresIn = until(validUntil)
        case .notExtended(let session, let refusal):
            event = about(.renewalFailed, session, refusal.votes, after: refusal.pause)
            event?.expiresIn = callers[session]?.lease.map { until($0.validUntil) }
            event?.reason = refusal.message
            event?.code = refusal.reason.code
        case .repaired(let session, let node):
            event = about(.repaired, session)
            event?.node = nodes[node]
        case .lost(let session, let loss, let held):
            event = about(.lost, session, loss.votes, after: loss.pause)
            event?.held = Duration(held)
            event?.expiresIn = until(loss.validUntil)
            event?.reason = loss.message
            event?.code = .lost
        case .released(let session, let held):
            event = about(.released, session)
            event?.held = Duration(held)
        case .releaseFailed(let session, let held):
            event = about(.releaseFailed, session)
            event?.held = Duration(held)
            event?.reason = "too few nodes have confirmed the release"
        case .connected(let node):
            event = about(.nodeConnected, node: node)
        case .disconnected(let node, let reason, let retryAt):
            event = about(.nodeDisconnected, node: node)
            event?.retryIn = until(retryAt)
            event?.reason = reason
        case .stalled(let node):
            event = about(.nodeStalled, node: node)
            event?.reason = "a command is unanswered after the node timeout"
        case .answersAgain(let node):
            event = about(.nodeResponsive, node: node)
        case .quarantined(let node, let quarantine):
            event = about(.nodeQuarantined, node: node)
            event?.quarantineEndsIn = until(quarantine.until)
            event?.reason = "\(quarantine.message); \(Quarantine.pointer)"
        case .sameServer(let node, let first):
            event = about(.sameServer, node: node)
            event?.reason =
                "same server as \(nodes[first]), so its vote does not count; "
                + "list cluster members or Sentinels in one URL (redis+cluster://a,b,c)"
        case .unverified(let node, let reason):
            event = about(.nodeUnverified, node: node)
            event?.reason = reason
        case .clockGained(let node, let gain):
            event = about(.nodeExpiresEarly, node: node)
            event?.reason =
                "the node's clock gained \(gain.millisecondsRoundedUp) ms relative to the local clock, so its locks expire early unless they are renewed"
        case .keyVanished(let node, let early):
            event = about(.nodeExpiresEarly, node: node)
            event?.reason =
                "the node lost a lock \(early.millisecondsRoundedUp) ms before its expiry; check its clock and its eviction policy"
        case .evicts(let node, let policy):
            event = about(.nodeEvicts, node: node)
            event?.reason =
                "the node evicts keys when its memory is full (\(policy)), and locks pause or are lost when it does; use a server with maxmemory-policy noeviction"
        case .releaseDropped(let node):
            event = about(.releaseDropped, node: node)
        case .overloaded:
            event = Redlock.Event(kind: .overloaded)
            event?.reason = Refusal.overload
        case .notificationsDenied(let node, let reason):
            event = about(.notificationsDenied, node: node)
            let cure = reason.hasPrefix("NOPERM") ? "; grant this user +subscribe +publish &\(Channel.prefix)*" : ""
            event?.reason =
                "cannot subscribe to releases (\(reason)), so waiters poll and are not served in order\(cure)"
        }
        return event
    }
}
