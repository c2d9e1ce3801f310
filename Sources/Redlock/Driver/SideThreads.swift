internal import RedlockCore
internal import RedlockPlatform

/// Runs jobs that may block, so that they do not block the event loop.
///
/// Below the limit, one thread is outside of a job while a job waits. So there is a thread for each job that blocks, and
/// quick jobs share a few. A thread ends when no job waits. The pool of tasks would not do: it has as many threads as
/// processors.
final class SideThreads: Sendable {
    typealias Work = @Sendable () -> Void
    typealias Start = @Sendable (@escaping Work) throws(ThreadError) -> Void

    /// The most threads at a time. Further jobs wait, in order.
    static let maximumThreads = 16

    static let shared = SideThreads { work throws(ThreadError) in try startThread("redlock-cancel", work) }

    private struct State {
        /// No job may be freed under the mutex, because that may run a `deinit` of the user.
        var pending = Deque<Work>()
        var threads = 0
        /// Threads that are starting, or are between two jobs.
        var free = 0

        /// Returns whether the caller must start a thread, and counts that thread.
        mutating func addsThread() -> Bool {
            guard !pending.isEmpty, free == 0, threads < maximumThreads else { return false }
            threads += 1
            free = 1
            return true
        }

        /// Returns the oldest job for a free thread; nil if that thread must end.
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

    /// If the system refuses a thread, the job waits for one that runs. If none runs, it runs on the calling thread.
    func run(_ work: @escaping Work) {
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

    /// Runs a job, and frees it before this thread counts as free. Returns false if no job waits.
    private func runNext() -> Bool {
        let (work, addsThread) = state.withLock { ($0.take(), $0.addsThread()) }
        if addsThread { addThread() }
        work?()
        return work != nil
    }
}
