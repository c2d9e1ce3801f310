/// The current time of a run, the pending events, and the history so far.
///
/// Each component of a ``Simulation`` is passed the timeline when it handles an event. The component uses the timeline
/// to read the time, to schedule events, and to record its actions.
struct Timeline: Sendable {
    /// The true time, in nanoseconds since the start of the run. Clients and nodes know only their own clocks.
    private(set) var now: Int64 = 0
    private var queue = EventQueue()
    /// Checks the history while it is written. The run uses only one result: whether a guarantee is violated.
    private var checker: Checker
    var outcome = Outcome()
    private(set) var records: [TraceRecord] = []
    let isTracing: Bool
    /// Whether the run has ended. No event happens after that.
    var isOver = false

    init(_ checker: Checker, tracing: Bool) {
        self.checker = checker
        isTracing = tracing
    }

    /// Whether a guarantee is violated that no broken assumption explains.
    var isViolated: Bool { checker.findings.hasBug }

    // MARK: Events

    /// Adds an event. Events of the same time happen in the order in which they were added.
    @inline(__always)
    mutating func add(_ kind: EventQueue.Kind, subject: Int, number: UInt32 = 0, at time: Int64) {
        queue.add(kind, subject: subject, number: number, at: time)
    }

    /// Moves the time to the next event, and returns it; nil at the end of the run.
    @inline(__always)
    mutating func next() -> EventQueue.Item? {
        guard !isOver, let event = queue.popFirst() else { return nil }
        now = event.time
        outcome.events += 1
        mix(
            UInt64(truncatingIfNeeded: now),
            UInt64(event.kind.rawValue) << 32 | UInt64(UInt32(bitPattern: event.subject)))
        return event
    }

    // MARK: Records

    /// Adds a record to the history.
    @inline(__always)
    mutating func record(_ what: HistoryRecord.What) {
        checker.take(HistoryRecord(what, at: now))
        if isTracing { records += checker.takeTrace() }
    }

    mutating func mark(_ mark: Mark) {
        outcome.marks.insert(mark)
    }

    /// Adds a record to the trace, for people. The text is made only if the run is traced.
    @inline(__always)
    mutating func trace(
        _ kind: TraceRecord.Kind, client: Int = -1, node: Int = -1, worker: Int = -1, resource: Int = -1,
        attempt: Int32 = -1, value: Int64 = -1, _ text: @autoclosure () -> String = ""
    ) {
        guard isTracing else { return }
        records.append(
            TraceRecord(
                kind, at: now, client: client, node: node, worker: worker, resource: resource, attempt: attempt,
                value: value, text: text()))
    }

    /// Passes on the records of the trace so far, and forgets them.
    mutating func drainTrace(into receive: (TraceRecord) -> Void) {
        for record in records { receive(record) }
        records.removeAll(keepingCapacity: true)
    }

    /// Mixes two numbers into the run's hash. Two runs with the same hash did the same.
    @inline(__always)
    mutating func mix(_ one: UInt64, _ other: UInt64) {
        var hash = (outcome.hash ^ one) &* 0x9fb2_1c65_1e98_df25
        hash ^= hash >> 32
        hash = (hash ^ other) &* 0xd6e8_feb8_6659_fd93
        outcome.hash = hash ^ (hash >> 29)
    }

    /// Lets the checker finish, and completes the outcome.
    mutating func finish() {
        checker.finish(at: now)
        if isTracing { records += checker.takeTrace() }
        outcome.take(checker.findings)
        outcome.duration = now
    }

}
