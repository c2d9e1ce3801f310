internal import RedlockCore
internal import RedlockPlatform

/// One call of `acquire`, shared between the caller's task and the event loop. Copies of this struct refer to the same
/// state.
///
/// Keep this type small, because very many requests may be waiting. State that only the engine needs belongs in the
/// session.
struct LockRequest: Sendable {
    typealias Outcome = Result<LeaseState, RedlockError>

    private struct State {
        /// The outcome is stored under the mutex, not passed through the continuation. ``ReplyPromise`` explains why.
        var outcome = AnswerState<Outcome>.empty
        var session: SessionID?
        var isCancelled = false
    }

    private let state = Locked(State())

    var session: SessionID? { state.withLock { $0.session } }
}

// MARK: - From the caller's task

extension LockRequest {
    /// Registers the caller to be resumed when the request finishes. Must be called only once.
    func suspend(_ caller: Suspension) {
        let suspends = state.withLock { $0.outcome.suspend(caller) }
        if !suspends { caller.resumeHere() }
    }

    /// Cancels the request. This may happen before the task has suspended, and before the engine has received the
    /// request.
    func cancel(at driver: Driver) {
        state.withLock { $0.isCancelled = true }
        driver.post(.cancel(self))
    }

    /// Creates the `Lease` object for a finished request, or throws the request's error. Must be called exactly once,
    /// because a granted lock is released through its `Lease`.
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
        /// The task was cancelled before the driver received the request.
        case cancelled
        /// All session IDs are in use.
        case tooMany
    }

    /// Assigns the request a session ID from `makeID`, unless the request is already cancelled.
    func begin(as makeID: () -> SessionID?) -> Beginning {
        state.withLock { state in
            guard !state.isCancelled else { return .cancelled }
            state.session = makeID()
            return state.session.map { .begun($0) } ?? .tooMany
        }
    }

    /// Stores the outcome, and returns the suspended task that must now be resumed. Returns nil if the task has not
    /// suspended yet.
    func finish(_ outcome: Outcome) -> Suspension? {
        state.withLock { $0.outcome.fill(outcome) }
    }
}
