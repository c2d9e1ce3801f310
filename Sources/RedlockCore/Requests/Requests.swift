/// The part of the engine that serves callers: one ``LockMachine`` for each request, from its first attempt to its release.
///
/// In: callers' inputs, votes, turns, and news of nodes. Out: verbs, and answers to callers. It is handed ``Nodes`` to send
/// and ``Waiting`` to report outcomes, and can reach the state of neither. No other part is handed this one.
struct Requests: Sendable {
    let policy: Policy
    var locks = LockTable()
    var deadlines = DeadlineQueue()
    var backlog = Backlog()
    var numbers = FencingCounters()
    var lostLeases = LostLeases()
    /// Times at which this process did not run.
    var pauses = Pauses()
    var clientClocks = ClientClocks()
    var adminRequests = AdminRequests()
    /// The last release of a permit.
    var releasedPermit: (key: [UInt8], mode: Mode)?

    var isHolding: Bool { locks.heldCount > 0 }
    var deadline: Instant { deadlines.first?.deadline ?? .distantFuture }

    /// Follows up every change of a request, so that the code that makes a change need not do it.
    mutating func applyChanges(_ waiting: inout Waiting, _ batch: inout Batch) {
        while let (index, followUp) = locks.nextChange(at: batch.context) {
            if let news = followUp.news { reportRisk(news, index, &batch) }
            if !followUp.wantsLock { waiting.leave(index) }
            if !backlog.isEmpty { pruneBacklog(index) }
            if followUp.hasEnded { locks.end(index) }
            deadlines.set(index, to: followUp.deadline)
        }
    }

    /// Carries out the turns that follow from the last input of ``Waiting``.
    mutating func takeTurns(_ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch) {
        while let (index, turn) = waiting.nextTurn() {
            switch turn {
            case .pause(let end) where batch.now < locks[index].request.deadline:
                locks[index].wait(until: end, at: batch.now)
            case .tryNow, .pause: tryNow(index, &nodes, &waiting, &batch)
            case .queued(let count): batch.report(.queued(locks.lock(in: index), behind: count))
            case .overdue:
                locks[index].becomeOverdue()
                hurryHead(of: index, waiting, at: batch.now)
            case .refuse(let refusal):
                locks[index].endInQueue()
                refuse(index, refusal, &nodes, &batch)
            case .refuseBesideHolder(let holder):
                var refusal = Refusal(
                    reason: .heldByAnother, attempts: 0, votes: locks[holder].readHold(\.evidence) ?? [])
                refusal.ahead = .holder
                locks[index].endInQueue()
                refuse(index, refusal, &nodes, &batch)
            }
        }
    }

    /// Refuses all requests that wait, and reports all leases as lost.
    mutating func shutDown(_ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch) {
        for index in locks.indices where locks.isUsed(index) {
            abandon(locks.lock(in: index), .shutDown, &nodes, waiting, &batch)
            if let loss = locks[index].shutDown() { reportLoss(loss, index, &batch) }
        }
    }
}

// MARK: - Votes

extension Requests {
    /// Counts a vote for the purpose of its command.
    ///
    /// - Parameter answer: What the node said; nil if it said nothing.
    mutating func count(
        _ vote: Vote, _ answer: Answer? = nil, of node: Int, for purpose: Purpose, _ nodes: inout Nodes,
        _ waiting: inout Waiting, _ batch: inout Batch
    ) {
        switch purpose {
        case .attempt(let lock, let number):
            countAttempt(vote, answer, of: node, lock, number: number, &nodes, &waiting, &batch)
        case .raise(let lock, let attempt, let round):
            countRaise(vote, of: node, lock, attempt: attempt, round: round, &nodes, &waiting, &batch)
        case .extend(let lock, let round): countExtension(vote, of: node, lock, round: round, &nodes, &waiting, &batch)
        case .repair(let lock, let round): countRepair(vote, of: node, lock, round: round, &nodes, &waiting, &batch)
        case .release(let lock): countRelease(vote, of: node, lock, &nodes, &waiting, &batch)
        case .adminRequest(let id): adminRequests.count(vote, answer, of: node, id, &batch)
        case .none: break
        }
    }

    /// Stops counting the node's grants where they were counted already: for attempts, extensions and held leases.
    mutating func distrust(
        _ node: Int, _ quarantine: Quarantine, _ reason: Loss.Reason, _ nodes: inout Nodes, _ waiting: inout Waiting,
        _ batch: inout Batch
    ) {
        let vote = Vote.failed(.quarantined(quarantine, at: batch.now))
        for index in locks.indices where locks.isUsed(index) {
            let (lock, machine) = (locks.lock(in: index), locks[index])
            if policy.rules.takesBackVotes,
                let number = machine.attemptGranted(by: node, endingBefore: quarantine.until)
            {
                count(vote, of: node, for: .attempt(lock, number: number), &nodes, &waiting, &batch)
            }
            if policy.rules.takesBackVotes, machine.isHeld, let round = machine.hold?.value.extensionGranted(by: node) {
                count(vote, of: node, for: .extend(lock, round: round), &nodes, &waiting, &batch)
            }
            if let loss = locks[index].distrust(node, vote, endingBefore: quarantine.until, reason, policy) {
                reportLoss(loss, index, &batch)
            }
        }
    }

    /// Whether a command that was queued for a connection should still be sent.
    func isWanted(_ purpose: Purpose) -> Bool {
        func machine(_ lock: LockID) -> LockMachine? {
            locks.index(of: lock).map { locks[$0] }
        }
        switch purpose {
        case .attempt(let lock, let number):
            guard let machine = machine(lock), machine.attemptNumber == number else { return false }
            return machine.isAcquiring || machine.isHeld
        case .raise(let lock, let number, let round):
            guard let machine = machine(lock), machine.attemptNumber == number else { return false }
            // Also while the lease is held: until the node answers, it is not known whether it guards the lease.
            return (machine.isAcquiring || machine.isHeld) && machine.attempt?.fencing?.raises == round
        case .extend(let lock, let round):
            guard case .held(let hold) = machine(lock)?.state else { return false }
            // Also if that round was won without the node, which may then become one more guard.
            return hold.value.activity.extending?.number == round || hold.value.guarding.round == round
        case .repair:
            return false
        case .release, .adminRequest, .none:
            return true
        }
    }
}

// MARK: - Time

extension Requests {
    /// Calls the requests that are due. A request that stays due is set aside, so that the others get their call and
    /// the shell gets its thread back.
    mutating func timer(_ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch) {
        var calls = Limits.callsPerTimer * (locks.count + 1)
        var latest = -1
        var callsInASharedHolder = 0
        var setAside: [Int] = []
        while calls > 0, let due = deadlines.first, due.deadline <= batch.now {
            callsInASharedHolder = due.index == latest ? callsInASharedHolder + 1 : 1
            latest = due.index
            guard callsInASharedHolder <= Limits.callsPerTimer else {
                deadlines.set(due.index, to: .distantFuture)
                setAside.append(due.index)
                continue
            }
            calls -= 1
            timer(of: due.index, &nodes, &waiting, &batch)
            applyChanges(&waiting, &batch)
        }
        // These are due again at once, and the shell counts such timer inputs.
        for index in setAside where locks.isUsed(index) { locks.scheduleFollowUp(of: index) }
        applyChanges(&waiting, &batch)
    }

    private mutating func timer(of index: Int, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch) {
        switch locks[index].onTimer(at: &batch.context) {
        case .endInQueue: waiting.endWait(of: index, policy)
        case .beginAttempt where backlog.hasAttempt(index): failWithoutCapacity(index, &nodes, &waiting, &batch)
        case .beginAttempt: tryNow(index, &nodes, &waiting, &batch)
        case .acquire(let step): carryOut(step, index, &nodes, &waiting, &batch)
        case .extend(let step): carryOut(step, index, &nodes, &waiting, &batch)
        case .repair(let repair): send(repair, index, &nodes, &batch)
        case .lost(var loss):
            explainByBacklog(&loss, index, nodes, &batch)
            reportLoss(loss, index, &batch)
        case .release: release(locks.lock(in: index), &nodes, &waiting, &batch)
        case .leaveAgain(let keeping, let targets): leaveAgain(keeping, on: targets, index, &nodes, &batch)
        case .endRelease(let outcome): endRelease(outcome, locks.lock(in: index), &batch)
        case nil: break
        }
        takeTurns(&nodes, &waiting, &batch)
    }

    /// Treats a gain of the wall clock as time that may have passed, and checks all leases at once.
    mutating func compareClocks(wall: Int64, _ nodes: inout Nodes, _ waiting: inout Waiting, _ batch: inout Batch) {
        guard policy.parameters.watchesClocks, let gain = clientClocks.detectGain(wall: wall, at: batch.context) else {
            return
        }
        for index in locks.indices where locks.isUsed(index) {
            locks[index].attemptMayBeOlder(by: gain)
            guard let step = locks[index].changeHeld({ $0.doubt(gain: gain, at: batch.context) }) else { continue }
            let validUntil = locks[index].hold?.value.validUntilInDoubt(at: batch.now) ?? batch.now
            batch.answer(.doubted(locks.lock(in: index), validUntil: validUntil))
            carryOut(step, index, &nodes, &waiting, &batch)
        }
    }
}
