import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock run and the processes that its command leaves behind", .throttled(.servers))
struct DescendantTests {
    private func worker(of program: Conversation) async throws -> pid_t {
        try #require(await program.skip(to: "worker ").split(separator: " ").last.flatMap { pid_t($0) })
    }

    @Test("The lock is held until the last process of the group exits, and a message names that process")
    func held() async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = try cluster.start("exec $RUN r -- sh -c 'sleep 60 & echo worker $!; exit 3'")
        let worker = try await worker(of: program)
        await program.skip(to: "\(worker) (sleep). The lock is held until they exit")
        try await cluster.expect("$RUN -n r -- true", exits: 75)
        kill(worker, SIGKILL)
        await program.expect(exit: 3)
        #expect(!cluster.hasKey("r"))
    }

    @Test("Where prctl is forbidden, the command runs, and a signal still reaches what it leaves behind")
    func sandbox() async throws {
        let cluster = try await startCluster(nodes: 1)
        let sandbox = try await preloading(Programs.shim("sandbox")).joined(separator: " ")
        let program = try cluster.start("exec \(sandbox) $RUN -v r -- sh -c 'sleep 600 & echo worker $!'")
        let worker = try await worker(of: program)
        await program.skip(to: "command ended")
        #expect(cluster.hasKey("r"))
        program.process.signal(SIGTERM)
        try await eventually("the worker ends") { hasEnded(worker) }
        _ = await program.finish()
        #expect(!cluster.hasKey("r"))
    }

    @Test(
        "Where prctl is forbidden, an orphan keeps the lock if it has the descriptor or is in the process group",
        arguments: ["set -m;", closing])
    func hiddenOrphan(prefix: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let sandbox = try await preloading(Programs.shim("sandbox")).joined(separator: " ")
        let program = try cluster.start(
            "exec \(sandbox) $RUN -v r -- bash -c '\(prefix) sleep 600 >/dev/null 2>&1 & echo worker $!'")
        let worker = try await worker(of: program)
        await program.skip(to: "command ended")
        #expect(await program.readLine()?.contains("cannot see") == true && cluster.hasKey("r"))
        kill(worker, SIGKILL)
        await program.expect(exit: 0)
    }

    @Test("With --release-at-exit a daemon runs on without the lock")
    func daemon() async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = try cluster.start(
            "exec $RUN --release-at-exit r -- sh -c 'sleep 60 >/dev/null 2>&1 & echo worker $!'")
        let worker = try await worker(of: program)
        await program.expect(exit: 0)
        #expect(!hasEnded(worker) && !cluster.hasKey("r"))
        kill(worker, SIGKILL)
    }

    @Test(
        "The remaining processes of the group end when redlock is signalled or the lock is lost",
        arguments: [SIGTERM, SIGINT, SIGKILL, 0])
    func ended(by signal: Int32) async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = try cluster.start("exec $RUN -v --ttl 3s r -- sh -c 'sleep 600 & echo worker $!'")
        let worker = try await worker(of: program)
        await program.skip(to: "command ended")
        if signal == 0 { cluster.onAll("DEL", "r") } else { program.process.signal(signal) }
        try await eventually("the worker ends") { hasEnded(worker) }
        if signal == 0 { await program.expect(exit: 76) }
    }

    @Test("Before redlock stops its group, the members get SIGTSTP, so that an inner redlock can stop its command")
    func stop() async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = try cluster.start(
            #"exec $RUN -v r -- sh -c 'exec 3<&0; (read x; trap "echo stops" TSTP; echo ready; while :; do :; done) <&3 &'"#
        )
        await program.skip(to: "command ended")
        program.write("go")
        await program.skip(to: "ready")
        program.process.signal(SIGTSTP)
        await program.skip(to: "stops")
    }

    @Test(
        "A stopped command does not continue after its lock has ended, whatever the grace",
        arguments: ["", "--grace 1s"])
    func continued(grace: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        // With job control, the kernel stops redlock, because its shell could continue it.
        let shell = try cluster.start(
            #"set -m; $RUN \#(grace) --ttl 2s r -- sh -c 'trap "" TERM; trap "echo runs; exit" CONT; kill -TSTP $PPID; while :; do :; done' & "#
                + "wait $!; echo stopped; read x; bg >/dev/null; wait $!")
        await shell.skip(to: "stopped")
        try await TestNodes(cluster).waitUntilNoneHas("r")
        #expect(await !shell.expect(exit: 76).contains("runs"))
    }

    @Test("A command that stops with less than its grace left is killed, and redlock does not stop")
    func stopsLate() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            #"set -m; $RUN --ttl 60s --max-hold 3s r -- sh -c 'trap "kill -TSTP $PPID" TERM; sleep 60 & wait; exec sleep 60' & wait $!"#,
            exits: 76)
    }

    @Test("If the last worker ends while it is being stopped, redlock finishes its run")
    func endsWhileStopping() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            #"set -m; $RUN --once 2026-12-01 r -- sh -c '(trap exit TSTP; while kill -0 $$; do sleep 0.01; done; "#
                + "kill -TSTP $PPID; while :; do :; done) &' & wait $!")
        try await cluster.expect("$RUN --once 2026-12-01 r -- true", exits: 77)
    }

    @Test("A run also finishes if the watchdog is late to notice that end")
    func lateWatchdog() async throws {
        let cluster = try await startCluster(nodes: 1)
        let worker =
            #"trap "kill -STOP $PPID; echo $PPID; exit" TSTP; while kill -0 $$; do sleep 0.01; done; "#
            + "kill -TSTP $PPID; while :; do :; done"
        try await cluster.expect(
            "exec 3> >(read id; sleep 0.05; kill -CONT $id); set -m; $RUN r -- sh -c '(\(worker)) &' >&3 & wait $!")
    }

    @Test("The command of an inner run can read from the terminal")
    func nestedPrompt() async throws {
        let cluster = try await startCluster(nodes: 1)
        let run = CLI.line(["run"], on: [cluster.urls[0]])
        let terminal = try Terminal(running: "set -m; \(run) a -- \(run) b -- sh -c 'read x; exit $x'; exit $?")
        terminal.type("7\n")
        #expect(await terminal.status() == .exited(7))
    }

    @Test("If SIGINT ends a shell, its background processes end too")
    func background() async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = try cluster.start("exec $RUN r -- sh -c '(echo begins; exec sleep 600) & wait'")
        await program.skip(to: "begins")
        program.process.signal(SIGINT)
        try await eventually("it ends") { hasEnded(program.process.id) }
    }

    @Test("--forever ends with the shell of its terminal")
    func hangUp() async throws {
        let cluster = try await startCluster(nodes: 1)
        let run = CLI.line(["run"], on: [cluster.urls[0]])
        let terminal = try Terminal(
            running: "\(run) --forever r -- sh -c 'echo ${REDLOCK_HELD%% *} begins; exec sleep 600' & read x")
        let line = await terminal.read { $0.contains("begins") }
        let process = try #require(line.split(whereSeparator: \.isWhitespace).dropLast().last.flatMap { pid_t($0) })
        defer { if !hasEnded(process) { kill(process, SIGKILL) } }
        terminal.type("\n")
        _ = await terminal.status()
        try await eventually("it ends") { hasEnded(process) }
    }

    @Test("--forever kills the work that its command has left running, and does not exit with 0")
    func forever() async throws {
        let cluster = try await startCluster(nodes: 1)
        let service = try cluster.start(
            #"exec $RUN --forever --grace 50ms r -- sh -c 'trap "" TERM; sleep 600 & echo worker $!'"#)
        let worker = try await worker(of: service)
        await service.expect(exit: 143, ["run the program in the foreground"])
        #expect(hasEnded(worker))
    }

    @Test("--forever ends if its command dies of a SIGINT that was passed on, or cannot be started at all")
    func interrupted() async throws {
        let cluster = try await startCluster(nodes: 1)
        let service = try cluster.start("exec $RUN --forever r -- env --default-signal sh -c 'echo begins; read x'")
        await service.skip(to: "begins")
        service.process.signal(SIGINT)
        try await eventually("it ends") { hasEnded(service.process.id) }
        try await cluster.expect("$RUN --forever r -- /no/such", exits: 127)
    }

    @Test("a helper that the shell started before `exec redlock` is not under the lock")
    func stranger() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            """
            file=$(mktemp); trap 'kill $(cat $file); rm $file' EXIT
            (sleep 600 >/dev/null 2>&1 & echo $! >$file; exec $RUN r -- true) && kill -0 $(cat $file)
            """)
    }

    @Test("the lock outlasts a chain of processes, each of which starts the next in a new session")
    func chain() async throws {
        let (cluster, folder) = (try await startCluster(nodes: 1), try TemporaryFolder())
        try folder.write(#"if [ $1 -gt 0 ]; then setsid sh chain $(($1 - 1)) & else touch done; fi"#, to: "chain")
        try await cluster.expect("cd \(folder.path); $RUN r -- sh chain 600; test -e done")
        withExtendedLifetime(folder) {}
    }

    @Test(
        "a loss ends a worker in another process group or session",
        arguments: ["", "--release-at-exit"], ["timeout 100", "setsid", ""])
    func descendants(options: String, wrapper: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let run = try cluster.start(
            #"$RUN --ttl 2 \#(options) r -- sh -c '\#(wrapper) sh -c "trap \"\" TERM; echo \$\$; exec sleep 100" & wait'"#
        )
        let line = try #require(await run.readLine())
        let worker = try #require(Int32(line), "\(line)")
        cluster.onAll("DEL", "r")
        try await eventually("the worker is gone", within: .seconds(30)) { kill(worker, 0) != 0 }
        await run.expect(exit: 76)
    }

    @Test(
        "After a requested stop, an orphan gets one SIGTERM, its child gets none, and both take their time",
        arguments: ["", "--forever --grace 1ms", "--release-at-exit"])
    func orphan(options: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let folder = try TemporaryFolder()
        try folder.write(
            """
            exec 3<&0
            trap 'count=$((count + 1))' TERM
            sh -c 'echo begins; read x; echo finished' <&3 &
            until wait; do :; done
            echo "signals: $count."
            """, to: "server")
        let program = try cluster.start("exec $RUN \(options) r -- sh -c 'sh \(folder.path)/server; exit'")
        await program.skip(to: "begins")
        program.process.signal(SIGTERM)
        await program.skip(to: "waiting for its descendants")
        #expect(cluster.hasKey("r"))
        await program.expect(end: .signalled(SIGTERM), ["finished", "signals: 1."])
        withExtendedLifetime(folder) {}
    }

    /// Closes all descriptors of a bash script but the standard streams.
    private static let closing = #"for n in {3..255}; do eval "exec $n>&-"; done;"#

    @Test(
        "Background work that keeps the descriptor or the session keeps the lock",
        arguments: ["setsid", "\(closing) set -m;"])
    func halfDetached(prefix: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = try cluster.start("exec $RUN r -- bash -c '\(prefix) sleep 60 &>/dev/null & echo worker $!'")
        let worker = try await worker(of: program)
        await program.skip(to: "The lock is held until they exit")
        kill(worker, SIGKILL)
        await program.expect(exit: 0)
    }

    @Test("The loss of an outer lock sends SIGTERM to the workers of an inner command too")
    func nestedLoss() async throws {
        let cluster = try await startCluster(nodes: 1)
        let script = #"trap : TERM; sh -c "redis-cli -u $REDLOCK_NODES DEL a; exec sleep 60"; echo "status $?""#
        try await cluster.expect(
            "$RUN --grace 15s a -- $RUN b -- bash -c '\(script)'", exits: 76, saying: "status 143")
    }

    /// An orphan in a session of its own misses the SIGCONT for the command's group.
    @Test(
        "A suspended command or orphan is continued, so that it can handle its SIGTERM",
        arguments: ["", #"'setsid sh -c "$0" & wait'"#])
    func suspended(parent: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let work = "'trap exit TERM; echo worker $$; while sleep 0.1; do :; done'"
        let program = try cluster.start("exec $RUN r -- sh -c \(parent) \(work)")
        let worker = try await worker(of: program)
        defer { if !hasEnded(worker) { kill(worker, SIGKILL) } }
        kill(worker, SIGSTOP)
        program.process.signal(SIGTERM)
        try await eventually("it ends") { hasEnded(worker) }
        _ = await program.finish()
    }
}
