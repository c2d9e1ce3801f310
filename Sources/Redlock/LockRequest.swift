internal import Platform
internal import RedlockCore

/// One call of `acquire`: it goes from the caller's task to a turn of the coordinator's loop and back.
///
/// It is small, because very many may wait. State that only the engine needs is not kept here.
final class LockRequest: Sendable {
    typealias Outcome = Result<Lease, RedlockError>

    private struct State {
        /// Under the mutex, for the reason that ``Answering`` gives.
        var outcome = AnswerState<Outcome>.empty
        var lock: LockID?
        var isCancelled = false
    }

    let resource: Resource
    let ttl: Nanoseconds
    let redlock: Redlock
    private let state = Locked(State())

    init(of resource: Resource, ttl: Nanoseconds, for redlock: Redlock) {
        self.resource = resource
        self.ttl = ttl
        self.redlock = redlock
    }

    var lock: LockID? { state.withLock { $0.lock } }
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
    func cancel() {
        state.withLock { $0.isCancelled = true }
        redlock.driver.post(.cancel(self), here: false)
    }

    /// Takes the outcome of a finished request. Call it once.
    func takeOutcome() -> Outcome {
        state.withLock { $0.outcome.take() }
    }
}

// MARK: - From the coordinator

extension LockRequest {
    enum Beginning {
        case begun(LockID)
        /// The task was cancelled before the coordinator knew the request.
        case cancelled
        /// All lock IDs are in use.
        case tooMany
    }

    /// Begins the request under a lock ID that `makeName` makes.
    func begin(as makeName: () -> LockID?) -> Beginning {
        state.withLock { state in
            guard !state.isCancelled else { return .cancelled }
            state.lock = makeName()
            return state.lock.map { .begun($0) } ?? .tooMany
        }
    }

    func finish(_ outcome: Outcome) {
        state.withLock { $0.outcome.fill(outcome) }?.resume()
    }
}
