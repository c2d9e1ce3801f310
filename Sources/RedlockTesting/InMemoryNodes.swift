public import Redlock
internal import RedlockCore
internal import RedlockIO
internal import RedlockNodeModel
internal import RedlockPlatform

/// In-memory nodes for testing code that uses locks, without servers or sockets.
///
/// The nodes execute the library's commands as Redis does, including key expiry. `Redlock` runs its production logic
/// and event loop; only the network and the servers are replaced.
///
/// ```swift
/// let nodes = InMemoryNodes(5)
/// let redlock = try Redlock(nodes: nodes)
/// try await redlock.withLock("invoice:42", ttl: .seconds(10), waitingUpTo: .seconds(5)) { lease in
///     print(nodes.isHeld("invoice:42"))  // true
/// }
/// await redlock.shutdown()
/// ```
///
/// Several instances of `Redlock` on the same nodes are like several processes. The nodes are a collection:
/// `nodes[0].stop()`. Pass resource names without a key prefix: the methods add the prefix of the first client.
/// Durations are capped at 50 years.
public final class InMemoryNodes: Sendable {
    struct Node: Sendable {
        var stored = StoredKeys()
        /// The indices of the keys in `stored`.
        var resources: [ResourceKey: Int] = [:]
        var freeIndices: [Int] = []
        var isRunning = true
        var hangs = false
        var delay: Int64 = 0
        /// The offset by which this node's wall clock is ahead, in nanoseconds.
        var clockLead: Int64 = 0
        /// The number of times that the server has started.
        var run = 1
        var subscribers: [[UInt8]: [WeakTransport]] = [:]
    }

    struct State: Sendable {
        var nodes: [Node]
        var transports: [WeakTransport] = []
        /// The key prefix of the first client; nil until a client is created.
        var keyPrefix: [UInt8]?
        /// The holder labels of all clients created so far. A stored key's `origin.client` is an index into this array.
        /// Index 0 means no client.
        var labels = [""]
        /// Incremented whenever a node handles a request or a test changes a node.
        var changes: UInt64 = 0
        var waiters: [(condition: @Sendable (InMemoryNodes) -> Bool, continuation: CheckedContinuation<Void, Never>)] =
            []
    }

    /// A weak reference to a transport, which may be deallocated once its `Redlock` has shut down.
    struct WeakTransport: Sendable {
        weak var transport: InMemoryTransport?
    }

    /// A lock's key as one node stores it.
    package struct Key: Hashable, Sendable {
        /// A random value that identifies the attempt that set the key.
        package let ownerID: String
        /// The time until the key expires.
        package let remaining: Duration
    }

    let state: Locked<State>
    let time: any TimeSource
    let keepsKeys: Bool
    let isDurable: Bool

    /// Creates nodes that are running and initialized, so they grant locks immediately.
    ///
    /// - Parameters:
    ///   - count: 1 to 15.
    ///   - clock: The clock of the nodes and of every `Redlock` on them. Default: the system clock.
    ///   - keepsKeys: Whether a node keeps its keys across a restart. Default true. As on Redis, clients cannot
    ///     tell, so each restart starts a quarantine: holders keep or restore their keys, and new locks wait.
    ///   - durable: Whether the nodes are declared durable, as by `?durable=true` in a URL. Default false. If true, the
    ///     quarantine after a restart that keeps the keys lasts only 3 s.
    public init(_ count: Int, clock: ManualClock? = nil, keepsKeys: Bool = true, durable: Bool = false) {
        precondition((1...Limits.nodes).contains(count), "expected 1 to \(Limits.nodes) nodes, got \(count)")
        time = clock?.time ?? MachineTime()
        self.keepsKeys = keepsKeys
        isDurable = durable
        var node = Node()
        // Mark the node as initialized, as `redlock init --never-used` does. Otherwise clients would suspect that the
        // empty node has lost data, and a test would have to wait out a quarantine before its first lock.
        node.stored.marker = DataLossMarker(incarnation: "\(node.run)", id: 1, cause: .declaredEmpty).description
        state = Locked(State(nodes: Array(repeating: node, count: count)))
    }
}

// MARK: - Names

extension InMemoryNodes {
    /// Stores the key prefix of the first client, and prepends it to the keys that the test has already set.
    func adopt(keyPrefix: [UInt8]) {
        state.withLock { state in
            guard state.keyPrefix == nil else { return }
            state.keyPrefix = keyPrefix
            for node in state.nodes.indices {
                let renamed = state.nodes[node].resources.map {
                    (ResourceKey(bytes: keyPrefix + $0.key.bytes), $0.value)
                }
                state.nodes[node].resources = Dictionary(uniqueKeysWithValues: renamed)
            }
        }
    }

    fileprivate func key(of name: some Redlock.ResourceConvertible) -> [UInt8] {
        (state.withLock { $0.keyPrefix } ?? []) + name.lockResource.bytes
    }
}

// MARK: - Inspecting

extension InMemoryNodes {
    /// Returns the lock's key on each node, with nil for a node that does not have the key.
    package func keys(of key: some Redlock.ResourceConvertible) -> [Key?] {
        let key = ResourceKey(bytes: self.key(of: key))
        let now = self.now
        return state.withLock { state in
            state.nodes.map { node -> Key? in
                guard let resource = node.resources[key], let entry = node.live(resource, at: now) else { return nil }
                let left = entry.expiresAt * 1_000_000 - now.wall - node.clockLead
                return Key(ownerID: entry.ownerID.description, remaining: .nanoseconds(left))
            }
        }
    }

    /// Whether a quorum of the nodes has the key with the same owner ID.
    public func isHeld(_ key: some Redlock.ResourceConvertible) -> Bool {
        holder(of: key) != nil
    }

    /// Returns the owner ID that a quorum of the nodes stores in the key, or nil if no owner has a quorum.
    public func holder(of key: some Redlock.ResourceConvertible) -> String? {
        let owners = keys(of: key).compactMap { $0?.ownerID }
        let quorum = Rules.quorum(of: count)
        return owners.first { owner in owners.count { $0 == owner } >= quorum }
    }

    /// Whether any node has the key.
    package func hasKey(_ key: some Redlock.ResourceConvertible) -> Bool { keys(of: key).contains { $0 != nil } }

    /// Returns the number of `Redlock` instances that are subscribed to the key on at least one node, because their
    /// callers are waiting for a release.
    package func waiters(for key: some Redlock.ResourceConvertible) -> Int {
        let channel = Channel.Topic.turns.inMemoryChannel(of: self.key(of: key))
        return state.withLock { state in
            Set(
                state.nodes.flatMap {
                    ($0.subscribers[channel] ?? []).compactMap { $0.transport.map(ObjectIdentifier.init) }
                }
            ).count
        }
    }

    /// Returns the number of requests in the key's wait queue. Each node has its own queue, so the result is the
    /// shortest length among the working nodes.
    ///
    /// Each `Redlock` instance queues at most one request on the nodes, and none while it holds the lock exclusively.
    /// Its other requests wait inside the process and are not counted.
    ///
    /// Requests that are made at the same ``ManualClock`` instant are queued in an unspecified order.
    public func queueLength(of key: some Redlock.ResourceConvertible) -> Int {
        let refusing = state.withLock { $0.nodes.map { !$0.stored.errors.isEmpty } }
        return indices.filter { self[$0].answers && !refusing[$0] }.map { self[$0].queueLength(of: key.lockResource) }
            .min() ?? 0
    }

    /// Waits until a condition on the nodes is true. The condition is checked immediately, and again after every event
    /// on a node.
    ///
    /// - Parameter condition: A closure that returns quickly. The closure may read the nodes, but must not change them.
    public func wait(until condition: @escaping @Sendable (InMemoryNodes) -> Bool) async {
        await withCheckedContinuation { continuation in
            state.withLock { $0.waiters.append((condition, continuation)) }
            checkWaiters()
        }
    }

    /// Resumes the callers of ``wait(until:)`` whose condition is true. Do not call this while holding the `state`
    /// lock, because the conditions read the nodes.
    func checkWaiters() {
        var isDone = false
        while !isDone {
            var (waiters, changes) = state.withLock { state in
                defer { state.waiters = [] }
                return (state.waiters, state.changes)
            }
            guard !waiters.isEmpty else { return }
            waiters.removeAll { waiter in
                guard waiter.condition(self) else { return false }
                waiter.continuation.resume()
                return true
            }
            isDone = state.withLock { state in
                state.waiters += waiters
                // If a node changed while the conditions were being checked, the results may be stale, so check again.
                return state.changes == changes
            }
        }
    }
}

// MARK: - Changing keys

extension InMemoryNodes {
    /// Deletes a key on all nodes, as an operator might with `redis-cli`. The holder notices at its next renewal.
    public func deleteKey(_ key: some Redlock.ResourceConvertible) {
        let key = self.key(of: key)
        change { state, _ in
            for node in state.nodes.indices { state.nodes[node].delete(ResourceKey(bytes: key)) }
        }
    }

    /// Simulates another client acquiring the lock: sets the key on all nodes that do not have it. The key is never
    /// renewed or released.
    ///
    /// - Returns: The owner ID of the simulated client, as in ``holder(of:)``.
    @discardableResult
    public func holdAsAnotherClient(_ key: some Redlock.ResourceConvertible, for time: Duration) -> String {
        let key = self.key(of: key)
        let ownerID = Self.newOwnerID()
        change { state, now in
            for node in state.nodes.indices {
                state.nodes[node].holdAsAnotherClient(key, ownerID: ownerID, for: time, at: now)
            }
        }
        return ownerID.description
    }

    fileprivate static func newOwnerID() -> OwnerID {
        var generator: any RandomNumberGenerator = SystemRandomNumberGenerator()
        return OwnerID(using: &generator)
    }
}

extension InMemoryNode {
    /// Deletes a key on this node only.
    public func deleteKey(_ key: some Redlock.ResourceConvertible) {
        let key = nodes.key(of: key)
        nodes.change(index) { node, _ in node.delete(ResourceKey(bytes: key)) }
    }

    /// Sets the key on this node only, unless the key exists. This simulates another client's attempt that reached no
    /// quorum.
    ///
    /// - Returns: The owner ID of the simulated client.
    @discardableResult
    public func holdAsAnotherClient(_ key: some Redlock.ResourceConvertible, for time: Duration) -> String {
        let key = nodes.key(of: key)
        let ownerID = InMemoryNodes.newOwnerID()
        nodes.change(index) { node, now in node.holdAsAnotherClient(key, ownerID: ownerID, for: time, at: now) }
        return ownerID.description
    }
}

extension InMemoryNodes.Node {
    fileprivate mutating func delete(_ key: ResourceKey) {
        guard let resource = resources[key] else { return }
        stored.forget(resource)
        removeIfUnused(resource, key: key)
    }

    fileprivate mutating func holdAsAnotherClient(
        _ key: [UInt8], ownerID: OwnerID, for time: Duration, at now: InMemoryNodes.Moment
    ) {
        let milliseconds = Nanoseconds(time.limitedNanoseconds).millisecondsRoundedUp
        let command = Command(.verb(.acquire(milliseconds: milliseconds)), key: key, ownerID: ownerID)
        _ = execute(command, on: ResourceKey(bytes: key), at: now)
    }
}

// MARK: - For the project's own tests

extension InMemoryNode {
    private func read<Value>(_ body: (InMemoryNodes.Node) -> Value) -> Value {
        nodes.state.withLock { body($0.nodes[index]) }
    }

    /// Whether the server would answer now.
    package var answers: Bool { read { $0.isRunning && !$0.hangs } }

    /// The number of keys on this node that are held and have not expired.
    package var keyCount: Int {
        let now = nodes.now
        return read { node in node.resources.values.count { node.live($0, at: now) != nil } }
    }

    /// Returns the number of transports that are subscribed to the key's channel.
    package func subscribers(to key: Resource) -> Int {
        let channel = Channel.Topic.turns.inMemoryChannel(of: nodes.key(of: key))
        return read { $0.subscribers[channel]?.count { $0.transport != nil } ?? 0 }
    }

    /// Returns the number of requests in the key's wait queue, excluding expired entries that the node still stores.
    package func queueLength(of key: Resource) -> Int {
        let now = nodes.now
        let key = ResourceKey(bytes: nodes.key(of: key))
        return read { node in
            guard let resource = node.resources[key] else { return 0 }
            let wall = StoredKeys.wall(now.wall + node.clockLead)
            return node.stored.queues[resource].entries.count { $0.counts(at: wall) }
        }
    }

    /// The fencing counter of a key; nil if there is none.
    package func fencingCounter(of key: Resource) -> Int64? {
        let key = ResourceKey(bytes: nodes.key(of: key))
        return read { node in
            node.resources[key].map { node.stored.counters[$0] }.flatMap { $0 > 0 ? $0 : nil }
        }
    }

    package func setFencingCounter(of key: Resource, to number: Int64) {
        let key = nodes.key(of: key)
        nodes.change(index) { node, _ in node.setCounter(of: key, to: number) }
    }

    package func forgetScripts() {
        nodes.change(index) { node, _ in node.stored.forgetScripts() }
    }
}

// MARK: - Nodes

extension InMemoryNodes: RandomAccessCollection {
    /// The index of the first node, which is always zero.
    public var startIndex: Int { 0 }
    /// The number of nodes.
    public var endIndex: Int { state.withLock { $0.nodes.count } }
    /// Accesses the node at a zero-based index.
    public subscript(index: Int) -> InMemoryNode { InMemoryNode(nodes: self, index: index) }
}

/// A single node of ``InMemoryNodes``, with methods to inject faults.
public struct InMemoryNode: Sendable {
    let nodes: InMemoryNodes
    let index: Int

    /// The node's name in errors, votes and events.
    public var name: String { "memory-\(index + 1)" }

    /// Kills the server. Open connections are closed, and new connections are refused until ``start()``.
    public func stop() {
        nodes.change(index) { node, _ in node.isRunning = false }
    }

    /// Starts a stopped server; does nothing if the server is running.
    public func start() {
        nodes.change(index) { [nodes] node, _ in
            if !node.isRunning { node.start(keepsKeys: nodes.keepsKeys) }
        }
    }

    /// Stops the server and starts it again.
    public func restart() {
        nodes.change(index) { [nodes] node, _ in node.start(keepsKeys: nodes.keepsKeys) }
    }

    /// Makes the server hang: it accepts connections and commands, and answers nothing until ``resume()``.
    public func hang() {
        nodes.change(index) { node, _ in node.hangs = true }
    }

    /// Resumes a hung server, which then executes the commands that it received in the meantime.
    public func resume() {
        nodes.change(index) { node, _ in node.hangs = false }
    }

    /// Deletes all keys, as `FLUSHALL` does.
    public func deleteAllKeys() {
        nodes.change(index) { node, _ in node.forgetAll() }
    }

    /// Makes the server answer commands with this error until ``accept()``. As in Redis, `"OOM …"` fails only the
    /// commands that need memory.
    public func refuse(with error: String) {
        nodes.change(index) { node, _ in node.stored.errors = [error] }
    }

    /// Lets the server execute commands again after ``refuse(with:)``.
    public func accept() {
        nodes.change(index) { node, _ in node.stored.errors = [] }
    }

    /// Sets the round-trip time of every command. Default zero.
    public func delay(by time: Duration) {
        nodes.change(index) { node, _ in node.delay = time.limitedNanoseconds }
    }

    /// Moves the server's wall clock forward by `time`, or back if `time` is negative. Keys expire according to that
    /// clock.
    public func setClock(ahead time: Duration) {
        nodes.change(index) { node, _ in
            node.clockLead = Duration.nanoseconds(node.clockLead + time.limitedNanoseconds).limitedNanoseconds
        }
    }
}

extension InMemoryNodes {
    /// The current time on two clocks, in nanoseconds: the monotonic clock (real or manual), and the wall clock (since
    /// 1970).
    struct Moment: Sendable {
        let time: Int64
        let wall: Int64
    }

    var now: Moment { Moment(time: time.nanoseconds, wall: time.wallMicroseconds * 1_000) }

    func change(_ index: Int, _ body: (inout Node, Moment) -> Void) {
        change { state, now in body(&state.nodes[index], now) }
    }

    /// Changes the nodes, and notifies all transports.
    private func change(_ body: (inout State, Moment) -> Void) {
        let transports = state.withLock { state in
            body(&state, now)
            state.changes += 1
            for node in state.nodes.indices { state.nodes[node].stored.forgetChanges() }
            return state.transports.compactMap(\.transport)
        }
        for transport in transports { transport.nodesChanged() }
        checkWaiters()
    }
}

// MARK: - A node's work

extension InMemoryNodes.Node {
    func live(_ resource: Int, at now: InMemoryNodes.Moment) -> StoredKeys.Entry? {
        stored.live(resource, at: now.wall + clockLead)
    }

    mutating func start(keepsKeys: Bool) {
        run += 1
        isRunning = true
        hangs = false
        stored.forgetScripts()
        subscribers = [:]
        if !keepsKeys { forgetAll() }
    }

    mutating func forgetAll() {
        stored = stored.emptied()
        resources = [:]
        freeIndices = []
    }

    func handshake(at now: InMemoryNodes.Moment, index: Int, of nodes: InMemoryNodes) -> Handshake {
        let name = "memory-\(index + 1)"
        let clock = Nanoseconds(now.wall + clockLead)
        var info = ServerInfo(name: name, incarnation: "\(run)", clock: clock, marker: stored.marker)
        info.persistence = .init(nodes.keepsKeys ? .everyWrite : .never("the node loses its keys in a restart"))
        info.durability = nodes.isDurable ? .confirmed : nil
        return .server(info)
    }

    /// Executes a command, and returns its answer.
    ///
    /// - Parameters:
    ///   - key: The command's key, hashed once for all nodes.
    ///   - client: The index of the client's label.
    ///   - publish: Receives each published message and its resource's key. A node without subscribers may not call it.
    mutating func execute(
        _ command: Command, on key: ResourceKey, at now: InMemoryNodes.Moment, client: UInt32 = 0,
        publish: (Channel.Message, [UInt8]) -> Void = { _, _ in }
    ) -> Answer {
        let origin = StoredKeys.Origin(client: client)
        let reading = now.wall + clockLead
        guard !command.key.isEmpty else { return stored.execute(command, on: -1, at: reading).answer }
        defer {
            stored.forgetChanges()
            stored.forgetMessages()
        }
        guard command.mode == .several else {
            let resource = resource(of: key)
            let answer = stored.execute(command, on: resource, origin: origin, at: reading).answer
            if !subscribers.isEmpty { for (_, message) in stored.published { publish(message, command.key) } }
            removeIfUnused(resource, key: key)
            return answer
        }
        let names = command.names
        let resources = names.map { resource(of: ResourceKey(bytes: $0)) }
        let answer = stored.execute(command, on: resources, origin: origin, at: reading).answer
        for (name, resource) in zip(names, resources) {
            for (about, message) in stored.published where about == resource { publish(message, name) }
            removeIfUnused(resource, key: ResourceKey(bytes: name))
        }
        return answer
    }

    /// Returns the client that set the key, as an index into `State.labels`; zero if the key does not exist.
    func client(of key: ResourceKey) -> Int {
        resources[key].flatMap { stored.keys[$0] }.map { Int($0.origin.client) } ?? 0
    }

    mutating func setCounter(of key: [UInt8], to number: Int64) {
        stored.setCounter(resource(of: ResourceKey(bytes: key)), to: number)
    }

    private mutating func resource(of key: ResourceKey) -> Int {
        if let resource = resources[key] { return resource }
        let resource = freeIndices.popLast() ?? stored.addResource()
        resources[key] = resource
        return resource
    }

    /// Frees the index of a resource that has no key, fencing counter or wait queue.
    mutating func removeIfUnused(_ resource: Int, key: ResourceKey) {
        guard stored.keys[resource] == nil, stored.counters[resource] == 0, stored.queues[resource].entries.isEmpty
        else {
            return
        }
        resources[key] = nil
        freeIndices.append(resource)
    }
}
