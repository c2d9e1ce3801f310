/// One lock request, from its first attempt until its caller is answered and its releases are over.
///
/// A value: it decides, and ``Requests`` acts. Every method that decides returns a step, which is carried
/// out. Time and random numbers are arguments.
struct LockMachine: Sendable {
    enum State: Sendable {
        /// Other requests of this process are ahead. Can become waiting, acquiring, or ended. `isOverdue`: its wait is
        /// over, but its answer is not known yet.
        case queued(isOverdue: Bool)
        /// An attempt is being voted on. Can become waiting, held, or ended.
        case acquiring(OnHeap<Attempt>)
        /// It will try again. The last attempt, if there was one, was refused. Can become acquiring, or ended.
        indirect case waiting(OnHeap<Attempt>?, until: Instant)
        /// A quorum granted. Can become lost, or releasing.
        case held(OnHeap<Hold>)
        /// The loss is reported to the holder. Can become releasing.
        case lost(OnHeap<Hold>, Loss.Reason)
        /// The releases are under way. Can become ended.
        case releasing(OnHeap<Hold>, ReleaseVotes)
        /// The caller has its answer, and all releases are confirmed or given up. The last state. Has the last attempt,
        /// if the request was refused or abandoned.
        case ended(OnHeap<Attempt>?)
    }

    /// The results of the release, by node.
    struct ReleaseVotes: Sendable {
        /// Nodes that do not have the key any more.
        var confirmed = NodeSet()
        /// Nodes that had the key, and deleted it.
        var deleted = NodeSet()
        /// Nodes that did not have the key, so that another client may have had them.
        var open = NodeSet()
        var failed = NodeSet()
        /// Whether the loss of the lease was reported before.
        var wasLost = false
        /// Whether the release leaves something. Then `deleted` has the nodes that keep it.
        var isKeeping = false

        /// Whether more votes can change nothing that the holder has to know.
        func isOver(_ policy: Policy) -> Bool {
            let isComplete = confirmed.count + failed.count == policy.parameters.nodes
            guard isKeeping else {
                return isComplete || isGone(policy)
                    || policy.quorum.isMet(by: wasLost ? confirmed : confirmed.subtracting(open))
            }
            let isHopeless = policy.quorum.isOutOfReach(without: confirmed.subtracting(deleted))
            return policy.rules.isRemembered(by: deleted, policy.quorum)
                || isComplete && (isHopeless || !policy.rules.repeatsKeptKey)
        }

        /// In one list is enough: another client may know only that one.
        func isGone(_ policy: Policy) -> Bool { policy.quorum.isMetInOneList(by: open) }

        /// Records a vote. A later vote of a node replaces an earlier one.
        mutating func record(_ vote: Vote, of node: Int, isOpen: Bool = false) {
            if isOpen { open.insert(node) } else { open.remove(node) }
            confirmed.remove(node)
            failed.remove(node)
            switch vote {
            case .granted:
                confirmed.insert(node)
                deleted.insert(node)
            case .heldByAnother, .missing: confirmed.insert(node)
            case .failed: failed.insert(node)
            case .pending, .notAsked, .fencingTokenTooLow: break
            }
        }
    }

    private(set) var request: AcquireRequest
    /// When the request came.
    let requestedAt: Instant
    private(set) var state = State.queued(isOverdue: false)

    init(request: AcquireRequest, at now: Instant = Instant(nanoseconds: 0)) {
        self.request = request
        requestedAt = now
    }

    /// A placeholder where there is no request.
    static let none = LockMachine(request: AcquireRequest(key: [], ttl: .zero, deadline: .distantFuture))

    /// Frees the memory of a request that has ended.
    mutating func forget() {
        precondition(!isUndecided && !isHeld, "a request is answered before it is forgotten")
        request.key = []
        state = .ended(nil)
    }

    /// What the engine has to do after a change.
    struct FollowUp {
        /// It is queued for the lock, asks for it, or holds it.
        var wantsLock = false
        var isHeld = false
        var hasEnded = false
        /// When ``LockMachine/onTimer(at:)`` must be called.
        var deadline: Instant
        /// The change of risk to report to the holder.
        var news: RiskNews?
    }

    /// Returns what follows from a change. Call it after every change.
    mutating func followUp(at context: borrowing Context) -> FollowUp {
        switch state {
        case .queued, .acquiring, .waiting:
            return FollowUp(wantsLock: true, deadline: deadline(context.policy))
        case .held:
            let news = changeHeld { hold in
                defer { hold.settle(context.policy) }
                return hold.updateRisk(at: context)
            }
            return FollowUp(wantsLock: true, isHeld: true, deadline: deadline(context.policy), news: news)
        case .lost, .releasing:
            return FollowUp(deadline: deadline(context.policy))
        case .ended:
            return FollowUp(hasEnded: true, deadline: .distantFuture)
        }
    }

    /// When ``onTimer(at:)`` must next be called.
    ///
    /// Mutating, like ``changeHold(_:)``, so that the state is read in place and not copied.
    mutating func deadline(_ policy: Policy) -> Instant {
        switch state {
        case .queued(let isOverdue):
            return isOverdue ? .distantFuture : request.deadline
        case .acquiring(let attempt):
            let start = attempt.value.start
            return request.validUntil(start: start, wonAt: start, policy)
        case .waiting(_, let until):
            return until
        case .held:
            return changeHeld { $0.deadline(policy) } ?? .distantFuture
        case .lost(let hold, _):
            let end = hold.value.activity.releasesAtEnd ? hold.value.validUntil : .distantFuture
            return min(end, changeHold { $0.repairDeadline(isHeld: false, policy) } ?? .distantFuture)
        case .releasing(let hold, let releases):
            return releases.isKeeping ? hold.value.activity.keeping?.nextTry ?? .distantFuture : .distantFuture
        case .ended:
            return .distantFuture
        }
    }
}

// MARK: - Contents of the states

extension LockMachine {
    var isQueued: Bool { if case .queued = state { true } else { false } }
    var isAcquiring: Bool { if case .acquiring = state { true } else { false } }
    var isHeld: Bool { if case .held = state { true } else { false } }

    /// Whether an attempt or a release is being voted on.
    var awaitsVotes: Bool {
        switch state {
        case .acquiring, .releasing: true
        case .queued, .waiting, .held, .lost, .ended: false
        }
    }

    /// Whether the caller has no answer yet.
    var isUndecided: Bool {
        switch state {
        case .queued, .acquiring, .waiting: true
        case .held, .lost, .releasing, .ended: false
        }
    }

    /// Why the lease was lost; nil if it was not lost, or is released.
    var lossReason: Loss.Reason? { if case .lost(_, let reason) = state { reason } else { nil } }

    /// Whether the holder may rely on the lease.
    func isValid(at now: Instant) -> Bool { isHeld && now < (hold?.value.validUntil ?? now) }

    /// The last attempt; nil before the first, and after the release.
    var attempt: Attempt? { readAttempt { $0 } }

    /// The number of the last attempt, counted from 1; 0 before the first.
    var attemptNumber: UInt32 { readAttempt(\.number) ?? 0 }

    /// The fencing token that the last attempt proposes; nil if it proposes none.
    var fencingNumber: Int64? { readAttempt { $0.fencing?.number } ?? nil }

    /// The command for a verb, with the key and the owner ID of the last attempt. It is the only way of a request to a node.
    @inline(__always)
    func command(_ verb: Verb) -> Command {
        guard let ownerID = readAttempt(\.ownerID) else {
            preconditionFailure("a request has no token before its first attempt")
        }
        return Command(.verb(verb), key: request.key, ownerID: ownerID, mode: request.mode)
    }

    /// Reads a part of the last attempt, without a copy of the rest.
    @inline(__always)
    func readAttempt<R>(_ part: (Attempt) -> R) -> R? {
        switch state {
        case .queued, .ended(nil), .waiting(nil, _): nil
        case .acquiring(let attempt), .waiting(.some(let attempt), _), .ended(.some(let attempt)): part(attempt.value)
        case .held(let hold), .lost(let hold, _), .releasing(let hold, _): part(hold.value.attempt)
        }
    }

    /// The lease, from its grant until its release is over.
    var hold: OnHeap<Hold>? {
        switch state {
        case .queued, .acquiring, .waiting, .ended: nil
        case .held(let hold), .lost(let hold, _), .releasing(let hold, _): hold
        }
    }

    /// Reads a part of the lease, without a copy of the rest.
    @inline(__always)
    func readHold<R>(_ part: (Hold) -> R) -> R? {
        switch state {
        case .queued, .acquiring, .waiting, .ended: nil
        case .held(let hold), .lost(let hold, _), .releasing(let hold, _): part(hold.value)
        }
    }

    /// Changes the last attempt, if there is one: in place, if no copy of it exists.
    @discardableResult
    mutating func changeAttempt<R>(_ body: (inout Attempt) -> R?) -> R? {
        switch state {
        case .queued, .ended(nil), .waiting(nil, _):
            return nil
        case .acquiring(var attempt):
            state = .ended(nil)
            defer { state = .acquiring(attempt) }
            return body(&attempt.value)
        case .waiting(.some(var attempt), let until):
            state = .ended(nil)
            defer { state = .waiting(attempt, until: until) }
            return body(&attempt.value)
        case .ended(.some(var attempt)):
            state = .ended(nil)
            defer { state = .ended(attempt) }
            return body(&attempt.value)
        case .held, .lost, .releasing:
            return changeHold { body(&$0.attempt) }
        }
    }

    /// Changes the lease in place, if it is held; nil if it is not.
    @discardableResult
    mutating func changeHeld<R>(_ body: (inout Hold) -> R?) -> R? {
        guard case .held(var hold) = state else { return nil }
        state = .ended(nil)
        defer { state = .held(hold) }
        return body(&hold.value)
    }

    /// Changes the lease in place, if it is held, lost, or being released.
    @discardableResult
    mutating func changeHold<R>(_ body: (inout Hold) -> R?) -> R? {
        switch state {
        case .queued, .acquiring, .waiting, .ended:
            return nil
        case .held:
            return changeHeld(body)
        case .lost(var hold, let reason):
            state = .ended(nil)
            defer { state = .lost(hold, reason) }
            return body(&hold.value)
        case .releasing(var hold, let releases):
            state = .ended(nil)
            defer { state = .releasing(hold, releases) }
            return body(&hold.value)
        }
    }
}

// MARK: - Queue

extension LockMachine {
    /// Schedules the next attempt, at the request's deadline at the latest: a last attempt is made then, and not
    /// skipped. Only split votes lead to attempts after that.
    mutating func wait(until instant: Instant, at now: Instant) {
        waitForCapacity(until: now < request.deadline ? min(instant, request.deadline) : instant)
    }

    /// Lets the next attempt wait until this instant at most, which may be after the request's deadline.
    mutating func waitForCapacity(until: Instant) {
        switch state {
        case .queued: state = .waiting(nil, until: until)
        case .waiting(let attempt, _): state = .waiting(attempt, until: until)
        case .acquiring, .held, .lost, .releasing, .ended: preconditionFailure("a request cannot wait when \(self)")
        }
    }

    /// Makes the next attempt the last one.
    mutating func endWait(at now: Instant) { request.deadline = min(request.deadline, now) }

    /// Notes that the deadline came while the request is queued, before the outcome of those ahead is known.
    mutating func becomeOverdue() {
        precondition(isQueued, "only a queued request is overdue")
        state = .queued(isOverdue: true)
    }

    /// Ends a request whose deadline came while it is queued.
    mutating func endInQueue() {
        precondition(isQueued, "a request is not in the queue when \(self)")
        state = .ended(nil)
    }
}

extension LockMachine: CustomStringConvertible {
    var description: String {
        switch state {
        case .queued: "queued"
        case .acquiring: "acquiring"
        case .waiting: "waiting"
        case .held: "held"
        case .lost(_, let reason): "lost(\(reason))"
        case .releasing: "releasing"
        case .ended: "ended"
        }
    }
}

// MARK: - Acquire

extension LockMachine {
    enum AcquireStep: Hashable, Sendable {
        /// A quorum granted in time.
        case granted(Grant)
        /// Offer a higher fencing token.
        case raise(Raise)
        /// Release what was set, and try again.
        case retry(because: Refusal)
        /// Release what was set; the refusal is final.
        case refused(Refusal)
        /// The same, because of ``PermanentRefusals``. Requests that are queued behind this one ask for themselves.
        case refusedPermanently(Refusal)
    }

    /// Starts the next attempt, with an owner ID of its own. Its time counts from here, before anything is sent.
    ///
    /// - Parameter releasedPermit: A permit that this process has just released. A first attempt asks for that.
    mutating func beginAttempt(
        at context: inout Context, fresh: OwnerID, proposing number: Int64? = nil, asksWhy: Bool = false,
        releasedPermit: UInt16? = nil
    ) {
        switch state {
        case .queued, .acquiring, .waiting: break
        case .held, .lost, .releasing, .ended: preconditionFailure("an attempt cannot begin when \(self)")
        }
        var heldPermits: [UInt16] = []
        if case .permit(let last, let count) = request.mode {
            let obstacles = readAttempt(\.remarks.obstacles)
            if let obstacles, readAttempt(\.splits) != 0 {
                heldPermits = obstacles.freePermits.held + (obstacles.haveQuorum(context.policy.quorum) ? [last] : [])
            }
            let permit = obstacles?.freePermits.choose(of: count, random: context.random()) ?? releasedPermit
            request.mode = .permit(permit ?? FreePermits().choose(of: count, random: context.random()), of: count)
        }
        var attempt = Attempt(
            number: attemptNumber + 1,
            ownerID: context.rules.ownerID(previous: readAttempt(\.ownerID), fresh: fresh),
            start: context.now,
            tally: Tally(nodes: context.parameters.nodes),
            fencing: number.map { Fencing(proposing: $0) })
        (attempt.asksWhy, attempt.splits) = (asksWhy, readAttempt(\.splits) ?? 0)
        if !heldPermits.isEmpty { attempt.remarks.obstacles.freePermits.held = heldPermits }
        state = .acquiring(OnHeap(attempt))
    }

    /// Records the nodes that were asked, and the votes of those that cannot be. All of these votes are recorded before
    /// the first is counted, so that a refusal lists them all.
    mutating func recordAsked(_ nodes: NodeSet, failed: [(node: Int, failure: Vote.Failure)] = []) {
        precondition(isAcquiring, "only an attempt under way asks nodes")
        changeAttempt { attempt in
            attempt.asked = attempt.asked.union(nodes)
            for (node, failure) in failed { attempt.tally.record(.failed(failure), of: node) }
        }
    }

    /// Returns a failed vote if the number that the vote reports is not plausible. For an attempt that is over, no
    /// number above what a clock may propose is plausible.
    mutating func checked(_ vote: Vote, of node: Int, attempt number: UInt32, _ policy: Policy) -> Vote {
        guard number == attemptNumber, let checked = changeAttempt({ $0.fencing?.check(vote, of: node, policy) ?? vote })
        else {
            guard case .fencingTokenTooLow(let reported) = vote, reported > Limits.fencingProposal else { return vote }
            return .failed(.implausibleNumber(reported))
        }
        return checked
    }

    /// Counts a vote of an attempt, and decides as soon as the missing votes cannot change the outcome.
    ///
    /// Votes that come after the decision are counted too: a late grant makes its node one more guard of the lease.
    mutating func count(_ vote: Vote, of node: Int, attempt number: UInt32, at context: inout Context) -> AcquireStep? {
        guard number == attemptNumber else { return nil }
        if case .acquiring = state {
            return changeAttempt { $0.count(vote, of: node, at: context) }.flatMap { follow($0, at: &context) }
        }
        countLate(vote, of: node, at: &context)
        return nil
    }

    /// Counts a vote on the last raise. Votes on earlier raises are ignored.
    mutating func countRaise(_ vote: Vote, of node: Int, attempt number: UInt32, round: UInt32, at context: inout Context)
        -> AcquireStep?
    {
        guard number == attemptNumber, round == attempt?.fencing?.raises else { return nil }
        if case .acquiring = state {
            return changeAttempt { $0.countRaise(vote, of: node, context.policy) }.flatMap { follow($0, at: &context) }
        }
        countLate(vote, of: node, at: &context)
        return nil
    }

    private mutating func countLate(_ vote: Vote, of node: Int, at context: inout Context) {
        if changeHeld({ $0.countLateVote(vote, of: node, at: &context) }) == nil {
            changeAttempt { _ = $0.record(vote, of: node, context.policy) }
        }
    }

    /// Turns the step of an attempt into the step of the request.
    private mutating func follow(_ step: Attempt.Step, at context: inout Context) -> AcquireStep? {
        switch step {
        case .raise(let raise): return .raise(raise)
        case .refused(let reason): return refuse(reason, at: context)
        case .refusedPermanently(let reason): return abandon(reason, context.policy).map { .refusedPermanently($0) }
        case .won:
            guard case .acquiring(let attempt) = state else { return nil }
            var hold = Hold(attempt.value, request, wonAt: context.now, context.policy)
            guard context.now < hold.validUntil else { return refuse(.expired, at: context) }
            hold.planRepair(at: &context)
            let grant = hold.grant(of: request.mode, context.policy)
            state = .held(OnHeap(consume hold))
            return .granted(grant)
        }
    }

    /// Moves the start of the attempt back, by time that the boot clock may have missed.
    mutating func attemptMayBeOlder(by gain: Nanoseconds) {
        precondition(gain > .zero, "the start of an attempt never moves forward")
        if isAcquiring { changeAttempt { $0.moveStart(back: gain) } }
    }

    /// Ends a request that is not decided yet. Nil if the caller already has its answer.
    mutating func abandon(_ reason: Refusal.Reason, _ policy: Policy) -> Refusal? {
        switch state {
        case .queued, .waiting(nil, _): state = .ended(nil)
        case .acquiring(let attempt), .waiting(.some(let attempt), _): state = .ended(attempt)
        case .held, .lost, .releasing, .ended: return nil
        }
        return refusal(reason, policy)
    }

    private mutating func refuse(_ reason: Refusal.Reason, at context: borrowing Context) -> AcquireStep? {
        guard case .acquiring(var attempt) = state else { return nil }
        let isSplit = reason == .heldByAnother && !attempt.value.isConclusive(context.policy.quorum)
        attempt.value.splits = isSplit ? min(attempt.value.splits + 1, Limits.splitVotes) : 0
        let isSpent = request.maximumAttempts.map { attemptNumber >= $0 } ?? false
        let repeats = isSplit && attempt.value.splits < Limits.splitVotes && !isSpent && context.rules.repeatsSplitVotes
        let isFinal = isSpent || context.now >= request.deadline && !repeats
        state = isFinal ? .ended(attempt) : .waiting(attempt, until: request.deadline)
        // If its only attempt was a plain SET, the request cannot know better.
        let staysSplit = isSplit && !repeats && attempt.value.asksWhy
        var refusal = refusal(staysSplit ? .unavailable : reason, context.policy)
        refusal.isSplit = repeats || staysSplit
        return isFinal ? .refused(refusal) : .retry(because: refusal)
    }

    private func refusal(_ reason: Refusal.Reason, _ policy: Policy) -> Refusal {
        let votes = attempt?.tally.votes ?? [Vote](repeating: .notAsked, count: policy.parameters.nodes)
        var refusal = Refusal(reason: reason, attempts: Int(attemptNumber), votes: votes)
        guard let obstacles = readAttempt(\.remarks.obstacles) else { return refusal }
        (refusal.waitersAhead, refusal.takenName) = (obstacles.waitersAhead, obstacles.heldName?.position)
        refusal.isReserved = obstacles.showReservation(policy.quorum)
        return refusal
    }

    /// The attempt under way, if the node granted it a key that was to end by this instant.
    func attemptGranted(by node: Int, endingBefore end: Instant) -> UInt32? {
        guard case .acquiring(let attempt) = state, attempt.value.tally.locked.contains(node),
            attempt.value.start + request.ttl <= end
        else { return nil }
        return attempt.value.number
    }
}

// MARK: - Time

extension LockMachine {
    enum TimerStep: Hashable, Sendable {
        /// The wait of a queued request is over.
        case endInQueue
        case beginAttempt
        case acquire(AcquireStep)
        case extend(Hold.ExtendStep)
        case repair(Hold.Repair)
        case lost(Loss)
        /// The validity of a lease that was lost by the shutdown is over.
        case release
        /// These nodes do not have what the release leaves yet.
        case leaveAgain(KeepingRelease, NodeSet)
        /// The time for that is over.
        case endRelease(ReleaseOutcome)
    }

    /// Does what is due according to ``deadline(_:)``; nil if nothing is.
    mutating func onTimer(at context: inout Context) -> TimerStep? {
        guard deadline(context.policy) <= context.now else { return nil }
        switch state {
        case .queued:
            return .endInQueue
        case .acquiring:
            return refuse(.expired, at: context).map { .acquire($0) }
        case .waiting:
            return .beginAttempt
        case .held:
            // Read in place: a copy of the hold that is still in use would be copied again by the change.
            let now = context.now
            if let reason = changeHeld({ now < $0.lossInstant(context.policy) ? nil : $0.lossReason(at: now) }) {
                return lose(reason).map { .lost($0) }
            }
            if changeHeld({ $0.extensionDeadline <= now }) == true {
                return changeHeld { $0.beginExtension(ttl: $0.ttl, callers: [], at: context) }.map {
                    .extend($0)
                }
            }
        case .lost(let hold, _):
            if hold.value.activity.releasesAtEnd, hold.value.validUntil <= context.now { return .release }
        case .releasing:
            return continueRelease(at: context)
        case .ended:
            return nil
        }
        let isHeld = isHeld
        return changeHold { $0.beginRepair(isHeld: isHeld, at: &context) }.map { .repair($0) }
    }
}

// MARK: - The lease

extension LockMachine {
    /// Extends the lease for a caller, so that it is valid for `TTL` from now.
    mutating func extend(_ caller: ExtensionID, ttl: Nanoseconds, at context: borrowing Context) -> Hold.ExtendStep {
        switch state {
        case .held: break
        case .lost(let hold, .expired): return .refused(hold.value.refusal(.expired))
        case .lost(let hold, _): return .refused(hold.value.refusal(.lost))
        case .releasing(let hold, _): return .refused(hold.value.refusal(.released))
        case .ended: return .refused(ExtensionRefusal(reason: .released, votes: []))
        case .queued, .acquiring, .waiting: preconditionFailure("a lock cannot be extended when \(self)")
        }
        return changeHeld { $0.extend(for: [caller], ttl: ttl, at: context) } ?? .wait
    }

    mutating func countExtension(_ vote: Vote, of node: Int, round: UInt32, at context: inout Context) -> Hold
        .ExtensionOutcome?
    {
        let outcome = changeHeld { $0.countExtension(vote, of: node, round: round, at: &context) }
        if case .lost(let loss, _) = outcome { _ = lose(loss.reason) }
        return outcome
    }

    /// Stops counting grants of the node. See ``Hold/distrust(_:_:endingBefore:_:)``.
    mutating func distrust(
        _ node: Int, _ vote: Vote, endingBefore end: Instant, _ reason: Loss.Reason, _ policy: Policy
    ) -> Loss? {
        let isUnguarded = changeHeld { $0.distrust(node, vote, endingBefore: end, policy) } ?? false
        return isUnguarded ? lose(reason) : nil
    }

    /// Loses the lease if it has no quorum of guards any more, because nodes lost the key before its time. Another
    /// client may then get the lock at any moment.
    mutating func loseIfUnguarded(_ policy: Policy) -> Loss? {
        guard isHeld, let hold, !policy.quorum.isMet(by: hold.value.guarding.nodes) else { return nil }
        return lose(.keyGone)
    }

    /// Reports the lease as lost, because the engine shuts down. The holder keeps its keys until it releases them or
    /// validity is over: to release them now would give the lock away while its work still goes on.
    mutating func shutDown() -> Loss? {
        changeHold { $0.activity.releasesAtEnd = true }
        return lose(.shutDown)
    }

    /// Changes a held lease to a lost one; nil if none is held.
    private mutating func lose(_ reason: Loss.Reason) -> Loss? {
        guard case .held(let hold) = state else { return nil }
        state = .lost(hold, reason)
        return hold.value.loss(reason)
    }
}

// MARK: - Release

extension LockMachine {
    /// Ends a held lease without a release.
    mutating func detach() {
        precondition(isHeld, "only a held lease is detached")
        state = .ended(nil)
    }

    /// Begins the release; false if it was begun before.
    mutating func beginRelease(_ keeping: KeepingRelease? = nil) -> Bool {
        switch state {
        case .held(let hold), .lost(let hold, _):
            state = .releasing(hold, ReleaseVotes(wasLost: !isHeld, isKeeping: keeping != nil))
            if let keeping { changeHold { $0.activity.keeping = keeping } }
            return true
        case .releasing, .ended:
            return false
        case .queued, .acquiring, .waiting:
            preconditionFailure("a lock cannot be released when \(self)")
        }
    }

    struct ReleaseOutcome: Hashable, Sendable {
        /// When the lease was won; nil unless the release is over: a quorum confirmed that the key is gone, or the result
        /// of every node is known.
        var wonAt: Instant?
        /// Nodes that lost the key at least `early` before its time; see ``Hold/countKeySign(_:on:round:deleted:)``.
        var gone = NodeSet()
        var early = Nanoseconds.zero
        /// The nodes that keep what the release leaves, if it leaves something and is over.
        var marked: NodeSet?
        var isMarkedByQuorum = false
        /// Set if a quorum lacked the key of a valid lease.
        var loss: Loss?
    }

    /// Counts the result of the release on one node.
    mutating func countRelease(
        _ vote: Vote, of node: Int, isOpen: Bool = false, _ sign: KeySign?, at context: borrowing Context
    ) -> ReleaseOutcome {
        let policy = context.policy
        guard case .releasing(var hold, var releases) = state else { return ReleaseOutcome() }
        state = .ended(nil)
        releases.record(vote, of: node, isOpen: isOpen)
        let gone =
            sign.map {
                hold.value.countKeySign($0, on: node, round: Hold.KeyAnswers.release, deleted: releases.deleted)
            }
            ?? NodeSet()
        var outcome = ReleaseOutcome(gone: gone, early: hold.value.activity.keyAnswers.early)
        guard releases.isOver(policy) else {
            state = .releasing(hold, releases)
            return outcome
        }
        outcome.wonAt = hold.value.wonAt
        // After the end of validity, keys may simply have expired.
        if releases.isGone(policy), !releases.wasLost, context.now < hold.value.validUntil {
            let votes: [Vote] = (0..<policy.parameters.nodes).map {
                releases.open.contains($0) ? .missing : releases.deleted.contains($0) ? .granted : .pending
            }
            outcome.loss = Loss(reason: .taken, validUntil: context.now, votes: votes)
        }
        if releases.isKeeping {
            outcome.marked = releases.deleted
            outcome.isMarkedByQuorum = policy.rules.isRemembered(by: releases.deleted, policy.quorum)
        }
        return outcome
    }

    /// Repeats a release that leaves something, or gives it up. Nodes that refused are asked again too, because the key of a
    /// contender's attempt is there only for a moment.
    private mutating func continueRelease(at context: borrowing Context) -> TimerStep? {
        guard case .releasing(var hold, let releases) = state, let keeping = hold.value.activity.keeping else {
            return nil
        }
        guard context.now < keeping.deadline else {
            state = .ended(nil)
            // A minimum hold that is over needs no node any more.
            let isNeeded = keeping.isCompletionRecord || context.now < keeping.expiry
            return .endRelease(ReleaseOutcome(wonAt: hold.value.wonAt, marked: isNeeded ? releases.deleted : nil))
        }
        hold.value.activity.keeping?.planTry(ttl: request.ttl, at: context)
        state = .releasing(hold, releases)
        return .leaveAgain(keeping, releases.failed.union(releases.confirmed).subtracting(releases.deleted))
    }
}
