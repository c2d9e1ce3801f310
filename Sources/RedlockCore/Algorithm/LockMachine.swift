/// One request for a lock, from its arrival until its caller has the last answer.
///
/// This file has the states and the timer. The steps are in Acquire.swift, Renew.swift and Release.swift, and each keeps its data in a
/// value of its own. The machine plans its attempts and renewals, and ``Requests`` decides when they may be sent.
struct LockMachine: Sendable {
    enum State: Hashable, Sendable {
        /// It has not asked the nodes yet. `isOverdue`: its wait is over, but its answer is not known yet.
        case queued(isOverdue: Bool)
        /// It will ask the nodes at this instant at the latest.
        case waiting(until: Instant)
        /// An attempt is being voted on.
        case acquiring
        case held
        /// The holder has been told to stop. Its keys stay until it releases them.
        case lost(Loss.Reason)
        case releasing
        case ended

        func leads(to next: State) -> Bool {
            switch (self, next) {
            case (.queued, .queued), (.queued, .waiting), (.queued, .acquiring), (.queued, .ended): true
            case (.waiting, .waiting), (.waiting, .acquiring), (.waiting, .ended): true
            case (.acquiring, .held), (.acquiring, .waiting), (.acquiring, .ended): true
            case (.held, .lost), (.held, .releasing), (.held, .ended), (.lost, .releasing), (.releasing, .ended): true
            default: false
            }
        }
    }

    let id: LockID
    let requestedAt: Instant
    var request: AcquireRequest
    private(set) var state = State.queued(isOverdue: false)
    /// The last attempt. Its number is 0 before the first.
    var attempt = Attempt()
    /// The lease. It has a meaning only if ``hasHold``.
    var hold = Hold()
    var release = Release()
    var interruption = Interruption()
    /// Nil until the request meets the nodes' wait queues.
    var queue: QueueState?
    /// Nil unless the request takes over the lease of another process.
    var adoption: Adoption?

    init(_ id: LockID, _ request: AcquireRequest, at now: Instant) {
        (self.id, self.request, requestedAt) = (id, request, now)
    }

    mutating func become(_ next: State) {
        precondition(state.leads(to: next), "a request that is \(state) cannot become \(next)")
        state = next
    }

    var isAcquiring: Bool { state == .acquiring }
    var isHeld: Bool { state == .held }

    /// Whether the caller has neither a lease nor a refusal yet.
    var isUndecided: Bool {
        switch state {
        case .queued, .waiting, .acquiring: true
        case .held, .lost, .releasing, .ended: false
        }
    }

    var hasHold: Bool { !isUndecided && state != .ended }

    /// Whether the holder may rely on the lease.
    func isValid(at now: Instant) -> Bool { isHeld && now < hold.validUntil }

    /// The command for a verb, with the key and the owner ID of the last attempt.
    func command(_ verb: Verb) -> Command {
        precondition(attempt.number > 0, "a request has no owner ID before its first attempt")
        return Command(.verb(verb), key: request.key, ownerID: attempt.ownerID, mode: request.mode)
    }

    /// Whether a command of this request is still of use, after it has waited for a connection.
    func wants(_ purpose: Purpose) -> Bool {
        switch purpose {
        case .attempt(_, let number): number == attempt.number && (isAcquiring || isHeld)
        case .raise(_, let number, let round): wants(.attempt(id, number: number)) && round == attempt.fencing?.raises
        // Also if that round was won without the node, which may then become one more confirmed node.
        case .extend(_, let round): isHeld && (round == hold.renewal?.number || round == hold.keysRound)
        case .repair: false
        case .release, .adminRequest, .none: true
        }
    }
}

// MARK: - Time

extension LockMachine {
    /// When something is due next.
    func deadline(_ policy: Policy) -> Instant {
        switch state {
        case .queued(let isOverdue): isOverdue ? .distantFuture : request.deadline
        case .waiting(let until): until
        case .acquiring: request.attemptEnd(start: attempt.start, policy)
        case .held: min(hold.lossInstant(policy), hold.renewalDeadline, hold.repairDeadline, hold.riskDeadline(policy))
        case .lost: release.beginsAtEnd ? hold.validUntil : .distantFuture
        case .releasing: release.keeping?.nextTry ?? .distantFuture
        case .ended: .distantFuture
        }
    }

    /// Does what is due at the ``deadline(_:)``, unless the request waits for its next attempt.
    mutating func timer(_ nodes: inout Nodes, _ batch: inout Batch) -> Outcome? {
        switch state {
        case .acquiring: return fail(.expired, &nodes, &batch)
        case .held:
            if let reason = hold.dueLoss(at: batch.context) {
                lose(reason, &batch)
            } else if hold.renewalDeadline <= batch.now {
                hold.beginDueRenewal(at: batch.context)
            } else {
                repairIfDue(&nodes, &batch)
            }
        case .lost: beginRelease(&nodes, &batch)
        case .releasing: repeatKeeping(&nodes, &batch)
        case .queued, .waiting, .ended: break
        }
        return nil
    }

    /// Refuses a request that waits, or tells its holder to stop. A lease that nobody may ever release is not renewed any more, so that
    /// the shutdown ends. Its keys stay until the validity is over, because its work may still go on.
    mutating func shutDown(ahead: Refusal.Ahead?, _ nodes: inout Nodes, _ batch: inout Batch) {
        abandon(.shutDown, ahead: ahead, &nodes, &batch)
        release.beginsAtEnd = true
        guard isHeld else { return }
        if request.isScoped { batch.answer(.stepsDown(id)) } else { lose(.shutDown, &batch) }
    }
}
