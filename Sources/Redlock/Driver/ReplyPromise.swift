internal import RedlockPlatform

/// One answer, usually from the event loop, and the task that waits for it.
///
/// The answer is stored under a mutex, and not passed through the continuation. On Linux, the thread sanitizer does
/// not see that events before a resume happen before the task continues.
struct ReplyPromise<Value: Sendable>: Sendable {
    private let state = Locked(AnswerState<Value>.empty)

    /// Calls `body`, which may cause the answer, and waits for the answer. Call it once.
    func wait(_ body: () -> Void = {}) async -> Value {
        await Suspension.wait { caller in
            state.withLock { $0.suspend(caller) } ? body() : caller.resumeHere()
        }
        return state.withLock { $0.take() }
    }

    /// Like ``wait(_:)``, but a cancellation of the task answers with `fallback`.
    func waitCancellably(or fallback: @Sendable () -> Value, _ body: () -> Void = {}) async -> Value {
        await withTaskCancellationHandler {
            await wait(body)
        } onCancel: {
            let value = fallback()
            state.withLock { $0.fill(value) }?.resumeHere()
        }
    }

    /// Answers the waiting task. Only the first answer counts.
    func answer(_ value: Value) {
        state.withLock { $0.fill(value) }?.resume()
    }
}

/// The state of one answer and its waiting task. Keep it under a mutex.
enum AnswerState<Value: Sendable>: Sendable {
    /// Next state: `waiting` or `filled`.
    case empty
    /// Next state: `filled`.
    case waiting(Suspension)
    /// Next state: `taken`.
    case filled(Value)
    case taken

    /// Stores the caller. Returns false if the answer is already there; then the caller of this function resumes the
    /// task.
    mutating func suspend(_ caller: Suspension) -> Bool {
        switch self {
        case .empty:
            self = .waiting(caller)
            return true
        case .filled:
            return false
        case .waiting, .taken:
            preconditionFailure("the answer was awaited twice")
        }
    }

    /// Stores the answer, and returns the caller to resume. Only the first answer counts.
    mutating func fill(_ value: Value) -> Suspension? {
        switch self {
        case .empty:
            self = .filled(value)
            return nil
        case .waiting(let caller):
            self = .filled(value)
            return caller
        case .filled, .taken:
            return nil
        }
    }

    mutating func take() -> Value {
        guard case .filled(let value) = self else { preconditionFailure("resumed without an answer") }
        self = .taken
        return value
    }
}
