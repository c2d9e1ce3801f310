package import RedlockCore
internal import RedlockIO
internal import RedlockRedis

/// The servers behind a node that is a set of Sentinels or a cluster.
package struct TopologyReport: Sendable {
    /// Each partition's primary, and the hash tag that the client prepends to that partition's keys.
    package var primaries: [(server: String, tag: String)] = []
    /// The number of shards in the cluster; nil for Sentinels.
    package var shards: Int?
    /// The time for which the primary must be unresponsive before a failover begins; nil if the user may not read the
    /// setting.
    package var detectionTime: Nanoseconds?
    /// The indices of the partitions that have no reachable primary.
    package var missing: [Int] = []
    /// The number of Sentinels in the URL that the other Sentinels cannot reach.
    package var silentSentinels = 0

    init() {}

    /// Queries a Sentinel or a cluster member, blocking the calling thread. Returns nil if the node is a single server.
    init?(of node: NodeAddress, locations: [Location], until deadline: Int64) {
        guard let servers = locations[0].servers else { return nil }
        primaries = locations.map { ($0.server.description, String(decoding: $0.keys.tag, as: UTF8.self)) }
        shards = servers.shards
        silentSentinels = servers.reachedSentinels.map { max(node.members.count - $0, 0) } ?? 0
        var setting = "cluster-node-timeout"
        var question = ["CONFIG", "GET", "cluster-node-timeout"]
        if case .sentinel(let name, _) = node.topology {
            setting = "down-after-milliseconds"
            question = ["SENTINEL", "MASTER", name]
        }
        guard var connection = try? Probe.connect(servers.informant, until: deadline, expecting: .keys) else { return }
        // A Sentinel that needs no password may reject `AUTH`, so ignore the error.
        try? Probe.signIn(servers.informant, connection: &connection)
        guard let replies = try? Probe.ask([question.words], connection: &connection),
            case .list(let words) = replies[0]
        else { return }
        detectionTime = ServerInfoReader.setting(setting, words: words).flatMap { Int64($0) }.map {
            Nanoseconds(clampingMilliseconds: $0)
        }
    }
}
