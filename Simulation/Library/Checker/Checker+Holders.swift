import RedlockCore

// Overlap, quorum margin and resurrection: the leases of holders, compared with the keys on the nodes.

/// A lease as its holder sees it. It is *open* from the grant until the release, the loss or the end of validity,
/// whichever is first.
struct ObservedLease: Sendable {
    let caller: Int
    let client: Int
    let resource: Int
    let mode: Mode
    /// The resources that are locked together, as bits; zero for a resource that is always locked alone.
    let names: UInt32
    /// -1 if the history does not show whose owner ID it is.
    let attempt: Int32
    let fencingToken: Int64?
    let grantedAt: Int64
    /// The number of requests in the run until the grant.
    let ticketsAtGrant: UInt64
    /// The number of others' attempts during the hold.
    var attemptsOfOthers: Int64 = 0
    /// The end of validity on the holder's clock.
    var validUntil: Instant
    /// The end of validity in true time.
    var end: Int64
    var isOpen = true
    /// Whether the lease was closed by its expiry, and not by its holder.
    var hasLapsed = false
    /// Whether the lease was closed because its client's wall clock jumped. An extension by a quorum reopens it.
    var isUnconfirmed = false
    /// When the holder found the lease invalid; never if it did not.
    var foundInvalidAt = Clock.never
    /// The nodes without the key at the last probe, for histories that show only probes.
    var missedOn = NodeSet()
    /// Whether the grant is already counted as checked with or without a violated assumption.
    var isCounted = false
    /// The broken assumption that took one of its keys early; nil if none did.
    var touchedBy: Assumption?
    /// See Checker+Exposure.swift.
    var isExposed = false
}

/// All leases, and those that are open now.
struct Holders: Sendable {
    var all: [ObservedLease] = []
    /// The open leases of each resource.
    var openLeases: [[Int]]
    /// The latest lease of each resource; -1 for none.
    var latest: [Int]
    /// The pairs of leases that overlap now.
    var overlaps: [(holds: [Int], since: Int64)] = []

    init(resources: Int) {
        openLeases = Array(repeating: [], count: resources)
        latest = Array(repeating: -1, count: resources)
    }

    func open() -> [Int] { openLeases.flatMap { $0 } }
}

extension Checker {
    /// Opens a lease: from now on the caller holds the lock.
    mutating func openHold(
        _ caller: Int, resource: Int, attempt: Int32, validUntil: Instant, fencingToken: Int64?
    ) {
        let client = callers[caller].client
        let index = holders.all.count
        let end = trueTime(of: validUntil, client: client)
        holders.all.append(
            ObservedLease(
                caller: caller, client: client, resource: resource, mode: callers[caller].request.mode,
                names: callers[caller].request.names, attempt: attempt, fencingToken: fencingToken,
                grantedAt: now, ticketsAtGrant: tickets, validUntil: validUntil, end: end))
        callers[caller].hold = index
        holders.latest[resource] = index
        if attempt >= 0 {
            countCheck(.ownerIDReuse)
            let other = attempts[Int(attempt)].hold
            if other >= 0 {
                violate(
                    .ownerIDReuse,
                    message: "\(client: client) was granted two locks with the owner ID of attempt #\(attempt)")
            }
            checkLength(ofGranted: Int(attempt))
            attempts[Int(attempt)].hold = index
            // A refusal just before was that of another caller.
            attempts[Int(attempt)].endedAt = -1
        } else if evidence == .everything {
            violate(.answers, message: "\(client: client) was granted a lock without an attempt")
        }
        checkOverlap(index, since: now)
        if !isPlain(resource) {
            checkReservations(of: resource, grantedTo: attempt)
            checkPassing(index)
        }
        if isPlain(resource) { checkFencing(index, on: resource) }
        for name in options.uses.indices where holders.all[index].names & 1 << UInt32(name) != 0 {
            checkFencing(index, on: name)
        }
        holders.openLeases[resource].append(index)
        recordDemandChange(resource)
        trace(.hold, ofHold: index)
        measure(index, at: now)
        checks.add(.leaseEnd, subject: index, at: end)
    }

    /// Extends the end of a lease.
    mutating func extendHold(_ index: Int, to validUntil: Instant) {
        guard index >= 0, validUntil > holders.all[index].validUntil else { return }
        countCheck(.resurrection)
        let before = holders.all[index]
        holders.all[index].validUntil = validUntil
        recomputeEnd(index)
        let hold = holders.all[index]
        guard !hold.isOpen, hold.hasLapsed, hold.end > now else { return }
        // A report may be late, so it counts only that the holder found its lease invalid.
        if evidence == .everything || hold.foundInvalidAt > before.end && hold.foundInvalidAt < hold.end {
            violate(
                .resurrection,
                message:
                    "\(name(ofHold: index)) had no valid lease from \(seconds(before.end)) on, and then was told that it was "
                    + "extended")
        }
        holders.all[index].isOpen = true
        holders.all[index].hasLapsed = false
        holders.openLeases[hold.resource].append(index)
        checkOverlap(index, since: evidence == .everything ? now : before.end)
        checks.add(.leaseEnd, subject: index, at: hold.end)
    }

    /// Reopens a lease that was closed.
    mutating func reopen(_ index: Int) {
        let hold = holders.all[index]
        holders.all[index].isOpen = true
        holders.all[index].end = trueTime(of: hold.validUntil, client: hold.client)
        holders.openLeases[hold.resource].append(index)
        checkOverlap(index, since: now)
        recordDemandChange(hold.resource)
        trace(.hold, ofHold: index)
        checks.add(.leaseEnd, subject: index, at: max(holders.all[index].end, now))
    }

    /// Computes the end anew after a change of the lease or of the holder's clock.
    mutating func recomputeEnd(_ index: Int) {
        let hold = holders.all[index]
        guard hold.isOpen || hold.hasLapsed else { return }
        holders.all[index].end = trueTime(of: hold.validUntil, client: hold.client)
        if hold.isOpen, holders.all[index].end < hold.end {
            checks.add(.leaseEnd, subject: index, at: max(holders.all[index].end, now))
        }
        trace(.hold, ofHold: index)
    }

    mutating func closeIfExpired(_ index: Int) {
        guard holders.all[index].isOpen else { return }
        guard holders.all[index].end <= now else {
            return checks.add(.leaseEnd, subject: index, at: holders.all[index].end)
        }
        mark(.keyExpired)
        close(index, at: holders.all[index].end, reason: "expired")
        findings.measurements.lostGrants.insert(index)
        holders.all[index].hasLapsed = true
    }

    mutating func closeHold(_ index: Int, reason: String) {
        guard index >= 0, holders.all[index].isOpen else { return }
        close(index, at: now, reason: reason)
    }

    private mutating func close(_ index: Int, at moment: Int64, reason: String) {
        measure(index, at: min(moment, holders.all[index].end - 1))
        countGrant(index)
        measureEnd(ofHold: index, at: moment)
        holders.all[index].isOpen = false
        let resource = holders.all[index].resource
        holders.openLeases[resource].removeAll { $0 == index }
        if judgesProgress { checkPolling(index) }
        recordDemandChange(resource)
        trace(.holdEnd, ofHold: index, text: reason)
    }

    /// Compares a lease with all others since a moment.
    private mutating func checkOverlap(_ index: Int, since: Int64) {
        let hold = holders.all[index]
        if options.use(of: hold.resource) == .permits { return countPermits(index) }
        countCheck(.overlap)
        guard hold.end > now else { return }
        if since < now {
            for other in holders.all.indices
            where other != index && holders.all[other].resource == hold.resource && holders.all[other].grantedAt > since
            {
                reportOverlap(of: index, with: other)
            }
        }
        for other in holders.openLeases[hold.resource] where other != index && holders.all[other].end > now {
            reportOverlap(of: index, with: other)
            measure(other, at: now)
        }
    }

    private mutating func reportOverlap(of index: Int, with other: Int) {
        // Readers hold beside each other.
        guard holders.all[index].mode != .shared || holders.all[other].mode != .shared else { return }
        let names = holders.all[index].names
        guard names == 0 || names & holders.all[other].names != 0 else { return }
        let resource = Format.letter(holders.all[index].resource)
        let end = seconds(holders.all[other].end)
        for hold in [other, index] { markIfExposed(hold, at: now) }
        let violatedAssumption = violatedAssumption(for: .overlap, between: other, index)
        holders.overlaps.append(([other, index], now))
        violate(
            .overlap, violatedAssumption: violatedAssumption,
            message:
                "\(name(ofHold: index)) was granted lock \(resource) while the lease of \(name(ofHold: other)) was valid until \(end)"
                + doubleVoters(of: other, and: index))
    }
}

// MARK: - Margin

extension Checker {
    /// Counts the nodes from which another client could get the lock at this moment, while the lease is open.
    ///
    /// A missing key stays missing until something changes a node. It is therefore enough to measure just before each
    /// such change, and at the end of the lease.
    mutating func measure(_ index: Int, at moment: Int64) {
        guard evidence == .everything, isPlain(holders.all[index].resource) else { return }
        let hold = holders.all[index]
        guard moment >= hold.grantedAt, moment < hold.end else { return }
        markIfTouched(index, at: moment)
        let view = clients[hold.client].view
        var gone = NodeSet()
        for node in view where nodes[node].isUp {
            if !nodes[node].has(hold.attempt, resource: hold.resource, at: moment), mayVote(node, at: moment) {
                gone.insert(node)
            }
        }
        checkMargin(index, gone: gone, of: view, at: moment)
    }

    private mutating func checkMargin(_ index: Int, gone: NodeSet, of view: [Int], at moment: Int64) {
        countCheck(.quorumMargin)
        let margin = clients[holders.all[index].client].margin(without: gone)
        findings.leastMargin = min(findings.leastMargin ?? margin, margin)
        if margin == 1 { mark(.keyOutlivedByLease) }
        guard margin <= 0 else { return }
        // A broken run may have thousands of these, so the message is made for only one of them.
        let violatedAssumption = violatedAssumption(forMarginOf: index, without: gone, at: moment)
        guard !isKnown(.quorumMargin, isExplained: violatedAssumption != nil) else { return }
        keep(
            .quorumMargin, violatedAssumption: violatedAssumption,
            message:
                "\(name(ofHold: index)) had a valid lease on lock \(Format.letter(holders.all[index].resource)), but \(gone.count) of "
                + "\(Format.count(view.count, "node")) lacked its key, so a second holder was possible", at: moment)
    }

    /// Measures all open leases. Must be called before a node changes by anything but a command of the library, and
    /// before a clock changes.
    mutating func measureAll() {
        for resource in holders.openLeases.indices {
            for index in holders.openLeases[resource] { measure(index, at: min(now, holders.all[index].end - 1)) }
        }
    }

    /// Checks a probe of a node's keys, for histories that show only probes. It counts for each lease that was open
    /// during the whole probe.
    mutating func recordProbe(_ node: Int, since: Int64) {
        // A node that is quarantined gives nobody its vote.
        let isInQuarantine =
            nodes[node].forgotAt <= now && now < nodes[node].forgotAt + options.recoveryLength
            && options.toleratesAmnesia
        for resource in holders.openLeases.indices {
            for index in holders.openLeases[resource] {
                let hold = holders.all[index]
                guard hold.attempt >= 0, hold.grantedAt <= since, now < hold.end else { continue }
                let view = clients[hold.client].view
                guard view.contains(node) else { continue }
                if isInQuarantine || nodes[node].has(hold.attempt, resource: resource, at: now) {
                    holders.all[index].missedOn.remove(node)
                } else {
                    holders.all[index].missedOn.insert(node)
                }
                checkMargin(index, gone: holders.all[index].missedOn, of: view, at: now)
            }
        }
    }
}
