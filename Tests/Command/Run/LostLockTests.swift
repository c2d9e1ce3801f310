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
            CLI.words(["run", "--grace", "15s", "r", "--", "sh", "-c", script], on: cluster.urls))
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
            CLI.words(["run", "-v", "--grace", "15s", "r", "--", "bash", "-c", script], on: cluster.urls))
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
            "$RUN --max-hold 10s --grace 5s r -- sh -c 'trap \"echo tidied; exit\" TERM; kill -STOP $$; sleep 60'",
            exits: 76, saying: "tidied")
    }

    @Test("a command that ignores SIGTERM is killed by the end of --max-hold, however long the TTL is")
    func graceOfShortHold() async throws {
        let cluster = try await startCluster(nodes: 1)
        let lines = try await cluster.expect(
            "$RUN --ttl 1h --max-hold 4s r -- sh -c 'trap \"\" TERM; sleep 30; echo outlived'", exits: 76)
        #expect(!lines.contains("outlived"))
    }

    @Test("A long grace begins that much earlier, so that the command has ended when the lock expires")
    func longGrace() async throws {
        let cluster = try await startCluster(nodes: 1)
        let work = #"trap "redis-cli -u $REDLOCK_NODES pttl r; sleep 3; echo tidied" TERM; sleep 60; sleep 60"#
        let lines = try await cluster.expect(
            "$RUN --max-hold 10s --grace 5s r -- sh -c '\(work)'", exits: 76, saying: "tidied")
        #expect(lines.compactMap { Int($0) }.map { $0 > 3_000 } == [true], "\(lines)")
    }

    @Test(
        "A grace of more than half the lease is refused, with the settings that would allow it",
        arguments: [
            ("--grace 30s", "--ttl 60s and --quarantine 66s in all clients"),
            ("--ttl 2m --grace 20s", "use --quarantine 46s in"),
            ("--quarantine 12s --grace 10s", "use --quarantine 26s"),
            ("--ttl 3s --grace 2s", "use --ttl 4s"), ("--max-hold 3s --grace 2s", "use --max-hold 4s"),
        ])
    func excessiveGrace(options: String, advice: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect("$R run \(options) r -- true", exits: 64, saying: advice)
        try await cluster.expect("$RUN --grace 30s --ttl 60s --quarantine 66s r -- true")
    }

    @Test("After a loss, the command of a nested run gets SIGTERM only from its own redlock")
    func nestedLoss() async throws {
        let cluster = try await startCluster(nodes: 1)
        // `read` returns at each signal, so that two signals do not merge into one.
        let work =
            #"set -o posix; trap "echo signalled" TERM; exec <> <(:); echo ready; read -t 60; read -t 1; read -t 1"#
        let program = try cluster.start("exec $RUN --grace 15s r -- $RUN inner -- bash -c '\(work)'")
        await program.skip(to: "ready")
        cluster.takeAway("r")
        let lines = await program.expect(exit: 76)
        #expect(lines.count { $0 == "signalled" } == 1, "\(lines)")
    }

    enum Pause: CaseIterable {
        case freeze, freezeWithLongGrace, controlZ, controlZWithOrphan
    }

    @Test(
        "After a pause beyond the TTL, the work is killed before it resumes, whatever the grace",
        .timeLimit(.minutes(3)), arguments: Pause.allCases)
    func paused(_ pause: Pause) async throws {
        let cluster = try await startCluster(nodes: 1)
        let work = #"trap "echo terminated; exit" TERM; trap "echo resumed" CONT; echo work $$; read x; read x"#
        let command =
            pause == .controlZWithOrphan ? #"sh -c 'exec 3<&0; sh -c "$0" <&3 &' '\#(work)'"# : "sh -c '\(work)'"
        let grace = pause == .freezeWithLongGrace ? "--grace 2s" : ""
        // The first `wait` returns when the job is stopped.
        let status = "wait $!; while kill -0 $! 2>/dev/null; do sleep 0.1; done; wait $!"
        let shell = try cluster.start("set -m; $RUN -v --ttl 4s \(grace) r -- \(command) & echo job $!; \(status)")
        var ids: [Substring: pid_t] = [:]
        var hasCommandEnded = pause != .controlZWithOrphan
        while ids.count < 2 || !hasCommandEnded, let line = await shell.readLine() {
            let words = line.split(separator: " ")
            if words.count == 2 { ids[words[0]] = pid_t(words[1]) }
            hasCommandEnded = hasCommandEnded || line.contains("command ended")
        }
        let (job, worker) = (try #require(ids["job"]), try #require(ids["work"]))
        if [.freeze, .freezeWithLongGrace].contains(pause) {
            for id in [job, worker] { kill(id, SIGSTOP) }
        } else {
            kill(job, SIGTSTP)
        }
        try await eventually("the lock expires") { !cluster.hasKey("r") }
        kill(job, SIGCONT)
        try await eventually("the work ends") { hasEnded(worker) }
        let lines = await shell.expect(exit: 76)
        #expect(!lines.contains { ["terminated", "resumed"].contains($0) })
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
