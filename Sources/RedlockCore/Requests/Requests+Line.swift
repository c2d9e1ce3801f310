// The place of a request in the nodes' lines: when it stands there, with which rank, and when it leaves.

/// What a request remembers of the lines, from one attempt to the next.
struct LineState: Sendable {
    /// What the commands of the last attempt say.
    var place = LinePlace()
    /// The nodes that were asked to keep its place since it last left.
    var nodes = NodeSet()
    /// From when on an attempt asks all nodes, so that it has a place at each; the distant future if it stands in no line.
    var renewsAt = Instant.distantFuture
    /// Whether it may stand in a line. After an outage it must not: it would keep out clients that do reach a quorum.
    var mayStand = true
    /// The nodes whose last vote failed. Votes that come after a refusal may show an outage too.
    var failing = NodeSet()
    /// From when on it passes a lasting reservation; nil until one has kept it from a free key.
    var passesAt: Instant?
    /// Whether the last attempt met a lasting reservation.
    var isKeptOut = false
    /// When to ask again, with the rank from clocks that are being read; the distant future if none is awaited.
    var ranksAt = Instant.distantFuture
    /// The number of requests ahead that was reported last.
    var ahead: Int?

    /// Follows up a refusal by a lasting reservation.
    ///
    /// A reservation for several names can cause a deadlock. So this request ignores it after half of its remaining wait. The
    /// other half is left for the next holder.
    mutating func meetReservation(deadline: Instant, at now: Instant) {
        passesAt = passesAt ?? now + min((deadline - now) / 2, Limits.longestReservation)
        isKeptOut = true
    }

    /// Plans when to ask all nodes, after a refusal. An attempt that asks only the arbiter never postpones that.
    mutating func planRenewal(hasAskedAll: Bool, metReaders: Bool, at now: Instant, _ policy: Policy) {
        if place.stay == 0 {
            renewsAt = .distantFuture
        } else if hasAskedAll {
            // Places last for two fallback delays.
            renewsAt = now + policy.longestFallbackDelay
        } else if metReaders {
            // Readers skip the arbiter, so only places at the other nodes keep them out.
            renewsAt = now
        }
    }
}

extension Requests {
    /// The rank with which the request stands in the lines; nil if it has none.
    func rank(of place: Int) -> Rank? {
        locks[place].readAttempt(\.line?.place.rank).flatMap { $0 == .last ? nil : $0 }
    }

    /// The state of the request for an attempt that begins now.
    func line(forAttemptOf place: Int, _ nodes: inout Nodes, _ batch: inout Batch) -> LineState {
        precondition(policy.parameters.hasLines, "a request has a rank only if nodes keep lines")
        var line = locks[place].readAttempt(\.line).flatMap { $0 } ?? LineState()
        let request = locks[place].request
        // Old readings give no first rank. But they may show that the clocks were set since a request got its rank.
        let awaitsClocks = line.place.rank == .last && !nodes.areClocksFresh(at: batch.now)
        if let arrival = nodes.wallClock(at: locks[place].requestedAt, &batch), !awaitsClocks {
            let rank = Rank(
                priority: request.priority,
                arrival: policy.rules.arrival(arrival, waited: batch.now - locks[place].requestedAt),
                random: batch.moment.random())
            // After a clock was set back, the old rank would be behind all later requests.
            let error = abs((rank.arrival - line.place.rank.arrival).count)
            // Leaders know a request with a priority by its rank.
            let keepsRank = line.place.rank.priority > 0
            if error > Limits.rankError.count, !keepsRank {
                if !line.nodes.isEmpty { line.renewsAt = batch.now }
                leaveLines(place, &nodes, &batch)
                (line.place.rank, line.nodes) = (rank, NodeSet())
            }
        }
        // Before the new readings are old again.
        let soon = min(policy.parameters.retryDelay + policy.parameters.retryJitter, Nodes.sampleInterval)
        line.ranksAt = awaitsClocks ? batch.now + soon : .distantFuture
        let left = request.deadline - batch.now
        let isLast = request.maximumAttempts.map { locks[place].attemptNumber + 1 >= $0 } ?? false
        if let tally = locks[place].readAttempt(\.tally) {
            line.failing = line.failing.subtracting(tally.locked.union(tally.refused)).union(tally.failed)
        }
        let stands =
            line.mayStand && line.place.rank != .last && left > Limits.shortestWatchedWait && !isLast
            && policy.quorum.isMet(by: nodes.all.subtracting(line.failing).filter { nodes.isUsable($0, at: batch.now) })
        let grace = policy.rules.grace(nodeTimeout: policy.parameters.nodeTimeout)
        let stay =
            stands ? policy.rules.stay(fallback: policy.parameters.fallbackDelay, grace: grace, left: left) : .zero
        line.place.stay = Int32(clamping: stay.millisecondsRoundedUp)
        if stands, line.renewsAt == .distantFuture {
            // The time in its process counts. Later requests may stand at all nodes by then, and would win those.
            let pause = min(policy.parameters.retryDelay, policy.parameters.fallbackDelay)
            line.renewsAt = locks[place].requestedAt + pause
        }
        line.place.grace = Int32(clamping: grace.millisecondsRoundedUp)
        line.place.admission = line.isKeptOut && line.passesAt ?? .distantFuture <= batch.now ? .patience : nil
        // It cannot tell a long hold from being passed by an arbiter that it does not know, or hears too late. A request
        // for several names does not learn its place.
        let mayBeFirst = line.ahead == 0 || request.mode == .several
        let mayBePassed = mayBeFirst && batch.now - locks[place].requestedAt >= policy.parameters.fallbackDelay
        line.place.isCutOff = stands && (mayBePassed || nodes.distinct.contains { !nodes.isPrompt($0, at: batch.now) })
        line.isKeptOut = false
        return line
    }

    /// The place for a take that is sent now.
    func linePlace(forTakeOf place: Int) -> LinePlace? {
        locks[place].readAttempt { attempt in
            guard var line = attempt.line?.place else { return nil }
            if !attempt.tally.locked.isEmpty { line.admission = line.admission ?? .arbiter }
            return line
        } ?? nil
    }

    /// Records the nodes that were asked to keep a place for the request.
    mutating func recordPlaces(of place: Int, on asked: NodeSet) {
        locks[place].changeAttempt { attempt in
            if let nodes = attempt.line?.nodes { attempt.remarks.line?.nodes = nodes.union(asked) }
        }
    }

    /// Decides whether a request that will try again keeps its place, and reports how many requests are ahead of it.
    mutating func keepPlace(after refusal: inout Refusal, _ place: Int, _ batch: inout Batch) {
        precondition(locks[place].isUndecided, "only a request that tries again stays in the lines")
        guard let attempt = locks[place].attempt, var line = attempt.line else { return }
        line.mayStand = refusal.reason == .heldByAnother
        if !line.mayStand { line.place.stay = 0 }
        if attempt.remarks.metReservation {
            line.meetReservation(deadline: locks[place].request.deadline, at: batch.now)
        }
        line.planRenewal(
            hasAskedAll: !refusal.votes.contains(.notAsked), metReaders: attempt.remarks.metReaders, at: batch.now,
            policy)
        let passesAt = line.isKeptOut ? line.passesAt : nil
        refusal.presence = Refusal.Presence(
            isOutside: line.place.stay == 0 && passesAt == nil,
            nextAttempt: min(line.renewsAt, line.ranksAt, passesAt ?? .distantFuture))
        // A node that names a taken name does not count the requests ahead.
        if line.place.stay > 0, refusal.takenName == nil, line.ahead != refusal.aheadInLine {
            line.ahead = refusal.aheadInLine
            batch.report(.queued(locks.lock(in: place), behind: refusal.aheadInLine + 1))
        }
        locks[place].changeAttempt { $0.remarks.line = line }
    }

    /// Gives up the places of a request, where no release of its own does. The command has a new token, so it deletes no key.
    func leaveLines(_ place: Int, _ nodes: inout Nodes, _ batch: inout Batch) {
        guard let attempt = locks[place].attempt, let line = attempt.line else { return }
        // A refused attempt takes its place again when it gives a key back.
        let targets = locks[place].hold == nil ? line.nodes : line.nodes.subtracting(attempt.tally.locked)
        guard !targets.isEmpty else { return }
        var command = locks[place].command(.release())
        command.token = Token(using: &batch.moment.generator)
        command.line = LinePlace(rank: line.place.rank)
        nodes.broadcast(command, to: targets, purpose: .none, &batch)
    }

    /// The release of a refused attempt, with the nodes at which the request has to leave the line.
    mutating func line(forReleaseOfAttempt place: Int) -> (place: LinePlace, leaves: NodeSet)? {
        guard var line = locks[place].readAttempt(\.line).flatMap({ $0 }) else { return nil }
        if !locks[place].isUndecided, policy.rules.leavesLineAtEnd { line.place.stay = 0 }
        guard line.place.stay == 0 else { return (line.place, NodeSet()) }
        locks[place].changeAttempt { $0.remarks.line?.nodes = NodeSet() }
        return (line.place, line.nodes)
    }

    /// The place for the release of a lease; nil if it is not worth looking for a line, which costs a node time.
    func linePlace(forReleaseOf place: Int, at now: Instant) -> LinePlace? {
        guard policy.parameters.hasLines else { return nil }
        return locks[place].readHold { hold in
            // A grant ends the place on its node. Without a place, the rank could only delete that of another request.
            if let line = hold.attempt.line, !line.nodes.subtracting(hold.attempt.tally.locked).isEmpty {
                return LinePlace(rank: line.place.rank)
            }
            let mayHaveLine =
                hold.attempt.line != nil || hold.attempt.adoption != nil || now - hold.wonAt > Limits.briefHold
            return mayHaveLine ? LinePlace() : nil
        } ?? nil
    }
}
