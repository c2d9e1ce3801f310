package import RedlockCore
package import RedlockIO
package import RedlockRedis

/// The server that has the keys of one partition of a Redis node.
package struct Location: Sendable {
    package let server: NodeAddress
    package let keys: KeySpace
    /// Nil for a single server.
    package let servers: Servers?

    /// Finds each partition as a client does. Only a cluster has more than one location. It blocks.
    ///
    /// - Parameter deadline: A time on ``BootClock``.
    /// - Returns: At least one location, and the numbers of the partitions that have none.
    static func all(of node: NodeAddress, keySpaces: [KeySpace], until deadline: Int64) throws(ProbeFailure)
        -> (found: [Location], missing: [Int])
    {
        var found: [Location] = []
        var missing: [Int] = []
        var failure: ProbeFailure?
        for keys in keySpaces where found.first?.keys.isOnCluster != false {
            // A shard that hangs must leave time for the others.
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
        let transport: BlockingTransport
        do {
            transport = try BlockingTransport {
                RedisTransport(to: [node], loop: $0, keys: keys, for: .reading)
            }
        } catch {
            throw .connection(.noDescriptor(error.description))
        }
        defer { transport.end() }
        while let event = transport.next(until: deadline) {
            if case .closed(let reason, let kind) = event {
                throw kind == .denied ? .givesNoLocks(reason) : .noPrimary(reason)
            }
            guard case .connected = event else { continue }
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

/// The servers behind a node that is a set of Sentinels or a cluster.
package struct TopologyReport: Sendable {
    /// Each partition's primary, and the hash tag that the client puts before its keys.
    package var primaries: [(server: String, tag: String)] = []
    /// Nil for Sentinels.
    package var shards: Int?
    /// How long the primary must be silent before a failover begins; nil if the user may not ask.
    package var detectionTime: Nanoseconds?
    /// The partitions without a primary that answers.
    package var missing: [Int] = []
    /// How many of the URL's Sentinels the others cannot reach.
    package var silentSentinels = 0

    package init() {}

    /// Nil for a single server. It blocks.
    init?(of node: NodeAddress, locations: [Location], until deadline: Int64) {
        guard let servers = locations[0].servers else { return nil }
        primaries = locations.map { ($0.server.description, String(decoding: $0.keys.tag, as: UTF8.self)) }
        shards = servers.shards
        var setting = "cluster-node-timeout"
        var questions = [["CONFIG", "GET", "cluster-node-timeout"]]
        if case .sentinel(let name, _) = node.topology {
            setting = "down-after-milliseconds"
            questions = [["SENTINEL", "MASTER", name], ["SENTINEL", "CKQUORUM", name]]
        }
        guard var connection = try? Probe.connect(servers.informant, until: deadline, expecting: .keys) else { return }
        // A Sentinel may need no password.
        try? Probe.signIn(servers.informant, connection: &connection)
        guard let replies = try? Probe.ask(questions.map(\.words), connection: &connection),
            case .list(let words) = replies[0]
        else { return }
        detectionTime = ServerInfoReader.setting(setting, words: words).flatMap { Int64($0) }.map {
            Nanoseconds(clampingMilliseconds: $0)
        }
        // The reply is `OK 2 usable Sentinels…`, or `NOQUORUM 1 usable Sentinels…`.
        switch replies.last {
        case .status(let text), .error(let text):
            let usable = text.split(separator: " ").dropFirst().first.flatMap { UInt8($0) }
            silentSentinels = usable.map { max(node.members.count - Int($0), 0) } ?? 0
        default: break
        }
    }
}
