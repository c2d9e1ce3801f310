/// A task that is suspended, and is resumed exactly once.
///
/// A debug build, which the tests use, checks that it is resumed once. The check allocates an object for each
/// suspension, and takes a twentieth of the processor time if many tasks lock. Correctness does not depend on it:
/// code that keeps a caller drops it when it resumes it.
@safe
struct Suspension: Sendable {
    #if DEBUG
    private let continuation: CheckedContinuation<Void, Never>
    #else
    private let continuation: UnsafeContinuation<Void, Never>
    #endif
    private let task = SuspendedTask()

    /// Suspends the task until the `Suspension` that `body` gets is resumed.
    @inline(__always)
    static func wait(_ body: (Suspension) -> Void) async {
        #if DEBUG
        await withCheckedContinuation { body(Suspension(continuation: $0)) }
        #else
        unsafe await withUnsafeContinuation { unsafe body(Suspension(continuation: $0)) }
        #endif
    }

    /// Resumes the task. If the task is cancelled, a side thread does that: its cancellation handlers may still run, and the
    /// runtime makes the resuming thread wait for them.
    func resume() {
        if task.isCancelled { SideThreads.shared.run { resumeHere() } } else { resumeHere() }
    }

    /// Only for the task itself and its cancellation handlers, never for a turn.
    func resumeHere() {
        #if DEBUG
        continuation.resume()
        #else
        unsafe continuation.resume()
        #endif
    }
}

/// The task that creates this value. Read it only while the task is suspended.
///
/// It holds no reference. The task of an `async let` is freed when it ends, whatever refers to it, so a release after the
/// resumption could touch freed memory.
@safe
private struct SuspendedTask: @unchecked Sendable {
    private let address: UnsafeRawPointer?

    init() {
        unsafe address = withUnsafeCurrentTask { unsafe $0.map { unsafe unsafeBitCast($0, to: UnsafeRawPointer.self) } }
    }

    var isCancelled: Bool {
        // Not inlined, so that its reference ends before the task is resumed.
        @inline(never) get {
            guard let address = unsafe address else { return false }
            return unsafe unsafeBitCast(address, to: UnsafeCurrentTask.self).isCancelled
        }
    }
}
