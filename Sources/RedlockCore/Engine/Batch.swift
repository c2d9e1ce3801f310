/// Inputs that are handled together: their moment, and the directives that result. Every part of the engine is handed it.
struct Batch: ~Copyable {
    var context: Context
    /// Whether anybody wants the ordinary steps of locks.
    var reportsSteps = false
    var isShuttingDown = false
    /// Swapped in for the batch.
    var directives: [Directive] = []
    /// Parts of broadcasts that are over. They leave in one directive at the end.
    var finishedParts: [BroadcastPart] = []

    /// What the requests have yet to learn from the nodes. Empty between inputs.
    var nodeEvents = Deque<(node: Int, Nodes.Event)>()
    var hasAvailabilityChanged = false

    var now: Instant { context.now }
    var policy: Policy { context.policy }

    mutating func answer(_ answer: consuming CallerAnswer) { directives.append(.answer(answer)) }

    mutating func post(_ event: Nodes.Event, of node: Int) { nodeEvents.append((node, event)) }

    mutating func report(_ report: Report) { directives.append(.report(report)) }

    /// Reports something that happens to every lock. Those reports cost time, so they are made only on request.
    mutating func reportStep(_ step: @autoclosure () -> Report) {
        if reportsSteps { report(step()) }
    }

    mutating func endPart(of broadcast: BroadcastID?, on node: Int) {
        if let broadcast { finishedParts.append(BroadcastPart(broadcast: broadcast, node: node)) }
    }

    /// Appends the directive for the finished parts, and gives their array away.
    mutating func flushParts() -> [BroadcastPart] {
        if !finishedParts.isEmpty { directives.append(.endParts(finishedParts)) }
        defer { finishedParts = [] }
        return finishedParts
    }
}
