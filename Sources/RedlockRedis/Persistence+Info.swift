internal import RedlockCore

extension ServerInfo.Persistence {
    /// The commands that ``Question/persistence`` adds to a probe.
    static let commands = [
        ["INFO", "persistence"], ["CONFIG", "GET", "appendfsync"], ["CONFIG", "GET", "no-appendfsync-on-rewrite"],
    ]

    /// Reads the state of the append-only file and of the replicas.
    ///
    /// - Parameter settings: The names and values from `CONFIG GET`. Many servers deny that command, and are then taken
    ///   to have the default, `appendfsync everysec`.
    init(_ info: InfoText, settings: [Reply]) {
        self.init(Self.diskSync(info, settings: settings))
        writtenOffset = info["master_repl_offset"].flatMap { Int64($0) } ?? 0
        for fields in info.onlineReplicas ?? [] {
            let offset = fields.first { $0.hasPrefix("offset=") }.flatMap { Int64($0.dropFirst("offset=".count)) }
            replicatedOffset = min(replicatedOffset, offset ?? -1)
        }
    }

    private static func diskSync(_ info: InfoText, settings: [Reply]) -> DiskSync {
        let fsync = ServerInfoReader.setting("appendfsync", words: settings)
        guard info["aof_enabled"] == "1", fsync != "no" else { return .never }
        let isRewriting = info["aof_rewrite_in_progress"] == "1"
        // A log that was switched on at run time has the keys only after its first rewrite.
        let isIncomplete =
            (isRewriting || info["aof_rewrite_scheduled"] == "1") && info["aof_last_rewrite_time_sec"] == "-1"
        let isPaused =
            (isRewriting || info["rdb_bgsave_in_progress"] == "1")
            && ServerInfoReader.setting("no-appendfsync-on-rewrite", words: settings) == "yes"
        guard !isIncomplete, !isPaused, info["aof_last_write_status"] != "err" else { return .pending }
        if fsync == "always" { return .everyWrite }
        return info["aof_pending_bio_fsync"] ?? "0" == "0" ? .everySecond : .pending
    }
}

extension [Reply] {
    /// The names and values in the replies to `CONFIG GET` that follow the replies to a probe.
    var settings: [Reply] {
        dropFirst(ServerInfoReader.probeReplies).flatMap { if case .list(let words) = $0 { words } else { [Reply]() } }
    }
}
