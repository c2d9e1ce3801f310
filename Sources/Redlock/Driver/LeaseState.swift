internal import RedlockCore
internal import RedlockPlatform

/// The state that a ``Lease`` object shares with the driver. The driver keeps the state until the session ends, even if
/// the lease is deallocated earlier. Copies of this struct refer to the same state.
struct LeaseState: Sendable {
    struct Values {
        var validUntil: Instant
        /// The error with which the lease was lost, and the tasks and handlers that wait on the lease. Allocated on
        /// first use.
        fileprivate var storedWatchers: Watchers?
        /// The fencing token; zero if the lease has none.
        let fencingToken: Int64
        let session: SessionID
        let mode: Mode
        fileprivate let ownerID: OwnerID
        /// Whether a renewal must check that the lock is still held. Set when the wall clock jumps so far ahead that
        /// the lease may have expired. The lease is invalid until that renewal succeeds.
        var needsCheck = false
        var isReleased = false
        var releaseBegun = false
        var hasMinimumHold = false
        var hasBodyEnded = false
        var mayHaveLostKeys = false

        var loss: RedlockError? { storedWatchers?.loss }

        func isValid(at now: Instant) -> Bool { now < validUntil && loss == nil && !releaseBegun && !needsCheck }

        fileprivate mutating func watchers() -> Watchers {
            if let storedWatchers { return storedWatchers }
            let watchers = Watchers()
            storedWatchers = watchers
            return watchers
        }

        fileprivate mutating func endCheck() -> [Suspension] {
            needsCheck = false
            defer { storedWatchers?.awaitingCheck = [] }
            return storedWatchers?.awaitingCheck ?? []
        }

        fileprivate mutating func takeLossHandlers() -> [LossHandler] {
            guard let watchers = storedWatchers else { return [] }
            defer { watchers.lossHandlers = [:] }
            return watchers.lossHandlers.sorted { $0.key < $1.key }.map(\.value)
        }
    }

    /// The error with which a lease was lost, and the tasks and handlers that wait on the lease. Allocated on first
    /// use, because many leases need none of these.
    fileprivate final class Watchers {
        var loss: RedlockError?
        /// The callers to resume when the release has finished.
        var releasing: [Suspension] = []
        /// The callers waiting to learn whether the lock is still held after a clock jump; see ``Values/needsCheck``.
        var awaitingCheck: [Suspension] = []
        /// The loss handlers, keyed by ID so that removal takes constant time.
        var lossHandlers: [UInt64: LossHandler] = [:]
        var lossHandlerCount: UInt64 = 0
        var validityHandler: (@Sendable (Instant) -> Void)?
    }

    typealias LossHandler = @Sendable (RedlockError?) -> Void

    private let values: Locked<Values>

    init(_ session: SessionID, ownerID: OwnerID, grant: Grant) {
        values = Locked(
            Values(
                validUntil: grant.validUntil, fencingToken: grant.fencingToken ?? 0, session: session, mode: grant.mode,
                ownerID: ownerID))
    }

    var ownerID: OwnerID { withLock { $0.ownerID } }
    var validUntil: Instant { withLock { $0.validUntil } }
    var releaseBegun: Bool { withLock { $0.releaseBegun } }

    func withLock<Result>(_ body: (inout Values) -> Result) -> Result {
        values.withLock(body)
    }
}

// MARK: - Losses

extension LeaseState {
    /// Registers a handler that is called once: with the error if the lease is lost, or with nil when the release
    /// begins. If either has already happened, the handler is called immediately.
    ///
    /// The handler may run on the event loop, so it must not run user code.
    @discardableResult
    func onLoss(_ handler: @escaping LossHandler) -> UInt64 {
        let (id, outcome): (UInt64, RedlockError??) = withLock { state in
            if state.loss != nil || state.releaseBegun { return (0, .some(state.loss)) }
            let watchers = state.watchers()
            watchers.lossHandlerCount += 1
            watchers.lossHandlers[watchers.lossHandlerCount] = handler
            return (watchers.lossHandlerCount, nil)
        }
        if let outcome { handler(outcome) }
        return id
    }

    /// Calls the handler with the end of the validity, now and after each renewal. The handler runs with the state
    /// locked, so it must not block or use the lease.
    func trackValidity(_ handler: @escaping @Sendable (Instant) -> Void) {
        withLock { state in
            state.watchers().validityHandler = handler
            handler(state.validUntil)
        }
    }

    func removeLossHandler(_ id: UInt64) {
        withLock { $0.storedWatchers?.lossHandlers[id] = nil }
    }
}

extension LeaseState {
    /// Registers the caller to wait for the renewal that follows a clock jump (see ``Values/needsCheck``). Returns
    /// false, and registers nothing, if no such renewal is pending.
    func awaitCheck(_ caller: Suspension) -> Bool {
        withLock { state in
            if state.needsCheck { state.watchers().awaitingCheck.append(caller) }
            return state.needsCheck
        }
    }
}

// MARK: - Release

extension LeaseState {
    enum Release {
        /// This call started the release, so the caller must post the release message to the driver.
        case begun
        case underWay
        case over
    }

    /// Starts the release, and registers the caller to be resumed when the release finishes. If the lease is already
    /// released, returns `over` and registers nothing.
    func beginRelease(of caller: Suspension) -> Release {
        let (release, handlers): (Release, [LossHandler]) = withLock { state in
            if state.isReleased { return (.over, []) }
            state.watchers().releasing.append(caller)
            if state.releaseBegun { return (.underWay, []) }
            state.releaseBegun = true
            return (.begun, state.takeLossHandlers())
        }
        for handler in handlers { handler(nil) }
        return release
    }
}

// MARK: - From the driver

extension LeaseState {
    func recordRenewal(until validUntil: Instant) {
        let callers = withLock { state in
            state.validUntil = max(state.validUntil, validUntil)
            state.storedWatchers?.validityHandler?(state.validUntil)
            return state.endCheck()
        }
        for caller in callers { caller.resume() }
    }

    func recordClockGain(until validUntil: Instant, at now: Instant) {
        withLock { state in
            if validUntil <= now { state.needsCheck = true } else { state.validUntil = validUntil }
        }
    }

    /// Cancels the holder's body as if the lease were lost, but keeps renewing the lease. If the lease is already lost,
    /// the earlier error is kept.
    ///
    /// ``Values/needsCheck`` is left unchanged. If the clock has jumped, a renewal must still check whether the lock
    /// protected the work.
    func stepDown(_ reason: RedlockError) {
        let handlers = withLock { state in
            let watchers = state.watchers()
            watchers.loss = watchers.loss ?? reason
            return state.takeLossHandlers()
        }
        for handler in handlers { handler(reason) }
    }

    func recordLoss(_ loss: RedlockError) {
        let (handlers, callers) = withLock { state in
            state.watchers().loss = loss
            return (state.takeLossHandlers(), state.endCheck())
        }
        for caller in callers { caller.resume() }
        for handler in handlers { handler(loss) }
    }

    /// Marks the lease as released, and returns the callers that are waiting for the release.
    func recordRelease() -> [Suspension] {
        let (releasing, checking, handlers) = withLock { state in
            state.isReleased = true
            state.releaseBegun = true
            return (exchange(&state.watchers().releasing, with: []), state.endCheck(), state.takeLossHandlers())
        }
        for caller in checking { caller.resume() }
        for handler in handlers { handler(nil) }
        return releasing
    }
}
