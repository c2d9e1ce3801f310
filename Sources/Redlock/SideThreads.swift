internal import Platform

/// Runs jobs that may block, so that no job waits for another.
///
/// While a job waits, one thread is always outside of a job. So there is a thread for each job that blocks, and quick jobs
/// share a few. A thread ends when no job waits. The pool of tasks would not do: it has as many threads as processors.
enum SideThreads {
    typealias Job = @Sendable () -> Void

    private struct State {
        var jobs: ArraySlice<Job> = []
        /// Threads that are starting, or are between two jobs.
        var free = 0

        /// Returns whether the caller must start a thread, and counts that thread.
        mutating func addsThread() -> Bool {
            guard !jobs.isEmpty, free == 0 else { return false }
            free = 1
            return true
        }
    }

    private static let state = Locked(State())

    /// If the system refuses a thread, the job runs on the calling thread.
    static func run(_ job: @escaping Job) {
        let addsThread = state.withLock { state in
            state.jobs.append(job)
            return state.addsThread()
        }
        guard addsThread else { return }
        do { try startThread(work) } catch { work() }
    }

    /// Runs jobs until none waits. The calling thread counts as free.
    @Sendable private static func work() {
        while let (job, addsThread) = take() {
            if addsThread {
                do { try startThread(work) } catch { state.withLock { $0.free -= 1 } }
            }
            job()
            state.withLock { $0.free += 1 }
        }
    }

    private static func take() -> (Job, addsThread: Bool)? {
        state.withLock { state in
            state.free -= 1
            guard let job = state.jobs.popFirst() else { return nil }
            // A slice keeps the jobs that were taken from it.
            if state.jobs.isEmpty { state.jobs = [] }
            return (job, state.addsThread())
        }
    }
}
