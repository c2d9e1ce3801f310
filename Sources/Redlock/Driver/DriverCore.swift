internal import RedlockCore
internal import RedlockIO

/// The engine, and the queue of its inputs.
struct DriverCore {
    var engine: Engine
    private var wallClock: WallClockBesideBoot
    private var generator: any RandomNumberGenerator = SystemRandomNumberGenerator()
    /// Inputs that the engine has not handled yet, in order.
    private(set) var waiting: [Input] = []
    private var isHandling = false
    /// The time of the first batch since the last write; the distant future if there was none.
    private var unwrittenSince = Instant.distantFuture
    /// Empty, and kept for its capacity.
    private var spareDirectives: [Directive] = []

    init(_ parameters: Parameters, time: TimeSource = .machine) {
        wallClock = WallClockBesideBoot(time)
        engine = Engine(parameters)
    }

    /// Adds an input. The engine handles it together with the others that were added.
    mutating func add(_ input: Input) {
        waiting.append(input)
    }

    /// Passes the added inputs to the engine, all at the same time. The caller carries out the directives, and then
    /// calls ``goOn(_:into:)`` until that returns false.
    ///
    /// - Returns: False if there is nothing to do: no input was added, or an outer call is carrying out directives.
    ///   In that case the outer call handles the new inputs.
    mutating func begin(_ clock: MonotonicClock, into directives: inout [Directive]) -> Bool {
        guard !isHandling, !waiting.isEmpty else { return false }
        isHandling = true
        swap(&spareDirectives, &directives)
        handle(clock, into: &directives)
        return true
    }

    /// Handles the inputs that came while the directives were carried out. Returns false if there are none.
    mutating func handleRemaining(_ clock: MonotonicClock, into directives: inout [Directive]) -> Bool {
        directives.empty()
        guard !waiting.isEmpty else {
            isHandling = false
            swap(&spareDirectives, &directives)
            return false
        }
        handle(clock, into: &directives)
        return true
    }

    /// Notes that the commands of all batches so far are written.
    mutating func recordWrite(_ clock: MonotonicClock) {
        defer { unwrittenSince = .distantFuture }
        guard unwrittenSince < .distantFuture, !clock.isManual, case let now = clock.now(),
            now - unwrittenSince >= Limits.lateWrite
        else { return }
        engine.recordLateWrite(batchesSince: unwrittenSince, at: now)
    }

    private mutating func handle(_ clock: MonotonicClock, into directives: inout [Directive]) {
        let now = clock.now()
        unwrittenSince = min(unwrittenSince, now)
        engine.handle(&waiting, at: now, wall: wallClock.reading(at: now), using: &generator, into: &directives)
        if waiting.capacity > Limits.keptElements { waiting = [] }
    }
}
