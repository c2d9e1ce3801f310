import RedlockCore

// First come, first served between processes, and no lock that lies unused beside a waiter. Both are promised only while nothing fails.

/// What the judge knows of the turns at one resource.
struct Turns: Sendable {
    /// Since when the caller that has waited longest could have the resource; nil if it cannot, or if there is none.
    var idleSince: Int64?
    /// For each client, when one of its requests was last granted, refused or released. The next one stands in the lines only then.
    var movedAt: [Int: Int64] = [:]
    /// Until when a new client may find a free key: the last holder got it at once, had it briefly, and did not look for a line.
    var unreservedUntil: Int64 = 0
    /// Until when a request for several names may miss its call: a lease of several names was over at its release.
    var unorderedUntil: Int64 = 0
    /// Until when a request may lack its place at a node: the node called it in vain when the last holder came.
    var passedOverUntil: Int64 = 0
    /// For each client, when it last released a lease that was over.
    var lapsedAt: [Int: Int64] = [:]
    /// Whether a node lacked the script for the last release. Sent again, that may come after the waiter that it called.
    var mayLackCall = false
}

extension Judge {
    /// Whether nothing in this world disturbs the lines.
    var isCalm: Bool {
        faults.isEmpty && evidence == .everything && options.rollout == nil && options.views.isEmpty
            && options.stores.isEmpty && options.processLifetime == 0
            && options.foreignClients == 0 && options.lyingLines == 0 && options.clientSettings.isEmpty
            && clockRatesAgree
            && options.roundTrip < options.nodeTimeout
    }

    /// How long a hand-over may take, with the back-offs of clients that have no place yet.
    private var handOverBound: Int64 { 64 * options.roundTrip + options.nodeTimeout + WorldOptions.milliseconds(100) }

    private func excludes(_ one: CallerScene, _ other: CallerScene) -> Bool {
        guard one.resource == other.resource, one.request.mode != .shared || other.request.mode != .shared else {
            return false
        }
        return one.request.names == 0 || one.request.names & other.request.names != 0
    }

    /// Whether the validity of the request may be over before a quorum has answered. Then it leaves the lines.
    private func isHopeless(_ caller: CallerScene) -> Bool {
        caller.request.maximumHold.map { $0.count <= 2 * options.roundTrip } ?? false
    }

    /// Must be called when a caller has begun or ceased to wait or to hold.
    mutating func judgeIdleness(after caller: Int) {
        guard isCalm else { return }
        let resource = callers[caller].resource
        // The next request follows an exclusive release at once, if its process has read the clocks for a rank.
        let isHandedOn =
            callers[caller].phase == .idle && callers[caller].hold >= 0 && callers[caller].wasValid
            && callers[caller].request.mode == .exclusive && options.guardsClocks
        if callers[caller].phase != .waiting, !isHandedOn { turns[resource].movedAt[callers[caller].client] = now }
        if let since = turns[resource].idleSince {
            judged(.idle)
            if now - since > handOverBound + (turns[resource].mayLackCall ? options.fallbackDelay * 3 / 2 : 0) {
                violate(
                    .idle,
                    "resource \(Format.letter(resource)) was free for the caller that had waited longest, and nobody got it for "
                        + Format.length(now - since))
            }
        }
        let isGrant = callers[caller].phase == .held
        turns[resource].idleSince = isIdle(resource) ? (isGrant ? nil : turns[resource].idleSince) ?? now : nil
    }

    private func isIdle(_ resource: Int) -> Bool {
        // Minimum holds and markers keep a resource for nobody.
        guard options.use(of: resource) != .kept, now > turns[resource].unorderedUntil,
            let first = callers.filter({ $0.phase == .waiting && $0.resource == resource }).min(by: {
                $0.ticket < $1.ticket
            }), !isHopeless(first)
        else { return false }
        // Ranks decide between callers that came at about the same time.
        let margin = rankMargin(of: first)
        let hasRival = callers.contains {
            $0.phase == .waiting && $0.client != first.client && $0.askedAt <= first.askedAt + margin + errorAtStart($0)
                && excludes($0, first)
                && ($0.request.mode != first.request.mode || $0.request.names != first.request.names)
        }
        guard !hasRival else { return false }
        let holding = callers.count { ($0.phase == .held || $0.phase == .releasing) && excludes($0, first) }
        return holding < (options.use(of: resource) == .permits ? options.permits : 1)
    }

    /// By how much the rank of a waiting caller may be off: it is read over the network, and clocks drift.
    private func rankMargin(of caller: CallerScene) -> Int64 {
        options.roundTrip + (now - caller.askedAt + WorldOptions.milliseconds(4_000)) / 50 + errorAtStart(caller)
    }

    /// A process that has just started reads the clocks of only the nodes that it has reached, and these may differ.
    private func errorAtStart(_ caller: CallerScene) -> Int64 {
        let age = caller.askedOnClock - clients[caller.client].beganOnClock
        return age.count < 4 * options.roundTrip ? Limits.rankError.count : 0
    }

    /// Records the beginning of a release.
    mutating func recordHandOver(by caller: Int) {
        guard isCalm, callers[caller].hold >= 0 else { return }
        turns[callers[caller].resource].mayLackCall = false
        let hold = holders.all[callers[caller].hold]
        let length = now - hold.grantedAt
        let isBrief =
            length <= Limits.briefHold.count * 11 / 10 && callers[caller].attempts == 1
            && !callers[caller].request.mode.hasRows
        // A lease that is over leaves free keys too.
        if isBrief || !callers[caller].wasValid {
            turns[callers[caller].resource].unreservedUntil = now + handOverBound
        }
        if !callers[caller].wasValid, callers[caller].request.mode == .several {
            turns[callers[caller].resource].unorderedUntil = now + handOverBound
        }
        // A request that is called keeps its place for two node timeouts, of which one may pass before the grant.
        let (resource, client) = (callers[caller].resource, callers[caller].client)
        let lacksNode = hold.attempt >= 0 && attempts[Int(hold.attempt)].wasRefused
        // Nodes call one by one after a lease that was over, and the take that follows at once ends each call.
        let followsLapse = turns[resource].lapsedAt[client].map { hold.grantedAt - $0 <= 2 * options.roundTrip } == true
        if lacksNode || followsLapse, length > options.nodeTimeout {
            turns[resource].passedOverUntil = now + handOverBound
        }
        if !callers[caller].wasValid { turns[resource].lapsedAt[client] = now }
    }

    /// Judges a grant: no caller that it excludes may have come earlier, and have had the time to stand in all lines.
    mutating func judgeOvertaking(by caller: Int) {
        let (winner, resource) = (callers[caller], callers[caller].resource)
        // Permits go out in order, but several at a time. Keys that expire are not reserved.
        guard isCalm, options.use(of: resource) != .kept, options.use(of: resource) != .permits,
            now > turns[resource].unorderedUntil, now > turns[resource].passedOverUntil,
            winner.askedAt > turns[resource].unreservedUntil
                || winner.askedAt < turns[resource].unreservedUntil - 2 * handOverBound,
            !callers.contains(where: { $0.phase == .held && $0.client != winner.client && excludes($0, winner) })
        else { return }
        // A request may pass a reservation after half of its wait. One is enough, on a node that the holder lacks.
        let patience = min((winner.request.deadline - winner.askedOnClock).count / 2, Limits.longestReservation.count)
        guard now - winner.askedAt < patience * 9 / 10 else { return }
        let settling = 4 * (options.retryDelay + options.retryJitter) + 16 * options.roundTrip
        for other in callers where other.phase == .waiting && other.client != winner.client && excludes(other, winner) {
            let since = max(other.askedAt, turns[resource].movedAt[other.client] ?? 0)
            let isFront = !callers.contains {
                $0.client == other.client && $0.resource == resource && $0.phase != .idle && $0.ticket < other.ticket
            }
            let isEnding = other.request.deadline - clientTime(other.client) < Nanoseconds(settling)
            guard isFront, now - since > settling, !isEnding, !isHopeless(other), other.request.maximumAttempts == nil
            else {
                continue
            }
            judged(.overtaking)
            guard other.askedAt + rankMargin(of: other) + errorAtStart(winner) < winner.askedAt else { continue }
            violate(
                .overtaking,
                "client \(winner.client) was granted resource \(Format.letter(resource)), and client \(other.client) had asked "
                    + "\(Format.length(winner.askedAt - other.askedAt)) earlier")
        }
    }
}
