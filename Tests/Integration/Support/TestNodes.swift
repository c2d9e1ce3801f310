import Redlock
import RedlockHost
import RedlockServers
import RedlockTestSupport
import RedlockTesting
import Testing

/// What the nodes of a test are. A test that needs no wire runs on both.
enum Store: CaseIterable, Sendable, CustomTestStringConvertible {
    /// redis-server processes on this machine, by the wire that this build is tested with.
    case redis
    /// Nodes in the memory of this process.
    case memory
    #if PostgreSQL
    /// PostgreSQL servers on this machine.
    case postgreSQL
    /// redis-server processes and, between them, PostgreSQL servers and an etcd: one quorum of all.
    case mixed
    #endif
    #if MySQL
    /// MariaDB servers on this machine.
    case mariaDB
    #endif
    #if Etcd
    /// etcd clusters of one member on this machine.
    case etcd
    #endif

    /// For tests of decisions, which do not depend on the store.
    static let all: [Store] = [.redis, .memory]

    /// For tests of what the connections to a store do: every store of this build. With all traits such a test
    /// takes more than 5 s, because servers of each store start for it.
    static let available = allCases

    #if Etcd
    /// etcd expires locks in whole seconds, from 5 s on, and always keeps its writes.
    static let availableButEtcd = available.filter { $0 != .etcd }
    #else
    static let availableButEtcd = available
    #endif

    /// How much longer than asked a node keeps a key. Of mixed nodes, the fourth is an etcd and differs.
    var overtime: Duration { Self.availableButEtcd.contains(self) ? .zero : .seconds(4) }

    var testDescription: String { "on \(self)" }
}

/// One node, and what tests do to it.
protocol TestNode: Sendable {
    /// Its name in votes and events.
    var name: String { get }
    /// The number of keys other than data-loss markers; nil if the node does not answer.
    var keyCount: Int? { get }

    /// The value of a lock's key; nil if there is none, or if the node does not answer.
    func value(of key: String) -> String?
    /// The time until the key expires; zero if there is none.
    func lifetime(of key: String) -> Duration
    /// Sets a key as another client would. Returns its value.
    @discardableResult func occupy(_ key: String, for time: Duration) -> String
    func delete(_ key: String)
    func deleteAll()

    /// The fencing token of a lock; nil if there is none.
    func fencingCounter(of key: String) -> Int64?
    func setFencingCounter(of key: String, to number: Int64)
    func forgetScripts()
    /// How many clients are subscribed to the channel of a key; nil if the server does not know it.
    func subscribers(to key: String) -> Int?

    func kill()
    func start() async throws
    /// Makes the server hang. It keeps its connections.
    func pause()
    func resume()
    /// Makes the server refuse to set and to extend keys, until ``accept()``.
    func refuse(_ refusal: Refusal)
    func accept()
}

/// A node on a server of another store than Redis.
protocol StoreServer: LocalServer, TestNode {
    /// The number of transactions that changed something so far; nil if the server does not say it.
    func transactionCount() throws -> Int64?
    /// Sets the lower bound for the fencing tokens of locks that have none.
    func setLowWaterMark(to number: Int64)
    var lowWaterMark: Int64? { get }
}

/// Why a server sets no key.
enum Refusal: Sendable {
    case readOnly
    case outOfMemory
    case tooFewReplicas
}

extension TestNode {
    func restart() async throws {
        kill()
        try await start()
    }
}

/// The nodes of one test.
struct TestNodes: Sendable, RandomAccessCollection {
    private enum Kind: Sendable {
        case redis(LocalCluster)
        case memory(InMemoryNodes, ManualClock?)
        /// The URLs of servers of any stores.
        case servers([String])
    }

    private let kind: Kind
    private let nodes: [any TestNode]

    var startIndex: Int { 0 }
    var endIndex: Int { nodes.count }
    subscript(index: Int) -> any TestNode { nodes[index] }

    init(_ cluster: LocalCluster) {
        kind = .redis(cluster)
        nodes = cluster.nodes.map { RedisNode(server: $0) }
    }

    /// - Parameter clock: The clock of the nodes, for ``whileTimePasses(_:)``; nil for the machine's.
    init(_ memory: InMemoryNodes, clock: ManualClock? = nil) {
        kind = .memory(memory, clock)
        nodes = memory.indices.map { MemoryNode(node: memory[$0], index: $0, nodes: memory) }
    }

    /// - Parameter servers: The nodes with their URLs.
    init(_ servers: [(node: any TestNode, url: String)]) {
        kind = .servers(servers.map(\.url))
        nodes = servers.map(\.node)
    }

    // MARK: Clients

    /// For connections without TLS; empty for nodes in memory.
    var urls: [String] {
        switch kind {
        case .redis(let cluster): cluster.urls
        case .memory: []
        case .servers(let urls): urls
        }
    }

    func redlock(_ configuration: Redlock.Configuration) throws -> Redlock {
        switch kind {
        case .redis(let cluster):
            try Redlock(nodes: cluster.urls(by: cluster.tls == nil ? .plain : .tls), configuration: configuration)
        case .memory(let nodes, _): try Redlock(nodes: nodes, configuration: configuration)
        case .servers(let urls): try Redlock(nodes: urls, configuration: configuration)
        }
    }

    /// A coordinator with a node timeout so long that a busy machine does not make a healthy node look faulty.
    func client() throws -> Redlock { try redlock(.forTest) }

    /// A coordinator for tests, with a recorder of its events.
    func observed(
        _ adjust: (inout Redlock.Configuration) -> Void = { _ in }
    ) throws -> (redlock: Redlock, events: EventRecorder) {
        let (configuration, events) = Redlock.Configuration.observed(adjust)
        return (try redlock(configuration), events)
    }

    // MARK: Keys

    /// The owner ID of a key on each node, without the holder's label; nil if there is none, or if the node does not
    /// answer.
    func values(of key: String) -> [String?] { map { $0.value(of: key).map { String($0.prefix(40)) } } }

    func hasKey(_ key: String) -> Bool { values(of: key).contains { $0 != nil } }

    /// Waits for the slowest node: an acquire returns when a quorum has the key.
    func waitUntilAllHave(_ key: String) async throws {
        try await eventually("every node has '\(key)'") { !values(of: key).contains(nil) }
    }

    /// Waits for the slowest node: a release returns when a quorum has deleted the key.
    func waitUntilNoneHas(_ key: String) async throws {
        try await eventually("no node has '\(key)'") { !hasKey(key) }
    }

    /// Sets a key on all nodes as another client would. Returns its value.
    @discardableResult
    func occupy(_ key: String, for time: Duration) -> String {
        switch kind {
        case .redis, .servers: map { $0.occupy(key, for: time) }[0]
        case .memory(let nodes, _): nodes.holdAsAnotherClient(Resource(key), for: time)
        }
    }

    func delete(_ key: String) {
        for node in self { node.delete(key) }
    }

    /// Deletes the key of a lock that a client just got, once every node has it. A slow node may set it after a quorum
    /// did. If it did so after the deletion, it would show that the other nodes lost the key.
    func takeAway(_ key: String) async throws {
        try await waitUntilAllHave(key)
        delete(key)
    }

    // MARK: Time

    /// Lets time pass until such an event has happened. A clock of the nodes stops then, however late the caller runs.
    func passTime(until events: EventRecorder, has condition: @escaping @Sendable (Redlock.Event) -> Bool) async {
        guard case .memory(_, let clock?) = kind else { return await events.wait(for: condition) }
        while !Task.isCancelled, !events.events.contains(where: condition) {
            await clock.advance(by: .milliseconds(20))
        }
    }

    /// Runs the body while time passes. On nodes with a clock of their own, it passes as fast as this machine can let
    /// it: what takes a minute on real servers takes a moment.
    func whileTimePasses<Value>(_ body: () async throws -> Value) async rethrows -> Value {
        guard case .memory(_, let clock?) = kind else { return try await body() }
        let passing = Task {
            while !Task.isCancelled {
                await clock.advance(by: .milliseconds(20))
                await Task.yield()
            }
        }
        do {
            let value = try await body()
            passing.cancel()
            await passing.value
            return value
        } catch {
            passing.cancel()
            await passing.value
            throw error
        }
    }
}

/// Starts the nodes of one test. They keep every write, and grant at once.
///
/// - Parameters:
///   - hasOwnTime: Whether nodes in memory have a clock of their own, which stands still outside of
///     ``TestNodes/whileTimePasses(_:)``.
///   - keepsKeys: Whether a node has its keys after a restart.
func startNodes(
    _ count: Int = 5, on store: Store, hasOwnTime: Bool = false, keepsKeys: Bool = true
) async throws -> TestNodes {
    switch store {
    case .redis:
        let cluster = try await startCluster(
            nodes: count, persistence: keepsKeys ? .everyWrite : .none, by: Wire.tested[0])
        return TestNodes(cluster)
    case .memory:
        let clock = hasOwnTime ? ManualClock() : nil
        let nodes = InMemoryNodes(count, clock: clock, keepsKeys: keepsKeys)
        return TestNodes(nodes, clock: clock)
    #if PostgreSQL
    case .postgreSQL:
        return TestNodes(
            try await startServers(count) { try await PostgreSQLServer.start(keepsKeys: keepsKeys) }.map {
                (node: $0 as any TestNode, url: $0.url)
            })
    case .mixed:
        let redis = try await startCluster(nodes: (count + 1) / 2, persistence: keepsKeys ? .everyWrite : .none)
        var nodes = redis.nodes.map { (node: RedisNode(server: $0, owner: redis) as any TestNode, url: $0.url) }
        var others: [any StoreServer] = []
        #if Etcd
        if count > 3 { others = try await startServers(1) { try await EtcdServer.start(keepsKeys: keepsKeys) } }
        #endif
        others =
            try await startServers(count / 2 - others.count) { try await PostgreSQLServer.start(keepsKeys: keepsKeys) }
            + others
        for (index, server) in others.enumerated() { nodes.insert((node: server, url: server.url), at: 2 * index + 1) }
        return TestNodes(nodes)
    #endif
    #if MySQL
    case .mariaDB:
        return TestNodes(
            try await startServers(count) { try await MySQLServer.start(.mariaDB, keepsKeys: keepsKeys) }.map {
                (node: $0 as any TestNode, url: $0.url)
            })
    #endif
    #if Etcd
    case .etcd:
        return TestNodes(
            try await startServers(count) { try await EtcdServer.start(keepsKeys: keepsKeys) }.map {
                (node: $0 as any TestNode, url: $0.url)
            })
    #endif
    }
}

// MARK: - A real server

struct RedisNode: TestNode {
    /// The value of another client.
    private static let other = "other"

    let server: LocalNode
    /// Keeps the servers running.
    var owner: LocalCluster?

    var name: String { "127.0.0.1:\(server.tlsPort ?? server.port)" }

    var keyCount: Int? {
        guard case .array(let keys) = server.command("KEYS", "*") else { return nil }
        return keys.count { if case .string(let key) = $0 { !key.hasSuffix("redlock:node") } else { true } }
    }

    func value(of key: String) -> String? {
        if case .string(let value) = server.command("GET", key) { value } else { nil }
    }

    func lifetime(of key: String) -> Duration {
        guard case .integer(let milliseconds) = server.command("PTTL", key) else { return .zero }
        return .milliseconds(Swift.max(milliseconds, 0))
    }

    func occupy(_ key: String, for time: Duration) -> String {
        server.command("SET", key, Self.other, "NX", "PX", String(Int64(time / .milliseconds(1))))
        return Self.other
    }

    func delete(_ key: String) { server.command("DEL", key) }
    func deleteAll() { server.command("FLUSHALL") }

    func fencingCounter(of key: String) -> Int64? { value(of: "{\(key)}:fencing").flatMap { Int64($0) } }
    func setFencingCounter(of key: String, to number: Int64) {
        server.command("SET", "{\(key)}:fencing", String(number))
    }

    func forgetScripts() { server.command("SCRIPT", "FLUSH") }

    func subscribers(to key: String) -> Int? { server.subscribers(to: key) }

    func kill() { server.kill() }
    func start() async throws { try await onOwnThread { Result { try server.start() } }.get() }
    func pause() { server.pause() }
    func resume() { server.resume() }

    func refuse(_ refusal: Refusal) {
        switch refusal {
        case .readOnly: server.command("REPLICAOF", "127.0.0.1", "1")
        case .outOfMemory: server.command("CONFIG", "SET", "maxmemory", "1")
        case .tooFewReplicas: server.command("CONFIG", "SET", "min-replicas-to-write", "1")
        }
    }

    func accept() {
        server.command("REPLICAOF", "NO", "ONE")
        server.command("CONFIG", "SET", "maxmemory", "0")
        server.command("CONFIG", "SET", "min-replicas-to-write", "0")
    }
}

// MARK: - A node in memory

private struct MemoryNode: TestNode {
    let node: InMemoryNode
    let index: Int
    let nodes: InMemoryNodes

    var name: String { node.name }
    var keyCount: Int? { node.answers ? node.keyCount : nil }

    private func key(_ key: String) -> InMemoryNodes.Key? {
        node.answers ? nodes.keys(of: Resource(key))[index] : nil
    }

    func value(of key: String) -> String? { self.key(key)?.ownerID }
    func lifetime(of key: String) -> Duration { self.key(key)?.remaining ?? .zero }
    func occupy(_ key: String, for time: Duration) -> String { node.holdAsAnotherClient(Resource(key), for: time) }
    func delete(_ key: String) { node.deleteKey(Resource(key)) }
    func deleteAll() { node.deleteAllKeys() }

    func fencingCounter(of key: String) -> Int64? { node.fencingCounter(of: Resource(key)) }
    func setFencingCounter(of key: String, to number: Int64) { node.setFencingCounter(of: Resource(key), to: number) }
    func forgetScripts() { node.forgetScripts() }
    func subscribers(to key: String) -> Int? { node.subscribers(to: Resource(key)) }

    func kill() { node.stop() }
    func start() { node.start() }
    func pause() { node.hang() }
    func resume() { node.resume() }

    func refuse(_ refusal: Refusal) {
        switch refusal {
        case .readOnly: node.refuse(with: "READONLY You can't write against a read only replica.")
        case .outOfMemory: node.refuse(with: "OOM command not allowed when used memory > 'maxmemory'.")
        case .tooFewReplicas: node.refuse(with: "NOREPLICAS Not enough good replicas to write.")
        }
    }

    func accept() { node.accept() }
}

/// Starts servers at the same time.
func startServers<Server: Sendable>(
    _ count: Int, _ start: @escaping @Sendable () async throws -> Server
) async throws -> [Server] {
    try await withThrowingTaskGroup(of: Server.self) { group in
        for _ in 0..<count { group.addTask { try await start() } }
        return try await group.reduce(into: []) { $0.append($1) }
    }
}

extension LocalNode {
    /// How many clients wait for a notification about a key. Each has a channel of its own.
    func subscribers(to key: String) -> Int {
        guard case .array(let channels) = command("PUBSUB", "CHANNELS", "redlock:\(key) *") else { return 0 }
        return channels.count
    }
}
