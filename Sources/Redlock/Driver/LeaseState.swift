internal import RedlockCore
internal import RedlockPlatform

/// The state of a lease that the lease and the driver share. The driver keeps it while the lock exists,
/// even after the last reference to the lease is gone. Copies share one state.
struct LeaseState: Sendable {
    struct Values {
        var validUntil: Instant
        /// Nil while nobody waits on the lease.
        fileprivate var storedWatchers: Watchers?
        /// Zero for none.
        let fencingToken: Int64
        let session: SessionID
        let mode: Mode
        fileprivate let ownerID: OwnerID
        /// The lease may be over, and is being checked. It is not valid until it is extended.
        var needsCheck = false
        var isReleased = false
        var releaseBegun = false
        var hasMinimumHold = false
        var hasBodyEnded = false
        var mayHaveLostKeys = false

        var loss: RedlockError? { storedWatchers?.loss }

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

    /// The loss of a lease, and the tasks and handlers that wait on it. Created at first use, because many leases have none.
    fileprivate final class Watchers {
        var loss: RedlockError?
        /// Callers that are resumed when the release has ended.
        var releasing: [Suspension] = []
        /// Callers that are resumed when the check of the lease has ended.
        var awaitingCheck: [Suspension] = []
        /// Keyed by ID, so that one is removed in constant time.
        var lossHandlers: [UInt64: LossHandler] = [:]
        var lossHandlerCount: UInt64 = 0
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
    /// Calls a handler once: with the loss, or with nil at the release. If either has already happened, it is called
    /// at once. It may run on the event loop, so it must run no code of the user: see ``Lease/cancelAtLoss(_:)``.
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

    func removeLossHandler(_ id: UInt64) {
        withLock { $0.storedWatchers?.lossHandlers[id] = nil }
    }
}

extension LeaseState {
    /// Resumes the caller when the check of the lease has ended. Returns false, and does not resume the caller, if it
    /// needs no check.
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
        /// The release must be posted to the driver.
        case begun
        case underWay
        case over
    }

    /// Begins the release. The caller is resumed at the end of the release, unless the release is already over.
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
            return state.endCheck()
        }
        for caller in callers { caller.resume() }
    }

    func recordClockGain(until validUntil: Instant, at now: Instant) {
        withLock { state in
            if validUntil <= now { state.needsCheck = true } else { state.validUntil = validUntil }
        }
    }

    /// Cancels the holder's body as for a loss, although the lease is still renewed. An earlier loss keeps its reason.
    /// A check of the lease continues, because its result decides whether the work was protected.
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

    /// Returns the callers that wait for the release.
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
