import RedlockCore

// The guarantees for waiters while nothing fails: they are served in order of arrival, a lock does not lie unused
// beside them, and of the contenders for a free lock one wins.

/// What the checker knows of the turns at one resource.
struct Turns: Sendable {
    /// Since when the caller that has waited longest could have the resource; nil if it cannot, or if there is none.
    var idleSince: Int64?
    /// For each client, when one of its requests was last granted or refused. The next one reaches the nodes only then.
    /// After a release, it reaches them together with that release.
    var movedAt: [Int: Int64] = [:]
    /// When a lease last ended by its expiry. A key that expires is not reserved for the head of the queue.
    var expiredAt = -Clock.never
    /// When a holder last left, or a request that may have had a quorum for a moment.
    var leftAt = -Clock.never
    /// When a lease last began or ended.
    var holdersChangedAt = -Clock.never
    /// A client that was refused although nobody had the resource, unless somebody has got it since.
    var refusedClient: Int?
}

extension Checker {
    /// Whether nothing in this run disturbs the queues.
    var isCalm: Bool {
        faults.isEmpty && evidence == .everything && options.rollout == nil && options.views.isEmpty
            && options.stores.isEmpty
            && options.processLifetime == 0 && options.foreignClients == 0 && options.lyingQueues == 0
            && options.clientSettings.isEmpty
            && clockRatesAgree && options.roundTrip < options.nodeTimeout
    }

    /// How long a hand-over may take, with the pauses after split votes.
    private var handOverBound: Int64 { 64 * options.roundTrip + SimulationOptions.milliseconds(100) }
    /// How long a request may take to get its entries: a first attempt, the clocks, and a script that has to be sent again.
    private var arrivalBound: Int64 { 16 * options.roundTrip + SimulationOptions.milliseconds(10) }

    private func excludes(_ one: ObservedCaller, _ other: ObservedCaller) -> Bool {
        guard one.resource == other.resource, one.request.mode != .shared || other.request.mode != .shared else {
            return false
        }
        return one.request.names == 0 || one.request.names & other.request.names != 0
    }

    /// Whether the validity of the request may be over before a quorum has answered. Then it leaves the queues.
    private func isHopeless(_ caller: ObservedCaller) -> Bool {
        caller.request.maximumHold.map { $0.count <= 2 * options.roundTrip } ?? false
    }

    /// By how much the order of a waiting caller may be off: it is read over the network, and clocks drift.
    private func orderMargin(of caller: ObservedCaller) -> Int64 {
        options.roundTrip + (now - caller.askedAt + SimulationOptions.milliseconds(4_000)) / 50 + errorAtStart(caller)
    }

    /// Until a process has read the clocks of all nodes, its order rests on some of them, and these may differ. That is so when it
    /// has just started. A process that does not watch the clocks reads them only when it begins to wait.
    private func errorAtStart(_ caller: ObservedCaller) -> Int64 {
        let age = caller.askedOnClock - clients[caller.client].beganOnClock
        return age.count < 4 * options.roundTrip || !options.watchesClocks ? 2 * Cluster.clockOffset : 0
    }

    /// Must be called when a caller has begun or ceased to wait or to hold.
    mutating func checkIdleness(after caller: Int) {
        guard isCalm else { return }
        let resource = callers[caller].resource
        let isRelease = callers[caller].phase == .idle && callers[caller].hold >= 0
        if callers[caller].hold >= 0 { turns[resource].holdersChangedAt = now }
        if callers[caller].phase != .waiting, !isRelease { turns[resource].movedAt[callers[caller].client] = now }
        if let since = turns[resource].idleSince {
            countCheck(.idle)
            if now - since > handOverBound {
                violate(
                    .idle,
                    message:
                        "lock \(Format.letter(resource)) was free for the caller that had waited longest, and nobody got it for "
                        + Format.length(now - since))
            }
        }
        if !isIdle(resource) {
            turns[resource].idleSince = nil
        } else if callers[caller].phase == .held || turns[resource].idleSince == nil {
            turns[resource].idleSince = now
        }
    }

    private func isIdle(_ resource: Int) -> Bool {
        // Minimum holds keep a resource for nobody.
        guard options.use(of: resource) != .kept,
            let first = callers.filter({ $0.phase == .waiting && $0.resource == resource }).min(by: {
                $0.ticket < $1.ticket
            }),
            !isHopeless(first)
        else { return false }
        // A caller that wants something else may be ahead of it, and have to wait.
        let margin = first.request.mode == .several ? now : orderMargin(of: first)
        let hasRival = callers.contains {
            $0.phase == .waiting && $0.ticket != first.ticket && $0.askedAt <= first.askedAt + margin + errorAtStart($0)
                && excludes($0, first)
                && ($0.request.mode != first.request.mode || $0.request.names != first.request.names)
        }
        let holding = callers.count { ($0.phase == .held || $0.phase == .releasing) && excludes($0, first) }
        return !hasRival && holding < (options.use(of: resource) == .permits ? options.permits : 1)
    }

    /// Records the beginning of a release.
    mutating func recordHandOver(by caller: Int) {
        if !callers[caller].wasValid { turns[callers[caller].resource].expiredAt = now }
    }

    /// Checks a grant: no caller that it excludes may have come earlier, and have had the time to get its entries.
    mutating func checkOvertaking(by caller: Int) {
        let winner = callers[caller]
        let resource = callers[caller].resource
        turns[resource].refusedClient = nil
        let followsExpiry =
            options.use(of: resource) == .kept || now - turns[resource].expiredAt <= handOverBound
            || callers.contains { $0.phase == .held && $0.ticket != winner.ticket && excludes($0, winner) }
        // Permits go out in order, but several at a time.
        guard isCalm, !followsExpiry, options.use(of: resource) != .permits else { return }
        for other in callers where other.phase == .waiting && other.client != winner.client && excludes(other, winner) {
            let isHead = !callers.contains {
                $0.client == other.client && $0.resource == resource && $0.phase != .idle && $0.ticket < other.ticket
            }
            let hasEntries = now - max(other.askedAt, turns[resource].movedAt[other.client] ?? 0) > arrivalBound
            let isEnding =
                other.request.deadline - clientTime(other.client) < Nanoseconds(arrivalBound) || isHopeless(other)
            let hasGivenWay = other.request.mode == .several && now - other.askedAt >= Limits.firstReservation.count
            guard isHead, hasEntries, !isEnding, !hasGivenWay, other.request.maximumAttempts == nil else { continue }
            countCheck(.overtaking)
            guard other.askedAt + orderMargin(of: other) + errorAtStart(winner) < winner.askedAt else { continue }
            violate(
                .overtaking,
                message:
                    "\(client: winner.client) was granted lock \(Format.letter(resource)), and \(client: other.client) had asked "
                    + "\(Format.length(winner.askedAt - other.askedAt)) earlier")
        }
    }

    /// Checks a refusal of names that nobody holds: a request for several names may keep them reserved only for a time.
    mutating func checkFreeName(refusedTo caller: Int) {
        let loser = callers[caller]
        guard isCalm, options.use(of: loser.resource) == .several, loser.request.maximumAttempts == nil else { return }
        let others = callers.filter { $0.ticket > 0 && $0.ticket != loser.ticket && $0.resource == loser.resource }
        // With nothing new for this long, each waiter has used up its first reservation.
        let settledBy = loser.askedAt - Limits.firstReservation.count - 2 * options.fallbackDelay - handOverBound
        let waiters = others.filter { $0.phase == .waiting && excludes($0, loser) }
        let holding = others.filter { $0.phase == .held && !$0.isLost }
        guard waiters.count == 1, let waiter = waiters.first, turns[loser.resource].holdersChangedAt < waiter.askedAt,
            others.allSatisfy({ $0.askedAt < settledBy && ($0.phase != .idle || $0.hold >= 0) }),
            holding.contains(where: { excludes($0, waiter) }),
            !others.contains(where: { ($0.phase == .held || $0.phase == .releasing) && excludes($0, loser) })
        else { return }
        violate(
            .idle,
            message:
                "\(client: loser.client) was refused a free name that \(client: waiter.client) had kept reserved for "
                + Format.length(now - waiter.askedAt))
    }

    /// Checks the end of a request: if one was refused because of others, one of these must get the lock.
    mutating func checkWinner(after caller: Int, wasOutvoted: Bool) {
        let loser = callers[caller]
        let resource = callers[caller].resource
        guard isCalm, options.use(of: resource) != .kept else { return }
        let others = callers.filter { $0.resource == resource && $0.phase != .idle }
        if !wasOutvoted || loser.request.maximumAttempts != nil || others.contains(where: { $0.phase != .waiting }) {
            turns[resource].leftAt = now
            turns[resource].refusedClient = nil
        } else if turns[resource].leftAt + arrivalBound < loser.askedAt {
            countCheck(.winner)
            turns[resource].refusedClient = loser.client
        }
        guard others.isEmpty, let client = turns[resource].refusedClient.take() else { return }
        violate(
            .winner,
            message:
                "\(client: client) was refused lock \(Format.letter(resource)), which was free, and nobody else got it")
    }
}
