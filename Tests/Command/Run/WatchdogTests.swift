import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("The work ends with its lock, whatever happens to redlock", .throttled(.servers))
struct WatchdogTests {
    /// A running `redlock run`, whose worker ignores SIGTERM.
    private struct Job {
        let program: Conversation
        let watchdog: pid_t
        let worker: pid_t

        var owner: pid_t { program.process.id }

        /// - Parameter wrapper: The words with which COMMAND starts the worker.
        init(on cluster: LocalCluster, options: String = "", wrapper: String = "setsid") async throws {
            let work = #"sh -c "trap \"\" TERM; echo ready $PPID \$\$; exec sleep 100""#
            program = try cluster.start("exec $RUN -v \(options) r -- sh -c '\(wrapper) \(work) & sleep 100'")
            // The worker may be ready before or after redlock has reported the start.
            var (ids, hasStarted) = ([pid_t](), false)
            while ids.isEmpty || !hasStarted, let line = await program.readLine() {
                if line.hasPrefix("ready") { ids = line.split(separator: " ").compactMap { pid_t($0) } }
                hasStarted = hasStarted || line.contains("command started")
            }
            try #require(ids.count == 2)
            watchdog = ids[0]
            worker = ids[1]
        }
    }

    private static let wrappers = ["timeout 100", "setsid", "setsid -f env -i", "$RUN inner --"]

    @Test("If redlock is killed, all work ends before the lock expires", arguments: wrappers)
    func killed(wrapper: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let inner = CLI.line(["run"])
        let job = try await Job(on: cluster, options: "--ttl 60s", wrapper: wrapper.replacing("$RUN", with: inner))
        // This signals the whole process group, as `kill -9 %1` does.
        try job.program.process.signalGroup(SIGKILL)
        try await eventually("the work and the watchdog end") { hasEnded(job.worker) && hasEnded(job.watchdog) }
        #expect(cluster.hasKey("r"))
        _ = await job.program.finish()
    }

    @Test(
        "If redlock is stopped, even with its watchdog, the work ends when the lease expires", arguments: [false, true])
    func stopped(withWatchdog: Bool) async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = try await Job(on: cluster, options: "--ttl 3s --once v1 --attempts 1")
        kill(job.owner, SIGSTOP)
        try await eventually("redlock is stopped") { isStopped(job.owner) }
        if withWatchdog { kill(job.watchdog, SIGSTOP) }
        try await eventually("the work ends") { hasEnded(job.worker) }
        #expect(kill(job.worker, 0) == 0, "its ID is not reused while redlock may signal it")
        kill(job.owner, SIGCONT)
        await job.program.expect(exit: 76, ["the command was terminated"])
    }

    @Test("A chain of short processes outside the command's group ends too", arguments: [true, false], ["", "setsid"])
    func chain(killsOwner: Bool, wrapper: String) async throws {
        let (cluster, folder) = (try await startCluster(nodes: 1), try TemporaryFolder())
        try folder.write(
            #"[ $1 != 20 ] || echo ready $2; [ $1 = 9999 ] && echo survived || \#(wrapper) sh chain $(($1 + 1)) $2 &"#,
            to: "chain")
        let program = try cluster.start(
            "cd \(folder.path); exec $RUN r -- sh -c 'timeout 100 sh chain 0 $PPID; sleep 100'")
        let watchdog = try #require(pid_t(await program.skip(to: "ready").split(separator: " ")[1]))
        kill(killsOwner ? program.process.id : watchdog, SIGKILL)
        // The output ends when the last process has exited.
        while let line = await program.readLine() { #expect(line != "survived") }
        _ = await program.finish()
        withExtendedLifetime(folder) {}
    }

    @Test("A signal to the command's parent reaches redlock, even from another process group")
    func relayed() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            #"$RUN r -- sh -c 'trap "kill \$!; exit 3" USR1; timeout 60 sh -c "kill -USR1 $PPID; exec sleep 60" & wait'"#,
            exits: 3)
    }

    @Test("Renewals move the deadline")
    func renewed() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect("$RUN --ttl 2s r -- sleep 3")
    }

    @Test("If the watchdog is killed, redlock kills the work, releases the lock, and fails")
    func watchdogKilled() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = try await Job(on: cluster)
        kill(job.watchdog, SIGKILL)
        await job.program.expect(exit: 137, ["the watchdog process has died"])
        #expect(hasEnded(job.worker) && !cluster.hasKey("r"))
    }

    @Test("A command that exits with 0 has not succeeded if its work is killed with the watchdog")
    func watchdogKilledLater() async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = try cluster.start("exec $RUN -v r -- sh -c 'echo $PPID ready; sleep 100 &'")
        let watchdog = try #require(pid_t(await program.skip(to: "ready").prefix { $0 != " " }))
        await program.skip(to: "waiting for its descendants")
        kill(watchdog, SIGKILL)
        await program.expect(exit: 137)
    }

    @Test(
        "If the watchdog is killed while redlock is stopped or killed too, the command's process group ends",
        arguments: [SIGSTOP, SIGKILL])
    func bothKilled(owner signal: Int32) async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = try await Job(on: cluster, wrapper: "")
        for process in [job.owner, job.watchdog] { kill(process, SIGSTOP) }
        kill(job.owner, signal)
        kill(job.watchdog, SIGKILL)
        try await eventually("the work ends") { hasEnded(job.worker) }
        kill(job.owner, SIGCONT)
        _ = await job.program.finish()
    }

    @Test("A stopped watchdog is continued, and `pkill redlock` does not match it")
    func watchdogStopped() async throws {
        let cluster = try await startCluster(nodes: 1)
        let lines = try await cluster.expect(
            #"$RUN r -- sh -c 'cat /proc/$PPID/comm; tr -d "\0" </proc/$PPID/cmdline; echo; kill -STOP $PPID'"#)
        #expect(lines == ["lock-watchdog", "lock-watchdog"])
    }

    @Test("A signal for all processes, as from systemd, is not passed on by the watchdog")
    func notRelayed() async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = try cluster.start("exec $RUN r -- sh -c 'echo $PPID ready; read x; exit 3'")
        let watchdog = try #require(pid_t(await program.skip(to: "ready").prefix { $0 != " " }))
        kill(watchdog, SIGTERM)
        program.write("go")
        await program.expect(exit: 3)
    }

    private func isStopped(_ process: pid_t) -> Bool {
        Files.text(of: "/proc/\(process)/stat")?.contains(") T ") == true
    }
}
