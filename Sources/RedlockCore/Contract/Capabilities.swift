/// What the nodes of a store can do. It is known before any of them is dialled.
package struct Capabilities: Hashable, Sendable {
    /// The name of the store, for messages.
    package let store: String
    /// Whether it has every ``Mode``, and wait queues. Otherwise it has exclusive locks of one name.
    package var hasAllModes = false
    package var shortestTTL = Nanoseconds.zero
    /// Whether it passes messages on to waiting clients, and counts these clients.
    package var hasChannels = false
    /// Whether its keys end by a wall clock, which can be set.
    package var hasWallClock = true
    /// Whether a link that closes can still send its releases, although earlier commands are unanswered.
    package var isPipelined = true
    /// Whether a server can go on accepting writes after another one has taken its place.
    package var canBeDeposed = true
    /// Whether a dial that begins beside an open connection can take its place. On PostgreSQL it only identifies the server, which is much cheaper.
    package var canSelectAnyDial = true
    /// How many round trips one command may take. The node timeout is for each of them.
    package var roundTrips: Int64 = 1
    /// The least time that a dial gets, whatever the connect timeout. A dial to a SQL server includes a name lookup and about ten round trips.
    package var shortestDialTimeout = Nanoseconds.zero

    package static let redis = Capabilities(store: "Redis", hasAllModes: true, hasChannels: true)
    /// The nodes of `RedlockTesting`.
    package static let memory = Capabilities(store: "memory", hasAllModes: true, hasChannels: true, canBeDeposed: false)
    /// A command to a SQL server waits for the transaction under way, and its own may have to be repeated.
    package static let postgreSQL = Capabilities(
        store: "PostgreSQL", hasChannels: true, canSelectAnyDial: false, roundTrips: 3,
        shortestDialTimeout: .seconds(10))
    package static let mariaDB = Capabilities(
        store: "MariaDB or MySQL", isPipelined: false, roundTrips: 3, shortestDialTimeout: .seconds(10))
    /// etcd counts whole seconds, and looks for leases that are over twice a second. A transaction may need a lease first.
    package static let etcd = Capabilities(
        store: "etcd", shortestTTL: .seconds(5), hasWallClock: false, isPipelined: false, canBeDeposed: false,
        roundTrips: 4)

    /// Why the store can never grant such a lock; nil if it can.
    package func problem(with mode: Mode, ttl: Nanoseconds = .forever) -> String? {
        guard hasAllModes || mode == .exclusive else {
            return "\(store) supports only exclusive locks on one resource; \(mode.name) needs Redis or Valkey nodes"
        }
        guard ttl < shortestTTL else { return nil }
        return "\(store) expires locks in whole seconds; the ttl must be \(shortestTTL.secondsRoundedUp) s or more"
    }

    /// The answer to a command that the store cannot carry out; nil if it can.
    package func refusal(of command: Command) -> Answer? {
        let reason: String?
        switch command.operation {
        case .ask(.clock) where !hasWallClock: reason = "\(store) locks do not depend on a wall clock"
        case .verb(.acquire(let milliseconds, _)):
            reason = problem(with: command.mode, ttl: .milliseconds(milliseconds))
        case .verb, .write, .ask, .replaceMarker: reason = problem(with: command.mode)
        }
        return reason.map { .failed(.other, $0) }
    }
}

extension [Capabilities] {
    /// Why no quorum of nodes with these capabilities can ever grant the request; nil if one can.
    ///
    /// - Parameter lists: See ``Quorum/init(nodes:lists:)``.
    package func problem(with request: AcquireRequest, lists: [NodeSet]) -> String? {
        let permanentRefusals = map { $0.problem(with: request.mode, ttl: request.ttl) }
        let able = NodeSet(first: count).filter { permanentRefusals[$0] == nil }
        guard !Quorum(nodes: count, lists: lists).isMet(by: able) else { return nil }
        return permanentRefusals.lazy.compactMap { $0 }.first
    }
}
