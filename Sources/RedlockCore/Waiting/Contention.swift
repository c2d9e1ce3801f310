/// How this process contends for one resource: which of its requests asks the nodes, which are queued behind that one,
/// and when it retries after other processes had the resource.
///
/// A value: it decides, and ``Waiting`` acts. Every input returns steps, which are carried out in order. There is
/// one contention for every resource that a request here holds or wants, unless that request is alone. If other processes wanted it too, the
/// contention stays for a while after.
struct Contention: Sendable {
    /// The front is the one request of this process that may ask the nodes, or that holds the lock. All others are
    /// queued behind it.
    enum State: Hashable, Sendable {
        /// No request is in front. Can become acquiring, or waiting.
        case vacant(Succession)
        /// The front's attempt is being voted on. Can become waiting, held, or vacant. `triesFree`: the attempt was made
        /// because the resource seemed free.
        case acquiring(Waiter, triesFree: Bool)
        /// The front was refused, or lets other processes go first. It tries again by this plan. Can become acquiring,
        /// or vacant.
        case waiting(Waiter, Plan)
        /// The front holds the lock. Can become vacant.
        case held(Waiter)
    }

    /// What the next request does when it comes to the front.
    enum Succession: Hashable, Sendable {
        /// It asks the nodes at once. If the token is given, it takes over from the holder with this token.
        case atOnce(takingOverFrom: Token?)
        /// It goes on waiting as the front before it did.
        case asPlanned(Plan)
        /// It lets other processes go first.
        case givingWay
    }

    /// When the front tries again.
    struct Plan: Hashable, Sendable {
        /// The latest instant of the next attempt.
        var latest: Instant
        /// Whether it tries earlier if the watch says so. After an outage it does not.
        var followsWatch = true
        /// Whether holders kept out a request that wanted the resource alone. They may have room for one with rows, and then no
        /// release will say so.
        var mayAdmitRows = false
    }

    let key: ResourceKey
    private(set) var state = State.vacant(.atOnce(takingOverFrom: nil))
    private(set) var queue = WaiterQueue()
    /// The number of overdue requests in the queue.
    private(set) var overdueCount = 0
    /// What the nodes last said, while nobody here holds the resource.
    @Boxed private var latestRefusal: Refusal?
    /// Refusals since the last grant.
    private var refusals: Int64 = 0
    /// Refusals in a row that named a free permit.
    private var missedPermits: UInt8 = 0
    /// Grants of this process since this contention was made. The count wraps around.
    private(set) var grants: UInt32 = 0
    /// Grants of this process in a row since it last let others go first.
    private var grantsInARow = 0
    /// Leases of this process that were lost and are not released. Their keys may still be there.
    private(set) var lostLeases = 0
    /// Whether other processes were seen to wait.
    private(set) var hasRivals = false
    /// Without lines: since when this process hands the lock on without a gap; the distant future if it does not.
    private var handsOverSince = Instant.distantFuture
    /// Nil while the channels of the resource are not subscribed to.
    private(set) var watch: OnHeap<Watch>?
    /// The steps that follow from the input that is being handled. Empty between inputs.
    private var steps: [Step] = []

    /// - Parameter grantsInARow: Grants of this process in a row that came before.
    init(key: ResourceKey, grantsInARow: Int = 0) {
        self.key = key
        self.grantsInARow = grantsInARow
    }

    /// The contention for a new resource, whose first request asks the nodes now.
    init(key: ResourceKey, tryingFor place: Int, deadline: Instant, hasRows: Bool = false) {
        self.key = key
        let first = Waiter(place: place, deadline: deadline, grantsBefore: 0, hasRows: hasRows, hasTried: true)
        state = .acquiring(first, triesFree: false)
    }

    var front: Waiter? {
        switch state {
        case .vacant: nil
        case .acquiring(let front, _), .waiting(let front, _), .held(let front): front
        }
    }

    /// Whether no request of this process wants the resource.
    var isIdle: Bool { front == nil && queue.isEmpty }
    var isHeld: Bool { if case .held = state { true } else { false } }
    var isWatched: Bool { watch != nil }
    /// The node that announces releases; see ``Watch/arbiter``.
    var arbiter: Int? { watch?.value.arbiter }

    /// Whether the next request of this process takes over at once.
    var handsOver: Bool {
        if case .vacant(.atOnce(takingOverFrom: .some)) = state { true } else { false }
    }
}

// MARK: - Inputs and steps

extension Contention {
    enum Input: Sendable {
        /// A request arrived. `hasRows`: see ``Mode/hasRows``.
        case joined(place: Int, deadline: Instant, hasRows: Bool = false)
        /// A request was abandoned, or ended otherwise. The index is that in the queue, if it was queued.
        case left(place: Int, WaiterQueue.Index?)
        /// The wait of a queued request is over.
        case waitOver(WaiterQueue.Index)
        /// A request may come to the front. Applied at the end of the engine's input that made this possible.
        case advance
        /// The front's next attempt is due.
        case due
        /// The front was granted the lock.
        case granted
        /// The front was granted the lock, and others can have the resource beside it. So the next request comes to the front.
        case grantedBesideOthers
        /// The holder is a leader, and subscribes to learn of requests with a higher priority.
        case listen
        /// The front was refused; `isFinal`: for good. `owned`: the nodes on which it had the key.
        case refused(Refusal, isFinal: Bool, owned: NodeSet)
        /// The holder releases.
        case released(Token)
        /// The holder was informed that its lease is lost. Its work may go on for a while.
        case lost
        /// A lost lease is released, and none of its keys is left on these nodes.
        case lostLeaseReleased(NodeSet)
        /// This node announced a release.
        case announced(by: Int)
        /// Whether other processes are subscribed to the resource's channel.
        case rivals(Bool)
        /// This message came on the channel at this node. `ours`: the rank of the front.
        case heard(Channel.Message, node: Int, ours: Rank? = nil)
        /// A vote on the front's attempt. `remaining`: how long another client's key still lives on the node.
        case voted(Vote, node: Int, remaining: Nanoseconds?, askedAt: Instant)
        /// Of several names, a node has the one at this position for another client.
        case keptOut(byName: UInt8)
        case subscribed(node: Int)
        case unsubscribed(node: Int)
    }

    enum Step: Hashable, Sendable {
        /// The front asks the nodes.
        case attempt(place: Int, Approach)
        /// The front retries at this instant.
        case wait(place: Int, until: Instant)
        case queued(place: Int, WaiterQueue.Index)
        /// The wait of a queued request is over, but its answer is not known yet.
        case overdue(place: Int)
        /// The wait of a queued request is over, and it gets this refusal; nil if the front holds the lock.
        case refuse(place: Int, Refusal?)
        /// Subscribe to the channel of the resource.
        case watch
        /// A request may come to the front, or none is left: ``Input/advance`` is due.
        case vacated
        /// No request is left. `lingers`: remember the contention for a while.
        case retire(lingers: Bool)
    }

    /// How an attempt asks the nodes.
    struct Approach: Hashable, Sendable {
        /// The token of the holder in this process that it takes over from.
        var takingOverFrom: Token?
        /// Other clients may hold the resource or wait for it, so a script that reports the remaining time of a key is
        /// worth its cost.
        var isContended: Bool
        /// The node to ask before the others; nil to ask all at once.
        ///
        /// It is set for a request that a release has woken, and for a new one while other processes are known to wait
        /// or to hold. It is nil for a request that takes over within this process. It is nil if the node cannot be
        /// heard, because messages over it would be missed. It is nil for a request that retries by the clock, because
        /// the other nodes may be free whatever the arbiter says.
        var asksFirst: Int?

        /// For a resource that nobody else is known to want.
        static let plain = Approach(isContended: false)
    }

    /// The state of the engine when an input is applied.
    struct Context {
        /// How long an attempt usually takes from its start to its decision.
        let roundTrip: Nanoseconds
        let mayWatch: Bool
        let isShuttingDown: Bool

        /// The longest that processes hold back when they hear at the same time that a resource is free.
        var wakeWindow: Nanoseconds { roundTrip * Limits.wakeRoundTrips }
    }

    /// Handles an input, and appends the steps that follow.
    mutating func on(_ input: Input, _ context: Context, at moment: inout Moment, into result: inout [Step]) {
        swap(&steps, &result)
        defer { swap(&steps, &result) }
        switch input {
        case .joined(let place, let deadline, let hasRows):
            join(Waiter(place: place, deadline: deadline, grantsBefore: grants, hasRows: hasRows), context, at: &moment)
        case .left(let place, let index): remove(place, index)
        case .waitOver(let index): endWait(index, moment.policy)
        case .advance: advance(context, at: &moment)
        case .due:
            guard case .waiting(let front, _) = state else { return }
            giveTurn(front, takingOverFrom: nil, at: moment)
        case .granted: becomeHeld(moment.policy)
        case .listen: beginWatch(NodeSet(), context, at: moment)
        case .grantedBesideOthers:
            guard case .acquiring = state else { return }
            latestRefusal = nil
            (refusals, missedPermits) = (0, 0)
            grants &+= 1
            vacate(.atOnce(takingOverFrom: nil))
        case .refused(let refusal, isFinal: false, let owned): planRetry(refusal, owned, context, at: &moment)
        case .refused(let refusal, isFinal: true, _): passOnPlan(refusal, context, at: &moment)
        case .released(let token):
            guard case .held = state else { return }
            vacate(succession(after: token, context, at: moment))
        case .lost:
            lostLeases += 1
            guard case .held = state else { return }
            vacate(.atOnce(takingOverFrom: nil))
        case .lostLeaseReleased(let nodes):
            precondition(lostLeases > 0, "only a lost lease is released as one")
            lostLeases -= 1
            steps.append(.vacated)
            updateForecast(at: moment) { forecast in
                for node in nodes { forecast.released(node, at: moment.now) }
            }
            planAgain(at: moment)
        case .announced(let node): watch?.value.arbiter = node
        case .rivals(let areThere): hasRivals = areThere
        case .heard(let message, let node, let rank): hear(message, node, ours: rank, at: moment)
        case .voted(let vote, let node, let remaining, let askedAt):
            planByVote(vote, of: node, remaining, askedAt, at: moment)
        case .keptOut(let position): watch?.value.takenNames |= 1 << UInt32(position)
        case .subscribed(let node): planCheck(node, context, at: moment)
        case .unsubscribed(let node):
            watch?.value.asked.remove(node)
            watch?.value.confirmed.remove(node)
        }
    }
}

// MARK: - The front

extension Contention {
    private mutating func join(_ waiter: Waiter, _ context: Context, at moment: inout Moment) {
        precondition(front?.place != waiter.place, "the front does not queue behind itself")
        guard isIdle else {
            let index = queue.append(waiter)
            steps.append(.queued(place: waiter.place, index))
            if waiter.deadline <= moment.now { endWait(index, moment.policy) }
            return
        }
        promote(waiter, mustGiveWay(moment.policy) ? .givingWay : .atOnce(takingOverFrom: nil), context, at: &moment)
    }

    /// Takes a request out of the front or the queue. It may be in neither, if an earlier input has already moved it
    /// on.
    private mutating func remove(_ place: Int, _ index: WaiterQueue.Index?) {
        if front?.place == place {
            if case .waiting(_, let plan) = state {
                vacate(.asPlanned(plan))
            } else {
                vacate(.atOnce(takingOverFrom: nil))
            }
        } else if let index {
            if queue.remove(index).isOverdue { overdueCount -= 1 }
        }
    }

    private mutating func vacate(_ succession: Succession) {
        state = .vacant(succession)
        steps.append(.vacated)
    }

    private mutating func advance(_ context: Context, at moment: inout Moment) {
        guard case .vacant(let succession) = state else { return }
        guard let ends = queue.ends else { return retire(context) }
        let next = moment.rules.next(oldest: Int(ends.oldest), newest: Int(ends.newest))
        let waiter = queue.remove(WaiterQueue.Index(next))
        if waiter.isOverdue { overdueCount -= 1 }
        promote(waiter, succession, context, at: &moment)
    }

    private mutating func promote(
        _ waiter: Waiter, _ succession: Succession, _ context: Context, at moment: inout Moment
    ) {
        switch succession {
        case .atOnce(let token):
            giveTurn(waiter, takingOverFrom: token, at: moment)
        case .asPlanned(let plan) where plan.mayAdmitRows && waiter.hasRows:
            giveTurn(waiter, takingOverFrom: nil, at: moment)
        case .asPlanned(var plan):
            // The new front has no place in the lines yet.
            if moment.parameters.hasLines { plan.latest = min(plan.latest, moment.now + moment.parameters.retryDelay) }
            state = .waiting(waiter, plan)
            answerOverdue(moment.policy)
            planAgain(at: moment)
        case .givingWay:
            state = .waiting(waiter, Plan(latest: moment.now))
            answerOverdue(moment.policy)
            state = .waiting(waiter, planAfterOthers(context, at: &moment))
            planAgain(at: moment)
        }
    }

    /// Ends a contention without requests. A resource that other processes want is remembered for a while, and one with
    /// a lost lease until that is released.
    private mutating func retire(_ context: Context) {
        guard lostLeases == 0 else { return }
        (latestRefusal, handsOverSince) = (nil, .distantFuture)
        steps.append(.retire(lingers: !context.isShuttingDown && (isWatched || hasRivals)))
    }

    /// What follows a release: the next request of this process takes over, unless it has to let other processes go first.
    private mutating func succession(after token: Token, _ context: Context, at moment: borrowing Moment) -> Succession
    {
        guard !queue.isEmpty, !context.isShuttingDown else { return .atOnce(takingOverFrom: nil) }
        // The lines decide which process is next.
        guard !moment.parameters.hasLines else { return .atOnce(takingOverFrom: hasRivals ? nil : token) }
        // Not every store says whether others wait, and giving way is too brief for a distant one. So leave a gap in any case.
        handsOverSince = min(handsOverSince, moment.now)
        if moment.now - handsOverSince >= moment.parameters.fallbackDelay {
            return .asPlanned(Plan(latest: moment.now + Limits.handOverGap, followsWatch: false))
        }
        return mustGiveWay(moment.policy) ? .givingWay : .atOnce(takingOverFrom: token)
    }
}

// MARK: - Attempts

extension Contention {
    private mutating func giveTurn(_ waiter: Waiter, takingOverFrom token: Token?, at moment: borrowing Moment) {
        if case .waiting(_, let plan) = state, !plan.followsWatch, handsOverSince < .distantFuture {
            endGap(plan, at: moment)
        }
        let seemsFree = isFree(at: moment)
        var approach = Approach(takingOverFrom: token, isContended: token == nil && (waiter.hasTried || isWatched))
        // Only the lines know whether another process comes first: it may have a priority, or not be known to wait.
        if moment.parameters.hasLines, hasRivals || token != nil { approach.isContended = true }
        if token == nil, let arbiter = watch?.value.arbiterHeard {
            let isWorthIt = waiter.hasTried ? seemsFree : hasRivals || !seemsFree
            if isWorthIt, watch?.value.mayAskArbiterFirst == true { approach.asksFirst = arbiter }
        }
        watch?.value.countAttempt(asksArbiterFirst: approach.asksFirst != nil)
        var waiter = waiter
        waiter.hasTried = true
        state = .acquiring(waiter, triesFree: seemsFree)
        steps.append(.attempt(place: waiter.place, approach))
    }

    /// Whether the front is about to ask for a permit that a node called free. Its refusal then says nothing about the requests
    /// behind it.
    private var seeksPermit: Bool { missedPermits > 0 && missedPermits < Limits.permitTries }

    /// Whether a quorum of nodes is free, as far as is known.
    private func isFree(at moment: borrowing Moment) -> Bool {
        watch?.value.freeAt(moment.policy.quorum) ?? .distantFuture <= moment.now
    }

    private mutating func becomeHeld(_ policy: Policy) {
        guard case .acquiring(let front, _) = state else { return }
        state = .held(front)
        latestRefusal = nil
        (refusals, missedPermits) = (0, 0)
        grants &+= 1
        grantsInARow += 1
        watch?.value.easeBackOff()
        answerOverdue(policy)
    }

    /// Plans the next attempt of the front after a refusal.
    private mutating func planRetry(_ refusal: Refusal, _ owned: NodeSet, _ context: Context, at moment: inout Moment) {
        guard case .acquiring(let front, let triesFree) = state else { return }
        if refusal.reason == .heldByAnother, front.deadline > moment.now + Limits.shortestWatchedWait {
            beginWatch(owned, context, at: moment)
        }
        let plan = plan(after: refusal, triesFree, context, at: &moment)
        _ = wait(front, plan, moment.policy)
        answerOverdue(moment.policy)
    }

    /// Follows up a final refusal of the front: the next request waits in its place.
    private mutating func passOnPlan(_ refusal: Refusal, _ context: Context, at moment: inout Moment) {
        guard case .acquiring(_, let triesFree) = state else { return }
        guard !queue.isEmpty, !refusal.hasFreePermit else {
            missedPermits = 0
            return vacate(.atOnce(takingOverFrom: nil))
        }
        let plan = plan(after: refusal, triesFree, context, at: &moment)
        answerOverdue(moment.policy)
        vacate(.asPlanned(plan))
    }

    /// Draws the pauses before the next attempt.
    private mutating func plan(
        after refusal: Refusal, _ triesFree: Bool, _ context: Context, at moment: inout Moment
    ) -> Plan {
        let random = moment.random()
        refusals = min(refusals + 1, 32)
        missedPermits = refusal.hasFreePermit ? min(missedPermits + 1, 20) : 0
        latestRefusal = seeksPermit ? nil : refusal
        let retry = moment.policy.retryDelay(random: random)
        let fallback = moment.rules.fallbackDelay(moment.parameters.fallbackDelay, random: random)
        var plan = Plan(latest: moment.now + min(retry, fallback), followsWatch: false)
        if refusal.reason == .heldByAnother {
            (grantsInARow, handsOverSince) = (0, .distantFuture)
            if refusal.presence != nil { hasRivals = true }
            // The votes are split, or may be, or nobody will call it: retry soon, then less and less often.
            let isSoon =
                refusal.votes.contains(where: \.isOurs) || watch?.value.forecast.knowsAnything != true
                || refusal.presence?.isOutside == true
            let pause = isSoon ? min(retry * (1 << min(refusals - 1, 20)), fallback) : fallback
            plan = Plan(latest: min(moment.now + pause, refusal.presence?.nextAttempt ?? .distantFuture))
            plan.mayAdmitRows = front?.hasRows == false
        }
        if missedPermits > 0 {
            let window = moment.rules.permitWindow(roundTrip: context.roundTrip, missed: missedPermits)
            plan.latest = min(plan.latest, moment.now + moment.rules.wakeDelay(window, random: random))
        }
        if watch?.value.isUnchecked == true { plan.latest = moment.now }
        watch?.value.expectOwnRelease(after: refusal.votes)
        // Waiters need not hold back for each other if the lines choose between them.
        let isOrdered = refusal.presence != nil && !refusal.votes.contains(where: \.isOurs)
        watch?.value.backOff(afterCollision: triesFree, window: isOrdered ? .zero : context.wakeWindow, at: &moment)
        return plan
    }

    /// Makes a request wait in front until its next attempt. Returns when that is.
    private mutating func wait(_ front: Waiter, _ plan: Plan, _ policy: Policy) -> Instant {
        var next = plan.latest
        if plan.followsWatch, let due = watch?.value.nextAttempt(policy.quorum) { next = min(next, due) }
        state = .waiting(front, plan)
        steps.append(.wait(place: front.place, until: next))
        return min(next, front.deadline)
    }

    /// Plans the front's next attempt again, and begins it if it is due.
    private mutating func planAgain(at moment: borrowing Moment) {
        guard case .waiting(let front, let plan) = state, wait(front, plan, moment.policy) <= moment.now else { return }
        giveTurn(front, takingOverFrom: nil, at: moment)
    }
}

// MARK: - The end of a wait

extension Contention {
    /// Ends the wait of a queued request, and refuses it with what is known about the requests ahead. If nothing is
    /// known yet because an attempt is under way, the refusal follows when that is decided.
    private mutating func endWait(_ index: WaiterQueue.Index, _ policy: Policy) {
        let place = queue[index].place
        if isHeld {
            steps.append(.refuse(place: place, nil))
        } else if let latestRefusal {
            steps.append(
                .refuse(place: place, Refusal(reason: latestRefusal.reason, attempts: 0, votes: latestRefusal.votes)))
        } else if case .waiting = state, !seeksPermit {
            // This process lets others go first.
            let votes = [Vote](repeating: .notAsked, count: policy.parameters.nodes)
            steps.append(.refuse(place: place, Refusal(reason: .heldByAnother, attempts: 0, votes: votes)))
        } else if !queue[index].isOverdue {
            queue[index].isOverdue = true
            overdueCount += 1
            steps.append(.overdue(place: place))
        }
    }

    /// Refuses the overdue requests, because no attempt is under way any more.
    private mutating func answerOverdue(_ policy: Policy) {
        guard overdueCount > 0, !seeksPermit, policy.rules.answersOverdueWaiters else { return }
        var overdue: [WaiterQueue.Index] = []
        queue.forEach { if queue[$0].isOverdue { overdue.append($0) } }
        for index in overdue {
            endWait(index, policy)
            queue[index].isOverdue = false
        }
        overdueCount = 0
    }

    /// Adds to a refusal which request of this process was ahead.
    ///
    /// - Parameter index: The request's index in the queue; nil for the front.
    func addAhead(_ refusal: inout Refusal, _ index: WaiterQueue.Index?) {
        if let index {
            refusal.ahead = isHeld ? .holder : .contender
            refusal.changedHands = grants != queue[index].grantsBefore
            return
        }
        if refusal.reason == .heldByAnother, lostLeases > 0 { refusal.ahead = .lostHolder }
        if let front { refusal.changedHands = grants != front.grantsBefore }
    }
}

// MARK: - Other processes

extension Contention {
    /// Whether this process had the resource often enough in a row while others wait. Only for stores without lines.
    private func mustGiveWay(_ policy: Policy) -> Bool {
        hasRivals && grantsInARow >= Limits.grantsInARow && !policy.parameters.hasLines
    }

    /// Ends a gap. If a deadline cuts it short, the next one comes sooner in proportion.
    private mutating func endGap(_ plan: Plan, at moment: borrowing Moment) {
        let missing = min(max(plan.latest - moment.now, .zero), Limits.handOverGap)
        let advance =
            moment.parameters.fallbackDelay / Limits.handOverGap.millisecondsRoundedUp * missing.millisecondsRoundedUp
        handsOverSince = missing == .zero ? .distantFuture : moment.now - advance
    }

    /// Lets other processes go first: the front tries when they have had their chance, or have had the resource.
    private mutating func planAfterOthers(_ context: Context, at moment: inout Moment) -> Plan {
        beginWatch(NodeSet(), context, at: moment)
        grantsInARow = 0
        let plan = Plan(latest: moment.now + moment.policy.retryDelay(random: moment.random()))
        watch?.value.giveWay(window: context.wakeWindow, at: &moment)
        return plan
    }

    private mutating func hear(_ message: Channel.Message, _ node: Int, ours: Rank?, at moment: borrowing Moment) {
        guard isWatched else { return }
        if case .taken = message, case .waiting = state { handsOverSince = .distantFuture }
        // A front without a rank has to ask, to get its place.
        let rank = ours ?? (front == nil || isHeld ? .last : nil)
        watch?.value.hear(message, from: node, ours: rank, at: moment)
        planAgain(at: moment)
    }

    /// Notes what a vote says about a node, and plans the next attempt by it.
    private mutating func planByVote(
        _ vote: Vote, of node: Int, _ remaining: Nanoseconds?, _ askedAt: Instant, at moment: borrowing Moment
    ) {
        guard isWatched else { return }
        updateForecast(at: moment) {
            $0.voted(vote, of: node, remaining: remaining, askedAt: askedAt, at: moment.now)
        }
        // A node that does not answer says nothing about who has the resource.
        if case .failed = vote, arbiter == node { watch?.value.arbiter = nil }
        // After the decision a vote changes when to try next. It must not begin an attempt here, in the middle of
        // counting.
        if case .waiting(let front, let plan) = state { _ = wait(front, plan, moment.policy) }
    }

    private mutating func updateForecast(at moment: borrowing Moment, _ change: (inout Forecast) -> Void) {
        watch?.value.updateForecast(at: moment, change)
    }
}

// MARK: - Watching

extension Contention {
    /// Starts to listen to other processes' messages about this resource.
    private mutating func beginWatch(_ owned: NodeSet, _ context: Context, at moment: borrowing Moment) {
        guard !isWatched, context.mayWatch else { return }
        var watch = Watch(nodes: moment.parameters.nodes)
        watch.updateForecast(at: moment) { forecast in
            for node in owned {
                forecast.voted(.granted, of: node, remaining: nil, askedAt: moment.now, at: moment.now)
            }
        }
        self.watch = OnHeap(watch)
        steps.append(.watch)
    }

    mutating func markSubscribing(_ node: Int) {
        precondition(isWatched, "only a watched resource is subscribed to")
        watch?.value.asked.insert(node)
    }

    /// For a resource of several names: whether the front may be waiting for the release of this name.
    func isKeptOut(by name: ResourceKey) -> Bool {
        guard case .waiting = state, let taken = watch?.value.takenNames, taken != 0,
            let position = key.names.firstIndex(of: name)
        else { return true }
        return taken & 1 << UInt32(position) != 0
    }

    private mutating func planCheck(_ node: Int, _ context: Context, at moment: borrowing Moment) {
        watch?.value.confirmed.insert(node)
        guard let confirmed = watch?.value.confirmed,
            moment.rules.checksAgain(isQuorumHeard: moment.policy.quorum.isMet(by: confirmed))
        else { return }
        watch?.value.isUnchecked = true
        // A free resource is tried anyway. Wait for a round trip, so that one attempt covers nodes that confirm at
        // about the same time.
        if case .waiting(let front, var plan) = state, !isFree(at: moment) {
            let isLast = confirmed.count == moment.parameters.nodes
            plan.latest = min(plan.latest, isLast ? moment.now : moment.now + context.roundTrip)
            state = .waiting(front, plan)
        }
        planAgain(at: moment)
    }
}
