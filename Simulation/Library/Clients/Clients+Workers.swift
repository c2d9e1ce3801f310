import RedlockCore

// The workers (tasks) of a client. Each worker repeats a cycle: acquire a lock, work, check the lease, write, extend,
// release, and stay idle ("think").

extension Clients {
    /// Plans the worker's next step after a delay. An earlier plan is void.
    mutating func plan(_ worker: Int, in delay: Int64, timeline: inout Timeline) {
        workers[worker].step &+= 1
        timeline.add(.work, subject: worker, number: workers[worker].step, at: timeline.now + delay)
    }

    mutating func advance(_ worker: Int, number: UInt32, network: inout Network, timeline: inout Timeline) {
        guard number == workers[worker].step, !processes[workers[worker].client].isDown else { return }
        if let load = options.load { return advance(worker, of: load, network: &network, timeline: &timeline) }
        switch workers[worker].phase {
        case .thinking where workers[worker].ticketRequest != nil:
            continueTicketRequest(worker, network: &network, timeline: &timeline)
        case .thinking: beginRequest(worker, network: &network, timeline: &timeline)
        case .held where workers[worker].isJob: stepJob(worker, network: &network, timeline: &timeline)
        case .held: work(worker, network: &network, timeline: &timeline)
        case .acquiring, .releasing, .gone: break
        }
    }

    // MARK: Asking

    /// Makes a request with random parameters.
    private mutating func beginRequest(_ worker: Int, network: inout Network, timeline: inout Timeline) {
        if let deadline = workers[worker].asksAgainUntil {
            return askAgain(worker, until: deadline, network: &network, timeline: &timeline)
        }
        let resource = Int(workers[worker].random.below(Int64(options.resources)))
        if useTicket(worker, of: resource, network: &network, timeline: &timeline) { return }
        // Sometimes a shorter TTL than usual.
        let shorter = workers[worker].random.chance(perMille: 100)
        let client = workers[worker].client
        let usual = options.ttl(of: client)
        let ttl = shorter ? max(usual / 2, options.shortestRequest) : usual
        let wait = workers[worker].ticket == nil ? workers[worker].random.below(options.wait + 1) : 0
        let autoRenew = workers[worker].random.chance(perMille: options.autoRenewing)
        let cancels = workers[worker].random.chance(perMille: options.cancelled)
        let patience = 1 + workers[worker].random.below(options.nodeTimeout * 2)
        var limits = RequestLimits()
        if options.maximumHolds > 0, workers[worker].random.chance(perMille: options.maximumHolds) {
            limits.hold = workers[worker].random.within(SimulationOptions.milliseconds(5)...3 * ttl)
        }
        if options.maximumAttempts > 0, workers[worker].random.chance(perMille: options.maximumAttempts) {
            limits.attempts = Int(workers[worker].random.within(1...3))
        }
        workers[worker].hasBody =
            autoRenew && options.bodies > 0 && workers[worker].random.chance(perMille: options.bodies)
        request(
            worker, resource: resource, ttl: ttl, wait: wait, autoRenew: autoRenew, limits: limits, network: &network,
            timeline: &timeline)
        if cancels, workers[worker].phase == .acquiring {
            timeline.add(.cancel, subject: worker, number: workers[worker].requests, at: timeline.now + patience)
        }
    }

    /// The limits of a request; zero for no limit.
    struct RequestLimits: Sendable {
        /// The maximum hold, in nanoseconds.
        var hold: Int64 = 0
        var attempts = 0
    }

    /// Asks again if the lease was over before the body began, as `withLock` does.
    private mutating func askAgain(
        _ worker: Int, until deadline: Instant, network: inout Network, timeline: inout Timeline
    ) {
        workers[worker].asksAgainUntil = nil
        guard let last = workers[worker].request else { return }
        let left = deadline - clientTime(workers[worker].client, at: timeline.now)
        guard left > .zero else { return think(worker, timeline: &timeline) }
        timeline.mark(.askedAgain)
        request(
            worker, resource: workers[worker].resource, ttl: last.ttl.count, wait: left.count,
            autoRenew: last.autoRenew, limits: RequestLimits(hold: last.maximumHold?.count ?? 0), network: &network,
            timeline: &timeline)
    }

    mutating func request(
        _ worker: Int, resource: Int, ttl: Int64, wait: Int64, autoRenew: Bool,
        limits: RequestLimits = RequestLimits(), network: inout Network, timeline: inout Timeline
    ) {
        let client = workers[worker].client
        guard let session = processes[client].newSession() else { return }
        let time = clientTime(client, at: timeline.now)
        let use = options.use(of: resource)
        let terms = workers[worker].random.terms(on: use, options: options)
        let names = use == .several ? names(for: worker) : []
        let keys = names.map { SimulatedNode.key(of: $0) }
        let resource = options.representative(resource)
        var request = AcquireRequest(
            key: keys.count > 1 ? NameList.joined(keys) : keys.first ?? SimulatedNode.key(of: resource),
            ttl: Nanoseconds(ttl), deadline: time + Nanoseconds(wait),
            maximumAttempts: limits.attempts > 0 ? limits.attempts : nil, autoRenew: autoRenew,
            maximumHold: limits.hold > 0 ? Nanoseconds(limits.hold) : nil,
            minimumHold: terms.minimumHold, mode: keys.count > 1 ? .several : terms.mode,
            waitsOutQuarantine: options.runsJobs(client),
            wallClock: options.wantsToken(client, for: resource)
                ? WallClockReading(microseconds: wallClock(of: client, at: timeline.now), at: time) : nil)
        request.isScoped = workers[worker].hasBody
        if options.hasFollowers, request.wallClock != nil { request.announcedText = [UInt8](String(client).utf8) }
        workers[worker].resource = resource
        workers[worker].session = session
        workers[worker].request = request
        workers[worker].phase = .acquiring
        workers[worker].requests &+= 1
        workers[worker].isLost = false
        workers[worker].isUnconfirmed = false
        workers[worker].hasBegun = false
        workers[worker].hasWorked = false
        workers[worker].isJob = use == .kept && terms.minimumHold == nil && !options.scripted
        timeline.record(
            .asked(
                caller: worker,
                HistoryRecord.Request(
                    resource: resource, deadline: request.deadline, maximumHold: request.maximumHold,
                    maximumAttempts: request.maximumAttempts, minimumHold: request.minimumHold, mode: request.mode,
                    names: names.reduce(0) { $0 | 1 << UInt32($1) }, wall: request.wallClock,
                    renews: request.autoRenew, delay: workers[worker].arrivedAt.map { timeline.now - $0 } ?? 0)))
        let adoption = workers[worker].ticket.map { Adoption($0, fencingToken: nil) }
        feed(
            adoption.map { .adopt(session, asPassedOn(request), $0) } ?? .acquire(session, asPassedOn(request)),
            to: client,
            network: &network, timeline: &timeline)
    }

    /// Chooses the resources for a worker's request to lock several resources together. In a scripted run, each worker
    /// chooses two adjacent resources, so that the workers' requests form a ring.
    private mutating func names(for worker: Int) -> [Int] {
        let together = options.together
        guard options.scripted else { return workers[worker].random.names(together) }
        return Set([together[worker % together.count], together[(worker + 1) % together.count]]).sorted()
    }

    mutating func cancel(_ worker: Int, number: UInt32, network: inout Network, timeline: inout Timeline) {
        guard workers[worker].requests == number, workers[worker].phase == .acquiring,
            let session = workers[worker].session
        else { return }
        timeline.mark(.cancelled)
        feed(.cancel(session), to: workers[worker].client, network: &network, timeline: &timeline)
    }

    // MARK: Working

    private mutating func work(_ worker: Int, network: inout Network, timeline: inout Timeline) {
        if workers[worker].hasBody, !workers[worker].hasBegun, options.bodies > 0 {
            guard mayBegin(worker, network: &network, timeline: &timeline) else { return }
        }
        guard surveyHolds(worker, network: &network, timeline: &timeline) else { return }
        if options.use(of: workers[worker].resource) == .kept,
            !beginWork(worker, network: &network, timeline: &timeline)
        {
            return release(worker, network: &network, timeline: &timeline)
        }
        let left = workers[worker].holdUntil - timeline.now
        guard left > 0, !workers[worker].isLost else { return endWork(worker, network: &network, timeline: &timeline) }
        let writes = options.use(of: workers[worker].resource) == .plain
        let dice = writes ? workers[worker].random.below(100) : 60 + workers[worker].random.below(40)
        if dice < 60, options.lateWrites > 0, workers[worker].random.chance(perMille: options.lateWrites) {
            writeAndForget(worker, timeline: &timeline)
        } else if dice < 60 {
            checkAndWrite(worker, in: 10_000 + workers[worker].random.below(options.checkToWrite), timeline: &timeline)
        } else if dice < 80, workers[worker].request?.autoRenew == false || options.otherExtensions > 0 {
            extend(worker, ttl: extensionTTL(of: worker), network: &network, timeline: &timeline)
        }
        guard workers[worker].phase == .held else { return }
        plan(worker, in: min(left, 1 + workers[worker].random.below(options.hold / 4 + 1)), timeline: &timeline)
    }

    /// Releases the lock. A correct holder first waits for its writes.
    mutating func endWork(_ worker: Int, network: inout Network, timeline: inout Timeline) {
        guard workers[worker].writesPending.isEmpty else {
            return plan(worker, in: Self.writeTime / 4, timeline: &timeline)
        }
        if !detach(worker, network: &network, timeline: &timeline) {
            release(worker, network: &network, timeline: &timeline)
        }
    }

    /// Checks the lease before the body begins. If it is over, the worker releases it and asks again.
    private mutating func mayBegin(_ worker: Int, network: inout Network, timeline: inout Timeline) -> Bool {
        workers[worker].hasBegun = true
        let time = clientTime(workers[worker].client, at: timeline.now)
        guard workers[worker].isLost || workers[worker].isUnconfirmed || workers[worker].validUntil <= time else {
            return true
        }
        workers[worker].asksAgainUntil = workers[worker].request?.deadline
        release(worker, network: &network, timeline: &timeline)
        return false
    }

    /// The TTL of the acquire, or sometimes a random one, up to the TTL of this client.
    private mutating func extensionTTL(of worker: Int) -> Int64 {
        let usual = workers[worker].request!.ttl.count
        guard options.otherExtensions > 0, workers[worker].random.chance(perMille: options.otherExtensions) else {
            return usual
        }
        let longest = options.ttl(of: workers[worker].client)
        return workers[worker].random.within(
            min(max(longest / 4, SimulationOptions.milliseconds(5)), longest)...longest)
    }

    mutating func extend(_ worker: Int, ttl: Int64, network: inout Network, timeline: inout Timeline) {
        guard let session = workers[worker].session, workers[worker].phase == .held else { return }
        timeline.record(.extensionAsked(caller: worker))
        extensionCount += 1
        feed(
            .extend(session, ExtensionID(number: extensionCount << 8 | UInt64(worker)), ttl: Nanoseconds(ttl)),
            to: workers[worker].client, network: &network, timeline: &timeline)
    }

    mutating func release(_ worker: Int, network: inout Network, timeline: inout Timeline) {
        guard let session = workers[worker].session, workers[worker].phase == .held else { return }
        if options.scripted, options.use(of: workers[worker].resource) == .kept {
            _ = beginWork(worker, network: &network, timeline: &timeline)
        }
        timeline.record(.releasing(caller: worker))
        workers[worker].phase = .releasing
        workers[worker].releaseAsked = timeline.now
        feed(.release(session), to: workers[worker].client, network: &network, timeline: &timeline)
    }

    mutating func think(_ worker: Int, beyond least: Int64 = 0, timeline: inout Timeline) {
        workers[worker].phase = .thinking
        workers[worker].session = nil
        guard !options.scripted else { return }
        guard options.load == nil else { return awaitArrival(worker, timeline: &timeline) }
        plan(worker, in: least + 1 + workers[worker].random.below(max(options.think, 1)), timeline: &timeline)
    }
}

// MARK: - Answers

extension Clients {
    /// Delivers an answer to a caller, as `Driver.answer` does.
    mutating func answer(_ answer: CallerAnswer, client: Int, timeline: inout Timeline) {
        switch answer {
        case .granted(let session, let grant, let ownerID):
            handleGrant(session, grant: grant, as: ownerID, client: client, timeline: &timeline)
        case .refused(let session, let refusal):
            handleRefusal(session, refusal: refusal, client: client, timeline: &timeline)
        case .extended(let session, let validUntil, let callers):
            timeline.outcome.extensions += 1
            timeline.mark(.extended)
            recordExtensionAnswers(callers, timeline: &timeline)
            guard let worker = worker(of: session, client: client), workers[worker].phase == .held else { return }
            workers[worker].validUntil = max(workers[worker].validUntil, validUntil)
            workers[worker].isUnconfirmed = false
            timeline.record(.extended(caller: worker, validUntil: validUntil))
            traceAnswer(worker, "renewed", timeline: &timeline)
        case .notExtended(let session, let refusal, let callers):
            timeline.mark(.extensionFailed)
            recordExtensionAnswers(callers, timeline: &timeline)
            guard let worker = worker(of: session, client: client) else { return }
            if refusal.reason == .lost, workers[worker].phase == .held, !workers[worker].isLost {
                timeline.record(
                    .failure(
                        .answers, "\(client: client) was refused an extension because of a loss that it was not told of"
                    ))
            }
            timeline.record(.notExtended(caller: worker, isByNodes: refusal.reason == .notExtended))
            recordPause(refusal.pause, client: client, timeline: &timeline)
            traceAnswer(
                worker, "not renewed: \(refusal.reason.words)" + Format.pause(refusal.pause), timeline: &timeline)
        case .validityReduced(let session, let validUntil):
            guard let worker = worker(of: session, client: client) else { return }
            reduceValidity(of: worker, to: validUntil, timeline: &timeline)
            let end = Format.seconds(time(of: validUntil, client: client))
            traceAnswer(worker, "validity shortened to \(end)", timeline: &timeline)
        case .lost(let session, let loss): handleLoss(session, loss: loss, client: client, timeline: &timeline)
        case .released(let session), .detached(let session, _):
            guard let worker = worker(of: session, client: client),
                workers[worker].phase == .releasing || isOverAtShutdown(worker, at: timeline.now)
            else {
                return timeline.record(
                    .failure(.answers, "\(client: client) was told of a release that nobody asked for"))
            }
            timeline.record(.released(caller: worker))
            traceAnswer(worker, "released", timeline: &timeline)
            think(worker, timeline: &timeline)
        case .foundGone:
            if schedule.faults.isEmpty, options.nodeRates.isEmpty, options.clientRates.isEmpty,
                options.clientSettings.isEmpty
            {
                timeline.record(
                    .failure(.answers, "\(client: client) was told that its lock was gone, although nothing had failed")
                )
            }
        case .adminAnswered(let id, let answers):
            receive(answers, to: id, timeline: &timeline)
            receive(ticketAnswers: answers, to: id, timeline: &timeline)
            receive(surveyAnswers: answers, to: id, timeline: &timeline)
        case .leadership(let leadership, let key, _): record(leadership, of: key, client: client, timeline: &timeline)
        // A body that is asked to stop takes its time, and relies on its lease meanwhile.
        case .stepsDown, .minimumHoldNotKept: break
        }
    }

    private mutating func handleGrant(
        _ session: SessionID, grant: Grant, as ownerID: OwnerID, client: Int, timeline: inout Timeline
    ) {
        guard let worker = worker(of: session, client: client), workers[worker].phase == .acquiring else {
            return timeline.record(
                .failure(.answers, "\(client: client) was granted a lock that it was not waiting for"))
        }
        let resource = workers[worker].resource
        timeline.outcome.grants += 1
        timeline.outcome.grantsPerClient[client] += 1
        let votes = grant.tally.granted.count
        if votes == options.nodes / 2 + 1 { timeline.mark(.quorumExactly) }
        if votes == options.nodes { timeline.mark(.allNodesGranted) }
        if grant.attempts > 1 { timeline.mark(.refusedThenGranted) }
        workers[worker].phase = .held
        workers[worker].validUntil = grant.validUntil
        workers[worker].holdUntil = timeline.now + workers[worker].random.within(options.load?.work ?? 1...options.hold)
        if isHealed(at: timeline.now) { countHealed(resource, timeline: &timeline) }
        traceAnswer(worker, grant.fencingToken.map { "granted, token \($0)" } ?? "granted", timeline: &timeline)
        workers[worker].grant = grantCount
        workers[worker].fencingToken = grant.fencingToken
        grantCount += 1
        timeline.record(
            .granted(
                caller: worker, resource: resource, attempt: attempt(of: worker), validUntil: grant.validUntil,
                fencingToken: grant.fencingToken, attempts: grant.attempts))
        workers[worker].job = workers[worker].isJob ? job(of: worker, at: timeline.now) : nil
        beginSurvey(worker, as: ownerID, at: timeline.now)
        countAdoption(by: worker, timeline: &timeline)
        if workers[worker].request?.announcedText != nil {
            timeline.add(.announce, subject: worker, number: workers[worker].requests, at: timeline.now)
        }
        guard options.load == nil else { return plan(worker, in: 1, timeline: &timeline) }
        guard !options.scripted else { return }
        plan(worker, in: 1 + workers[worker].random.below(options.hold / 4 + 1), timeline: &timeline)
    }

    /// Whether all faults are over, and workers must get their locks again.
    func isHealed(at time: Int64) -> Bool {
        time >= schedule.healAt && time >= schedule.lastChange && !options.scripted
    }

    /// Counts a grant after the end of all faults. The run ends soon after every resource was granted a few times.
    private mutating func countHealed(_ resource: Int, timeline: inout Timeline) {
        for other in healedGrants.indices where options.representative(other) == resource { healedGrants[other] += 1 }
        guard healedGrants.allSatisfy({ $0 >= Self.enoughGrants }), !isEnding else { return }
        isEnding = true
        timeline.add(.end, subject: 0, at: min(schedule.endAt, timeline.now + 2 * options.releaseGrace))
    }

    private static var enoughGrants: Int { 3 }

    private mutating func handleRefusal(_ session: SessionID, refusal: Refusal, client: Int, timeline: inout Timeline) {
        guard let worker = worker(of: session, client: client), workers[worker].phase == .acquiring else {
            return timeline.record(
                .failure(.answers, "\(client: client) was refused a lock that it was not waiting for"))
        }
        for (index, vote) in refusal.votes.enumerated() {
            guard case .failed(.quarantined(let quarantine, _)) = vote else { continue }
            timeline.mark(.quarantined)
            guard case .dataLoss = quarantine.reason else { continue }
            let end = time(of: quarantine.until, client: client)
            timeline.record(.toldOfQuarantine(client: client, node: processes[client].view[index], until: end))
        }
        switch refusal.reason {
        case .unavailable: timeline.mark(.unavailable)
        case .expired: timeline.mark(.expiredWhileAcquiring)
        case .heldByAnother, .denied, .cancelled, .shutDown: break
        }
        if workers[worker].request?.maximumAttempts == refusal.attempts { timeline.mark(.attemptsSpent) }
        recordPause(refusal.pause, client: client, timeline: &timeline)
        let isFailure = [.unavailable, .expired, .denied].contains(refusal.reason)
        traceAnswer(
            worker, "refused: \(refusal.reason.words)" + Format.pause(refusal.pause),
            as: isFailure ? .failure : .answer, timeline: &timeline)
        timeline.record(
            .refused(
                caller: worker, attempts: refusal.attempts,
                wasOutvoted: refusal.reason == .heldByAnother || refusal.isSplit, isFailure: isFailure))
        // A worker that asks again at once would keep all clients busy, itself included.
        think(worker, beyond: options.retryDelay + options.retryJitter, timeline: &timeline)
    }

    private mutating func handleLoss(_ session: SessionID, loss: Loss, client: Int, timeline: inout Timeline) {
        if let worker = worker(of: session, client: client), workers[worker].phase == .releasing,
            workers[worker].releaseAsked == timeline.now, loss.clockGain != nil
        {
            // The wall clock is read with the release, and may show that the lease was over before.
            return
        }
        guard let worker = worker(of: session, client: client), workers[worker].phase == .held, !workers[worker].isLost
        else {
            return timeline.record(
                .failure(.answers, "\(client: client) was told of the loss of a lock that it does not hold"))
        }
        timeline.outcome.losses += 1
        if timeline.outcome.losses == 1 {
            timeline.outcome.firstLoss = TraceRecord(.loss, at: timeline.now, client: client, text: loss.reason.words)
        }
        if workers[worker].request?.autoRenew == true, loss.reason != .shutDown {
            timeline.outcome.renewingLosses += 1
        }
        switch loss.reason {
        case .notExtended, .clockGained: timeline.mark(.lossTold)
        case .maximumHold:
            timeline.mark(.lossByMaximumHold)
        case .expired: timeline.mark(.lossByExpiry)
        case .taken, .notReclaimed, .keyGone: timeline.mark(.lossByTaken)
        case .shutDown: timeline.mark(.shutdown)
        }
        recordPause(loss.pause, client: client, timeline: &timeline)
        traceAnswer(worker, loss.reason.words + Format.pause(loss.pause), as: .loss, timeline: &timeline)
        workers[worker].isLost = true
        timeline.record(
            .lost(caller: worker, byMaximumHold: loss.reason == .maximumHold, validUntil: loss.validUntil))
        guard !options.scripted else { return }
        // The holder stops its work, and releases.
        plan(worker, in: 1 + workers[worker].random.below(SimulationOptions.milliseconds(5)), timeline: &timeline)
    }

    private mutating func recordPause(_ pause: Nanoseconds?, client: Int, timeline: inout Timeline) {
        guard let pause else { return }
        timeline.record(.toldOfPause(client: client, pause.count))
    }

    /// The latest attempt of a worker's client on its resource. This is the attempt of the grant, because a process
    /// tries for only one of its callers at a time.
    private func attempt(of worker: Int) -> Int32 {
        let client = workers[worker].client
        let resource = workers[worker].resource
        // Where several can hold, the process may have tried for another worker since.
        if options.use(of: resource) != .plain, let session = workers[worker].session,
            let ownerID = processes[client].engine.ownerID(of: session), let number = attempts.number(of: ownerID)
        {
            return number
        }
        return attempts.latest(of: client, on: resource)
    }

    /// Tells the holder that its lease is valid until this instant at most, or not at all, until it is extended.
    private mutating func reduceValidity(of worker: Int, to validUntil: Instant, timeline: inout Timeline) {
        guard workers[worker].phase == .held, !workers[worker].isLost else { return }
        timeline.mark(.validityReduced)
        timeline.record(.validityReduced(caller: worker, validUntil: validUntil))
        if validUntil <= clientTime(workers[worker].client, at: timeline.now) {
            workers[worker].isUnconfirmed = true
        } else {
            workers[worker].validUntil = min(workers[worker].validUntil, validUntil)
        }
    }

    /// The request that the engine gets. Some mutants remove limits.
    func asPassedOn(_ request: AcquireRequest) -> AcquireRequest {
        var request = request
        if mutant?.dropsMaximumHold == true { request.maximumHold = nil }
        if mutant?.dropsMaximumAttempts == true { request.maximumAttempts = nil }
        return request
    }

    private mutating func recordExtensionAnswers(_ callers: [ExtensionID], timeline: inout Timeline) {
        for caller in callers { timeline.record(.extensionAnswered(caller: Int(caller.number & 0xff))) }
    }

    func worker(of session: SessionID, client: Int) -> Int? {
        let first = client * options.workersPerClient
        for worker in first..<(first + options.workersPerClient) where workers[worker].session == session {
            return worker
        }
        return nil
    }

    /// Whether the lease is over at a shutdown. A shutdown takes only leases that are no longer valid.
    private func isOverAtShutdown(_ worker: Int, at time: Int64) -> Bool {
        let client = workers[worker].client
        return processes[client].isShuttingDown && clientTime(client, at: time) >= workers[worker].validUntil
    }

    /// Adds an answer to the trace.
    private func traceAnswer(
        _ worker: Int, _ text: @autoclosure () -> String, as kind: TraceRecord.Kind = .answer,
        timeline: inout Timeline
    ) {
        guard timeline.isTracing else { return }
        timeline.trace(
            kind, client: workers[worker].client, worker: worker, resource: workers[worker].resource,
            attempt: attempt(of: worker), text())
    }
}
