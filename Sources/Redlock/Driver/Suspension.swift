internal import RedlockIO
internal import RedlockPlatform

/// A handle to a suspended task. The task must be resumed exactly once.
struct Suspension: Sendable {
    private let continuation: CheckedContinuation<Void, Never>
    private let isCancelled: Locked<Bool>
    private let willResume: (@Sendable () -> Void)?

    /// Suspends the task, and passes `body` the handle that resumes it. Cancellation does not end the wait.
    ///
    /// - Parameter onCancel: Called if the task is cancelled.
    static func wait(on time: any TimeSource, onCancel: @Sendable () -> Void = {}, _ body: (Suspension) -> Void) async {
        let isCancelled = Locked(false)
        await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                time.suspendTask {
                    body(Suspension(continuation: continuation, isCancelled: isCancelled, willResume: $0))
                }
            }
        } onCancel: {
            isCancelled.withLock { $0 = true }
            onCancel()
        }
    }

    /// Resumes the task. The event loop must use this function, not ``resumeHere()``.
    ///
    /// A cancelled task is resumed from a side thread, because the user's cancellation handlers may still be running,
    /// and the Swift runtime blocks the resuming thread until they finish.
    func resume() {
        willResume?()
        if isCancelled.withLock({ $0 }) {
            SideThreads.shared.run { continuation.resume() }
        } else {
            continuation.resume()
        }
    }

    /// Resumes the task from the current thread. Call this only from the task itself or its cancellation handlers,
    /// never from the event loop.
    func resumeHere() {
        willResume?()
        continuation.resume()
    }
}
