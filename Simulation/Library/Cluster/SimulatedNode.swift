package import RedlockCore
package import RedlockNodeModel

/// The state of one simulated server: the keys, which expire by the server's own wall clock, and the data on disk.
package struct SimulatedNode: Sendable {
    enum Power: Sendable {
        case up
        /// The process is gone; the machine refuses connections.
        case down
        /// The machine is gone; there is no answer at all.
        case dark
    }

    package var clock: Clock
    var store = NodeStore.redis
    /// Until when a transaction changes the row of each resource, on a SQL server.
    var rowLockedUntil: [Int64]
    /// Its keys, its fencing counters, and what commands do to them.
    package internal(set) var stored: StoredKeys
    var power = Power.up
    /// How many faults pause it now.
    var pauses = 0
    /// The number of restarts. A restart ends all connections.
    var incarnation: UInt32 = 0
    /// When its process was started, or took over.
    var beganAt = -Clock.never
    /// How the node persists its keys now, and how it did when it last stopped.
    var persistence = SimulationOptions.Persistence.aofAlways
    var persistenceAtStop = SimulationOptions.Persistence.aofAlways
    /// See ``FaultSchedule/isDurable(node:)``.
    var isDurable = false
    /// When the log that was switched on last is completely written; may be in the future.
    var logReadyAt = -Clock.never
    /// When its log was switched off. Later writes are not in it.
    var logEndedAt = -Clock.never
    /// Whether the process was promoted from replica to primary since it was started.
    var wasPromoted = false
    /// The reading of its clock when the process started; nil if it has been a replica, or is older than the run.
    var primarySince: Int64?
    /// How often a replica has taken its place.
    var failovers = 0
    /// How many faults make it refuse INFO now.
    var silences = 0
    /// The additional time for every command and for every write, in nanoseconds.
    var serviceTime: Int64 = 0
    var fsyncTime: Int64 = 0
    /// The time for every new connection, in nanoseconds.
    var acceptTime: Int64 = 0
    var busyUntil: Int64 = 0
    var stoppedAt: Int64 = 0
    /// When all its data was last put on the disk, whatever its persistence.
    var savedAt = -Clock.never
    /// See ``FaultSchedule/syncPhase(ofNode:)``.
    var syncPhase: Int64 = 0
    /// How many faults keep it down now.
    var stops = 0
    /// The memory faults in force, of which the last one applies.
    var shortages: [(policy: Fault.EvictionPolicy, perMille: Int64)] = []
    /// The policy of a server that evicts keys at some time in the run, and its count of them since it started.
    var evictionPolicy: Fault.EvictionPolicy?
    var evictions: Int64 = 0
    var memoryRandom = Randomness(seed: 0, purpose: .node)
    /// The defects of its answers to INFO, of which the last one applies; and the number of wrong answers so far.
    var handshakeDefects: [Fault.HandshakeDefect] = []
    var wrongHandshakes = 0

    /// The changes of its keys, oldest first. Kept only if the past may be needed.
    private var journal: [(time: Int64, change: StoredKeys.Change)] = []
    /// The journal of the data-loss marker, with the marker's text before each change.
    private var markers: [(time: Int64, before: String?)] = []
    private var values: [(time: Int64, before: StoredValues)] = []
    private let keepsJournal: Bool

    package init(clock: Clock, resources: Int, keepsJournal: Bool = false) {
        self.clock = clock
        self.keepsJournal = keepsJournal
        stored = StoredKeys(resources: resources)
        rowLockedUntil = Array(repeating: 0, count: resources)
    }

    /// The key of a resource. Keys count in letters: a to z, and then ba.
    package static func key(of resource: Int) -> [UInt8] {
        let last = UInt8(ascii: "a") + UInt8(resource % 26)
        return resource < 26 ? [last] : key(of: resource / 26) + [last]
    }

    /// The key of a job's record begins with that of its lock.
    package static func resource(of key: [UInt8]) -> Int {
        key.prefix(while: (UInt8(ascii: "a")...UInt8(ascii: "z")).contains).reduce(0) {
            $0 * 26 + Int($1 - UInt8(ascii: "a"))
        }
    }
    /// The resources of a command for several. The first stands for all in records of the command.
    package static func resources(of command: Command) -> [Int] { command.names.map { resource(of: $0) } }
    static func resource(of command: Command) -> Int {
        command.mode == .several ? resources(of: command)[0] : resource(of: command.key)
    }

    /// A reservation is nobody's key, so the history has none.
    func key(_ resource: Int) -> StoredKeys.Entry? { stored.keys[resource].flatMap { $0.isReserved ? nil : $0 } }
    package var keys: [StoredKeys.Entry?] { stored.keys.indices.map(key) }
    package var counters: [Int64] { stored.counters }

    /// The key's entry, unless it has expired.
    @inline(__always)
    package func live(_ resource: Int, at time: Int64) -> StoredKeys.Entry? {
        stored.live(resource, at: clock.reading(at: time))
    }
}

extension StoredKeys {
    /// Deletes the keys that expired more than 100 ms ago. This models the sweep for expired keys that Redis runs ten
    /// times a second.
    fileprivate mutating func sweepExpired(at reading: Int64) {
        for resource in keys.indices {
            guard let entry = keys[resource], Self.wall(reading) > entry.expiresAt + Self.sweepMilliseconds else {
                continue
            }
            forget(resource)
        }
    }

    private static let sweepMilliseconds: Int64 = 100

    /// Raises all fencing counters to at least `value`.
    mutating func raiseCounters(to value: Int64) {
        for resource in counters.indices where highest(resource) < value { setCounter(resource, to: value) }
    }
}

extension StoredKeys.Entry {
    var attempt: Int32 { origin.attempt }
}

// MARK: - Commands

extension SimulatedNode {
    /// Executes a command of the library, and returns its reply and its effect.
    package mutating func execute(
        _ command: Command, attempt: Int32, at time: Int64
    ) -> (answer: Answer, effect: StoredKeys.Effect) {
        let reading = clock.reading(at: time)
        let origin = StoredKeys.Origin(attempt: attempt)
        return change(at: time) { stored in
            command.mode == .several
                ? stored.execute(
                    command, on: Self.resources(of: command), origin: origin, at: reading)
                : stored.execute(
                    command, on: command.key.isEmpty ? -1 : Self.resource(of: command.key), origin: origin,
                    at: reading)
        }
    }

    /// Changes what is stored, and keeps what disks and replicas need of the past.
    mutating func change<Result>(at time: Int64, _ body: (inout StoredKeys) -> Result) -> Result {
        let marker = stored.marker
        let earlierValues = stored.values
        let result = body(&stored)
        if keepsJournal, stored.values != earlierValues { values.append((time, earlierValues)) }
        if keepsJournal, stored.marker != marker { markers.append((time, marker)) }
        guard !stored.changes.isEmpty else { return result }
        if keepsJournal {
            for change in stored.changes { journal.append((time, change)) }
        }
        stored.forgetChanges()
        return result
    }
}

// MARK: - Persistence

extension SimulatedNode {
    /// Restores the keys of an earlier time. Later deletions are undone too.
    mutating func restore(asOf moment: Int64) {
        while let last = markers.last, last.time > moment { stored.marker = markers.removeLast().before }
        while let last = values.last, last.time > moment { stored.values = values.removeLast().before }
        while let last = journal.last, last.time > moment {
            stored.undo(last.change)
            journal.removeLast()
        }
    }

    /// The content of the disk at a start.
    enum Memory: Sendable {
        case whole
        case asOf(Int64)
        case nothing
    }

    func memory(losingPower: Bool, snapshotPeriod: Int64) -> Memory {
        func asOf(every period: Int64) -> Memory {
            .asOf(max(stoppedAt - (stoppedAt - syncPhase) % period, savedAt, 0))
        }
        guard savedAt < stoppedAt else { return .whole }
        switch (persistence, persistenceAtStop) {
        case (.none, _): return .nothing
        case (.snapshot, _): return asOf(every: snapshotPeriod)
        case (_, .aofAlways): return .whole
        // A process that dies has handed its log to the kernel. A loss of power loses everything that was not synced.
        case (_, .aofEverySecond): return losingPower ? asOf(every: SimulationOptions.milliseconds(1_000)) : .whole
        case (_, .snapshot), (_, .none): return logEndedAt >= 0 ? .asOf(logEndedAt) : .nothing
        }
    }

    mutating func sweepExpired(at time: Int64) {
        let reading = clock.reading(at: time)
        change(at: time) { $0.sweepExpired(at: reading) }
    }

    /// Lowers a bad counter for good. A real operator would come again if a restart brought it back; this one comes
    /// once.
    mutating func correctCounter(_ resource: Int, to counter: Int64, at time: Int64) {
        change(at: time) { $0.setCounter(resource, to: counter) }
        for index in journal.indices where journal[index].change.resource == resource {
            journal[index].change.counter = min(journal[index].change.counter, counter)
        }
    }

    mutating func forgetCounters(olderThan age: Int64, at time: Int64) {
        let reading = clock.reading(at: time)
        change(at: time) { $0.forgetCounters(olderThan: age, at: reading) }
    }
}
