internal import RedlockCore

extension ServerInfo.Persistence {
    /// The commands that ``Question/persistence`` adds to a probe.
    static let commands = [
        ["INFO", "persistence"], ["CONFIG", "GET", "appendfsync"], ["CONFIG", "GET", "no-appendfsync-on-rewrite"],
    ]

    /// Reads the state of the append-only file and of the replicas.
    ///
    /// - Parameters:
    ///   - replies: The replies to a probe, followed by those to ``commands``.
    ///   - synced: The offset that the server has confirmed to ``LogSync``; nil if it cannot be asked.
    init(_ info: InfoText, replies: [Reply], synced: Int64? = nil) {
        self.init(Self.diskSync(info, replies: replies, canBeAsked: synced != nil))
        syncedOffset = synced ?? .max
        writtenOffset = info["master_repl_offset"].flatMap { Int64($0) } ?? 0
        let offsets = (info.onlineReplicas ?? []).map(\.replicaOffset)
        replicatedOffset = offsets.contains(nil) ? nil : offsets.compactMap { $0 }.min() ?? .max
    }

    /// Returns why the server syncs no log, and what helps; nil if it may sync one.
    static func lackOfLog(_ info: InfoText, replies: [Reply]) -> String? {
        let fsync = ServerInfoReader.setting("appendfsync", words: replies.settings)
        guard info["aof_enabled"] != "1" else {
            return fsync == "no" ? "the server never syncs its log to disk; set `appendfsync everysec`" : nil
        }
        // An ACL only hides the setting. ElastiCache and Dragonfly do not have it.
        let isHidden = if case .error(let text) = replies.last { text.hasPrefix("NOPERM") } else { false }
        let advice =
            fsync != nil || isHidden ? "set `appendonly yes`" : "a managed service may have no setting for that"
        return "the server does not write every change to disk; \(advice)"
    }

    private static func diskSync(_ info: InfoText, replies: [Reply], canBeAsked: Bool) -> DiskSync {
        if let reason = lackOfLog(info, replies: replies) { return .never(reason) }
        let fsync = ServerInfoReader.setting("appendfsync", words: replies.settings)
        guard fsync != nil || canBeAsked else {
            return .never(
                "the server does not say what is on disk; allow `CONFIG GET`, or `WAITAOF` on Redis 7.2 or later")
        }
        // A log that was switched on at run time has no keys until a rewrite ends, and INFO does not tell that rewrite
        // from a regular one.
        guard !info.isRewritingLog || canBeAsked else {
            return .pending(
                "the server is rewriting its log, and only `WAITAOF` of Redis 7.2 could confirm a key meanwhile")
        }
        let isPaused =
            (info.isRewritingLog || info["rdb_bgsave_in_progress"] == "1")
            && ServerInfoReader.setting("no-appendfsync-on-rewrite", words: replies.settings) == "yes"
        guard !isPaused, info["aof_last_write_status"] != "err" else { return .pending("the log is not being synced") }
        // With I/O threads, Redis 8.2 and later reply while the change is still in this buffer.
        if fsync == "always", info["aof_buffer_length"] ?? "0" == "0" { return .everyWrite }
        return info["aof_pending_bio_fsync"] ?? "0" == "0" ? .everySecond : .pending("the key is not on disk yet")
    }
}

extension [Reply] {
    /// The names and values in the replies to `CONFIG GET` that follow the replies to a probe.
    var settings: [Reply] {
        dropFirst(ServerInfoReader.probeReplies).flatMap { if case .list(let words) = $0 { words } else { [Reply]() } }
    }
}
