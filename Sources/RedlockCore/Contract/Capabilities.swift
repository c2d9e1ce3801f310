/// The features and limits of a kind of store, such as Redis or etcd. They are known before any node is connected.
package struct Capabilities: Hashable, Sendable {
    /// The name of the store, for messages.
    package let store: String
    /// Whether the store supports every ``Mode``. Otherwise it supports only exclusive locks on a single resource.
    package var hasAllModes = false
    package var shortestTTL = Nanoseconds.zero
    /// Whether the store can publish notifications to waiting clients, and count the subscribers.
    package var hasChannels = false
    /// Whether the store expires keys by a wall clock, which can jump when it is set.
    package var hasWallClock = true
    /// Whether a connection can send new commands while earlier ones are unanswered. If so, it can send all remaining
    /// releases just before it closes.
    package var isPipelined = true
    /// Whether an old primary can keep accepting writes after a failover has replaced it.
    package var canBeDeposed = true
    /// Whether a connection that the client has closed can go on using one of the server's few sessions. A SQL server
    /// notices the close only after the transaction in progress has committed.
    package var keepsAbandonedSessions = false
    /// The number of round trips that one command may need. The node timeout is multiplied by this number.
    package var roundTrips: Int64 = 1
    /// The minimum time after which a connection attempt counts as failed, even with a shorter connect timeout. A SQL
    /// server needs about ten round trips, and etcd needs 0.1 s of processor time for each client's password. A
    /// request to an etcd cluster of which only one address is known also gets at least this long.
    package var shortestDialTimeout = Nanoseconds.zero

    package static let redis = Capabilities(store: "Redis", hasAllModes: true, hasChannels: true)
    /// The in-memory nodes of `RedlockTesting`.
    package static let memory = Capabilities(store: "memory", hasAllModes: true, hasChannels: true, canBeDeposed: false)
    /// PostgreSQL. A command may need three round trips on a SQL server: it waits for the transaction in progress, runs
    /// its own transaction, and retries once.
    package static let postgreSQL = Capabilities(
        store: "PostgreSQL", hasChannels: true, keepsAbandonedSessions: true, roundTrips: 3,
        shortestDialTimeout: .seconds(10))
    package static let mariaDB = Capabilities(
        store: "MariaDB or MySQL", isPipelined: false, keepsAbandonedSessions: true, roundTrips: 3,
        shortestDialTimeout: .seconds(10))
    /// The capabilities of etcd. The minimum TTL is long, because etcd counts whole seconds and checks for expiry only
    /// twice a second. One of the `roundTrips` creates an etcd lease.
    package static let etcd = Capabilities(
        store: "etcd", shortestTTL: .seconds(5), hasWallClock: false, isPipelined: false, canBeDeposed: false,
        roundTrips: 4, shortestDialTimeout: .seconds(10))

    /// Returns the reason why the store can never grant a lock with this mode and TTL; nil if the store supports the
    /// lock.
    package func problem(with mode: Mode, ttl: Nanoseconds = .forever) -> String? {
        guard hasAllModes || mode == .exclusive else {
            return "\(store) supports only exclusive locks on one resource; \(mode.name) needs Redis or Valkey nodes"
        }
        guard ttl < shortestTTL else { return nil }
        return "\(store) expires locks in whole seconds; the ttl must be \(shortestTTL.secondsRoundedUp) s or more"
    }

    /// Returns the error answer for a command that the store does not support; nil for a supported command.
    package func refusal(of command: Command) -> Answer? {
        let reason: String?
        switch command.operation {
        case .verb(.acquire(let milliseconds, _)):
            reason = problem(with: command.mode, ttl: .milliseconds(milliseconds))
        case .verb, .keepPlace, .write, .ask, .replaceMarker: reason = problem(with: command.mode)
        }
        return reason.map { .failed(.other, $0) }
    }
}

extension [Capabilities] {
    /// Returns the reason why nodes with these capabilities can never grant the request; nil if a quorum supports the
    /// request.
    ///
    /// - Parameter lists: See ``Quorum/init(nodes:lists:)``.
    package func problem(with request: AcquireRequest, lists: [NodeSet]) -> String? {
        let permanentRefusals = map { $0.problem(with: request.mode, ttl: request.ttl) }
        let able = NodeSet(first: count).filter { permanentRefusals[$0] == nil }
        guard !Quorum(nodes: count, lists: lists).isMet(by: able) else { return nil }
        return permanentRefusals.lazy.compactMap { $0 }.first
    }
}
