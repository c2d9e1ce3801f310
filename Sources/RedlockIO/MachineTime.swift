/// The clocks and timers of the operating system. Real time never waits for a task, so tasks are not tracked.
package struct MachineTime: TimeSource {
    package init() {}

    package var nanoseconds: Int64 { BootClock.nanoseconds }
    package var wallMicroseconds: Int64 { WallClock.microseconds }
    package var timing: Timing { Timing() }

    package func attach(_ loop: EventLoop) {}
    package func setRunning(_ isRunning: Bool, of loop: EventLoop) {}
    package func detach(_ loop: EventLoop) {}
    package func setTimer(of loop: EventLoop, at time: Int64) { loop.setSystemTimer(at: time) }

    package func cancel(_ task: Task<some Sendable, some Error>) { SideThreads.shared.run { task.cancel() } }
    package func atOneInstant<Value>(_ step: () -> Value) -> Value { step() }
    package func suspendTask(_ suspend: ((@Sendable () -> Void)?) -> Void) { suspend(nil) }

    package func run(_ part: JobPart, isolation: isolated (any Actor)?, _ operation: () async throws -> Void)
        async throws
    {
        try await operation()
    }
}
