internal import RedlockCore

/// Decides whether one node will keep a ticket's key through a crash, a failover and a full memory.
///
/// No holder restores a ticket's key, and the quarantine covers only a short TTL. The rule: *a node keeps the
/// key once the key is on its disk and on each replica that it lists, provided that the node does not evict.*
///
/// A server that can be asked must confirm the key. With `appendfsync everysec` that is not enough, because Redis 7.4.0
/// confirms too early. But if no sync is running at 0 s, the key is in the log, and a sync begins by 1.1 s. So if none is
/// running at 1.2 s either, that sync has finished.
struct KeyDurability {
    enum State: Equatable {
        case kept
        /// The node may keep the key later. The text says what is missing.
        case pending(String)
        /// The node's configuration rules it out. The text gives the reason, and what helps on this server.
        case never(String)
    }

    private static let syncInterval = Nanoseconds.milliseconds(1_200)

    /// The server and the end of its replication stream when it was first seen with the key.
    private var first: (incarnation: String?, offset: Int64)?
    private var syncBegunBy = Instant.distantFuture

    /// Takes a sample of the node, and returns what all samples show.
    ///
    /// - Parameter hasKey: Whether the node had the key just before it reported `info`.
    mutating func observe(_ info: ServerInfo, hasKey: Bool, askedAt: Instant, answeredAt: Instant) -> State {
        if let policy = info.evictionPolicy {
            return .never("the server can evict keys (\(policy)); set `maxmemory-policy noeviction`")
        }
        guard let persistence = info.persistence else {
            return .never("the server does not say what it writes to disk")
        }
        if case .never(let reason) = persistence.diskSync { return .never(reason) }
        guard let replicated = persistence.replicatedOffset else {
            return .never("the server does not say which keys its replicas have")
        }
        if !hasKey || first?.incarnation != info.incarnation { self = KeyDurability() }
        guard hasKey else { return .pending("the server does not have the key") }
        let offset = first?.offset ?? persistence.writtenOffset
        first = (info.incarnation, offset)

        if case .pending(let reason) = persistence.diskSync { return .pending(reason) }
        syncBegunBy = min(syncBegunBy, answeredAt + Self.syncInterval)
        guard offset <= persistence.syncedOffset, persistence.diskSync == .everyWrite || syncBegunBy <= askedAt else {
            return .pending("the key is not on disk yet")
        }
        guard offset <= replicated, info.replicas?.following == info.replicas?.listed else {
            return .pending("a replica has not received the key" + (persistence.slowestReplica.map { ": \($0)" } ?? ""))
        }
        return .kept
    }
}
