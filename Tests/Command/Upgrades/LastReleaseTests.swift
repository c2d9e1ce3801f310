import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

private let lastRelease = environmentVariable("REDLOCK_TEST_LAST_RELEASE")

@Suite(
    "The last release runs beside this build", .enabled(if: lastRelease != nil, "run .ci/release/side-by-side"),
    .timeLimit(.minutes(5)), .throttled(.servers))
struct LastReleaseTests {
    private static let rounds = 10

    @Test("On Redis")
    func redis() async throws {
        let cluster = try await startCluster(nodes: 1, isInitialized: false)
        try await runSideBySide(on: cluster.urls[0])
        withExtendedLifetime(cluster) {}
    }

    #if PostgreSQL || MySQL || Etcd
    @Test("On the other stores", arguments: OtherStore.all)
    func other(store: OtherStore) async throws {
        let server = try await store.start(isInitialized: false)
        try await runSideBySide(on: server.url)
        withExtendedLifetime(server) {}
    }
    #endif

    /// The last release leaves its data. Then both take turns at one fenced lock.
    private func runSideBySide(on url: String) async throws {
        let old = try #require(lastRelease)
        let script = TextFile.path(of: "\(LeftData.folder)/leave-data")
        let left = try await Programs.run(["env", "REDLOCK_NODES=\(url)", script, old])
        try #require(left.status == .exited(0), "\(left.lines)")
        try await LeftData(url: url, tickets: left.lines.suffix(2)).expectWhole()

        let turns = """
            for round in $(seq \(Self.rounds)); do for redlock; do
                "$redlock" run --wait 2m --fencing shared -- sh -c 'echo $REDLOCK_FENCING_TOKEN; sleep 0.1; echo end' &
            done; done; wait
            """
        let lines = try await Programs.run([
            "env", "REDLOCK_NODES=\(url)", "sh", "-c", turns, "sh", old, Programs.redlock,
        ]).lines
        let tokens = Set(lines.compactMap { Int64($0) }).sorted()
        #expect(tokens.count == 2 * Self.rounds && lines == tokens.flatMap { [String($0), "end"] })
    }
}
