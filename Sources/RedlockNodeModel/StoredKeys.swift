package import RedlockCore

/// The memory of one Redis server as far as locks are concerned, and what the library's commands do to it.
///
/// The simulator's nodes and the nodes in memory of `RedlockTesting` share it. Tests/Stores/Contract compares it with real servers,
/// answer by answer. It has no clock and no network: every call gets the reading of the node's wall clock, in nanoseconds.
///
/// Resources are numbered from zero. A resource has a key, a fencing counter, or both.
package struct StoredKeys: Sendable {
    /// A key as Redis stores it. Its value is the owner ID.
    package struct Entry: Sendable {
        package var ownerID: OwnerID
        package var form = Form.lock
        /// In milliseconds of the node's wall clock. The key is gone when the clock reads more.
        package var expiresAt: Int64
        package var origin: Origin

        package init(ownerID: OwnerID, expiresAt: Int64, origin: Origin) {
            self.ownerID = ownerID
            self.expiresAt = expiresAt
            self.origin = origin
        }

        package var isReserved: Bool { if case .reserved = form { true } else { false } }
    }

    /// What the value is.
    package enum Form: Hashable, Sendable {
        /// An owner ID.
        case lock
        /// Readers, or holders of permits. The owner ID is nobody's.
        case sharedHolders(Want)
        /// The key is kept for the head of the wait queue. The owner ID is nobody's.
        case reserved(WaitQueue.Order)
    }

    /// A holder of a resource that others can hold too.
    package struct SharedHolder: Hashable, Sendable {
        package var ownerID: OwnerID
        /// In milliseconds of the node's wall clock. The entry counts until the clock reads more.
        package var expiresAt: Int64
        /// Nil for a reader.
        package var permit: UInt16?
    }

    /// Where a key came from. Redis does not store it; the simulator's history needs it.
    package struct Origin: Sendable {
        /// The attempt that set the key, numbered over a whole run.
        package var attempt: Int32
        /// The connection over which the key was set, and the true time.
        package var connection: UInt32
        package var setAt: Int64

        /// Later than any time, but safe to add to.
        package static let never = Int64.max / 4

        package init(attempt: Int32 = 0, connection: UInt32 = 0, setAt: Int64 = 0) {
            self.attempt = attempt
            self.connection = connection
            self.setAt = setAt
        }
    }

    /// What a command did to the key.
    package enum Effect: Sendable {
        case nothing
        case set(over: Entry?)
        case raised(Entry)
        case deleted(Entry)
        /// A release deleted the entry of a holder.
        case freed
        /// A release left the lock in the key.
        case left
        /// A fencing counter was raised while this key existed.
        case counterRaised(owner: Entry?)
    }

    /// The scripts of the library. Those that always come with their text are left out.
    enum Script: Sendable {
        case acquire, extend, raise, release, acquireShared, extendShared, releaseShared
    }

    /// The values of a resource, and the low-water mark, before a change.
    package struct Change: Sendable {
        package let resource: Int
        package let before: Entry?
        package let sharedHolders: [SharedHolder]
        package var counter: Int64
        package let lowWaterMark: Int64
    }

    package internal(set) var keys: [Entry?]
    /// The shared holders of each key that has them, in the order of the value.
    package internal(set) var sharedHolders: [[SharedHolder]]
    /// The wait queue of each resource. Its changes are not recorded: a node that loses any write loses its queues.
    package internal(set) var queues: [Queue]
    /// The fencing token that was accepted last for each resource; zero for none.
    package internal(set) var counters: [Int64]
    /// The lower bound for a resource without a fencing counter: at or above every deleted counter.
    package internal(set) var lowWaterMark: Int64 = 0
    /// The text of the ``DataLossMarker``.
    package var marker: String?
    package var values = StoredValues()
    var scripts: Set<Script> = []
    /// Scripts that the server has lost, while the links of its clients take them for loaded.
    private var flushedScripts: Set<Script> = []
    /// Whether commands are scripts that the server must be sent once. Only Redis has them.
    package var hasScripts = true
    /// Whether a release serves a wait queue. Otherwise it publishes that the key is free.
    package var hasQueues = true

    /// Whether the server is a replica, which refuses writes.
    package var isReplica = false
    /// Errors that the server returns instead of executing a command. The last one applies.
    package var errors: [String] = []
    /// Whether the server finds too little memory for the current command.
    package var isOutOfMemory = false

    /// Changes since ``forgetChanges()``, oldest first.
    package private(set) var changes: [Change] = []
    /// Messages on the channels of resources since ``forgetMessages()``, oldest first.
    package internal(set) var published: [(resource: Int, message: Channel.Message)] = []

    package init(resources: Int = 0) {
        keys = Array(repeating: nil, count: resources)
        sharedHolders = Array(repeating: [], count: resources)
        queues = Array(repeating: Queue(), count: resources)
        counters = Array(repeating: 0, count: resources)
    }

    private static let nanosecondsPerMillisecond: Int64 = 1_000_000

    /// The wall clock in whole milliseconds, as Redis reads it.
    @inline(__always)
    package static func wall(_ reading: Int64) -> Int64 { reading / nanosecondsPerMillisecond }

    /// Redis deletes an expired key when a command touches it. If the clock is set back later, the key stays deleted.
    @inline(__always)
    mutating func dropExpired(_ resource: Int, at reading: Int64) {
        let wall = Self.wall(reading)
        if let entry = keys[resource], entry.expiresAt < wall { forget(resource) }
        if queues[resource].expiresAt < wall, !queues[resource].entries.isEmpty { queues[resource] = Queue() }
    }

    /// The key of a resource, unless it has expired or is only reserved. Like Redis' `keyIsExpired`, a key expires after its expiry, not at it.
    @inline(__always)
    package func live(_ resource: Int, at reading: Int64) -> Entry? {
        guard let entry = keys[resource], Self.wall(reading) <= entry.expiresAt, !entry.isReserved else { return nil }
        return entry
    }

    /// Adds a resource without a key or a fencing counter. Returns its index.
    package mutating func addResource() -> Int {
        keys.append(nil)
        sharedHolders.append([])
        queues.append(Queue())
        counters.append(0)
        return keys.count - 1
    }
}

// MARK: - Changes from outside

extension StoredKeys {
    package mutating func forgetChanges() { changes.removeAll(keepingCapacity: true) }

    package mutating func forgetMessages() { published.removeAll(keepingCapacity: true) }

    /// Records the values before a change. Called before every change of a key, a fencing counter or the low-water mark.
    mutating func recordChange(_ resource: Int) {
        changes.append(
            Change(
                resource: resource, before: keys[resource], sharedHolders: sharedHolders[resource],
                counter: counters[resource],
                lowWaterMark: lowWaterMark))
    }

    /// Puts back the values before a change. No release of a connection can follow such a key: it came back with a restart or a
    /// replica.
    package mutating func undo(_ change: Change) {
        keys[change.resource] = change.before
        sharedHolders[change.resource] = change.sharedHolders
        queues[change.resource] = Queue()
        counters[change.resource] = change.counter
        lowWaterMark = change.lowWaterMark
        keys[change.resource]?.origin.connection = 0
        keys[change.resource]?.origin.setAt = Origin.never
    }

    /// Deletes a key.
    package mutating func forget(_ resource: Int) {
        recordChange(resource)
        keys[resource] = nil
    }

    /// Deletes a key, its fencing counter and its wait queue.
    package mutating func forgetWithCounter(_ resource: Int) {
        forget(resource)
        counters[resource] = 0
        queues[resource] = Queue()
    }

    /// Deletes everything, as `FLUSHALL` does.
    package mutating func forgetAll() {
        for resource in keys.indices { forgetWithCounter(resource) }
        lowWaterMark = 0
        marker = nil
        values = StoredValues()
    }

    package mutating func forgetQueues() { queues = queues.map { _ in Queue() } }

    package mutating func forgetCounter(_ resource: Int) {
        recordChange(resource)
        counters[resource] = 0
    }

    package mutating func forgetLowWaterMark() {
        for resource in counters.indices { recordChange(resource) }
        lowWaterMark = 0
    }

    /// A server with the same settings and faults that stores nothing.
    package func emptied() -> StoredKeys {
        var server = StoredKeys()
        server.scripts = scripts
        server.isReplica = isReplica
        server.errors = errors
        server.isOutOfMemory = isOutOfMemory
        return server
    }

    /// Loses the scripts together with the connections, as at a restart.
    package mutating func forgetScripts() {
        scripts = []
        flushedScripts = []
    }

    /// Loses the scripts unnoticed, as at SCRIPT FLUSH.
    package mutating func flushScripts() { flushedScripts.formUnion(exchange(&scripts, with: [])) }

    /// Deletes expired keys. Redis looks for them ten times a second, so a key that expired before the last sweep is gone for
    /// good.
    package mutating func sweepExpired(at reading: Int64) {
        for resource in keys.indices {
            guard let entry = keys[resource], Self.wall(reading) > entry.expiresAt + Self.sweepMilliseconds else {
                continue
            }
            forget(resource)
        }
    }

    private static let sweepMilliseconds: Int64 = 100

    /// Lets every key last this long from now, in nanoseconds, unless it lasts longer.
    package mutating func renew(for time: Int64, at reading: Int64) {
        let expiresAt = Self.wall(reading + time)
        for resource in keys.indices {
            guard let entry = live(resource, at: reading), entry.expiresAt < expiresAt else { continue }
            recordChange(resource)
            keys[resource]!.expiresAt = expiresAt
        }
    }
}

// MARK: - Commands

extension StoredKeys {
    /// Executes a command of the library, and returns its answer and its effect.
    ///
    /// - Parameters:
    ///   - resource: The index of the command's key; ignored for a command without one.
    ///   - reading: The node's wall clock, in nanoseconds since 1970.
    package mutating func execute(
        _ command: Command, on resource: Int, origin: Origin = Origin(), at reading: Int64
    ) -> (answer: Answer, effect: Effect) {
        if let error = refusal(of: command) { return (.error(error), .nothing) }
        if command.operation == .ask(.clock) { return (.clock(microseconds: reading / 1_000), .nothing) }
        if case .replaceMarker(let text, let expected) = command.operation {
            if let error = writeError { return (.error(error), .nothing) }
            guard marker == expected else { return (.refused(), .nothing) }
            marker = text
            return (.granted, .nothing)
        }
        if command.operation == .ask(.value) {
            return (.key(values.read(command.key, at: Self.wall(reading))), .nothing)
        }
        if case .write(let value, let milliseconds) = command.operation {
            guard values.accepts(value, under: command.key, at: Self.wall(reading)) else { return (.granted, .nothing) }
            if let error = writeError { return (.error(error), .nothing) }
            values.write(value, under: command.key, for: milliseconds, at: Self.wall(reading))
            return (.granted, .nothing)
        }
        if command.verb != nil, !command.mode.hasSharedHolders {
            return execute(command, on: [resource], origin: origin, at: reading)
        }
        dropExpired(resource, at: reading)
        switch command.operation {
        case .verb:
            guard loadScript(of: command) else { return (Self.unknownScript, .nothing) }
            return executeOnSharedHolders(command, origin: origin, resource: resource, at: Self.wall(reading))
        case .ask(.key): return (.key(report(resource, at: Self.wall(reading))), .nothing)
        case .ask, .write, .replaceMarker: preconditionFailure("this command must be handled by the server model")
        }
    }

    /// Caches the command's script if its text is sent. Returns whether the server can run the command.
    mutating func loadScript(of command: Command) -> Bool {
        let isShared = command.mode.hasSharedHolders
        let script: Script
        switch command.verb {
        case .acquire(_, let form) where form != .plain: script = isShared ? .acquireShared : .acquire
        case .extend: script = isShared ? .extendShared : .extend
        case .repair where isShared: script = .extendShared
        case .raise: script = .raise
        case .release(.nothing): script = isShared ? .releaseShared : .release
        default: return true
        }
        let hasSource = command.scriptMode == .loaded ? !flushedScripts.contains(script) : command.scriptMode == .source
        if hasSource { scripts.insert(script) }
        return !hasScripts || scripts.contains(script)
    }

    /// The value is without labels, because this model stores none.
    private func report(_ resource: Int, at wall: Int64) -> KeyReport {
        var report = KeyReport()
        if let entry = keys[resource] {
            let live = sharedHolders[resource].filter { $0.expiresAt >= wall }
            let listed = live.suffix(Limits.reportedHolders).map { StoredValue.SharedHolder(ownerID: $0.ownerID) }
            report = KeyReport(
                stored: value(of: entry).utf8, sharedHolders: listed, remaining: .milliseconds(entry.expiresAt - wall))
            if case .sharedHolders = report.value { report.holderCount = live.count }
        }
        report.waiters = queues[resource].entries.prefix(Limits.reportedWaiters).filter { $0.counts(at: wall) }.map(
            \.waiter)
        report.fencingCounter = counters[resource] > 0 ? counters[resource] : nil
        return report
    }

    private static let readOnly = "READONLY You can't write against a read only replica."
    private static let outOfMemory = "OOM command not allowed when used memory > 'maxmemory'."
    static let unknownScript = Answer.error("NOSCRIPT No matching script. Please use EVAL.")

    /// The error that the server returns instead of executing the command; nil if there is none.
    func refusal(of command: Command) -> String? {
        if isReplica, command.verb != nil { return Self.readOnly }
        if let error = errors.last, !Self.isOutOfMemory(error) { return error }
        // Without memory, a script starts, and fails at the step that needs more memory.
        guard case .acquire(_, .plain) = command.verb else { return nil }
        return memoryError
    }

    private static func isOutOfMemory(_ error: String) -> Bool { error.utf8.starts(with: "OOM".utf8) }

    /// The error for a write that needs memory; nil if the server accepts it.
    private var writeError: String? { isReplica ? Self.readOnly : memoryError }

    /// The error for a command that needs memory; nil if there is memory.
    var memoryError: String? {
        if let error = errors.last, Self.isOutOfMemory(error) { return error }
        return isOutOfMemory ? Self.outOfMemory : nil
    }
}

// MARK: - Fencing tokens

// The functions do what the library's scripts do on Redis. Fencing counters have no expiry, as on a real server, so a clock of the node
// cannot change them. Only the maintenance command deletes old ones, and it raises the low-water mark first.

extension StoredKeys {
    /// The lower bound for a proposal, which must be higher: the fencing counter, or the low-water mark if there is none.
    package func highest(_ resource: Int) -> Int64 { counters[resource] > 0 ? counters[resource] : lowWaterMark }

    /// Does the same as `redlock admin forget-counters --older-than`: raises the low-water mark to the node's clock minus the age (nanoseconds),
    /// and deletes the counters at or below it.
    package mutating func forgetCounters(olderThan age: Int64, at reading: Int64) {
        let horizon = (reading - age) / 1_000
        lowWaterMark = max(lowWaterMark, horizon)
        let cutoff = max(lowWaterMark, horizon)
        for resource in counters.indices where counters[resource] > 0 && counters[resource] <= cutoff {
            forgetCounter(resource)
        }
    }

    /// Raises every lower fencing counter to this value. Lowering a counter would be the same as losing it.
    package mutating func raiseCounters(to value: Int64) {
        for resource in counters.indices where highest(resource) < value { setCounter(resource, to: value) }
    }

    package mutating func setCounter(_ resource: Int, to value: Int64) {
        recordChange(resource)
        counters[resource] = value
    }

    /// The scripts' error for a counter or a proposed token that cannot be right; nil if there is none. The scripts check this before they change
    /// anything.
    func refusal(_ resource: Int, offer: Int64) -> Answer? {
        guard highest(resource) < Limits.highestFencingToken else {
            return .error("FENCING the key of the counter holds no whole number below \(Limits.highestFencingToken)")
        }
        return offer > Limits.highestFencingToken ? .error("FENCING the proposed token is too high") : nil
    }

}

extension Answer {
    /// The failure that a Redis server means by this error reply.
    package static func error(_ text: String) -> Answer {
        let kinds: [Substring: NodeError.Kind] = ["NOPERM": .denied, "READONLY": .replica, "NOSCRIPT": .unknownScript]
        return .failed(kinds[text.prefix { $0 != " " }] ?? .other, text)
    }
}
