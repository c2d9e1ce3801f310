import RedlockCore

// Liveness, livelock, lost wake-ups, polling and order: the guarantees for callers that wait.

/// How long one resource has been wanted and free without any fault.
struct Starvation: Sendable {
    var total: Int64 = 0
    /// Since when it is wanted and free now; -1 if it is not.
    var since: Int64 = -1
    /// The number of attempts in that time.
    var attempts = 0
    /// When a client last tried, or when it last became possible to try.
    var triedAt: Int64 = 0
}

extension Checker {
    /// Must be called when a resource begins or ceases to be wanted or held.
    mutating func tallyWait(_ resource: Int) {
        guard judgesProgress else { return }
        if waits[resource].since >= 0 {
            waits[resource].total += now - waits[resource].since
            waits[resource].attempts += 1
        }
        // A client quarantines a node whose clock is faster than it allows, for as long as this lasts.
        let isStarving =
            hasCapacity(resource) && activeFaults == 0 && clockRatesAgree && isWanted(resource)
        if !isStarving || waits[resource].since < 0 { waits[resource].triedAt = now }
        if isStarving { checkWakeUp(resource) }
        waits[resource].since = isStarving ? now : -1
        if isStarving { countCheck(waits[resource].attempts > 20 ? .livelock : .liveness) }
        checkWait(resource)
    }

    private func isWanted(_ resource: Int) -> Bool {
        callers.contains {
            $0.phase == .waiting && $0.resource == resource && clients[$0.client].isRunning
        }
    }

    private mutating func checkWait(_ resource: Int) {
        let reserved = isPlain(resource) ? 0 : options.memory
        guard waits[resource].total > options.livenessBound + setBack + reserved else { return }
        let attempts = waits[resource].attempts
        let wait = Format.length(waits[resource].total)
        let isSplit = attempts > 20
        violate(
            isSplit ? .livelock : .liveness,
            message:
                "lock \(Format.letter(resource)) was wanted and free for \(wait) without any fault, and nobody got it"
                + (isSplit ? " in some \(attempts) attempts: the votes keep splitting" : ""))
    }

    /// Starts all waits anew, because a fault began or ended.
    mutating func restartWaits() {
        guard judgesProgress else { return }
        // Faults can hide a jump of a clock until now. A client quarantines the node from when it first reads the clock.
        let longest = clients.reduce(options.ttl) { max($0, $1.rules.recovery.count) }
        for node in nodes.indices where nodes[node].jumpedAt > -Clock.never {
            nodes[node].untrustedUntil = max(nodes[node].untrustedUntil, now + options.reconnectBound + longest)
        }
        for resource in waits.indices {
            waits[resource] = Starvation()
            waits[resource].triedAt = now
            tallyWait(resource)
        }
    }

    // MARK: Wake-ups

    /// Checks wake-ups while a resource is wanted and nobody holds it.
    private mutating func checkWakeUp(_ resource: Int) {
        guard isPlain(resource), options.lyingQueues == 0 else { return }
        countCheck(.lostWakeUp)
        let since = waits[resource].triedAt
        // A process that is replaced may not have delivered its last release.
        let hasFaults = !faults.isEmpty || options.rollout != nil || options.processLifetime > 0
        let bound = options.wakeUpBound(hasFaults: hasFaults) + setBack
        guard now - since > bound, let free = quorumFreeSince(resource), now - max(since, free) > bound else { return }
        let voters = NodeSet(nodes.indices.filter { mayVote($0, forWaitersOf: resource) })
        guard options.allLists.allSatisfy({ $0.intersection(voters).count >= $0.count / 2 + 1 }) else {
            waits[resource].triedAt = now
            return
        }
        violate(
            .lostWakeUp,
            message:
                "lock \(Format.letter(resource)) was wanted, and free on a quorum since \(seconds(free)), and nobody tried "
                + "to get it for \(Format.length(now - max(since, free)))")
    }

    /// Since when a quorum of every list of nodes has no key of the resource; nil if too few nodes are free.
    private func quorumFreeSince(_ resource: Int) -> Int64? {
        var latest = Int64.min
        for list in options.allLists {
            let moments = list.compactMap { nodes[$0].isUp ? nodes[$0].freeSince(resource, at: now) : nil }.sorted()
            guard moments.count > list.count / 2 else { return nil }
            latest = max(latest, moments[list.count / 2])
        }
        return latest
    }

    /// Whether the node may vote for all callers that wait for the resource. If a client may quarantine it, asking the node is
    /// useless.
    private func mayVote(_ node: Int, forWaitersOf resource: Int) -> Bool {
        guard clockRatesAgree else { return false }
        return !callers.contains {
            $0.phase == .waiting && $0.resource == resource && clients[$0.client].view.contains(node)
                && mayBeInQuarantine(node, for: $0.client)
        }
    }

    // MARK: Attempts

    /// Records the first appearance of an owner ID.
    mutating func recordAttempt(_ number: Int32, client: Int, resource: Int, ttl: Int64) {
        let index = client * options.resources + resource
        let last = Int(latestAttempt[index])
        // A process tries for only one of its callers at a time, so its last attempt is over. A lease ends with its
        // release.
        if last >= 0, attempts[last].hold < 0 { endAttempt(last) }
        latestAttempt[index] = number
        attempts.append(
            ObservedAttempt(
                client: client, resource: resource, life: clients[client].life, start: now, began: clientTime(client),
                ttl: ttl, keysUntil: clientTime(client) + Nanoseconds(ttl)))
        keyDeadlines += repeatElement(clientTime(client), count: options.nodes)
        forgottenAt += repeatElement(0, count: options.nodes)
        if isTracing {
            trace.append(
                TraceRecord(.attempt, at: now, client: client, resource: resource, attempt: number))
        }
        guard evidence == .everything else { return }
        if !callers.contains(where: { $0.client == client && $0.resource == resource && $0.phase == .waiting }) {
            violate(.answers, message: "\(client: client) sent an acquire that no request asked for")
        }
        if options.workersPerClient == 1 {
            callers[client].attempts += 1
            checkAttempts(client, count: callers[client].attempts)
        }
        waits[resource].triedAt = now
        for hold in holders.openLeases[resource] { holders.all[hold].attemptsOfOthers += 1 }
        tallyWait(resource)
    }

    /// Checks polling. While a client holds the lock, each other process may ask only a few times: once at first; once
    /// to learn for how long the lock is held; when its subscription is complete; when it woke too late; when the keys
    /// could have expired but were extended; and at each fallback.
    mutating func checkPolling(_ index: Int) {
        guard faults.isEmpty, options.rollout == nil, !options.scripted, options.lyingQueues == 0,
            isPlain(holders.all[index].resource)
        else {
            return
        }
        countCheck(.polling)
        let length = now - holders.all[index].grantedAt
        let requests = Int64(callers.count { $0.ticket > 0 }) + Int64(tickets - holders.all[index].ticketsAtGrant)
        let expiries = length * 3 / max(options.shortestTTL / 2, 1) + 1
        let fallbacks = length / min(options.shortestFallback, options.retryDelay * 32) + 1
        let allowed = 5 * requests + Int64(options.clients) * (expiries + fallbacks)
        guard holders.all[index].attemptsOfOthers > allowed else { return }
        violate(
            .polling,
            message: "while \(name(ofHold: index)) held lock \(Format.letter(holders.all[index].resource)) for "
                + "\(Format.length(length)), others tried \(holders.all[index].attemptsOfOthers) times")
    }

    /// Checks the order of a grant: no caller of the same process may have waited longer.
    mutating func checkTurn(_ caller: Int) {
        // Callers that want different names of several do not wait for each other.
        guard options.workersPerClient > 1, callers[caller].request.names == 0 else { return }
        countCheck(.order)
        let client = callers[caller].client
        for other in callers.indices
        where other != caller && callers[other].client == client && callers[other].resource == callers[caller].resource
        {
            if callers[other].phase == .releasing { mark(.handedOver) }
            guard callers[other].phase == .waiting, callers[other].ticket < callers[caller].ticket else { continue }
            violate(
                .order,
                message:
                    "\(client: client) was granted lock \(Format.letter(callers[caller].resource)) for a task that had come "
                    + "after another which still waits for it")
        }
    }
}
