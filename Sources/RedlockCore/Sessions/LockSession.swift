/// The engine's state of one lock request, from the call until the refusal or the release.
///
/// The session passes events to its ``LockMachine``, and carries out the resulting actions. Features beyond the Redlock
/// algorithm, such as wait queues, keep their state in separate properties. These features only read the `LockMachine`,
/// so they cannot grant or extend a lease.
///
/// The three LockSession+ files cover acquiring, holding and releasing.
struct LockSession: Sendable {
    let id: SessionID
    let requestedAt: Instant
    var request: AcquireRequest
    var machine: LockMachine

    // State while waiting for the lock.

    /// The state of the request until it is granted or refused. Only `Sessions` changes this property.
    var wait = Wait.queued
    var outageAllowance = OutageAllowance()
    /// The storage of ``refusals``. Stays nil if the first attempt is a plain SET that succeeds on all nodes.
    @Boxed private var storedRefusals: RefusalDetails?
    var lookup = HolderLookup()
    /// The request's entry in the nodes' wait queues; nil until needed. An uncontended exclusive lock never needs an
    /// entry.
    @Boxed var queue: QueueState?

    // State while holding the lock.

    var keys = ConfirmedKeys()
    var repairs = Repairs()
    var explanation = LeaseExplanation()

    // State of optional features.

    /// The lease that this session takes over from another process; nil for an ordinary request.
    @Boxed var adoption: Adoption?
    var minimumHold = MinimumHold()

    /// Whether a lost lease is released automatically when its validity ends. Set during shutdown.
    private var releasesAtExpiry = false

    init(_ id: SessionID, request: AcquireRequest, reliance: Nanoseconds = .forever, at now: Instant) {
        self.id = id
        self.request = request
        requestedAt = now
        machine = LockMachine(
            LockTerms(
                ttl: request.ttl, maximumHold: request.maximumHold, autoRenew: request.autoRenew, reliance: reliance))
    }

    var want: Want { Want(request.mode) }

    var refusals: RefusalDetails {
        get { storedRefusals ?? RefusalDetails() }
        set { storedRefusals = newValue }
    }

    /// Builds a command with this session's key and the owner ID of its latest attempt.
    func command(_ verb: Verb) -> Command {
        precondition(machine.attempt.number > 0, "a request has no owner ID before its first attempt")
        var command = Command(.verb(verb), key: request.key, ownerID: machine.attempt.ownerID, mode: request.mode)
        // Each renewal of an adopter also takes over the keys that have missed the adoption, or forgotten it.
        if let adoption, command.isExtension || verb == .release(keeping: .ticket) {
            command.ticket = adoption.ownerID
            command.scriptMode = .source
        }
        // Only a granted lease has its final token. The source keeps the command out of batches, which announce nothing.
        if let text = request.announcedText, !machine.isUndecided, let token = machine.attempt.fencing?.token {
            command.announcement = Announcement(fencingToken: token, encodedText: String(decoding: text, as: UTF8.self))
            command.scriptMode = .source
        }
        return command
    }

    /// Whether this session still needs a command that was queued while the node had no connection.
    func wants(_ purpose: Purpose) -> Bool {
        switch purpose {
        case .attempt(_, let number): number == machine.attempt.number && (machine.isAcquiring || machine.isHeld)
        case .raise(_, let number, let round):
            wants(.attempt(id, number: number)) && round == machine.attempt.fencing?.raises
        // Send the latest renewal even if the other nodes have already decided its result. The reply shows whether the
        // key must be restored on this node.
        case .extend(_, let round): machine.isHeld && round == machine.lease.rounds
        case .lookup: machine.isUndecided
        case .standby: machine.state == .idle
        case .repair: false
        case .release, .adminRequest, .follow, .none: true
        }
    }

    /// Returns the time at which this session's timer must fire next.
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

    /// Handles the session's timer (see ``deadline(_:)``) during an attempt or after the grant. Before and between
    /// attempts, ``Sessions`` handles the timer instead.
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

    /// Begins the shutdown of this session: refuses a pending request, or tells the holder to stop.
    ///
    /// Unless ``AcquireRequest/isScoped`` is true, the holder might never release its lease, so renewals stop. The keys
    /// stay until the validity ends, because the holder's work may still be running.
    mutating func shutDown(ahead: Refusal.Ahead?, effects: inout Effects) {
        abandon(.shutDown, ahead: ahead, effects: &effects)
        releasesAtExpiry = true
        guard machine.isHeld else { return }
        if request.isScoped { effects.answer(.stepsDown(id)) } else { lose(.shutDown, effects: &effects) }
    }
}
