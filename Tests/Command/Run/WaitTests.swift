import Redlock
import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock run while it waits for a lock", .throttled(.servers))
struct WaitTests {
    @Test("Without a terminal a wait prints nothing")
    func silentWait() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.takeAway("r")
        let outcome = try await CLI.run(["run", "--wait", "4s", "r", "--", "true"], on: cluster.urls)
        #expect(outcome.lines.count == 2, "\(outcome.lines)")
        #expect(outcome.lines.first?.hasPrefix("redlock: lock 'r'") == true)
    }

    @Test("A command that waits for a lock of its own `redlock run` gets an error that says so")
    func nested() async throws {
        let cluster = try await startCluster(nodes: 3)
        let inner = CLI.words(["run", "--wait", "0s", "r", "--", "true"], on: cluster.urls)
        let between = CLI.words(["run", "other", "--"], on: cluster.urls)
        for middle in [[], between] {
            let outcome = try await Programs.run(CLI.words(["run", "r", "--"], on: cluster.urls) + middle + inner)
            #expect(outcome.status == .exited(75))
            let process = outcome.lines.joined().contains("deadlock")
            #expect(process, "\(outcome.lines)")
        }
        // A lock with another key prefix or in another database is not its own.
        try await initialize(cluster.urls.map { "\($0)/1" })
        try await initialize(cluster.urls, keyPrefix: "p:")
        let database = cluster.urls.flatMap { ["--node", "\($0)/1"] }
        let elsewhere =
            CLI.words(["run"]) + database + ["r", "--", "true"]
        #expect(
            try await Programs.run(CLI.words(["run", "r", "--"], on: cluster.urls) + elsewhere) == ([], .exited(0)))
        let prefixed = CLI.words(["run", "--key-prefix", "p:", "r", "--", "true"], on: cluster.urls)
        #expect(try await Programs.run(CLI.words(["run", "r", "--"], on: cluster.urls) + prefixed) == ([], .exited(0)))
    }

    @Test("A waiting redlock run prints why there is no quorum, even without a terminal")
    func notices() async throws {
        let cluster = try await startCluster(nodes: 1)
        let run = "exec $R run --node-timeout 10s"
        cluster.onAll("CONFIG", "SET", "requirepass", "right")
        let wrong = cluster.urls[0].replacing("//", with: "//:wrong@")
        for (url, reason) in [
            (cluster.urls[0], "needs a password"), (wrong, "WRONGPASS"), ("redis://127.0.0.1:1", "refused"),
        ] {
            try await cluster.start("\(run) --wait forever --node \(url) r -- true").skip(to: reason)
        }
    }

    @Test("a new server that refuses writes fails a job with its own error, and not as a quarantine")
    func newServerRefusesWrites() async throws {
        let cluster = try await startCluster(nodes: 1, options: ["--min-replicas-to-write", "1"], isInitialized: false)
        try await cluster.expect("$R run --json -n --node-timeout 10s r -- true", exits: 69, saying: "errorReply")
    }

    @Test("After a restart, `run -n` fails on a held lock without waiting until the quarantine ends")
    func heldAfterRestart() async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .none)
        let (redlock, _) = try Redlock.withQuarantine(cluster.urls)
        let lease = try await redlock.acquire("r", ttl: .seconds(600), waitingUpTo: .zero)
        try await RedisNode(server: cluster.nodes[0]).restart()
        try await eventually("the holder has reclaimed its key") { cluster.hasKey("r") }
        try await cluster.expect("timeout 30 $R run -n -E 42 --quarantine 1h --node-timeout 10s r -- true", exits: 42)
        await lease.release()
        await redlock.shutdown()
    }

    @Test("The command says why it waits, and for how long; `--quarantine off` does not wait")
    func notice() async throws {
        let cluster = try await startCluster(nodes: 1, isInitialized: false)
        try await cluster.start("exec $R run --quarantine 1h r -- true").skip(to: " s of quarantine left")
        try await cluster.expect("REDLOCK_QUARANTINE=off $R run -n --node-timeout 10s r -- true")
        try await cluster.expect("$R run --quarantine maybe r -- true", exits: 64, saying: "off, or a time")
    }

    @Test("redlock run reports NOPERM if the user may not read the data-loss marker")
    func markerDenied() async throws {
        let cluster = try await startCluster(
            nodes: 1, options: ["--user", "bob", "on", ">secret1", "~r", "~r{r}*", "+@all"])
        let node = "--node redis://bob:secret1@127.0.0.1:\(cluster.nodes[0].port)"
        try await cluster.expect(
            "$R run -n --node-timeout 10s --quarantine 3s \(node) r -- true", saying: "the data-loss marker: NOPERM")
    }
}
