package import RedlockCore

/// The clocks, timers and task scheduling of one client.
///
/// Production uses ``MachineTime``. RedlockTesting has an implementation whose time advances only when a test says so.
/// That clock must not advance while the client still has work to do, so the client tells its time source when its
/// tasks wait and resume.
package protocol TimeSource: Sendable {
    /// The monotonic time, which keeps running while the machine is suspended.
    var nanoseconds: Int64 { get }
    /// The wall-clock time, in microseconds since 1970.
    var wallMicroseconds: Int64 { get }
    var timing: Timing { get }

    /// Called when a loop has started.
    func attach(_ loop: EventLoop)
    /// Called when a loop has stopped.
    func detach(_ loop: EventLoop)
    /// Called on the loop's thread, before and after the actions of each iteration.
    func setRunning(_ isRunning: Bool, of loop: EventLoop)
    /// Sets the timer of a loop to a value of ``nanoseconds``. Called on the loop's thread.
    func setTimer(of loop: EventLoop, at time: Int64)

    /// Cancels a task from the event loop. Cancellation runs the user's handlers, which may block.
    func cancel(_ task: Task<some Sendable, some Error>)
    /// Calls `step`, which starts a task and prepares its cancellation. A clock that the new task can advance must wait
    /// for the end of `step`. Otherwise that task could see its lease expire without being cancelled.
    func atOneInstant<Value>(_ step: () -> Value) -> Value
    /// Calls `suspend`, which hands the current task to the client to be resumed later. The task counts as idle from
    /// the end of `suspend` until the client calls `willResume`. A source that does not track the task passes nil.
    func suspendTask(_ suspend: (_ willResume: (@Sendable () -> Void)?) -> Void)
    /// Runs one part of a scheduled job in the current task. A clock that jumps ahead must wait for these parts, or the
    /// schedule would skip runs.
    func run(_ part: JobPart, isolation: isolated (any Actor)?, _ operation: () async throws -> Void) async throws
}

/// The parts of a scheduled job.
package enum JobPart {
    /// The library's loop over the due times, which waits only for the client.
    case schedule
    /// The user's code inside that loop, which may wait for anything.
    case body
}

/// The parameters of the driver that depend on how time passes while the client works.
package struct Timing: Sendable {
    /// The maximum time for which messages are held back, so that callers that were resumed together share one write.
    /// Without a limit, one task that waits for a busy actor would delay all messages. Zero holds nothing back.
    package var gatheringTime = Nanoseconds.milliseconds(1)
    /// If commands are written this long after the engine has produced them, the delay does not count against a node.
    package var lateWrite = Limits.lateWrite
    /// Whether a shutdown waits for the retries of undelivered releases.
    package var awaitsOutboxes = true

    package init() {}
}
