import RedlockCore

/// The state of a node, as reconstructed from the history of the run.
struct ObservedNode: Sendable {
    var isUp = true
    var pauses = 0
    var isReplica = false
    /// When its present process began to serve.
    var beganAt = -Clock.never
    var faults = ObservedFaults()
    var clock = Clock(reading: 0)
    var clockSteps: [(at: Int64, amount: Int64)] = []
    /// Its last restart, failover, flush or eviction.
    var dataLoss: DataLoss?
    /// When it last lost a key in a way that clients cannot see.
    var unseenLossAt = -Clock.never
    /// When its primary was last deposed, in true time and on each client's clock.
    var deposal: (at: Int64, onClocks: [Instant])?
    /// When it last came back with a key that had been released or replaced.
    private(set) var staleKeyAt = -Clock.never
    /// The keys of each resource, and when its last key was removed.
    private(set) var keys: [[HistoryRecord.Key]]
    private var freedAt: [Int64]

    init(resources: Int) {
        keys = Array(repeating: [], count: resources)
        freedAt = Array(repeating: 0, count: resources)
    }

    var isRunning: Bool { isUp && pauses == 0 }

    /// The sum of the forward steps of its clock.
    func clockGain(since time: Int64) -> Int64 {
        clockSteps.reversed().prefix { $0.at >= time }.reduce(0) { $0 + max($1.amount, 0) }
    }

    /// At least as much as its clock has read in that time, although it may have been set back since.
    func highestReading(during span: ClosedRange<Int64>) -> Int64 {
        clockSteps.filter { span.contains($0.at) }.reduce(clock.reading(at: span.upperBound)) { $0 - min($1.amount, 0) }
    }

    private func isLive(_ key: HistoryRecord.Key, at time: Int64) -> Bool {
        clock.reading(at: time) / Format.millisecond <= key.expiresAt
    }

    func liveKeys(_ resource: Int, at time: Int64) -> [HistoryRecord.Key] {
        keys[resource].filter { isLive($0, at: time) }
    }

    func has(_ attempt: Int32, resource: Int, at time: Int64) -> Bool {
        keys[resource].contains { $0.attempt == attempt && isLive($0, at: time) }
    }

    /// Since when the resource has no key; nil while it has one.
    func freeSince(_ resource: Int, at time: Int64) -> Int64? {
        guard let last = keys[resource].max(by: { $0.expiresAt < $1.expiresAt }) else { return freedAt[resource] }
        return isLive(last, at: time) ? nil : clock.time(of: (last.expiresAt + 1) * Format.millisecond)
    }

    mutating func setKeys(_ new: [HistoryRecord.Key], of resource: Int, cause: HistoryRecord.Cause?, at time: Int64) {
        if cause == .unseen { unseenLossAt = time }
        if cause != nil, new.contains(where: { !has($0.attempt, resource: resource, at: time) }) { staleKeyAt = time }
        if new.isEmpty { freedAt[resource] = freeSince(resource, at: time) ?? time }
        keys[resource] = new
    }
}

/// The faults of a node, a client or a link.
struct ObservedFaults: Sendable {
    private(set) var active = 0
    /// When one last began or ended.
    private(set) var last = -Clock.never

    func isQuiet(since time: Int64) -> Bool { active == 0 && last <= time }

    mutating func count(_ change: Int, at time: Int64) {
        active += change
        last = time
    }
}
