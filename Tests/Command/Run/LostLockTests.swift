import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock run after the loss of its lock", .throttled(.servers))
struct LostLockTests {
    @Test("Standard error reports once that renewals fail, and once that they work again")
    func failingRenewals() async throws {
        let cluster = try await startCluster(nodes: 1)
        let node = cluster.nodes[0]
        let program = try await holder(on: cluster.urls)
        node.command("CONFIG", "SET", "min-replicas-to-write", "1")
        let warning = try #require(await program.readLine())
        #expect(warning.hasPrefix("redlock: could not renew lock 'r'; retrying (127.0.0.1:\(node.port): "))
        node.command("CONFIG", "RESETSTAT")
        try await eventually("another renewal has failed") {
            guard case .string(let errors) = node.command("INFO", "errorstats") else { return false }
            return errors.contains("NOREPLICAS")
        }
        node.command("CONFIG", "SET", "min-replicas-to-write", "0")
        #expect(await program.readLine() == "redlock: renewals of lock 'r' have recovered")
        let outcome = await program.finish()
        #expect(outcome.status == .exited(0))
        #expect(outcome.lines == [])
    }

    @Test("If the server hangs, a warning comes while the lock can still be renewed")
    func overdueRenewal() async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = try await holder(on: cluster.urls)
        cluster.nodes[0].pause()
        let warning = await program.readLine()
        cluster.nodes[0].resume()
        #expect(warning == "redlock: the renewal of lock 'r' is overdue; waiting for the nodes to answer")
        #expect(await program.readLine() == "redlock: renewals of lock 'r' have recovered")
        #expect(await program.finish().status == .exited(0))
    }

    /// Starts a command that holds the lock until its input ends.
    private func holder(on urls: [String]) async throws -> Conversation {
        let program = try Conversation(
            CLI.words(["run", "--ttl", "15s", "r", "--", "sh", "-c", "echo ready; cat"], on: urls))
        await program.expect("ready")
        return program
    }

    @Test("The grace period covers the whole group, also when the command itself ends at once")
    func graceOfTheGroup() async throws {
        let cluster = try await startCluster(nodes: 3)
        // The shell dies of SIGTERM; its child needs a while longer.
        let script = """
            sh -c 'trap "sleep 0.3; echo cleaned up; exit" TERM; echo ready; while :; do sleep 0.05; done' &
            wait
            """
        let program = try Conversation(
            CLI.words(["run", "--ttl", "3s", "--grace", "60s", "r", "--", "sh", "-c", script], on: cluster.urls))
        await program.expect("ready")
        cluster.takeAway("r")
        let outcome = await program.finish()
        #expect(outcome.status == .exited(76))
        #expect(outcome.lines.contains("cleaned up"), "\(outcome.lines)")
    }

    @Test("Processes of the group that outlive the grace period are killed")
    func endOfTheGrace() async throws {
        let cluster = try await startCluster(nodes: 3)
        let script = "sh -c 'trap \"\" TERM; echo $$; while :; do sleep 0.05; done' & wait"
        let program = try Conversation(
            CLI.words(["run", "--ttl", "3s", "--grace", "100ms", "r", "--", "sh", "-c", script], on: cluster.urls))
        let process = try #require(await program.readLine().flatMap { Int32($0) })
        cluster.takeAway("r")
        #expect(await program.finish().status == .exited(76))
        try await eventually("it is gone") { hasEnded(process) }
    }

    @Test("During the grace period signals reach the rest of the group")
    func signalInTheGrace() async throws {
        let cluster = try await startCluster(nodes: 3)
        // The command itself ends at once; its child ends only on USR1.
        let script = """
            bash -c 'trap "" TERM; trap "echo signalled; exit" USR1; echo ready; while :; do sleep 0.05; done' &
            exec sleep 600
            """
        let program = try Conversation(
            CLI.words(["run", "-v", "--ttl", "3s", "--grace", "5m", "r", "--", "bash", "-c", script], on: cluster.urls))
        while let line = await program.readLine(), line != "ready" {}
        cluster.takeAway("r")
        while let line = await program.readLine(), !line.contains("command ended") {}
        program.process.signal(SIGUSR1)
        let outcome = await program.finish()
        #expect(outcome.lines.contains("signalled"), "\(outcome.lines)")
        #expect(outcome.status == .exited(76))
    }

    @Test("a command that is stopped gets to handle its SIGTERM at a loss")
    func stoppedAtLoss() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            "$RUN --max-hold 10s --grace 60s r -- sh -c 'trap \"echo tidied; exit\" TERM; kill -STOP $$; sleep 60'",
            exits: 76, saying: "tidied")
    }

    @Test("a command that ignores SIGTERM is killed by the end of --max-hold, however long the TTL is")
    func graceOfShortHold() async throws {
        let cluster = try await startCluster(nodes: 1)
        let lines = try await cluster.expect(
            "$RUN --ttl 1h --max-hold 4s r -- sh -c 'trap \"\" TERM; sleep 30; echo outlived'", exits: 76)
        #expect(!lines.contains("outlived"))
    }

    /// A script that runs `job` in the background, calls `pause` once that prints its process ID, and resumes both after
    /// the lock has expired. It prints the exit code. `$job` is redlock's process, and `$work` that of the work.
    private static func pausing(_ job: String, by pause: String) -> String {
        """
        set -m; exec 3< <(:) 4<>/dev/fd/3; \(job) >&4 3<&- 4>&- </dev/null & job=$!; read work <&4; \(pause)
        until grep -q '^State:.T' /proc/$job/status && [ $(redis-cli -u $REDLOCK_NODES EXISTS r) = 0 ]; do sleep 0.1; done
        kill -CONT $job; until grep -qs '^State:.Z' /proc/$job/status || ! [ -e /proc/$job ]; do sleep 0.1; done
        wait $job; echo "exit $?"; echo end >&4; read said <&4; echo "then: $said"
        """
    }

    /// Prints its process ID, and later whether it was resumed or got SIGTERM.
    private static let work =
        #"trap "echo terminated; exit" TERM; trap "echo resumed" CONT; echo $$; while :; do sleep 0.1; done"#

    @Test(
        "After a pause beyond the TTL, the work is killed before it resumes, unless --grace is above the default",
        arguments: [
            ("", "kill -STOP $job $work", "end"), ("", "kill -TSTP $job", "end"),
            ("--grace 1m", "kill -STOP $job $work", "terminated"),
        ])
    func paused(options: String, pause: String, said: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = "$RUN --ttl 4s \(options) r -- sh -c '\(Self.work)'"
        try await cluster.expect(Self.pausing(job, by: pause), saying: "exit 76", "then: \(said)")
    }

    @Test("After Ctrl-Z beyond the TTL, an orphan is killed before it resumes")
    func suspendedOrphan() async throws {
        let cluster = try await startCluster(nodes: 1)
        let orphan = "while [ -e /proc/$1 ]; do sleep 0.1; done; \(Self.work)"
        let job = #"$RUN --ttl 4s r -- sh -c 'sh -c "$0" - $$ &' '\#(orphan)'"#
        try await cluster.expect(Self.pausing(job, by: "kill -TSTP $job"), saying: "exit 76", "then: end")
    }

    @Test("the exit code is 76 if the release finds the lock gone")
    func gone() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect("$RUN r -- redis-cli -p \(cluster.nodes[0].port) del r", exits: 76)
    }

    @Test("A release that fails gets a warning, and does not change the exit code")
    func failedRelease() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            "$R run r -- redis-cli -u $REDLOCK_NODES SHUTDOWN", saying: "lock 'r' may stay held until its TTL expires")
    }
}
