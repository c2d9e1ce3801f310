import RedlockCore

// Readers and writers, permits, several names and minimum holds. Their keys are not checked, but what clients are told is.

/// A minimum hold: nobody may get the resource for a time, though nobody holds it.
struct ObservedMinimumHold: Sendable {
    let attempt: Int32
    let since: Int64
    let until: Int64
    /// The nodes that were told, and have not forgotten it.
    var rememberedBy: NodeSet
    /// Whether a node may have forgotten something since the lock was granted.
    var isForgotten = false
}

/// What the checker knows of a resource that is not a plain lock.
struct UseRecords: Sendable {
    /// The nodes in whose keys a release left something, for the attempt that did so last.
    var left: (attempt: Int32, nodes: NodeSet) = (-1, NodeSet())
    var reservations: [ObservedMinimumHold] = []
    /// For look-up only.
    var runs: [Int64: RunHistory] = [:]
    /// When a node last forgot something of this resource.
    var forgotAt = -Clock.never
}

extension Checker {
    func isPlain(_ resource: Int) -> Bool { options.use(of: resource) == .plain }

    /// Notes the effect of a command on a resource that is not a plain lock.
    mutating func recordUse(_ effect: HistoryRecord.Effect, attempt: Int32, node: Int, resource: Int) {
        switch effect {
        case .left:
            if uses[resource].left.attempt != attempt { uses[resource].left = (attempt, NodeSet()) }
            uses[resource].left.nodes.insert(node)
            for index in uses[resource].reservations.indices
            where uses[resource].reservations[index].attempt == attempt {
                uses[resource].reservations[index].rememberedBy.insert(node)
            }
        case .errorReply: nodes[node].erredAt = now
        case .partlySet:
            countCheck(.allOrNone)
            violate(.allOrNone, message: "\(node: node) set some of the names that \(name(attempt)) wants, and not all")
        case .set: if options.use(of: resource) == .several { countCheck(.allOrNone) }
        case .none, .created, .raised, .counterRaised, .deleted, .missing: break
        }
    }

    /// Notes that a node may have forgotten what a release left there.
    mutating func recordForgotten(_ node: Int, resource: Int) {
        uses[resource].forgotAt = now
        uses[resource].left.nodes.remove(node)
        for index in uses[resource].reservations.indices {
            uses[resource].reservations[index].rememberedBy.remove(node)
            uses[resource].reservations[index].isForgotten = true
        }
    }

    /// Notes the end of a release. If nothing went wrong since it began, the rest of the minimum hold is on the nodes.
    mutating func recordKept(_ caller: Int) {
        guard let minimum = callers[caller].request.minimumHold, callers[caller].wasValid else { return }
        let attempt = attempt(of: caller)
        countCheck(.minimumHold)
        guard attempt >= 0, works.contains(attempt), activeFaults == 0, lastFaultAt <= attempts[Int(attempt)].start
        else {
            return
        }
        reserve(caller, until: attempts[Int(attempt)].start + minimum.count)
    }

    // MARK: Several holders

    /// Whether one more client can hold the resource.
    func hasCapacity(_ resource: Int) -> Bool {
        let count = holders.openLeases[resource].count
        return options.use(of: resource) == .permits ? count < options.permits : count == 0
    }

    /// Checks the number of callers that hold a permit.
    mutating func countPermits(_ index: Int) {
        countCheck(.permits)
        let resource = holders.all[index].resource
        let others = holders.openLeases[resource].filter { $0 != index && holders.all[$0].end > now }
        guard holders.all[index].end > now, others.count >= options.permits else { return }
        violate(
            .permits,
            message:
                "\(name(ofHold: index)) holds lock \(Format.letter(resource)) beside \(others.count) others, and it has "
                + "\(options.permits) permits")
    }

    /// Checks a grant to a reader. It must not pass a writer that has waited for long: the writer had time to ask all nodes,
    /// which let no new readers in from then on.
    mutating func checkPassing(_ index: Int) {
        let hold = holders.all[index]
        guard hold.mode == .shared, hold.attempt >= 0, options.lyingQueues == 0 else { return }
        let start = attempts[Int(hold.attempt)].start
        for caller in callers
        where caller.phase == .waiting && caller.resource == hold.resource && caller.request.mode == .exclusive {
            guard clients[caller.client].isRunning, activeFaults == 0, lastFaultAt < caller.askedAt, clockRatesAgree
            else {
                continue
            }
            countCheck(.passing)
            let wait = start - caller.askedAt
            guard wait > passingBound else { continue }
            violate(
                .passing,
                message: "\(name(hold.attempt)) was let in as a reader of lock \(Format.letter(hold.resource)), and "
                    + "\(client: caller.client) had waited to write for \(Format.length(wait))")
        }
    }

    /// How long a writer may take to ask all nodes: it may wait for earlier requests of its process, and for one fallback.
    private var passingBound: Int64 { 3 * options.fallbackDelay + 2 * options.livenessBound }

    func attempt(of caller: Int) -> Int32 {
        callers[caller].hold < 0 ? -1 : holders.all[callers[caller].hold].attempt
    }

    private mutating func reserve(_ caller: Int, until end: Int64) {
        let resource = callers[caller].resource
        let attempt = attempt(of: caller)
        guard attempt >= 0 else { return }
        // Clocks may differ by the drift, and Redis counts whole milliseconds.
        let slack = (end - attempts[Int(attempt)].start) / 1_000_000 * options.driftPartsPerMillion
        let until = end - slack - SimulationOptions.milliseconds(5)
        guard until > now else { return }
        let told = uses[resource].left
        uses[resource].reservations.append(
            ObservedMinimumHold(
                attempt: attempt, since: now, until: until,
                rememberedBy: told.attempt == attempt ? told.nodes : NodeSet(),
                isForgotten: uses[resource].forgotAt >= attempts[Int(attempt)].start))
    }

    mutating func checkReservations(of resource: Int, grantedTo attempt: Int32) {
        uses[resource].reservations.removeAll { $0.until <= now }
        for reservation in uses[resource].reservations
        where reservation.attempt != attempt {
            // A node that forgot may vote for others. The rest must be a quorum to keep them out.
            guard !reservation.isForgotten || reservation.rememberedBy.count >= options.quorum else { continue }
            violate(
                .minimumHold,
                message: "lock \(Format.letter(resource)) was to be held by \(name(reservation.attempt)) until "
                    + "\(seconds(reservation.until)), and was granted by \(name(attempt))")
        }
    }
}
