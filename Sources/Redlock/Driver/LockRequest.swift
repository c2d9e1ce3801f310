internal import RedlockCore
internal import RedlockPlatform

/// One call of `acquire`: it goes from the caller's task to the event loop and back. Copies share one state.
///
/// It is small, because very many may wait. State that only the engine needs is not kept here.
struct LockRequest: Sendable {
    typealias Outcome = Result<LeaseState, RedlockError>

    private struct State {
        /// Under the mutex, for the reason that ``ReplyPromise`` gives.
        var outcome = AnswerState<Outcome>.empty
        var session: SessionID?
        var isCancelled = false
    }

    private let state = Locked(State())

    var session: SessionID? { state.withLock { $0.session } }
}

// MARK: - From the caller's task

extension LockRequest {
    /// Resumes the caller when the request is finished. Call it once.
    func suspend(_ caller: Suspension) {
        let suspends = state.withLock { $0.outcome.suspend(caller) }
        if !suspends { caller.resumeHere() }
    }

    /// Cancels the request. The task may be cancelled before it is suspended, and before the engine knows the
    /// request.
    func cancel(at driver: Driver) {
        state.withLock { $0.isCancelled = true }
        driver.post(.cancel(self))
    }

    /// Returns the lease of a finished request. Call it exactly once, because only a
    /// lease releases its lock.
    func takeLease<Held: Lease>(
        _ type: Held.Type, of resource: Resource, ttl: Nanoseconds, from redlock: Redlock, driver: Driver
    ) throws(RedlockError) -> Held {
        driver.callerContinues()
        let granted = try state.withLock { $0.outcome.take() }.get()
        return Held(granted, of: resource, ttl: ttl, from: redlock, driver: driver)
    }
}

// MARK: - From the driver

extension LockRequest {
    enum Beginning {
        case begun(SessionID)
        /// The task was cancelled before the driver knew the request.
        case cancelled
        /// All lock IDs are in use.
        case tooMany
    }

    /// Begins the request under a lock ID that `makeID` makes.
    func begin(as makeID: () -> SessionID?) -> Beginning {
        state.withLock { state in
            guard !state.isCancelled else { return .cancelled }
            state.session = makeID()
            return state.session.map { .begun($0) } ?? .tooMany
        }
    }

    /// Returns the caller to resume, if it is suspended already.
    func finish(_ outcome: Outcome) -> Suspension? {
        state.withLock { $0.outcome.fill(outcome) }
    }
}
