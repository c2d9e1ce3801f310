import RedlockCore

/// The state of a client process, as reconstructed from the history of the run.
struct ObservedClient: Sendable {
    let quarantine: Nanoseconds
    let driftPartsPerMillion: Int64
    var isDown = false
    var pauses = 0
    var isShuttingDown = false
    var faults = ObservedFaults()
    private(set) var clock = Clock(reading: 0)
    private(set) var wall = Clock(reading: 0)
    /// The last time at which its virtual machine was stopped; ``Clock/never`` while it is.
    private(set) var stoppedUntil = -Clock.never
    private(set) var beganAt: Int64 = 0
    private(set) var beganOnClock = Instant(nanoseconds: 0)
    /// Its lists of nodes: one, or the old and the new one.
    private(set) var lists: [NodeSet] = []

    init(_ index: Int, options: SimulationOptions) {
        quarantine = Nanoseconds(options.quarantine(of: index))
        driftPartsPerMillion = options.drift(of: index)
    }

    var isRunning: Bool { pauses == 0 && !isDown }
    var nodes: NodeSet { lists.reduce(NodeSet()) { $0.union($1) } }

    func time(at moment: Int64) -> Instant { Instant(nanoseconds: clock.reading(at: moment)) }

    // The checker has its own formulas, because those of the library are under test.

    /// The allowed drift: a share of the time, plus 2 ms.
    func drift(of time: Nanoseconds) -> Nanoseconds { time / 1_000 * driftPartsPerMillion / 1_000 + .milliseconds(2) }

    func isQuorum(_ nodes: NodeSet) -> Bool { lists.allSatisfy { $0.intersection(nodes).count > $0.count / 2 } }

    /// How many more nodes must lack this client's key until another client can get the lock; zero or less if one can.
    /// While the list changes, that client may know only one of the two.
    func margin(without gone: NodeSet) -> Int {
        lists.reduce(.max) { min($0, $1.count / 2 + 1 - $1.intersection(gone).count) }
    }

    mutating func begin(lists: [[Int]], at now: Int64) {
        self.lists = lists.map { NodeSet($0) }
        isDown = false
        isShuttingDown = false
        beganAt = now
        beganOnClock = time(at: now)
    }

    mutating func setClocks(_ clock: Clock, wall: Clock, at now: Int64) {
        self.clock = clock
        self.wall = wall
        stoppedUntil = wall.isStopped ? Clock.never : min(stoppedUntil, now)
    }
}

/// A task of a client, and its last request.
struct ObservedCaller: Sendable {
    enum Phase: Sendable {
        case idle, waiting, held, releasing
    }

    let client: Int
    var phase = Phase.idle
    var request = HistoryRecord.Request(resource: 0)
    /// The number of the request in the run, from 1.
    var ticket = 0
    var askedAt: Int64 = 0
    var askedOnClock = Instant(nanoseconds: 0)
    var lease: Int?
    /// Whether the caller was told of a loss.
    var isLost = false

    var resource: Int { request.resource }
    /// When the request was due. A paused or busy worker asks later.
    var arrivedAt: Int64 { askedAt - request.delay }
    var hasKeys: Bool { phase == .held || phase == .releasing }

    func waits(for resource: Int) -> Bool { phase == .waiting && request.resource == resource }
}

/// One owner ID.
struct ObservedAttempt: Sendable {
    let client: Int
    /// The resource of its request, which stands for all of its ``names``.
    let resource: Int
    let names: [Int]
    let mode: Mode
    let ttl: Int64
    /// When it was first sent, in true time and on the client's clock.
    let start: Int64
    let began: Instant
    var lease: Int?

    /// Whether a node must not have the keys of both attempts at once.
    func excludes(_ other: ObservedAttempt) -> Bool {
        switch (mode, other.mode) {
        case (.shared, .shared): false
        case (.permit, .permit): mode == other.mode && names == other.names
        default: names.contains(where: other.names.contains)
        }
    }
}
