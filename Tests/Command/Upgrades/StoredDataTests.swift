import Redlock
import RedlockAdmin
import RedlockCore
import RedlockHost
import RedlockIO
import RedlockJSON
import RedlockRedis
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Each fixture was written by the commit in its name, and is never changed. A new version of a format adds a fixture.
@Suite("What earlier releases have stored opens whole", .timeLimit(.minutes(4)), .throttled(.servers))
struct StoredDataTests {
    /// Expects that the marker can be read. It names the server of the dump, so it is then replaced.
    private func adopt(_ url: String, withMarker cause: DataLossMarker.Cause = .declaredEmpty) async throws {
        let text = try await onOwnThread {
            try MarkerEditor.all(of: NodeAddress(url), keySpaces: [KeySpace()], for: .locks).first?.serverInfo.marker
        }
        #expect(text.flatMap(DataLossMarker.init)?.cause == cause, "\(text ?? "no marker")")
        try await initialize([url])
    }

    /// Runs `command` for each key of the dump, with `$key`, `$ttl` and `$lease` set, and its value as input.
    private func load(_ dump: Dump, by command: String) async throws {
        let loop =
            #"printf '%s\n' "$@" | while read -r key ttl value lease; do echo "$value" | base64 -d | { \#(command); }; done"#
        let outcome = try await Programs.run(["sh", "-ec", loop, "sh"] + dump.lines)
        try #require(outcome.status == .exited(0), "\(outcome.lines)")
    }

    @Test("The keys of each release on Redis", arguments: ["82e0f0aa", "ec737492"])
    func redis(of commit: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let dump = try Dump("\(commit)-redis.txt")
        let client = "redis-cli -e -p \(cluster.nodes[0].port)"
        try await load(dump, by: #"\#(client) -x SET "$key"; [ "$ttl" = -1 ] || \#(client) EXPIRE "$key" "$ttl""#)
        try await adopt(cluster.urls[0])
        try await LeftData(url: cluster.urls[0], tickets: dump.tickets).expectWhole()
    }

    #if Etcd
    @Test("The keys of each release on etcd", arguments: ["82e0f0aa", "ec737492"])
    func etcd(of commit: String) async throws {
        let server = try await EtcdServer.start(isInitialized: false)
        let dump = try Dump("\(commit)-etcd.txt")
        // The ID of a lease is part of the format: it encodes the TTL.
        for words in dump.lines.map({ $0.split(separator: " ").map(String.init) }) where words[3] != "0" {
            _ = try? server.ask(
                "/v3/lease/grant", request: .record(["ID": .string(words[3]), "TTL": .string(words[1])]))
        }
        // The second line of a hold begins with its end by the wall clock, which moves with the TTL.
        let moveEnd = #"sed "2s/^[0-9]*/$(($(date +%s) + ttl))/""#
        let put = #"etcdctl --endpoints 127.0.0.1:\#(server.port) put --lease "$(printf %x "$lease")" "$key""#
        try await load(dump, by: "\(moveEnd) | \(put)")
        try await adopt(server.url)
        try await LeftData(url: server.url, tickets: dump.tickets).expectWhole()
    }
    #endif

    #if PostgreSQL || MySQL
    @Test(
        "Each version of the table, after `redlock init`", arguments: SQLStore.allCases,
        ["dd6d4f9", "5ecdf99b", "82e0f0aa", "ec737492"])
    func table(on store: SQLStore, of commit: String) async throws {
        let (server, dump) = try await store.start(withTableOf: commit)
        let rows = try server.lockRows()
        // A quarantine would replace the marker before it has been checked.
        let outcome = try await CLI.run(["init", "--quarantine", "off"], on: [server.url(user: SQLUser.admin.login)])
        #expect(outcome.status == .exited(0), "\(outcome.lines)")
        #expect(outcome.lines.joined().contains("was migrated") == ["dd6d4f9", "5ecdf99b"].contains(commit))
        #expect(try server.lockRows() == rows)
        let isFirstVersion = commit == "dd6d4f9"
        try await adopt(server.url, withMarker: isFirstVersion ? .lostData : .declaredEmpty)
        try await LeftData(url: server.url, tickets: dump.tickets, hasJobs: !isFirstVersion).expectWhole()
    }
    #endif

    @Test("A settings file of 0.1.0")
    func settings() throws {
        let path = TextFile.path(of: "\(LeftData.folder)/82e0f0aa-settings.conf")
        let (nodes, settings) = try Redlock.settings { $0 == "REDLOCK_CONFIG" ? Array(path.utf8) : nil }
        #expect(nodes == Redlock.NodeList(["redis://a", "redis://b:6380", "redis://c/2"]))
        #expect(settings.keyPrefix == "lock:" && settings.partitions == 4)
        #expect(settings.ttl == .seconds(90) && settings.quarantine == .fixed(.seconds(100)))
        #expect(settings.nodeTimeout == .milliseconds(750) && settings.connectTimeout == .seconds(3))
        #expect(
            [settings.tls.authorities, settings.tls.certificate, settings.tls.key]
                == ["ca.pem", "client.pem", "client.key"].map { "/etc/redlock/\($0)" })
    }

    @Test("A scenario of 0.1.0 meets its expectations")
    func scenario() async throws {
        let path = TextFile.path(of: "\(LeftData.folder)/82e0f0aa-scenario.sim")
        let outcome = try await Programs.run([Programs.simulator, "run", path])
        #expect(outcome.status == .exited(0), "\(outcome.lines)")
    }

    @Test("The ACL of 0.1.0 allows a fenced lock and a job")
    func accessRules() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await initialize(cluster.urls, keyPrefix: "lock:")
        let rules = TextFile.lines(of: "\(LeftData.folder)/82e0f0aa-acl.txt")[0].split(separator: " ").dropFirst()
        let port = cluster.nodes[0].port
        #expect(try BlockingClient(port: port).command(["ACL", "SETUSER"] + rules.map(String.init)) == .status("OK"))
        try await cluster.expect(
            "REDLOCK_NODES=redis://redlock:PASSWORD@127.0.0.1:\(port) $RUN --key-prefix lock: --fencing --once v1 job -- true"
        )
        #expect(cluster.hasKey(Command.lowWaterMarkKey))
    }

    @Test("Each earlier member of Event and Health is still public, or the changelog names it")
    func changelog() {
        let changes = TextFile.lines(of: "CHANGELOG.md").joined()
        let declarations = TextFile.names(in: "Sources/Redlock/Diagnostics").flatMap(TextFile.lines)
        let words = Set(declarations.filter { $0.contains("public ") }.flatMap { $0.split { !$0.isLetter }.prefix(6) })
        let names = TextFile.lines(of: "\(LeftData.folder)/5ecdf99b-events.txt").filter { !$0.isEmpty }
        #expect(names.contains("retry"))
        for name in names where !words.contains(name[...]) {
            #expect(changes.contains("`\(name)`") || changes.contains(".\(name)`"), "\(name)")
        }
    }
}
