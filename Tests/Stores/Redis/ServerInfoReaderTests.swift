import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockRedis

@Suite(.throttled(.computation))
struct ServerInfoReaderTests {
    private static let time = Reply.list([.text("1700000000"), .text("5")])
    private static let primary = "run_id:a\r\nuptime_in_seconds:18\r\nrole:master\r\n"

    private func handshake(_ info: String, time: Reply = time, marker: Reply = .null) throws -> Handshake {
        try ServerInfoReader.handshake([.text(info), .text(""), time, marker])
    }

    private func serverInfo(_ info: String, time: Reply = time, marker: Reply = .null) throws -> ServerInfo {
        try handshake(info, time: time, marker: marker).primary.get()
    }

    @Test("INFO, TIME and the marker give the server info")
    func readFacts() throws {
        var expected = ServerInfo(
            name: "a", incarnation: "a", clock: .microseconds(1_700_000_000_000_005),
            marker: "text")
        expected.uptime = .seconds(18)
        #expect(try serverInfo(Self.primary + "master_replid2:0000\r\n", marker: .text("text")) == expected)
    }

    private func persistence(_ fields: String, settings: [String] = [], config: Reply? = nil) -> ServerInfo.Persistence
    {
        let replies = Array(repeating: Reply.null, count: 7) + [config ?? .list(settings.map(Reply.text))]
        return ServerInfo.Persistence(
            InfoText(fields.split(separator: " ").joined(separator: "\r\n")), replies: replies)
    }

    @Test(
        "The append-only file keeps a write at once, within a second, or not yet",
        arguments: [
            ("aof_enabled:0", "always", "never"), ("", nil, "never"), ("aof_enabled:1", "no", "never"),
            ("aof_enabled:1", "always", "everyWrite"), ("aof_enabled:1", "everysec", "everySecond"),
            ("aof_enabled:1", nil, "never"), ("aof_enabled:1 aof_pending_bio_fsync:1", "everysec", "pending"),
            ("aof_enabled:1 aof_last_write_status:err", "always", "pending"),
            ("aof_enabled:1 aof_rewrite_in_progress:1 aof_last_rewrite_time_sec:4", "always", "pending"),
            ("aof_enabled:1 aof_rewrite_scheduled:1 aof_last_rewrite_time_sec:0", "always", "pending"),
            ("aof_enabled:1 aof_buffer_length:70", "always", "everySecond"),
        ] as [(String, String?, String)])
    func diskSync(fields: String, fsync: String?, expected: String) {
        let diskSync = persistence(fields, settings: fsync.map { ["appendfsync", $0] } ?? []).diskSync
        #expect("\(diskSync)".hasPrefix(expected))
    }

    @Test(
        "`appendonly` is advised only where the server has that setting",
        arguments: [(Reply.error("NOPERM no"), true), (.error("ERR unknown command"), false), (.list([]), false)])
    func advice(config: Reply, isAdvised: Bool) {
        #expect("\(persistence("aof_enabled:0", config: config).diskSync)".contains("appendonly") == isAdvised)
    }

    @Test("A snapshot holds the sync back only with no-appendfsync-on-rewrite", arguments: ["yes", "no"])
    func pausedSync(setting: String) {
        let settings = ["appendfsync", "everysec", "no-appendfsync-on-rewrite", setting]
        let diskSync = persistence("aof_enabled:1 rdb_bgsave_in_progress:1", settings: settings).diskSync
        #expect((diskSync == .everySecond) == (setting == "no"))
    }

    @Test(
        "A server that can be asked may rewrite its log, unless it syncs nothing meanwhile", arguments: ["yes", "no"])
    func rewriteWithConfirmation(setting: String) {
        let settings = Reply.list(["appendfsync", "everysec", "no-appendfsync-on-rewrite", setting].map(Reply.text))
        let replies = Array(repeating: Reply.null, count: 7) + [settings]
        let info = InfoText("aof_enabled:1\r\naof_rewrite_in_progress:1")
        let persistence = ServerInfo.Persistence(info, replies: replies, synced: 5)
        #expect((persistence.diskSync == .everySecond) == (setting == "no") && persistence.syncedOffset == 5)
    }

    @Test("The slowest replica that is online gives the replicated offset, unless one has none")
    func offsets() {
        let offsets = persistence(
            "master_repl_offset:90 connected_slaves:3 slave0:state=online,offset=80,lag=0 "
                + "slave1:state=online,offset=70,lag=0 slave2:state=wait_bgsave,offset=0,lag=0")
        #expect(offsets.writtenOffset == 90 && offsets.replicatedOffset == 70)
        #expect(persistence("connected_slaves:1 slave0:state=online,lag=0").replicatedOffset == nil)
    }

    @Test("A master_replid2 changes the server's identity")
    func promotion() throws {
        let serverInfo = try serverInfo(Self.primary + "master_replid2:b\r\n")
        #expect(serverInfo.name == "a" && serverInfo.incarnation == "a/b")
    }

    @Test(
        "The replicas that are online are listed, and follow if their lag is at most 1 s",
        arguments: [
            ("", nil),
            ("connected_slaves:0 repl_backlog_active:1", .init(following: 0)),
            (
                "connected_slaves:2 slave0:state=online,offset=1,lag=0 slave1:state=online,offset=1,lag=1,type=replica",
                .init(following: 2)
            ),
            (
                "connected_slaves:2 slave0:state=online,offset=1,lag=0 slave1:state=online,offset=1,lag=2",
                .init(following: 1, lagging: 1)
            ),
            // Dragonfly has no offset, and its lag counts records.
            ("connected_slaves:1 slave0:state=online,lag=250", .init(following: 1)),
            ("connected_slaves:1 slave0:state=wait_bgsave,lag=0", .init(following: 0)),
            ("connected_slaves:1", .init(following: 0)),
        ] as [(String, ServerInfo.Replicas?)])
    func replicas(fields: String, replicas: ServerInfo.Replicas?) throws {
        #expect(try serverInfo(Self.primary + fields.replacing(" ", with: "\r\n")).replicas == replicas)
    }

    @Test("A server keeps its recorded identity after it has cleared master_replid2", arguments: ["a/b", "c/b"])
    func forgottenID(recorded: String) throws {
        let serverInfo = try serverInfo(Self.primary, marker: .text("\(recorded) 1 empty 0"))
        #expect(serverInfo.incarnation == (recorded == "a/b" ? "a/b" : "a"))
    }

    @Test(
        "Replicas and Sentinels are refused as lock nodes",
        arguments: ["role:slave", "role:replica", "redis_mode:sentinel", "server_mode:sentinel"])
    func unfit(field: String) throws {
        let handshake = try handshake("run_id:a\r\n\(field)\r\n")
        #expect(throws: NodeError.self) { try handshake.primary.get() }
    }

    @Test(
        "A server is identified by its run ID, or else by its replication ID, whatever its role",
        arguments: [
            ("run_id:a\r\nmaster_replid:b", "a"), ("run_id:a\r\nrole:king", "a"),
            ("role:master\r\nmaster_replid:b", "b"),
            ("role:master", nil), ("run_id:", nil), ("run_id:a b", nil), ("run_id:\u{1b}[2J\r\nmaster_replid:", nil),
        ])
    func identity(info: String, expected: String?) throws {
        let serverInfo = try serverInfo(info + "\r\n")
        #expect(serverInfo.name == expected && serverInfo.incarnation == expected)
        #expect(serverInfo.identityProblem == (expected == nil ? "INFO has neither run_id nor master_replid" : nil))
    }

    @Test(
        "If INFO, TIME or the data-loss marker is denied, the fields that depend on it are unknown",
        arguments: ["NOPERM no permissions", "ERR unknown command", "NOAUTH Authentication required.", "FORBIDDEN"])
    func denied(error: String) throws {
        let blind = try ServerInfoReader.handshake(Array(repeating: .error(error), count: 7)).primary.get()
        #expect(blind.name == nil && blind.clockProblem == "TIME: \(error)")
        #expect(blind.identityProblem?.contains(error.hasPrefix("NOPERM") ? "add +info" : error) == true)
        #expect(try serverInfo(Self.primary, time: .error(error), marker: .text("a 1 empty 0")).ownMarker == nil)
        #expect(try serverInfo(Self.primary, marker: .error(error)).clock == nil)
    }

    @Test(
        "After a temporary error the client asks again",
        arguments: [
            ("LOADING Redis is loading", ServerInfoReader.NotReady.Cause.loading), ("BUSY Redis is busy", .script),
            ("MASTERDOWN Link is down", .other), ("no upstream host", .other), ("ERR backend timed out", .other),
        ])
    func trouble(error: String, cause: ServerInfoReader.NotReady.Cause) {
        #expect(throws: ServerInfoReader.NotReady(cause: cause, reason: "INFO: \(error)")) {
            try ServerInfoReader.handshake(Array(repeating: .error(error), count: 4))
        }
    }

    @Test("A server that answers INFO while it loads its data is not ready")
    func loading() {
        #expect(throws: ServerInfoReader.NotReady.self) { try handshake(Self.primary, marker: .error("LOADING wait")) }
    }

    @Test(
        "A server counts as evicting only with both maxmemory and an eviction policy",
        arguments: [(1, "volatile-lru", true), (0, "volatile-lru", false), (1, "noeviction", false)])
    func eviction(limit: Int, policy: String, evicts: Bool) throws {
        let serverInfo = try serverInfo(Self.primary + "maxmemory:\(limit)\r\nmaxmemory_policy:\(policy)\r\n")
        #expect(serverInfo.evictionPolicy == (evicts ? policy : nil))
    }
}
