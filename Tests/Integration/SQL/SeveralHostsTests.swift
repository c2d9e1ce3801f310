#if PostgreSQL
import Redlock
import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A PostgreSQL URL with several hosts", .timeLimit(.minutes(3)), .throttled(.servers))
struct SeveralHostsTests {
    @Test("clients do not go back to a former PostgreSQL primary, even while its successor is down")
    func formerPrimary() async throws {
        let former = try await PostgreSQLServer.start()
        let successor = try await former.standby()
        try successor.promote()
        successor.occupy("resource", for: .seconds(3_000))
        let url = former.url.replacing("/locks", with: ",localhost:\(successor.port)/locks")
        func answer() async throws -> String {
            let (redlock, _) = try Redlock.withQuarantine([url], quarantine: .seconds(3))
            return try await redlock.shuttingDown { await redlock.answer() }
        }
        // On a busy machine, the successor may be too slow for the first dial.
        try await eventually("the successor is found") { try await answer().hasPrefix("heldByAnother") }
        successor.kill()
        #expect(try await answer().contains("only the former primary"))
    }

    @Test("two independent PostgreSQL servers in one URL are refused")
    func independentHosts() async throws {
        let servers = [try await PostgreSQLServer.start(), try await PostgreSQLServer.start()]
        let url = servers[0].url.replacing("/locks", with: ",localhost:\(servers[1].port)/locks")
        try await eventually("both answer") { try await Redlock.firstAnswer(of: url).contains("both accept writes") }
        withExtendedLifetime(servers) {}
    }

    @Test("of several PostgreSQL hosts, a client finds the primary behind a silent host and a standby")
    func severalHosts() async throws {
        let primary = try await PostgreSQLServer.start()
        let standby = try await primary.standby()
        let silent = try await startCluster(nodes: 1)
        silent.nodes[0].pause()
        let hosts = "127.0.0.1:\(silent.nodes[0].port),127.0.0.1:\(standby.port),localhost"
        let redlock = try Redlock.forTest(Redlock.nodes(inList: primary.url.replacing("127.0.0.1", with: hosts)).urls)
        try await redlock.withLock("r", waitingUpTo: .seconds(60)) { _ in #expect(primary.value(of: "r") != nil) }
        try standby.promote()
        let both = primary.url.replacing("127.0.0.1", with: "127.0.0.1:\(standby.port),localhost")
        let diagnosis = try await CLI.run([
            "doctor", "--json", "--time-limit", "60s", "--node", both,
        ])
        #expect(diagnosis.lines.joined().contains("several primaries"))
        primary.kill()
        try await redlock.withLock("s", waitingUpTo: .seconds(60)) { _ in #expect(standby.value(of: "s") != nil) }
        await redlock.shutdown()
        silent.stop()
    }

    @Test("while one host hangs, a standby is asked again, so the same dial finds it after its promotion")
    func promotedBesideHungHost() async throws {
        let primary = try await PostgreSQLServer.start()
        let standby = try await primary.standby()
        let silent = try await startCluster(nodes: 1)
        silent.nodes[0].pause()
        let url = standby.url.replacing("127.0.0.1", with: "127.0.0.1:\(silent.nodes[0].port),127.0.0.1")
        let countLogins = "SELECT sessions FROM pg_stat_database WHERE datname = 'locks'"
        let logins = try standby.administrate(countLogins, in: "postgres")
        let (redlock, events) = try Redlock.observed(Redlock.nodes(inList: url).urls)
        try await eventually("the standby was asked") {
            (try? standby.administrate(countLogins, in: "postgres")) != logins
        }
        try standby.promote()
        await events.wait(for: .nodeConnected)
        #expect(!events.events.contains { $0.kind == .nodeDisconnected })
        await redlock.shutdown()
        silent.stop()
    }
}
#endif
