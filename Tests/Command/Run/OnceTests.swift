import Redlock
import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock run --once, --every and --cron", .throttled(.servers))
struct OnceTests {
    @Test("--once runs the command once for a run; then the exit code is 77, or 0 with --once-ok")
    func once() async throws {
        let cluster = try await startCluster(nodes: 3)
        let job = ["job", "--", "sh", "-c", "echo $REDLOCK_RESOURCE $REDLOCK_RUN; exit $CODE"]
        let slot = ["--once", "2026-12-01T03:00", "--retry-delay", "1ms"]
        func run(_ options: [String], exiting code: Int = 0) async throws -> Programs.Outcome {
            let nodes = cluster.urls.flatMap { ["--node", $0] }
            return try await Programs.run(["env", "CODE=\(code)"] + CLI.words(["run"]) + nodes + options + job)
        }
        #expect(try await run(slot, exiting: 3).status == .exited(3))
        let first = try await run(slot)
        #expect(first.status == .exited(0) && first.lines == ["job 2026-12-01T03:00"], "\(first.lines)")
        let second = try await run(slot)
        #expect(second.status == .exited(77) && second.lines.isEmpty, "\(second.lines)")
        #expect(try await run(slot + ["--once-ok"]).status == .exited(0))
        #expect(try await run(slot + ["--json"]).lines.joined().contains(#""event":"alreadyDone""#))
        #expect(try await run(["--once", "2026-12-02"]).lines == ["job 2026-12-02"])
    }

    @Test("Of twenty commands for one run, one succeeds, while nodes are killed and started")
    func many() async throws {
        let cluster = try await startCluster(nodes: 5)
        for slot in ["2026-12-01", "2026-12-02", "2026-12-03"] {
            let faults = Task {
                for node in cluster.nodes.prefix(2) {
                    node.kill()
                    try? await Task.sleep(for: .milliseconds(100))
                    try await onOwnThread { try node.start() }
                }
            }
            let statuses = try await withThrowingTaskGroup(of: Programs.Outcome.self) { group in
                for number in 0..<20 {
                    group.addTask {
                        // Every third command fails, and another takes over.
                        try await CLI.run(
                            [
                                "run",
                                "--ttl", "5s", "--wait", "60s", "--node-timeout", "5s", "--attempts", "20",
                                "--retry-delay", "1ms", "--once", slot, "job", "--",
                                "sh",
                                "-c", "exit \(number % 3 == 0 ? 9 : 0)",
                            ], on: cluster.urls)
                    }
                }
                return try await group.reduce(into: []) { $0.append($1.status) }
            }
            try await faults.value
            #expect(statuses.count { $0 == .exited(0) } == 1, "\(statuses)")
            #expect(statuses.allSatisfy { [.exited(0), .exited(9), .exited(77)].contains($0) }, "\(statuses)")
        }
    }

    @Test("--every names the run by the current time, and --at-least keeps the lock after the command exits")
    func every() async throws {
        let cluster = try await startCluster(nodes: 3)
        let daily = ["--every", "1d+\(time(nil) % 86_400)s", "job", "--", "sh", "-c", "echo $REDLOCK_RUN"]
        let first = try await CLI.run(["run"] + daily, on: cluster.urls)
        #expect(first.status == .exited(0) && first.lines.first?.hasSuffix("Z") == true, "\(first.lines)")
        #expect(try await CLI.run(["run"] + daily, on: cluster.urls).status == .exited(77))
        #expect(
            try await CLI.run(["run", "--at-least", "10m", "r", "--", "true"], on: cluster.urls).status == .exited(0))
        #expect(try await CLI.run(["run", "-n", "r", "--", "true"], on: cluster.urls).status == .exited(75))
    }

    @Test(
        "Wrong arguments exit with 64, and the message says what is right",
        arguments: [
            (["--once", ""], "needs a name"), (["--every", "0s"], "from 1 second to 366 days"),
            (["--every", "15m+"], "is not a valid period"), (["--every", "15m+15m"], "less than the period"),
            (["--once", "2026-12-01", "--every", "1d"], "--once cannot be combined with --every"),
            (["--once", "a", "-E", "0"], "means that the run is done"),
            (["--once-ok"], "needs --once"), (["--once-for", "1d"], "needs --once"),
            (["--once-for", "0s", "--once", "2026-12-01"], "it must be from 1s"),
            (["--once", "2026-12-01", "--at-least", "1m"], "--at-least cannot be combined with a job"),
            (["--every", "1d", "--time-zone", "UTC"], "needs --schedule"),
            (["--once", "a", "--starting-deadline", "1m"], "needs --schedule or --every"),
            (["--forever", "--wait", "3s"], "--wait cannot be combined with --forever"),
            (["--forever", "--every", "1d"], "--every cannot be combined with --forever"),
        ])
    func usage(_ options: [String], _ words: String) async throws {
        let outcome = try await CLI.run(["run"] + options + ["r", "--", "true"])
        #expect(outcome.status == .exited(64))
        #expect(outcome.lines[0].contains(words), "\(outcome.lines)")
    }

    @Test("A nested run does not pass on the variables of the outer locks")
    func nestedVariables() async throws {
        let cluster = try await startCluster(nodes: 1)
        let names = "echo [$REDLOCK_PERMIT$REDLOCK_RUN$REDLOCK_ATTEMPT]"
        try await cluster.expect("$RUN --permits 2 a -- $RUN --once v1 b -- $RUN c -- sh -c '\(names)'", saying: "[]")
    }

    @Test("a schedule follows CRON_TZ, and the command keeps TZ")
    func cronZone() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            "TZ=UTC0 CRON_TZ='<+09>-9' $RUN --schedule '0 3 * * *' r -- sh -c 'echo $REDLOCK_RUN $TZ'",
            saying: "T18:00Z UTC0")
    }

    @Test("A machine in another time zone refuses the job, unless the due times agree or the schedule has its own zone")
    func twoZones() async throws {
        let cluster = try await startCluster(nodes: 1)
        let daily = "$RUN --once-ok --schedule '0 3 * * *'"
        try await cluster.expect("TZ=CET-1 \(daily) r -- true && TZ=WAT-1 \(daily) r -- true")
        for options in ["", "--rerun"] {
            try await cluster.expect(
                "TZ=UTC \(daily) \(options) r -- true", exits: 64, saying: "another time zone", "--time-zone")
        }
        #expect(!cluster.hasKey("r"))
        try await cluster.expect("TZ=CET-1 \(daily) --time-zone UTC r -- true && TZ=UTC \(daily) --rerun r -- true")
        let hourly = "$RUN --rerun --schedule @hourly s -- true"
        try await cluster.expect("TZ=CET-1 \(hourly) && TZ=UTC \(hourly)")
    }

    @Test("A running job blocks other runs and manual starts, and a named run that is under way is not done")
    func oneAtATime() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = try cluster.start("exec $RUN --once v1 r -- sh -c 'echo begins; read x'")
        await job.skip(to: "begins")
        for (options, code) in [("", 75), ("--every 1d --once-ok", 75), ("--once v1", 75), ("--once v1 --once-ok", 75)]
        {
            try await cluster.expect("$RUN -n \(options) r -- false", exits: Int32(code))
        }
        job.write("end")
        await job.expect(exit: 0)
    }

    @Test("--once-ok exits with 0 while a scheduled run is under way elsewhere")
    func scheduledElsewhere() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect("$RUN --every 366d r -- $RUN -n --every 366d --once-ok r -- false")
    }

    @Test(
        "By default, a named run waits for as long as it is under way elsewhere",
        .slowInCI("it outlasts the default wait"))
    func namedElsewhere() async throws {
        let cluster = try await startCluster(nodes: 1)
        let first = try cluster.start("exec $RUN --once v1 r -- sh -c 'echo begins; read x'")
        await first.skip(to: "begins")
        let second = try cluster.start("exec $RUN --once v1 --once-ok r -- false")
        await second.skip(to: "waiting for 'r': run v1, attempt 1")
        first.write("end")
        for replica in [first, second] { await replica.expect(exit: 0) }
    }

    @Test("A scheduled start stops waiting when the next run is due")
    func superseded() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.takeAway("r")
        try await cluster.expect("$RUN --every 1s --wait forever r -- true", exits: 75, saying: "the next run is due")
    }

    @Test(
        "A run is retried in the same process only if its output is a log",
        arguments: [(">out", 1), ("> >(cat)", 1), (">out 2>&1", 0), (">/dev/null", 0), (">out --attempts 2", 1)])
    func output(redirection: String, code: Int32) async throws {
        let cluster = try await startCluster(nodes: 1)
        let folder = try TemporaryFolder()
        let job = "$RUN \(redirection) --every 366d --retry-delay 1ms r -- sh -c '[ $REDLOCK_ATTEMPT = 2 ]' </dev/null"
        let lines = try await cluster.expect("cd \(folder.path); \(job)", exits: code)
        #expect(lines.joined().contains("would append") == (code != 0))
        withExtendedLifetime(folder) {}
    }

    @Test("A named run has no limit of attempts unless one is set, and --rerun goes beyond that")
    func attempts() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = "--once v1 --retry-delay 1ms r -- sh -c 'echo attempt $REDLOCK_ATTEMPT; exit 9'"
        for attempt in 1...8 { try await cluster.expect("$RUN \(job)", exits: 9, saying: "attempt \(attempt)") }
        try await cluster.expect("$RUN --attempts 8 --once-ok \(job)", exits: 70, saying: "exit code 9", "--rerun")
        try await cluster.expect("$RUN --attempts 8 --rerun --once v1 r -- true")
        try await cluster.expect("$RUN \(job)", exits: 77)
    }

    @Test("One machine retries a scheduled run, however short its wait for the lock is")
    func retries() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = "</dev/null $RUN --every 366d --retry-delay 1ms"
        try await cluster.expect(
            "echo work | $RUN --every 366d d -- sh -c '! read x'", exits: 1, saying: "standard input")
        try await cluster.expect("\(job) --wait 1h a -- sh -c '[ $REDLOCK_ATTEMPT = 3 ]'")
        try await cluster.expect("\(job) --wait 1h b -- false", exits: 1, saying: "attempt 7", "no attempts left")
        try await cluster.expect("\(job) -n c -- sh -c '[ $REDLOCK_ATTEMPT = 2 ]'")
        try await cluster.expect("\(job) --wait 1s e -- sh -c '[ $REDLOCK_ATTEMPT = 2 ] || ! sleep 2'")
    }

    @Test("A --rerun that fails does not start again by itself")
    func failedRerun() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = "timeout 60 $RUN --every 366d --retry-delay 1ms --rerun r -- sh -c 'echo ran; exit 9' </dev/null"
        #expect(try await cluster.expect(job, exits: 9).count { $0 == "ran" } == 1)
    }

    @Test(
        "One machine retries a scheduled run that has lost its lock, after its processes have ended",
        arguments: [("--ttl 6s", "redis-cli -u $REDLOCK_NODES DEL r"), ("--max-hold 2s", "true")])
    func retryAfterLoss(option: String, fault: String) async throws {
        let (cluster, folder) = (try await startCluster(nodes: 1), try TemporaryFolder())
        let first = "(trap \"\" TERM; exec sleep 600) & echo $! >worker; \(fault); wait"
        let program = "if [ $REDLOCK_ATTEMPT = 1 ]; then \(first); else ! kill -0 $(cat worker) && echo alone; fi"
        let job = "$RUN \(option) --every 366d --wait 1h --retry-delay 1ms r -- sh -c '\(program)' </dev/null"
        try await cluster.expect("cd \(folder.path); \(job)", saying: "attempt 1 of run", "alone")
        withExtendedLifetime(folder) {}
    }

    @Test("A failure that could not be stored is printed once")
    func retryAfterOutage() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = try cluster.start(
            "$RUN --every 366d --wait 1h --retry-delay 1ms r -- sh -c '[ $REDLOCK_ATTEMPT = 2 ] || "
                + "! redis-cli -u $REDLOCK_NODES CONFIG SET maxmemory 1' </dev/null")
        await job.skip(to: "attempt 1 of run")
        cluster.onAll("CONFIG", "SET", "maxmemory", "0")
        #expect(await !job.expect(exit: 0).joined().contains("attempt 1 of run"))
    }

    @Test("If the retry gets no lock, the exit code is that of the failed attempt")
    func retryWithoutLock() async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = "redis-cli -u $REDLOCK_NODES SET r taken PX 600000; exit 9"
        try await cluster.expect(
            "$RUN --every 366d --wait 5s -E 0 --retry-delay 1ms r -- sh -c '\(program)' </dev/null", exits: 9,
            saying: "giving up")
    }

    @Test("--once-ok does not take its own failure, which the nodes could not store, for an attempt elsewhere")
    func ownAttempt() async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = "redis-cli -u $REDLOCK_NODES CONFIG SET min-replicas-to-write 1; exit 3"
        try await cluster.expect(
            "$R run --node-timeout 3s --ttl 5m -n --every 366d --once-ok r -- sh -c '\(program)' </dev/null", exits: 3,
            saying: "NOREPLICAS")
    }

    @Test("A manual start of a completed run suggests --rerun, and an on-time start prints nothing")
    func byHand() async throws {
        let cluster = try await startCluster(nodes: 1)
        let late = "TZ=UTC $RUN --once-ok --schedule '0 0 29 2 *'"
        try await cluster.expect("\(late) a -- true")
        try await cluster.expect("\(late) a -- false", saying: "is already done; use --rerun")
        #expect(try await cluster.expect("\(late) --rerun a -- echo again") == ["again"])
        let night = "$RUN --every 366d --once-ok b -- true"
        let output = try await cluster.expect("\(night) && \(night) && $R status $LOOK --max-age 26h b")
        #expect(output.isEmpty, "\(output)")
    }

    @Test("Giving up a run because the lock is held is reported, even with -E 0")
    func givenUp() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll("SET", "r", "another client", "EX", "3600")
        try await cluster.expect("$RUN -n -E 0 --every 366d r -- true", saying: "giving up on run")
    }

    @Test("The exit code 0 after SIGTERM completes a run only with --trust-exit-code")
    func trustedExitCode() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = #"--once v1 r -- sh -c 'trap "exit 0" TERM; kill $PPID; while :; do sleep 0.1; done'"#
        try await cluster.start("exec $RUN \(job)").expect(end: .signalled(SIGTERM), ["--trust-exit-code"])
        try await cluster.expect("$RUN --trust-exit-code \(job)")
        try await cluster.expect("$RUN \(job)", exits: 77)
    }

    @Test(
        "Day fields that crontab and Kubernetes read differently are refused",
        arguments: ["*/40,2-7 * 5", "1 * */2", "1,* * 5"])
    func ambiguousDays(fields: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect("$RUN --schedule '0 6 \(fields)' r -- true", exits: 64, saying: "ambiguous")
    }

    @Test("A run whose process was killed has failed, and the next start takes it over")
    func killed() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            "$RUN --once v1 r -- sh -c 'kill -9 ${REDLOCK_HELD%% *}; sleep 60'; redis-cli -u $REDLOCK_NODES DEL r")
        try await cluster.expect(
            "$R status $LOOK r", exits: 1, saying: "running now:  no", "not recorded: run v1", "outcome unknown")
        try await cluster.expect("$RUN r -- $RUN -n --once v1 --once-ok r -- true", exits: 75)
        cluster.onAll("DEL", "r@v1:redlock-run")
        #expect(try await cluster.expect("$RUN --once v1 r -- printenv REDLOCK_ATTEMPT").contains("2"))
        // The last success outlasts the key of its run.
        cluster.onAll("DEL", "r@v1:redlock-run")
        try await cluster.expect("$RUN --once v1 r -- true", exits: 77)
    }

    @Test("A job that starts far from any due time warns, unless --time-zone matches the scheduler's")
    func otherZone() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = #"TZ=UTC $RUN --schedule "$(TZ=Asia/Tokyo date '+%M %H') * * *""#
        try await cluster.expect("\(job) a -- true", saying: "started 15 h", "--time-zone")
        #expect(try await cluster.expect("\(job) --time-zone Asia/Tokyo b -- true").isEmpty)
        let delayed = "\(job) --starting-deadline 20h --once-ok e -- true"
        #expect(try await cluster.expect("\(delayed) && \(delayed)").isEmpty)
        try await cluster.expect("\(job) --starting-deadline 1h c -- false", exits: 77, saying: "was skipped")
        try await cluster.expect("$R status $LOOK c", exits: 1, saying: "last skipped")
        try await cluster.expect("\(job) --time-zone UTC+9 d -- true", exits: 64)
    }

    @Test(
        "A run is not marked done if its command exits with 0 after a termination signal",
        arguments: [SIGTERM, SIGINT, SIGQUIT, SIGHUP])
    func interrupted(by signal: Int32) async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = try cluster.start(
            #"exec $RUN --once 2026-12-01 r -- sh -c 'trap "exit 0" TERM INT QUIT HUP; echo begins; read x; exit 0'"#)
        await job.skip(to: "begins")
        job.process.signal(signal)
        await job.expect(end: .signalled(signal), ["not recorded as complete"])
        try await cluster.expect("$RUN --once 2026-12-01 --attempts 1 r -- printenv REDLOCK_ATTEMPT", saying: "1")
    }

    @Test(
        "Nodes that restart at the end of a job still get its outcome or its minimum hold",
        arguments: [("--once 2026-12-01", 77), ("--at-least 1h", 75)])
    func restart(option: String, codeOfNext: Int32) async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = try cluster.start("exec $RUN -v --ttl 60s \(option) r -- sh -c 'read x'")
        await job.skip(to: "command started")
        cluster.nodes[0].kill()
        job.write("end")
        await job.skip(to: "command ended")
        try await TestNodes(cluster)[0].start()
        await job.expect(exit: 0)
        try await cluster.expect("$RUN -n \(option) r -- true", exits: codeOfNext)
    }

    @Test("A command that has succeeded without its lock exits with 76, and is not run again")
    func lost() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = "$RUN --ttl 60s --once 2026-12-01"
        try await cluster.expect("\(job) b -- redis-cli -u $REDLOCK_NODES DEL b", exits: 76)
        try await cluster.expect("\(job) b -- true", exits: 77)
    }

    @Test(
        "A run is not done if a signal that was passed on kills a worker that outlived the command",
        arguments: ["-v r", "r -- $RUN -v inner"])
    func worker(rest: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = try cluster.start("exec $RUN --once 2026-12-01 \(rest) -- sh -c 'sleep 600 &'")
        await job.skip(to: "command ended")
        job.process.signal(SIGUSR1)
        await job.expect(end: .signalled(SIGUSR1), ["may be incomplete"])
    }

    @Test(
        "TERM ends the wait for nodes that are to store the success",
        .slow("the line and the end take 3 s each"))
    func impatient() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = try cluster.start("exec $RUN --ttl 60s --once 2026-12-01 r -- redis-cli -u $REDLOCK_NODES SHUTDOWN")
        await job.skip(to: "waiting for the nodes")
        job.process.signal(SIGTERM)
        await job.expect(exit: 76, ["too few nodes have recorded its completion"])
    }

    @Test("SIGWINCH does not interrupt a run")
    func window() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = try cluster.start("exec $RUN -v --once 2026-12-01 r -- sh -c 'exec 3<&0; cat <&3 &'")
        await job.skip(to: "command ended")
        job.process.signal(SIGWINCH)
        await job.expect(exit: 0)
    }

    @Test("A success is recorded although the node is full for longer than the TTL")
    func fullNode() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = try cluster.start(
            "exec $RUN -v --ttl 4s --once v1 r -- redis-cli -u $REDLOCK_NODES CONFIG SET maxmemory 1")
        await job.skip(to: "command ended")
        await job.skip(to: "Redis is out of memory")
        for _ in 0..<3 { await job.skip(to: "renewed") }
        cluster.onAll("CONFIG", "SET", "maxmemory", "0")
        await job.expect(exit: 0)
        try await cluster.expect("$RUN --once v1 r -- false", exits: 77)
    }

    @Test("The exit code is not 0 if an orphan had to be stopped", arguments: ["", "--once v1 --trust-exit-code"])
    func stoppedOrphan(options: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = #"sh -c 'sleep 60 & trap "exit 0" TERM; kill $PPID; wait'"#
        try await cluster.start("exec $RUN \(options) r -- \(job)").expect(
            end: .signalled(SIGTERM), ["may be incomplete"])
    }

    @Test("With --signal-all, a run is not done either if a worker is still stopping after the command has exited")
    func stoppingWorker() async throws {
        let cluster = try await startCluster(nodes: 1)
        let worker = #"(trap "" TERM; kill $PPID; read line) <&3"#
        let script = #"sh -c 'trap "exit 0" TERM; exec 3<&0; \#(worker) & wait'"#
        let job = try cluster.start("exec $RUN --once v1 --trust-exit-code --signal-all r -- \(script)")
        await job.skip(to: "waiting for its descendants")
        await job.expect(end: .signalled(SIGTERM))
    }

    @Test(
        "A retry never reuses an inherited descriptor that may carry data",
        arguments: [
            ("<(seq 3)", 1), ("3</etc/passwd", 1), ("3>out", 1), ("3> >(cat)", 1),
            ("3</etc/passwd 3<&-", 0), ("3>&2", 0), ("3</dev/null", 0), ("3<empty", 0),
        ])
    func descriptors(redirection: String, code: Int32) async throws {
        let cluster = try await startCluster(nodes: 1)
        let folder = try TemporaryFolder()
        // The pipe of an outer run does not interfere.
        let job = "$RUN outer -- $RUN --every 366d --retry-delay 1ms r -- sh -c '[ $REDLOCK_ATTEMPT = 2 ]' </dev/null"
        let lines = try await cluster.expect("cd \(folder.path); touch empty; \(job) \(redirection)", exits: code)
        #expect(lines.joined().contains("inherited descriptor") == (code != 0))
        withExtendedLifetime(folder) {}
    }

    @Test("Standard input is not reused for a retry, even if it is the same file as the log")
    func inputIsLog() async throws {
        let (cluster, folder) = (try await startCluster(nodes: 1), try TemporaryFolder())
        let job = "$RUN --every 366d --retry-delay 1ms r -- sh -c '[ $REDLOCK_ATTEMPT = 2 ]' <log &>>log"
        try await cluster.expect("cd \(folder.path); echo row >log; \(job)", exits: 1)
        withExtendedLifetime(folder) {}
    }

    @Test("A command that is killed has failed, even if redlock gets SIGTERM, as under systemd after an OOM kill")
    func outOfMemory() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = #"$RUN --every 366d --retry-delay 1ms r -- sh -c 'trap "" TERM; kill $PPID; kill -9 $$' </dev/null"#
        #expect(try await !cluster.expect(job, exits: 137).joined().contains("attempt 2"))
        try await cluster.expect("$R status $LOOK r", exits: 1, saying: "exit code 137")
    }

    @Test("The next run does not supersede a --rerun that waits for the lock")
    func rerun() async throws {
        let cluster = try await startCluster(nodes: 1)
        let lines = try await cluster.expect(
            "redis-cli -u $REDLOCK_NODES SET r other EX 3; $RUN --every 1s --rerun r -- echo ran", saying: "ran")
        #expect(!lines.joined().contains("skipped run"))
    }
}
