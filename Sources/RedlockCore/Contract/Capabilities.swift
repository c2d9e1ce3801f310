/// What the nodes of a store can do. It is known before any of them is dialled.
package struct Capabilities: Hashable, Sendable {
    /// The name of the store, for messages.
    package let store: String
    /// Whether it has every ``Mode``, and markers. Otherwise it has exclusive locks of one name.
    package var hasAllModes = false
    package var shortestTTL = Nanoseconds.zero
    /// Whether it passes messages on to waiting clients, and counts these clients.
    package var hasChannels = false
    /// Whether its keys end by a wall clock, which can be set.
    package var hasWallClock = true

    package static let redis = Capabilities(store: "Redis", hasAllModes: true, hasChannels: true)
    package static let postgreSQL = Capabilities(store: "PostgreSQL", hasChannels: true)
    package static let mariaDB = Capabilities(store: "MariaDB or MySQL")
    /// etcd counts whole seconds, and looks for leases that are over twice a second.
    package static let etcd = Capabilities(store: "etcd", shortestTTL: .seconds(5), hasWallClock: false)

    /// Why the store can never grant such a lock; nil if it can.
    package func objection(to mode: Mode, ttl: Nanoseconds = .forever) -> String? {
        guard hasAllModes || mode == .exclusive else {
            return "\(store) has exclusive locks of one resource only; \(mode.name) needs Redis or Valkey nodes"
        }
        guard ttl < shortestTTL else { return nil }
        return "\(store) ends locks by whole seconds; the ttl must be \(shortestTTL.secondsRoundedUp) s or more"
    }

    /// The answer to a command that the store cannot carry out; nil if it can.
    package func refusal(of command: Command) -> Answer? {
        let reason: String?
        switch command.operation {
        case .announce where !hasChannels: return .failed(.denied, "\(store) passes on no messages")
        case .ask(.clock) where !hasWallClock: reason = "the locks of \(store) do not depend on a wall clock"
        case .verb(.take(let milliseconds, _)): reason = objection(to: command.mode, ttl: .milliseconds(milliseconds))
        case .verb(.release(.marker)): reason = objection(to: .once)
        case .verb, .announce, .ask: reason = objection(to: command.mode)
        }
        return reason.map { .failed(.other, $0) }
    }
}

extension [Capabilities] {
    /// Why no quorum of nodes with these capabilities can ever grant the request; nil if one can.
    ///
    /// - Parameter lists: See ``Parameters/lists``.
    package func objection(to request: AcquireRequest, lists: [NodeSet]) -> String? {
        let objections = map { $0.objection(to: request.mode, ttl: request.ttl) }
        let able = NodeSet(first: count).filter { objections[$0] == nil }
        guard able.count < count, !Quorum(nodes: count, lists: lists).isMet(by: able) else { return nil }
        return objections.lazy.compactMap { $0 }.first
    }
}
