internal import Platform
internal import RedlockCore

/// Runs tasks on the loop's thread. No thread has to be woken to resume such a task, or to send its next command.
///
/// In each pass, the loop's thread runs the jobs that were enqueued before the pass began. So the sockets and the timer
/// are served even if a task yields again and again. After the loop has stopped, its tasks run in the global concurrent
/// pool. Actors always run there.
extension EventLoop: TaskExecutor {
    struct Jobs {
        var waiting: [UnownedJob] = []
        /// The loop's thread. It checks for jobs in each pass, so it need not wake itself.
        var thread: ThreadID?
        var isOver = false
    }

    private enum Destination {
        case runningLoop
        case sleepingLoop
        case globalPool
    }

    package func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        // The other kind of job runs all waiting jobs of an actor, whatever executor their tasks prefer. A body that
        // blocks may be among them, and its lease would be neither extended nor cancelled.
        guard isTask(job) else { return globalConcurrentExecutor.enqueue(job) }
        let destination: Destination = jobs.withLock { jobs in
            guard !jobs.isOver else { return .globalPool }
            jobs.waiting.append(job)
            return jobs.thread == .current ? .runningLoop : .sleepingLoop
        }
        switch destination {
        case .runningLoop: break
        case .sleepingLoop: requestTurnOnAnotherThread()
        case .globalPool: globalConcurrentExecutor.enqueue(job)
        }
    }

    // MARK: - On the loop's thread

    func beginJobs() {
        jobs.withLock { $0.thread = .current }
    }

    var hasJobs: Bool { jobs.withLock { !$0.waiting.isEmpty } }

    func runJobs() {
        jobs.withLock { swap(&$0.waiting, &runningJobs) }
        guard !runningJobs.isEmpty else { return }
        for job in runningJobs { unsafe job.runSynchronously(on: asUnownedTaskExecutor()) }
        runningJobs.empty()
        gate.takeWork()
    }

    func endJobs() {
        let left = jobs.withLock { jobs in
            jobs.isOver = true
            defer { jobs.waiting = [] }
            return jobs.waiting
        }
        for job in left { globalConcurrentExecutor.enqueue(job) }
    }
}

/// Whether the job is a task, and not the runtime's job that runs an actor.
///
/// `ExecutorJob.kind` is not public in Swift 6.3, so the kind is read from the job. Its place is part of Swift's ABI
/// (swift/ABI/Task.h): the lowest byte of the flags, which follow four words. The kind of a task is zero.
private func isTask(_ job: UnownedJob) -> Bool {
    let address = unsafe unsafeBitCast(job, to: UnsafeRawPointer.self)
    return unsafe address.load(fromByteOffset: 4 * MemoryLayout<Int>.size, as: UInt32.self) & 0xff == 0
}
