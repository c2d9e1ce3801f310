import RedlockCore

/// A simulated client process: the engine, and the process state outside the engine, such as clocks and the timer.
struct SimulatedClient {
    /// The monotonic clock, which counts suspend.
    var clock: Clock
    var wall: Clock
    /// How many faults pause it now.
    var pauses = 0
    var isDown = false
    /// It was asked to shut down, and has not been restarted yet.
    var isShuttingDown = false
    /// The number of restarts so far.
    var epoch = 0
    /// Events that came due while the client was paused. They happen when it runs again.
    var deferred: [EventQueue.Item] = []
    var timerIsDue = false
    /// The time for which the timer is set, on the client's clock.
    var timerAt = Clock.never
    var timerNumber: UInt32 = 0
    /// Watches the current engine.
    var progress = ProgressWatch()
    /// What the driver's Dispatch group counts, and whether the shutdown waits for it.
    var votes = (inFlight: 0, areAwaited: false)
    /// The run's node numbers, in the order of the client's own list.
    var view: [Int]
    var engine: Engine
    /// If it is not nil, it gets all inputs, and the engine stays idle.
    var textbook: TextbookClient?
    /// The random numbers of the engine, and of its driver.
    var engineRandom: any RandomNumberGenerator
    var random: Randomness

    /// How many faults stop its virtual machine now.
    var stops = 0
    var stoppedAt: Int64 = 0
    /// How far its wall clock is behind because of stops, in nanoseconds.
    var wallIsBehind: Int64 = 0
    /// The reading of its boot clock at the last call of its engine; nil before the first call.
    var lastTurn: Instant?
    /// The lock that its operator has inspected: the resource, and the holder's owner ID.
    var inspected: (resource: Int, ownerID: OwnerID)?
    /// Whether one of its clocks was changed since the last call.
    var hasOtherClocks = false

    var isRunning: Bool { pauses == 0 && !isDown }

    var nextDeadline: Instant {
        mutating get { textbook?.nextDeadline ?? engine.nextDeadline }
    }

    mutating func newSession() -> SessionID? { textbook?.newSession() ?? engine.newSession() }

    /// Calls the engine. `wall` is the wall clock in microseconds; nil if the engine does not get it.
    mutating func handle(_ event: Input, at time: Instant, wall: Int64?, into directives: inout [Directive]) {
        if let own = textbook?.handle(event, at: time, using: &engineRandom) { return directives += own }
        engine.handle(event, at: time, wall: wall, using: &engineRandom, into: &directives)
    }
}
