internal import RedlockCore
internal import RedlockPlatform

/// A thread pool for work items that may block, so that they do not block the event loop. Swift's cooperative thread
/// pool is not suitable, because it has only one thread per processor.
///
/// While work is queued, the pool starts a new thread whenever all threads are busy, up to ``maximumThreads``. So each
/// blocking item gets its own thread, and quick items share a few threads. A thread exits when the queue is empty.
package final class SideThreads: Sendable {
    package typealias Work = @Sendable () -> Void
    typealias Start = @Sendable (@escaping Work) throws(ThreadError) -> Void

    /// The maximum number of threads. Further work items wait in FIFO order.
    static let maximumThreads = 16

    package static let shared = SideThreads { work throws(ThreadError) in try startThread("redlock-cancel", work) }

    private struct State {
        /// The queued work items. Never deallocate an item while holding the mutex, because that may run a user's
        /// `deinit`.
        var pending = Deque<Work>()
        var threads = 0
        /// The number of threads that are starting, or are between two work items.
        var free = 0

        /// Returns whether the caller must start a new thread. If so, the new thread is already included in the counts.
        mutating func addsThread() -> Bool {
            guard !pending.isEmpty, free == 0, threads < maximumThreads else { return false }
            threads += 1
            free = 1
            return true
        }

        /// Dequeues the oldest work item for a free thread. Returns nil if the queue is empty; the thread must then
        /// exit.
        mutating func take() -> Work? {
            free -= 1
            if pending.isEmpty { threads -= 1 }
            return pending.popFirst()
        }
    }

    private let state = Locked(State())
    private let start: Start

    init(start: @escaping Start) {
        self.start = start
    }

    /// Runs `work` on a side thread. If a new thread cannot be created, the work waits for an existing thread. If there
    /// is none, the work runs on the calling thread.
    package func run(_ work: @escaping Work) {
        let addsThread = state.withLock { state in
            state.pending.append(work)
            return state.addsThread()
        }
        if addsThread { addThread() }
    }

    private func addThread() {
        do {
            try start { self.work() }
        } catch {
            let isOnlyThread = state.withLock { state in
                guard state.threads > 1 else { return true }
                state.threads -= 1
                state.free -= 1
                return false
            }
            if isOnlyThread { work() }
        }
    }

    private func work() {
        while runNext() { state.withLock { $0.free += 1 } }
    }

    /// Runs the next work item, and deallocates it before this thread is marked as free. Returns false if the queue is
    /// empty.
    private func runNext() -> Bool {
        let (work, addsThread) = state.withLock { ($0.take(), $0.addsThread()) }
        if addsThread { addThread() }
        work?()
        return work != nil
    }
}
