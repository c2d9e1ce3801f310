internal import RedlockIO
internal import RedlockPlatform

/// A task that is suspended, and is resumed exactly once.
struct Suspension: Sendable {
    private let continuation: CheckedContinuation<Void, Never>
    private let isCancelled: Locked<Bool>
    private let paced: PacedTask?

    /// Suspends the task until the `Suspension` that `body` gets is resumed. A cancellation does not end the wait.
    ///
    /// - Parameter onCancel: Called if the task is cancelled.
    static func wait(onCancel: @Sendable () -> Void = {}, _ body: (Suspension) -> Void) async {
        let isCancelled = Locked(false)
        await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                let paced = PacedTask.current
                body(Suspension(continuation: continuation, isCancelled: isCancelled, paced: paced))
                paced?.suspend()
            }
        } onCancel: {
            isCancelled.withLock { $0 = true }
            onCancel()
        }
    }

    /// Resumes the task. If it is cancelled, a side thread does that: the user's cancellation handlers may still run, and the runtime
    /// makes the resuming thread wait for them.
    func resume() {
        paced?.resume()
        if isCancelled.withLock({ $0 }) {
            SideThreads.shared.run { continuation.resume() }
        } else {
            continuation.resume()
        }
    }

    /// Only for the task itself and its cancellation handlers, never for the event loop.
    func resumeHere() {
        paced?.resume()
        continuation.resume()
    }
}
