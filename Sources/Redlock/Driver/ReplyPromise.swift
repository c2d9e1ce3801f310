internal import RedlockIO
internal import RedlockPlatform

/// A one-shot promise: one task waits for one answer, which usually comes from the event loop.
///
/// The answer is stored under a mutex, not passed through the continuation. Otherwise the thread sanitizer on Linux
/// would report false races, because it does not treat resuming a continuation as synchronization.
struct ReplyPromise<Value: Sendable>: Sendable {
    private let state = Locked(AnswerState<Value>.empty)

    /// Calls `body`, which typically sends the request, and waits for the answer. Must be called only once.
    func wait(on time: any TimeSource, _ body: () -> Void = {}) async -> Value {
        await Suspension.wait(on: time) { caller in
            state.withLock { $0.suspend(caller) } ? body() : caller.resumeHere()
        }
        return state.withLock { $0.take() }
    }

    /// Waits like ``wait(on:_:)``, but returns the result of `fallback` if the task is cancelled.
    func waitCancellably(on time: any TimeSource, or fallback: @Sendable () -> Value, _ body: () -> Void = {}) async
        -> Value
    {
        await withTaskCancellationHandler {
            await wait(on: time, body)
        } onCancel: {
            let value = fallback()
            state.withLock { $0.fill(value) }?.resumeHere()
        }
    }

    /// Stores the answer and resumes the waiting task. Later answers are ignored.
    func answer(_ value: Value) {
        state.withLock { $0.fill(value) }?.resume()
    }
}

/// The state machine for one answer and the task that waits for it. Access must be protected by a mutex.
enum AnswerState<Value: Sendable>: Sendable {
    /// No answer and no waiting task yet. The next state is `waiting` or `filled`.
    case empty
    /// A task is waiting for the answer. The next state is `filled`.
    case waiting(Suspension)
    /// The answer is stored. The next state is `taken`.
    case filled(Value)
    case taken

    /// Stores the waiting task. Returns false if the answer is already stored; the calling code must then resume the
    /// task itself.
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

    /// Stores the answer, and returns the waiting task, if any, for the calling code to resume. Later answers are
    /// ignored.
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
