/// One request for a lock, from its arrival until its caller has the last answer.
///
/// The session passes events to its ``LockMachine``, and carries out the actions. Beside the machine it has a value for each mechanism
/// that is not Redlock itself. These own their state and read the machine, and none can grant or prolong a lease. The three files
/// beside this one follow the life of a lock: acquire, hold, release.
struct LockSession: Sendable {
    let id: SessionID
    let requestedAt: Instant
    var request: AcquireRequest
    var machine: LockMachine

    // Waiting
    /// Only Wait.swift changes it.
    var wait = Wait.queued
    var outageAllowance = OutageAllowance()
    /// Nil for a request whose first plain SET succeeds on all nodes.
    @Boxed private var storedRefusals: RefusalDetails?
    var lookup = HolderLookup()
    /// Nil until the request meets the nodes' wait queues.
    @Boxed var queue: QueueState?

    // Holding
    var keys = ConfirmedKeys()
    var repairs = Repairs()
    var explanation = LeaseExplanation()

    // Kinds
    /// Nil unless the request takes over the lease of another process.
    @Boxed var adoption: Adoption?
    var minimumHold = MinimumHold()

    /// Set by a shutdown: a lost lease is released when its validity is over.
    private var releasesAtExpiry = false

    init(_ id: SessionID, request: AcquireRequest, at now: Instant) {
        self.id = id
        self.request = request
        requestedAt = now
        machine = LockMachine(
            LockTerms(ttl: request.ttl, maximumHold: request.maximumHold, autoRenew: request.autoRenew))
    }

    var want: Want { Want(request.mode) }

    var refusals: RefusalDetails {
        get { storedRefusals ?? RefusalDetails() }
        set { storedRefusals = newValue }
    }

    /// The command for a verb, with the key and the owner ID of the last attempt.
    func command(_ verb: Verb) -> Command {
        precondition(machine.attempt.number > 0, "a request has no owner ID before its first attempt")
        return Command(.verb(verb), key: request.key, ownerID: machine.attempt.ownerID, mode: request.mode)
    }

    /// Whether a command of this request is still of use, after it has waited for a connection.
    func wants(_ purpose: Purpose) -> Bool {
        switch purpose {
        case .attempt(_, let number): number == machine.attempt.number && (machine.isAcquiring || machine.isHeld)
        case .raise(_, let number, let round):
            wants(.attempt(id, number: number)) && round == machine.attempt.fencing?.raises
        // The latest round is wanted even after its decision. The answer confirms one more node, or shows a key that must be reclaimed.
        case .extend(_, let round): machine.isHeld && round == machine.lease.rounds
        case .lookup: machine.isUndecided
        case .repair: false
        case .release, .adminRequest, .none: true
        }
    }

    /// When something is due next.
    func deadline(_ policy: Policy) -> Instant {
        switch machine.state {
        case .idle: wait.end(for: request)
        case .acquiring: min(machine.attemptDeadline(policy), machine.lateReplyDeadline(policy))
        case .held: min(machine.leaseDeadline(policy), repairs.deadline(for: machine.lease))
        case .lost: releasesAtExpiry ? machine.lease.validUntil : .distantFuture
        case .releasing: minimumHold.keepsKey ? minimumHold.nextTry : machine.release.deadline
        case .ended: .distantFuture
        }
    }

    /// Does what is due at the ``deadline(_:)``. For an idle machine, ``Sessions`` does that.
    mutating func handleTimer(effects: inout Effects) -> Outcome? {
        switch machine.state {
        case .acquiring: return failAttempt(machine.attempt.isOverdue ? .unavailable : .expired, effects: &effects)
        case .held: handleLeaseTimer(effects: &effects)
        case .lost: release(effects: &effects)
        case .releasing: retryOrEndRelease(effects: &effects)
        case .idle, .ended: break
        }
        return nil
    }

    /// Refuses a request that waits, or tells its holder to stop. A lease that nobody may ever release is not renewed any more, so that
    /// the shutdown ends. Its keys stay until the validity is over, because its work may still go on.
    mutating func shutDown(ahead: Refusal.Ahead?, effects: inout Effects) {
        abandon(.shutDown, ahead: ahead, effects: &effects)
        releasesAtExpiry = true
        guard machine.isHeld else { return }
        if request.isScoped { effects.answer(.stepsDown(id)) } else { lose(.shutDown, effects: &effects) }
    }
}
