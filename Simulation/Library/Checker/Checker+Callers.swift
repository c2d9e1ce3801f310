import RedlockCore

// Requests of callers and their answers: one answer for each request, and the right one.

extension Checker {
    mutating func recordCaller(_ what: HistoryRecord.What) {
        switch what {
        case .asked(let caller, let request):
            tickets += 1
            measureCall()
            callers[caller].phase = .waiting
            callers[caller].resource = request.resource
            callers[caller].ticket = tickets
            callers[caller].askedAt = now
            callers[caller].askedOnClock = clientTime(callers[caller].client)
            callers[caller].request = request
            callers[caller].attempts = 0
            callers[caller].isLost = false
            callers[caller].isFailing = false
            callers[caller].hold = -1
            recordDemandChange(request.resource)
            checkIdleness(after: caller)
        case .granted(let caller, let resource, let attempt, let validUntil, let token, let attempts):
            recordGrant(caller, resource: resource, attempt: attempt, validUntil: validUntil, token: token)
            measureGrant(to: caller)
            checkOvertaking(by: caller)
            checkIdleness(after: caller)
            checkAttempts(caller, count: attempts)
            callers[caller].attempts = attempts
            checkMaximumHold(caller)
            checkAge(caller)
            if options.hasCapacity { countCheck(.load) }
            checkCountedVotes(callers[caller].hold)
        case .refused(let caller, let attempts, let wasOutvoted, let isFailure):
            measureRefusal(to: caller, isFailure: isFailure)
            checkAttempts(caller, count: attempts)
            recordRefusal(caller)
            checkIdleness(after: caller)
            checkWinner(after: caller, wasOutvoted: wasOutvoted)
            if wasOutvoted { checkFreeName(refusedTo: caller) }
            checkLoad(caller, failure: "was refused a lock")
        case .extended(let caller, let validUntil):
            countCheck(.answers)
            guard callers[caller].phase == .held else { return }
            callers[caller].isFailing = false
            callers[caller].renewedAt = now
            if lastFaultAt > callers[caller].askedAt { countCheck(.retention) }
            checkExtension(caller, to: validUntil)
            confirmLease(of: caller, validUntil: validUntil)
            extendHold(callers[caller].hold, to: validUntil)
            checkMaximumHold(caller)
        case .notExtended(let caller, let isByNodes):
            countCheck(.answers)
            if isByNodes { callers[caller].isFailing = true }
        case .extensionAsked(let caller): callers[caller].extensionsPending += 1
        case .extensionAnswered(let caller):
            callers[caller].extensionsPending -= 1
            if callers[caller].extensionsPending < 0 { violate(.answers, message: "an extension was answered twice") }
        case .lost(let caller, let byMaximumHold, let validUntil):
            if !byMaximumHold { checkRetention(caller) }
            recordLoss(caller, validUntil: validUntil)
            if byMaximumHold {
                checkLossByMaximumHold(caller, validUntil: validUntil)
            } else {
                checkLoad(caller, failure: "lost a lease")
            }
        case .validityReduced(let caller, let validUntil): reduceValidity(of: caller, to: validUntil)
        case .releasing(let caller):
            let hold = callers[caller].hold
            callers[caller].wasValid = hold >= 0 && holders.all[hold].isOpen && holders.all[hold].end > now
            recordHandOver(by: caller)
            closeHold(hold, reason: "released")
            callers[caller].phase = .releasing
            callers[caller].releaseAsked = now
            if hold >= 0 { endAttempt(Int(holders.all[hold].attempt)) }
            recordDemandChange(callers[caller].resource)
        case .released(let caller):
            if !isPlain(callers[caller].resource) { recordKept(caller) }
            recordReleased(caller)
            checkIdleness(after: caller)
            checkWinner(after: caller, wasOutvoted: false)
        case .valuesLost: valuesLostAt = now
        case .work(let caller, let step): recordWork(step, of: caller)
        case .foundInvalid(let grant): holders.all[grant].foundInvalidAt = min(holders.all[grant].foundInvalidAt, now)
        case .toldOfWait(let caller, let length):
            checkDuration(length, since: callers[caller].askedOnClock, caller: caller)
        case .toldOfHold(let caller, let length):
            checkDuration(length, since: callers[caller].grantedOnClock, caller: caller)
        case .toldOfPause(let client, let length):
            // The reported length is a lower bound. Clocks that are up to twice as fast are allowed.
            countCheck(.answers)
            guard length / 2 > clients[client].pausedTime else { return }
            violate(
                .answers,
                message: "\(client: client) reported a pause of \(Format.length(length)), but was paused for only "
                    + Format.length(clients[client].pausedTime))
        case .strayAnswer(let client, let text): violate(.answers, message: "\(client: client) was \(text)")
        case .unanswered(let client):
            countCheck(.answers)
            violate(.answers, message: "\(client: client) could not exit, because a request was never answered")
        default: break
        }
    }

    /// Checks a refusal or a loss in a run whose nodes can serve all requests.
    private mutating func checkLoad(_ caller: Int, failure: String) {
        let client = callers[caller].client
        guard options.hasCapacity, !clients[client].isShuttingDown else { return }
        countCheck(.load)
        violate(
            .load,
            message: "\(client: client) \(failure), although the nodes could have served all its requests in time")
    }

    /// Must be called when a resource begins or ceases to be wanted or held.
    mutating func recordDemandChange(_ resource: Int) {
        updateOutage()
        tallyWait(resource)
    }

    private mutating func recordGrant(
        _ caller: Int, resource: Int, attempt: Int32, validUntil: Instant, token: Int64?
    ) {
        countCheck(.answers)
        let client = callers[caller].client
        if evidence == .everything, callers[caller].phase != .waiting {
            violate(.answers, message: "\(client: client) was granted a lock that it does not wait for")
        }
        callers[caller].phase = .held
        callers[caller].renewedAt = now
        callers[caller].grantedOnClock = clientTime(client)
        callers[caller].resource = resource
        waits[resource] = Starvation()
        waits[resource].triedAt = now
        if evidence == .everything { checkTurn(caller) }
        openHold(caller, resource: resource, attempt: attempt, validUntil: validUntil, fencingToken: token)
    }

    private mutating func recordRefusal(_ caller: Int) {
        countCheck(.answers)
        let client = callers[caller].client
        if evidence == .everything, callers[caller].phase != .waiting {
            violate(.answers, message: "\(client: client) was refused a lock that it does not wait for")
        }
        checkPromptness(caller)
        callers[caller].phase = .idle
        let resource = callers[caller].resource
        // The attempt is over, unless it is for another caller of the process.
        let latest = Int(latestAttempt[client * options.resources + resource])
        let hasOtherWaiter = callers.contains { $0.client == client && $0.resource == resource && $0.phase == .waiting }
        if latest >= 0, attempts[latest].hold < 0, !hasOtherWaiter { endAttempt(latest) }
        recordDemandChange(resource)
    }

    /// Checks whether a refusal is in time. It must come at the end of the wait, or at the end of the attempt that is
    /// under way then. This may be the attempt of an earlier caller in the same process.
    private mutating func checkPromptness(_ caller: Int) {
        let client = callers[caller].client
        let deadline = callers[caller].request.deadline
        guard judgesProgress, deadline < .distantFuture, clients[client].isRunning,
            clients[client].faults.isQuiet(since: trueTime(of: deadline, client: client))
        else { return }
        let late = clientTime(client) - deadline
        let since = trueTime(of: deadline, client: client)
        let attemptsOfCaller =
            1
            + min(
                attempts.reversed().prefix { $0.start >= since }.count { $0.client == client },
                2 * Int(Limits.splitVotes))
        // The first attempt of a process waits for its connections, by a clock that may have been stopped.
        var connecting = max((clients[client].beganOnClock - deadline).count + options.connectTimeout, 0)
        // Votes wait for a confirmation that is under way, and for another if that one took too long to count.
        if options.toleratesAmnesia, lastFaultAt >= 0 { connecting += 2 * options.connectTimeout }
        connecting += longestInterruption
        // Split votes are repeated after the deadline. Each attempt may wait for capacity, and is followed by a pause.
        // An earlier caller of the same process may be in such a pause already.
        let isQueued = callers.contains {
            $0.client == client && $0.resource == callers[caller].resource && $0.ticket < callers[caller].ticket
        }
        let pauses = options.fallbackDelay(of: client) * Int64(attemptsOfCaller - (isQueued ? 0 : 1))
        let bound = Nanoseconds(
            connecting + options.nodeTimeout * 8 * Int64(attemptsOfCaller) + pauses + SimulationOptions.milliseconds(10)
        )
        guard late > bound else { return }
        violate(
            .answers,
            message: "\(client: client) was refused \(Format.length(late.count)) after the deadline of its request")
    }

    /// Checks a duration of an event. The clock is that of the client's machine, but read outside of its process.
    private mutating func checkDuration(_ length: Nanoseconds, since start: Instant, caller: Int) {
        countCheck(.durations)
        let measured = clientTime(callers[caller].client) - start
        guard abs((length - measured).count) > SimulationOptions.milliseconds(1) else { return }
        violate(
            .durations,
            message:
                "an event of \(client: callers[caller].client) reports \(Format.length(length.count)), but the true duration is "
                + Format.length(measured.count))
    }

    private mutating func recordLoss(_ caller: Int, validUntil: Instant) {
        countCheck(.answers)
        if evidence == .everything, callers[caller].phase != .held || callers[caller].isLost {
            return violate(
                .answers,
                message: "\(client: callers[caller].client) was told of the loss of a lock that it does not hold")
        }
        callers[caller].isLost = true
        findings.measurements.lostGrants.insert(callers[caller].hold)
        // The report of a loss may come before the report of the extension.
        if evidence == .probes { extendHold(callers[caller].hold, to: validUntil) }
        closeHold(callers[caller].hold, reason: "lost")
    }

    private mutating func recordReleased(_ caller: Int) {
        countCheck(.answers)
        let hold = callers[caller].hold
        // A shutdown takes only leases that are no longer valid.
        let isOverAtShutdown =
            callers[caller].phase == .held && clients[callers[caller].client].isShuttingDown && hold >= 0
            && (holders.all[hold].end <= now || !holders.all[hold].isOpen)
        if evidence == .everything, callers[caller].phase != .releasing, !isOverAtShutdown {
            return violate(
                .answers, message: "\(client: callers[caller].client) was told of a release that nobody asked for")
        }
        closeHold(hold, reason: "shut down")
        if hold >= 0 { endAttempt(Int(holders.all[hold].attempt)) }
        callers[caller].phase = .idle
    }

    /// The wait of a request stands still for one reconnect and one quarantine.
    private var longestInterruption: Int64 {
        options.connectTimeout + (lastFaultAt >= 0 || !clockRatesAgree ? options.longestQuarantine : 0)
    }

    /// Checks at the end that no caller waits for an overdue answer.
    mutating func checkAnswers() {
        let grace =
            (options.nodeTimeout + options.fallbackDelay) * Int64(Limits.splitVotes) + options.ttl
            + SimulationOptions.milliseconds(1_000)
        for caller in callers where clients[caller.client].isRunning {
            switch caller.phase {
            case .waiting
            where caller.request.deadline + Nanoseconds(grace + longestInterruption) < clientTime(caller.client):
                violate(
                    .answers,
                    message: "\(client: caller.client) waits for an answer long after the deadline of its request")
            case .releasing where now - caller.releaseAsked > grace + longestPause:
                violate(.answers, message: "\(client: caller.client) waits for the end of a release")
            case .idle, .waiting, .held, .releasing: break
            }
        }
    }

    private var longestPause: Int64 {
        faults.reduce(0) { max($0, $1.kind.target == .client ? $1.duration : 0) }
    }
}
