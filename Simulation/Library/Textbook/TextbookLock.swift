import RedlockCore

/// One lock request, implemented as in the section "The Redlock Algorithm" of "Distributed Locks with Redis" in the
/// Redis documentation. The step numbers in the comments below refer to that section.
///
/// This implementation shares no decision logic with the library. Where the documentation leaves a choice, the lease is
/// renewed after a third of the TTL, and is given up when it expires or when too many nodes report that the key is
/// missing.
struct TextbookLock {
    enum Action {
        /// Send the command to all nodes, and pass their votes to ``count(_:in:at:)`` with the current ``round``.
        case broadcast(Verb)
        case tell(CallerAnswer)
    }

    private enum Phase {
        case waiting, acquiring, holding, extending, lost, over
    }

    struct Settings: Hashable {
        /// The number of nodes that must grant the lock; nil for a majority.
        var quorum: Int?
        /// The range of the random delay before a retry, in nanoseconds.
        var retryDelay = 0...200 * Format.millisecond
    }

    let id: SessionID
    let request: AcquireRequest
    private let nodes: Int
    private let quorum: Int
    private let retryDelay: ClosedRange<Int64>
    private let nodeTimeout: Nanoseconds
    private let drift: Nanoseconds
    private var random: any RandomNumberGenerator
    private var phase = Phase.waiting
    private var start = Instant.distantPast
    private var votes: [Vote] = []
    private var validUntil = Instant.distantPast
    /// The random value that the current attempt stores in the key.
    private(set) var value = OwnerID.anonymous
    private(set) var round = 0
    /// The time at which ``wake(at:)`` must be called next.
    private(set) var deadline = Instant.distantPast

    init(_ id: SessionID, request: AcquireRequest, nodes: Int, options: SimulationOptions, seed: UInt64) {
        self.id = id
        self.request = request
        self.nodes = nodes
        quorum = options.textbook.quorum ?? nodes / 2 + 1
        retryDelay = options.textbook.retryDelay
        nodeTimeout = Nanoseconds(options.nodeTimeout)
        drift = request.ttl / 1_000_000 * options.driftPartsPerMillion + .milliseconds(2)
        random = Randomness(seed: seed, purpose: .engine)
    }

    var isOver: Bool { phase == .over }
    private var hasQuorum: Bool { votes.count { $0 == .granted } >= quorum }
    private var isOutvoted: Bool { nodes - votes.count { $0 != .granted && !$0.isFailure } < quorum }

    mutating func wake(at now: Instant) -> [Action] {
        switch phase {
        case .waiting:
            // Steps 1 and 2: note the time, and send `SET NX PX` with the same random value to all nodes.
            value = OwnerID(using: &random)
            return begin(.acquiring, with: .acquire(milliseconds: request.ttl.millisecondsRoundedUp), at: now)
        case .acquiring: return endAttempt(at: now)
        case .holding: return now < validUntil ? extend(at: now) : lose(.expired)
        case .extending: return endExtension(at: now)
        case .lost, .over: return []
        }
    }

    mutating func count(_ vote: Vote, in round: Int, at now: Instant) -> [Action] {
        guard round == self.round, phase == .acquiring || phase == .extending else { return [] }
        votes.append(vote)
        return hasQuorum || votes.count == nodes ? wake(at: now) : []
    }

    private mutating func endAttempt(at now: Instant) -> [Action] {
        // Steps 3 and 4: the lock needs a quorum, and is valid for the TTL minus the elapsed time and the clock drift.
        validUntil = start + request.ttl - drift
        if hasQuorum, now < validUntil {
            hold()
            return [
                .tell(.granted(id, Grant(validUntil: validUntil, attempts: round, tally: Tally(nodes: nodes)), value))
            ]
        }
        // Step 5: unlock all nodes, and retry after a random delay.
        guard now < request.deadline else {
            let isTaken = !hasQuorum && votes.count { !$0.isFailure } >= quorum
            return giveUp(isTaken ? .heldByAnother : .unavailable)
        }
        phase = .waiting
        deadline = now + Nanoseconds(Int64.random(in: retryDelay, using: &random))
        return [.broadcast(.release())]
    }

    /// Starts a renewal, as in the section "Extending the lock": a script renews the key on each node where it still
    /// has our value.
    mutating func extend(at now: Instant) -> [Action] {
        phase == .holding
            ? begin(.extending, with: .extend(milliseconds: request.ttl.millisecondsRoundedUp), at: now) : []
    }

    private mutating func endExtension(at now: Instant) -> [Action] {
        guard now < validUntil else { return lose(.expired) }
        guard !isOutvoted else { return lose(.taken) }
        if hasQuorum { validUntil = start + request.ttl - drift }
        hold()
        return hasQuorum ? [.tell(.extended(id, validUntil: validUntil, callers: []))] : []
    }

    /// Releases the lock, as in the section "Releasing the lock": a script deletes the key on each node where it still
    /// has our value.
    mutating func release() -> [Action] {
        phase = .over
        return [.broadcast(.release()), .tell(.released(id))]
    }

    mutating func giveUp(_ reason: Refusal.Reason) -> [Action] {
        phase = .over
        return [.broadcast(.release()), .tell(.refused(id, Refusal(reason: reason, attempts: round, votes: [])))]
    }

    private mutating func begin(_ next: Phase, with verb: Verb, at now: Instant) -> [Action] {
        phase = next
        round += 1
        start = now
        votes = []
        deadline = next == .extending ? min(now + nodeTimeout, validUntil) : now + nodeTimeout
        return [.broadcast(verb)]
    }

    private mutating func hold() {
        phase = .holding
        deadline = request.autoRenew ? min(start + request.ttl / 3, validUntil) : validUntil
    }

    private mutating func lose(_ reason: Loss.Reason) -> [Action] {
        phase = .lost
        deadline = .distantFuture
        return [.tell(.lost(id, Loss(reason, validUntil: validUntil)))]
    }
}
