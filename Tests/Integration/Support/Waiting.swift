import Redlock
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

/// Starts servers for one test. Starting them blocks, so it runs off the threads that tasks share.
func startCluster(
    nodes: Int = 5, persistence: LocalNode.Persistence = .everyWrite, options: [String] = [], by wire: Wire = .plain,
    isInitialized: Bool = true
) async throws -> LocalCluster {
    let cluster = try await onOwnThread {
        try LocalCluster(
            nodes: nodes, persistence: persistence, options: ["--repl-diskless-sync-delay", "0"] + options,
            tls: wire.certificates)
    }
    if isInitialized { try await initialize(cluster.urls) }
    return cluster
}

extension LocalNode {
    /// Makes this server a replica, and waits until it has the primary's data.
    func follow(_ primary: LocalNode) async throws {
        command("REPLICAOF", "127.0.0.1", "\(primary.port)")
        try await eventually("the replica is in step") {
            guard case .string(let text) = self.command("INFO", "replication") else { return false }
            return text.contains("master_link_status:up")
        }
    }
}

enum Faults {
    /// How many faults a test causes. `REDLOCK_TEST_FAULTS=60` makes it run for a minute or more.
    static let count = unsafe getenv("REDLOCK_TEST_FAULTS").flatMap { unsafe Int(String(cString: $0)) } ?? 6
}

/// Records the events of a coordinator, and lets a test wait for one.
final class EventRecorder: Sendable {
    private struct State {
        var events: [Redlock.Event] = []
        var listeners: [AsyncStream<Redlock.Event>.Continuation] = []
    }

    /// Longer than any quarantine that a test waits for.
    private static let timeLimit = Duration.seconds(120)

    private let state = Locked(State())

    var events: [Redlock.Event] { state.withLock { $0.events } }

    func record(_ event: Redlock.Event) {
        state.withLock { state in
            state.events.append(event)
            for listener in state.listeners { listener.yield(event) }
        }
    }

    /// Returns once such an event has happened, or at once if it already has. Fails the test if none happens in time.
    func wait(for condition: @Sendable (Redlock.Event) -> Bool) async {
        let (stream, listener) = AsyncStream.makeStream(of: Redlock.Event.self)
        let timer = Task {
            try? await Task.sleep(for: Self.timeLimit)
            listener.finish()
        }
        defer { timer.cancel() }
        state.withLock { state in
            for event in state.events { listener.yield(event) }
            state.listeners.append(listener)
        }
        for await event in stream where condition(event) { return }
        Issue.record("the awaited event is not among \(events)")
    }

    func wait(for kind: Redlock.Event.Kind) async {
        await wait { $0.kind == kind }
    }

    func nodesConnected(_ count: Int) async {
        let seen = Locked<Set<String>>([])
        await wait { event in
            guard event.kind == .nodeConnected, let node = event.node else { return false }
            return seen.withLock { seen in
                seen.insert(node)
                return seen.count == count
            }
        }
    }
}

extension Redlock.Configuration.Quarantine {
    /// So long that it does not end during a test, however slow the machine is.
    static let endless = fixed(.seconds(86_400))
}

extension Redlock.Configuration {
    /// The default settings, with timeouts so long that a busy machine does not make a healthy node look faulty.
    static var forTest: Self {
        var configuration = Self()
        configuration.nodeTimeout = .seconds(10)
        configuration.connectTimeout = .seconds(10)
        configuration.logsWarnings = false
        return configuration
    }

    /// Settings for tests, with a recorder of the events.
    static func observed(_ adjust: (inout Self) -> Void) -> (configuration: Self, events: EventRecorder) {
        let events = EventRecorder()
        var configuration = forTest
        configuration.observe { events.record($0) }
        adjust(&configuration)
        return (configuration, events)
    }
}

extension Redlock {
    static func forTest(_ nodes: [String]) throws -> Redlock {
        try Redlock(nodes: nodes, configuration: .forTest)
    }

    /// A coordinator for tests with a fixed quarantine, and a recorder of its events.
    static func withQuarantine(_ nodes: [String], quarantine: Duration = .seconds(86_400)) throws -> (
        redlock: Redlock, events: EventRecorder
    ) {
        try observed(nodes) { $0.quarantine = .fixed(quarantine) }
    }

    /// A coordinator for tests, with a recorder of its events.
    static func observed(
        _ nodes: [String], _ adjust: (inout Configuration) -> Void = { _ in }
    ) throws -> (redlock: Redlock, events: EventRecorder) {
        let (configuration, events) = Configuration.observed(adjust)
        return (try Redlock(nodes: nodes, configuration: configuration), events)
    }
}

extension Redlock {
    /// What a new client is told: "granted", or the vote of the only node.
    static func firstAnswer(of url: String, quarantine: Duration = .seconds(86_400)) async throws -> String {
        let (redlock, _) = try withQuarantine([url], quarantine: quarantine)
        let answer = await redlock.answer()
        await redlock.shutdown()
        return answer
    }

    /// "granted", or the vote of the only node. It does not sit out a quarantine.
    func answer(ttl: Duration = .seconds(60)) async -> String {
        @Sendable func text(_ votes: [NodeVote]?) -> String? {
            votes?.first.map { "\($0.kind.rawValue) \($0.detail ?? "")" }
        }
        return await withTaskGroup(of: String?.self) { group in
            let (events, queue) = AsyncStream.makeStream(of: Event.self)
            observe { queue.yield($0) }
            group.addTask {
                let refusal = await events.first {
                    $0.kind == .retry ? $0.votes.first?.kind == .quarantined : $0.code == .heldByAnother
                }
                return text(refusal?.votes) ?? "no vote"
            }
            group.addTask {
                do {
                    await (try self.acquire("resource", ttl: ttl, waitingUpTo: .zero)).release()
                    return "granted"
                } catch RedlockError.heldByAnother {
                    // A quarantined node can show a holder too. Only the order of the events says what its vote was.
                    return nil
                } catch {
                    return text((error as? RedlockError)?.votes) ?? "\(error)"
                }
            }
            defer { group.cancelAll() }
            return await group.first { $0 != nil }.flatMap(\.self) ?? "no answer"
        }
    }
}

extension LocalCluster {
    /// The value of a key on each node; nil if there is none, or if the node does not answer.
    func values(of key: String) -> [String?] {
        nodes.map { node in
            guard case .string(let value) = node.command("GET", key) else { return nil }
            return value
        }
    }

    /// Waits until the remaining time of a key rises on the first node.
    func waitForExtension(of key: String) async throws {
        var last = Duration.zero
        try await eventually("the lock is extended") {
            let left = RedisNode(server: nodes[0]).lifetime(of: key)
            defer { last = left }
            return last > .zero && left > last
        }
    }

    /// Kills all servers, and then starts them again.
    func restart() async throws {
        for node in nodes { node.kill() }
        for node in nodes { try await onOwnThread { try node.start() } }
    }

    func hasKey(_ key: String) -> Bool {
        values(of: key).contains { $0 != nil }
    }
}
