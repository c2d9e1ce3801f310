package import RedlockCore

// The checks of a Redis that is declared durable.
//
// The operator vouches for what no client can see: that nobody puts an older copy of the data in its place, or relaxes
// its settings just before a restart. The client checks the rest, on each new connection.

extension ServerInfo.Durability {
    /// The commands that follow the probe in the handshake of a server that is declared durable.
    package static let commands = ServerInfo.Persistence.commands + [["CONFIG", "GET", "io-threads"]]

    /// The result for a node with several servers, any of which can take over with older data.
    package static let replicated = Self.refuted("the node is a cluster, or has Sentinels or replicas")

    /// - Parameter replies: The replies to a probe, followed by those to ``commands``.
    package init(_ replies: [Reply]) {
        let info = ServerInfoReader.info(in: replies)
        let hasBeenPromoted = info["master_replid2"]?.allSatisfy { $0 == "0" } == false
        if replies.contains(where: \.showsCluster) || info["connected_slaves"] != "0" || hasBeenPromoted {
            self = .replicated
        } else {
            self = Self.problem(info, settings: replies.settings).map(Self.refuted) ?? .confirmed
        }
    }

    private static func problem(_ info: InfoText, settings: [Reply]) -> String? {
        func setting(_ name: String) -> String? { ServerInfoReader.setting(name, words: settings) }
        guard info["aof_enabled"] == "1" else { return "`appendonly` is not `yes`" }
        guard let fsync = setting("appendfsync") else { return "`appendfsync` cannot be read; allow +config|get" }
        guard fsync == "always" else { return "`appendfsync` is not `always`" }
        guard setting("no-appendfsync-on-rewrite") == "no" else { return "`no-appendfsync-on-rewrite` is not `no`" }
        // With I/O threads, Redis 8.2 and later reply before they write the log.
        guard setting("io-threads") ?? "1" == "1" else { return "`io-threads` is above 1" }
        guard info.evictionPolicy == nil, info["maxmemory_policy"] != nil else {
            return "`maxmemory-policy` is not `noeviction`"
        }
        // A log that was switched on at run time has the keys only after its first rewrite.
        let isIncomplete = info.isRewritingLog && info["aof_last_rewrite_time_sec"] == "-1"
        guard !isIncomplete, info["aof_last_write_status"] != "err", info["aof_last_bgrewrite_status"] == "ok" else {
            return "the append-only file is incomplete, or could not be written"
        }
        return nil
    }
}
