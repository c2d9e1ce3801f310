internal import RedlockPlatform

/// Lets one thread at a time into a turn: the loop's own thread or a caller's.
///
/// Only the loop's thread ever waits to get in. A caller that finds the gate occupied leaves its request, and the
/// thread inside checks for requests before it leaves. So an observer that calls the library from within a turn cannot
/// deadlock.
@safe
final class TurnGate: @unchecked Sendable {
    enum Entry {
        /// This thread is in the turn, and must call ``leave(isBusy:mayStay:)``.
        case entered
        /// Another thread is in a turn or enters next, and will do the work.
        case occupied
        /// The gate is free, and the caller must wake the loop's thread.
        case wake
        /// The gate is free, and the loop's thread was woken already.
        case alreadyWoken
    }

    private struct State {
        var isOccupied = false
        /// There is a request that no turn has seen.
        var hasWork = false
        /// The loop's thread was woken, and has not entered yet.
        var isWoken = false
        var isThreadWaiting = false
        /// Requests gather for the loop's thread instead of being served at once.
        var isBusy = false
        /// The loop's thread has ended: every caller does its own work.
        var isStopped = false
    }

    private let mutex: UnsafeMutablePointer<pthread_mutex_t>
    /// Posted when the gate becomes free for the loop's thread.
    private let becameFree = ThreadSemaphore()
    private var state = State()

    init() {
        unsafe mutex = .allocate(capacity: 1)
        unsafe mutex.initialize(to: pthread_mutex_t())
        // It fails only if there is no memory.
        let status = unsafe pthread_mutex_init(mutex, nil)
        precondition(status == 0, "a mutex cannot be made")
    }

    deinit {
        becameFree.destroy()
        unsafe pthread_mutex_destroy(mutex)
        unsafe mutex.deallocate()
    }

    /// Announces work, and enters to do it on this thread if the gate is free and the loop is not busy. May be called
    /// from any thread.
    ///
    /// - Parameter onThisThread: Whether this thread may do the work.
    func requestEntry(onThisThread: Bool) -> Entry {
        withLock { state in
            // If the loop's thread waits, it enters next. Otherwise callers could keep it out forever.
            guard !state.isOccupied, !state.isThreadWaiting || state.isStopped else {
                state.hasWork = true
                return .occupied
            }
            if onThisThread, !state.isBusy || state.isStopped {
                state.isOccupied = true
                return .entered
            }
            state.hasWork = true
            defer { state.isWoken = true }
            return state.isWoken ? .alreadyWoken : .wake
        }
    }

    enum ThreadEntry {
        case entered
        /// Another thread was in the turn before, and may have served the events of this one.
        case enteredLate
        /// The loop has stopped: the thread must end.
        case stopped
    }

    /// Enters as the loop's thread, and waits while another thread is in a turn.
    func enter() -> ThreadEntry {
        var isLate = false
        while true {
            let entry: ThreadEntry? = withLock { state in
                guard !state.isOccupied else {
                    state.isThreadWaiting = true
                    return nil
                }
                state.isThreadWaiting = false
                guard !state.isStopped else { return .stopped }
                state.isWoken = false
                state.hasWork = false
                state.isOccupied = true
                return isLate ? .enteredLate : .entered
            }
            if let entry { return entry }
            isLate = true
            // A signal may end the wait early, so the loop checks again.
            becameFree.wait()
        }
    }

    /// Notes that the thread in the turn is about to see all requests so far, so that they need no further turn.
    func takeWork() {
        withLock { $0.hasWork = false }
    }

    enum Leave {
        case left
        /// There is more work: this thread is still in the turn, and must do it.
        case again
        /// This thread has left, and must wake the loop's thread for the remaining work.
        case wake
    }

    /// Whether the loop's thread waits to enter. False once the loop has stopped: what wakes the thread then concerns
    /// only itself.
    var isAwaited: Bool { withLock { $0.isThreadWaiting && !$0.isStopped } }

    /// Leaves the turn, unless there is more work for this thread.
    ///
    /// - Parameter mayStay: Whether this thread does the work that has arrived meanwhile. Otherwise the loop's thread
    ///   does it.
    func leave(isBusy: Bool, mayStay: Bool) -> Leave {
        let (leave, wakesThread) = withLock { state -> (Leave, Bool) in
            state.isBusy = isBusy
            guard !state.hasWork || !(mayStay || state.isStopped) else {
                state.hasWork = false
                return (.again, false)
            }
            state.isOccupied = false
            guard state.hasWork, !state.isThreadWaiting, !state.isWoken else { return (.left, state.isThreadWaiting) }
            state.isWoken = true
            return (.wake, false)
        }
        // Post after the mutex is unlocked, or the woken thread would block on it at once.
        if wakesThread { becameFree.post() }
        return leave
    }

    func stop() {
        withLock { $0.isStopped = true }
    }

    private func withLock<Result>(_ body: (inout State) -> Result) -> Result {
        unsafe pthread_mutex_lock(mutex)
        defer { unsafe pthread_mutex_unlock(mutex) }
        return body(&state)
    }
}
