package import RedlockCore

/// A model of one Redis server: the data that locks use, and the effect of the library's commands on that data.
///
/// The simulator and the in-memory nodes of `RedlockTesting` both use this model. Tests/Stores/Contract compares it
/// with real servers, answer by answer. The model has no clock and no network: every call receives the reading of the
/// node's wall clock, in nanoseconds.
///
/// Resources are numbered from zero. A resource has a key, a fencing counter, or both.
package struct StoredKeys: Sendable {
    /// A key as Redis stores it. Its value is the owner ID.
    package struct Entry: Sendable {
        package var ownerID: OwnerID
        package var form = Form.lock
        /// The expiry, in milliseconds of the node's wall clock. The key expires once the clock is past this value.
        package var expiresAt: Int64
        package var origin: Origin
        package var announcement: Announcement?

        package init(ownerID: OwnerID, expiresAt: Int64, origin: Origin) {
            self.ownerID = ownerID
            self.expiresAt = expiresAt
            self.origin = origin
        }

        package var isReserved: Bool { if case .reserved = form { true } else { false } }

        /// Whether the key is an exclusive lock with this owner ID.
        func isLock(of owner: OwnerID) -> Bool { form == .lock && ownerID == owner }
    }

    /// The kind of value that a key stores.
    package enum Form: Hashable, Sendable {
        /// An exclusive lock. The value is the holder's owner ID.
        case lock
        /// The key belongs to readers or permit holders. The entry's owner ID is a placeholder.
        case sharedHolders(Want)
        /// The key is reserved for the first waiter in the wait queue. The entry's owner ID is a placeholder.
        case reserved(WaitQueue.Order)
    }

    /// One reader, or one holder of a semaphore permit.
    package struct SharedHolder: Hashable, Sendable {
        package var ownerID: OwnerID
        /// The expiry, in milliseconds of the node's wall clock. The entry is valid until the clock is past this value.
        package var expiresAt: Int64
        /// The number of the semaphore permit; nil for a reader.
        package var permit: UInt16?
    }

    /// Metadata about the command that set a key. Redis stores nothing like it, but simulations and tests need it.
    package struct Origin: Sendable {
        /// The number of the attempt that set the key. Attempts are numbered across the whole simulation.
        package var attempt: Int32
        /// The number of the client that set the key; 0 if unknown. In-memory nodes assign these numbers.
        package var client: UInt32

        package init(attempt: Int32 = 0, client: UInt32 = 0) {
            self.attempt = attempt
            self.client = client
        }
    }

    /// The effect of a command on the key.
    package enum Effect: Sendable {
        case nothing
        case set(over: Entry?)
        case raised(Entry)
        case deleted(Entry)
        /// The key has passed from a ticket to its adopter, or back.
        case passedOn(from: Entry)
        /// A release removed one reader or one holder of a semaphore permit.
        case freed
        /// The lock was released, but its key stays until the minimum hold time is over.
        case left
        /// A fencing counter was raised. `owner` is the entry of the lock key at that time, if the key existed.
        case counterRaised(owner: Entry?)
    }

    /// The library's Lua scripts that a server caches. Scripts that are always sent as source are not listed.
    struct Script: Hashable, Sendable {
        enum Kind {
            case acquire, extend, raise, release
        }

        let kind: Kind
        /// Whether this is the variant for readers and permit holders.
        let isShared: Bool
    }

    /// An undo record: the state of one resource, and the fencing low-water mark, before a change.
    package struct Change: Sendable {
        package let resource: Int
        package let before: Entry?
        package let sharedHolders: [SharedHolder]
        package var counter: Int64
        package let lowWaterMark: Int64
    }

    package internal(set) var keys: [Entry?]
    /// The readers or permit holders of each resource, in the order in which the server stores them.
    package internal(set) var sharedHolders: [[SharedHolder]]
    /// The wait queue of each resource. Undo records do not include the queue, so ``undo(_:)`` empties it instead of
    /// restoring it.
    package internal(set) var queues: [Queue]
    /// The fencing token that was accepted last for each resource; zero for none.
    package internal(set) var counters: [Int64]
    /// The lower bound on fencing tokens for a resource without a counter. The mark is at least as high as every
    /// deleted counter.
    package internal(set) var lowWaterMark: Int64 = 0
    /// The number of counters that have expired. Only simulations read it.
    package private(set) var expiredCounters = 0
    /// The text of the ``DataLossMarker``.
    package var marker: String?
    package var values = StoredValues()
    var scripts: Set<Script> = []
    /// The scripts that `SCRIPT FLUSH` has removed from the server. Clients still assume that these are cached.
    private var flushedScripts: Set<Script> = []
    /// Whether the server runs commands as scripts that must be loaded first. Only Redis does.
    package var hasScripts = true
    package var queueing = Queueing.reserving

    /// Whether the server is a replica, which refuses writes.
    package var isReplica = false
    /// Injected errors. If there are any, the server returns the last one instead of executing a command.
    package var errors: [String] = []
    /// Whether the server is out of memory for the current command.
    package var isOutOfMemory = false

    /// Changes since ``forgetChanges()``, oldest first.
    package private(set) var changes: [Change] = []
    /// The Pub/Sub messages published since ``forgetMessages()``, oldest first.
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

    /// Deletes a resource's key and wait queue if they have expired, as Redis does when a command touches them. Setting
    /// the clock back later does not restore them.
    @inline(__always)
    mutating func dropExpired(_ resource: Int, at reading: Int64) {
        let wall = Self.wall(reading)
        if let entry = keys[resource], entry.expiresAt < wall { forget(resource) }
        if queues[resource].expiresAt < wall, !queues[resource].entries.isEmpty { queues[resource] = Queue() }
    }

    /// Returns a resource's key, unless it has expired or is reserved for a waiter. As in Redis' `keyIsExpired`, a key
    /// is still live at the exact time of its expiry.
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

    /// Appends an undo record. Called before every change of a key, a fencing counter or the low-water mark.
    mutating func recordChange(_ resource: Int) {
        changes.append(
            Change(
                resource: resource, before: keys[resource], sharedHolders: sharedHolders[resource],
                counter: counters[resource],
                lowWaterMark: lowWaterMark))
    }

    /// Restores the state before a change, to model a write that is lost in a restart or a failover.
    package mutating func undo(_ change: Change) {
        keys[change.resource] = change.before
        sharedHolders[change.resource] = change.sharedHolders
        queues[change.resource] = Queue()
        counters[change.resource] = change.counter
        lowWaterMark = change.lowWaterMark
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

    /// Returns a copy of this server with the same role, script cache and injected faults, but no data.
    package func emptied() -> StoredKeys {
        var server = StoredKeys()
        server.scripts = scripts
        server.isReplica = isReplica
        server.errors = errors
        server.isOutOfMemory = isOutOfMemory
        return server
    }

    /// Clears the script cache as a restart does. The clients notice, because their connections close too.
    package mutating func forgetScripts() {
        scripts = []
        flushedScripts = []
    }

    /// Clears the script cache without the clients noticing, as `SCRIPT FLUSH` does.
    package mutating func flushScripts() { flushedScripts.formUnion(exchange(&scripts, with: [])) }

    /// Extends every live key to expire `time` nanoseconds from now, unless the key already expires later.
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
    /// Executes one of the library's commands, and returns the node's answer and the effect on the key.
    ///
    /// - Parameters:
    ///   - resource: The index of the command's key; ignored for a command without a key.
    ///   - reading: The node's wall clock, in nanoseconds since 1970.
    package mutating func execute(
        _ command: Command, on resource: Int, origin: Origin = Origin(), at reading: Int64
    ) -> (answer: Answer, effect: Effect) {
        if let error = refusal(of: command) { return (.error(error), .nothing) }
        if command.operation == .ask(.clock) { return (.clock(microseconds: reading / 1_000), .nothing) }
        if case .replaceMarker(let text, let expected) = command.operation {
            if let error = writeError { return (.error(error), .nothing) }
            let isLate = expected == nil && reading > DataLossMarker(text)?.writeDeadline?.count ?? .max
            guard marker == expected, !isLate else { return (.refused(), .nothing) }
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
        case .keepPlace: return (keepPlace(of: command, resource: resource, at: Self.wall(reading)), .nothing)
        case .verb:
            guard loadScript(of: command) else { return (Self.unknownScript, .nothing) }
            return executeOnSharedHolders(command, origin: origin, resource: resource, at: Self.wall(reading))
        case .ask(.key): return (.key(report(resource, at: Self.wall(reading))), .nothing)
        case .ask(.holder): return (.key(holder(of: resource, at: Self.wall(reading))), .nothing)
        case .ask, .write, .replaceMarker: preconditionFailure("this command must be handled by the server model")
        }
    }

    /// Caches the command's script if the command includes the source. Returns whether the server can run the command.
    mutating func loadScript(of command: Command) -> Bool {
        let isShared = command.mode.hasSharedHolders
        let kind: Script.Kind
        switch command.verb {
        case .acquire(_, let form) where form != .plain: kind = .acquire
        case .extend where command.ticket == nil && command.announcement == nil: kind = .extend
        case .repair where isShared: kind = .extend
        case .raise: kind = .raise
        case .release(.nothing): kind = .release
        default: return true
        }
        let script = Script(kind: kind, isShared: isShared)
        let hasSource = command.scriptMode == .loaded ? !flushedScripts.contains(script) : command.scriptMode == .source
        if hasSource { scripts.insert(script) }
        return !hasScripts || scripts.contains(script)
    }

    /// Reports only the value of a key, and its expiry.
    private func holder(of resource: Int, at wall: Int64) -> KeyReport {
        guard let entry = keys[resource] else { return KeyReport() }
        var report = KeyReport(stored: value(of: entry).utf8, remaining: .milliseconds(entry.expiresAt - wall))
        report.announcement = entry.announcement
        return report
    }

    /// Reports the state of a key. The report has no holder labels, because this model does not store them.
    private func report(_ resource: Int, at wall: Int64) -> KeyReport {
        var report = KeyReport()
        if let entry = keys[resource] {
            let live = sharedHolders[resource].filter { $0.expiresAt >= wall }
            let listed = live.suffix(Limits.reportedHolders).map { StoredValue.SharedHolder(ownerID: $0.ownerID) }
            report = KeyReport(
                stored: value(of: entry).utf8, sharedHolders: listed, remaining: .milliseconds(entry.expiresAt - wall))
            if case .sharedHolders = report.value { report.holderCount = live.count }
            report.announcement = entry.announcement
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
        // When Redis is out of memory, only a plain SET is rejected up front. A script starts, and fails at the step
        // that needs more memory.
        guard case .acquire(_, .plain) = command.verb else { return nil }
        return memoryError
    }

    private static func isOutOfMemory(_ error: String) -> Bool { error.utf8.starts(with: "OOM".utf8) }

    /// The error that the server returns for a write if it is a replica or out of memory; otherwise nil.
    private var writeError: String? { isReplica ? Self.readOnly : memoryError }

    /// The out-of-memory error for a command that needs memory; nil if the server has enough.
    var memoryError: String? {
        if let error = errors.last, Self.isOutOfMemory(error) { return error }
        return isOutOfMemory ? Self.outOfMemory : nil
    }
}

// MARK: - Fencing tokens

// Counters expire as early as `LowWaterMark` allows. Real nodes keep them longer: SQL and etcd until a clean-up finds
// them, and Redis until the TTL of their key ends.

extension StoredKeys {
    /// Returns the value that a proposed token must exceed: the fencing counter, or the low-water mark if the resource
    /// has no counter.
    package func highest(_ resource: Int) -> Int64 { counters[resource] > 0 ? counters[resource] : lowWaterMark }

    /// Raises the low-water mark after a token was accepted, and deletes the counters of free locks that it covers.
    mutating func expireCounters(after token: Int64, at wall: Int64) {
        let horizon = LowWaterMark.horizon(at: min(token, wall * 1_000))
        guard horizon > lowWaterMark else { return }
        lowWaterMark = horizon
        for resource in counters.indices where counters[resource] > 0 && counters[resource] <= horizon {
            guard live(resource, at: wall * Self.nanosecondsPerMillisecond) == nil else { continue }
            forgetCounter(resource)
            expiredCounters += 1
        }
    }

    /// Models a clean-up of the counters: raises the low-water mark to the node's clock minus `age` (in nanoseconds),
    /// and deletes the counters at or below the mark. Stored scenarios name it as a fault.
    package mutating func forgetCounters(olderThan age: Int64, at reading: Int64) {
        let horizon = (reading - age) / 1_000
        lowWaterMark = max(lowWaterMark, horizon)
        for resource in counters.indices where counters[resource] > 0 && counters[resource] <= lowWaterMark {
            forgetCounter(resource)
        }
    }

    package mutating func setCounter(_ resource: Int, to value: Int64) {
        recordChange(resource)
        counters[resource] = value
    }

    /// Returns the scripts' error if the fencing counter or the proposed token is out of range; otherwise nil. The
    /// scripts check the range before they change anything.
    func refusal(_ resource: Int, offer: Int64) -> Answer? {
        guard highest(resource) < Limits.highestFencingToken else {
            return .error("FENCING the key of the counter holds no whole number below \(Limits.highestFencingToken)")
        }
        return offer > Limits.highestFencingToken ? .error("FENCING the proposed token is too high") : nil
    }

}

extension Answer {
    /// Converts the text of a Redis error reply to a failed answer.
    package static func error(_ text: String) -> Answer {
        let kinds: [Substring: NodeError.Kind] = ["NOPERM": .denied, "READONLY": .replica, "NOSCRIPT": .unknownScript]
        return .failed(kinds[text.prefix { $0 != " " }] ?? .other, text)
    }
}
