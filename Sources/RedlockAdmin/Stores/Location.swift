internal import RedlockCore
internal import RedlockIO
internal import RedlockRedis

/// The Redis server that stores a node's keys. On a cluster, the locks are divided into partitions, and each partition
/// has its own location.
struct Location: Sendable {
    let server: NodeAddress
    let keys: KeySpace
    /// The primary, and the Sentinel or cluster member that named it; nil if the node is a single server.
    let servers: Servers?
    let isReplica: Bool

    /// Finds the servers that store a node's keys, blocking the calling thread. A cluster has one location for each
    /// partition. Any other node has a single location.
    ///
    /// - Parameter deadline: A time in nanoseconds of ``BootClock``.
    /// - Returns: At least one location, and the indices of the partitions whose server was not found.
    static func all(of node: NodeAddress, keySpaces: [KeySpace], until deadline: Int64) throws(ProbeFailure)
        -> (found: [Location], missing: [Int])
    {
        var found: [Location] = []
        var missing: [Int] = []
        var failure: ProbeFailure?
        for keys in keySpaces where found.first?.keys.isOnCluster != false {
            // Give each partition only half of the remaining time, so that a hung shard leaves time for the others.
            let end = keySpaces.count == 1 ? deadline : (BootClock.nanoseconds + deadline) / 2
            do {
                found.append(try Location(of: node, keys: keys, until: end))
            } catch {
                missing.append(keys.partition.index)
                failure = failure ?? error
            }
        }
        if found.isEmpty, let failure { throw failure }
        return (found, missing)
    }

    private init(of node: NodeAddress, keys: KeySpace, until deadline: Int64) throws(ProbeFailure) {
        let transport = try Probe.startTransport { RedisTransport(to: [node], loop: $0, keys: keys, for: .reading) }
        defer { transport.end() }
        while let event = transport.next(until: deadline) {
            if case .closed(let reason, let kind) = event {
                throw kind == .denied ? .givesNoLocks(reason) : .noPrimary(reason)
            }
            guard case .connected(let handshake) = event else { continue }
            isReplica = if case .server(let info) = handshake { info.isReplica } else { false }
            let found = transport.inspect { ($0 as? RedisTransport)?.location(of: 0) }
            server = found?.servers.primary ?? node
            self.keys = found?.keys ?? keys
            servers = found?.servers
            return
        }
        throw node.topology == .single
            ? .connection(.answerTimedOut)
            : .noPrimary("too few members of \(node) responded, or the primary is not responding")
    }
}
