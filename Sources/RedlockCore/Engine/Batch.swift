/// The state of one call of `Engine.handle`: the current time, and the directives that the inputs have produced. The
/// batch is passed to every part of the engine.
struct Batch: ~Copyable {
    var context: Context
    /// Whether to report routine events, such as attempts, votes and releases.
    var reportsSteps = false
    var isShuttingDown = false
    /// The actions that the engine asks its driver to carry out. The array belongs to the driver, and is borrowed for
    /// one call of `Engine.handle`.
    var directives: [Directive] = []
    /// One element for each node that answered, failed or timed out on a broadcast during this batch. The driver
    /// receives the array at the end of the batch.
    var finishedParts: [BroadcastPart] = []

    /// The node events that have not been delivered to the sessions yet. The queue is empty between inputs.
    var nodeEvents = Deque<(node: Int, Nodes.Event)>()
    var hasAvailabilityChanged = false

    var now: Instant { context.now }
    var policy: Policy { context.policy }

    mutating func answer(_ answer: consuming CallerAnswer) { directives.append(.answer(answer)) }

    mutating func post(_ event: Nodes.Event, of node: Int) { nodeEvents.append((node, event)) }

    mutating func report(_ report: Report) { directives.append(.report(report)) }

    /// Reports a routine event, such as an attempt or a vote. These reports cost time, so they are created only if
    /// ``reportsSteps`` is set.
    mutating func reportStep(_ step: @autoclosure () -> Report) {
        if reportsSteps { report(step()) }
    }

    mutating func endPart(of broadcast: BroadcastID?, on node: Int) {
        if let broadcast { finishedParts.append(BroadcastPart(broadcast: broadcast, node: node)) }
    }

    /// Appends a directive that passes ``finishedParts`` to the driver. Returns that array, so that its storage can be
    /// reused.
    mutating func flushParts() -> [BroadcastPart] {
        if !finishedParts.isEmpty { directives.append(.endParts(finishedParts)) }
        defer { finishedParts = [] }
        return finishedParts
    }
}
