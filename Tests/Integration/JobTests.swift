import Redlock
import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@Suite("Jobs: what counts as done, and what the nodes remember")
struct JobTests {
    @Test(
        "A command that is asked to end and exits with 0 has not done its run",
        arguments: [SIGTERM, SIGINT, SIGQUIT, SIGHUP])
    func interrupted(by signal: Int32) async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = try cluster.start(
            #"exec $RUN --once 2026-12-01 r -- sh -c 'trap "exit 0" TERM INT QUIT HUP; echo begins; read x; exit 0'"#)
        await job.skip(to: "begins")
        job.process.signal(signal)
        await job.expect(exit: 128 + signal, ["'r' is not done"])
        try await cluster.expect("$RUN --once 2026-12-01 --attempts 1 r -- printenv REDLOCK_ATTEMPT", saying: "1")
    }

    @Test(
        "A body that returns because it is cancelled has not done its run", arguments: ["caller", "shutdown", "loss"])
    func cancelled(by cause: String) async throws {
        let nodes = try await startNodes(3, on: .memory)
        let (redlock, other) = (try nodes.client(), try nodes.client())
        let (leases, began) = AsyncStream<Lease>.makeStream()
        let call = Task {
            try await redlock.once("job", run: ScheduledRun("a"), ttl: .seconds(60)) { run in
                began.yield(run.lease)
                try? await Task.sleep(for: .seconds(600))
            }
        }
        let lease = await leases.first { _ in true }
        switch cause {
        case "caller": call.cancel()
        case "shutdown": await redlock.shutdown()
        default:
            try await nodes.takeAway("job")
            _ = try? await lease?.extend()
        }
        let error = await #expect(throws: (any Error).self) { try await call.value }
        let code: RedlockError.Code = cause == "loss" ? .lost : .shutDown
        #expect(cause == "caller" ? error is CancellationError : (error as? RedlockError)?.code == code)
        let attempt = try await other.once(
            "job", run: ScheduledRun("a"), policy: JobPolicy(retryDelay: .milliseconds(1))
        ) { $0.attempt }
        #expect(attempt == (cause == "loss" ? 2 : 1))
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
        await job.expect(exit: 128 + SIGUSR1, ["is not done"])
    }

    @Test(
        "TERM ends the wait for nodes that are to store the success",
        .slow("the line and the end take 3 s each"))
    func impatient() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = try cluster.start("exec $RUN --ttl 60s --once 2026-12-01 r -- redis-cli -u $REDLOCK_NODES SHUTDOWN")
        await job.skip(to: "waiting up to")
        job.process.signal(SIGTERM)
        await job.expect(exit: 76, ["too few nodes have recorded that"])
    }

    @Test("A window that changes its size interrupts no run")
    func window() async throws {
        let cluster = try await startCluster(nodes: 1)
        let job = try cluster.start("exec $RUN -v --once 2026-12-01 r -- sh -c 'exec 3<&0; cat <&3 &'")
        await job.skip(to: "command ended")
        job.process.signal(SIGWINCH)
        await job.expect(exit: 0)
    }

    @Test("A minimum hold needs a command that was started, but not one that succeeded")
    func minimumHold() async throws {
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect("$RUN --at-least 1h r -- /no/such", exits: 127)
        try await cluster.expect("$RUN --at-least 1h -n r -- false", exits: 1)
        try await cluster.expect("$RUN -n r -- true", exits: 75)
    }

    @Test("carry-over gives new nodes the records of jobs and the minimum holds, and no short leases")
    func carryOver() async throws {
        let (old, new) = (try await startCluster(nodes: 1), try await startCluster(nodes: 1))
        try await old.expect(
            "$RUN --once 2026-12-01 a -- true; $RUN --at-least 1h $'{b\\xff}:fencing' -- true; $ACQUIRE --ttl 30s c")
        old.onAll("SET", "d", String(repeating: "x", count: 300_000))
        let carry = "REDLOCK_NODES='\(old.urls[0])|\(new.urls[0])' $R admin carry-over $LOOK"
        TestNodes(new)[0].refuse(.outOfMemory)
        try await old.expect(carry, exits: 69, saying: "3 could not be copied")
        TestNodes(new)[0].accept()
        try await old.expect("\(carry) a", saying: "new list: 2")
        try await old.expect(carry, saying: "new list: 3")
        #expect(TestNodes(new)[0].keyCount == 3)
        try await new.expect("$RUN --once 2026-12-01 a -- true", exits: 77)
        try await new.expect("$RUN -n $'{b\\xff}:fencing' -- true", exits: 75)
        TestNodes(new)[0].deleteAll()
        try await old.expect(carry.replacing("|", with: ","), saying: "only list: 3")
        try await new.expect("$RUN --once 2026-12-01 a -- true", exits: 77)
        try await old.expect("\(carry) ''", exits: 64)
        try await old.expect("\(carry) --key-prefix p $(printf %01024d 0)", exits: 64, saying: "1025 bytes")
        old.nodes[0].kill()
        try await old.expect(carry, exits: 69, saying: "too few of the old nodes")
    }

    @Test("carry-over with one list fails while a node lacks a record")
    func carryOverToOneNode() async throws {
        let cluster = try await startCluster(nodes: 3)
        try await cluster.expect("$RUN --once 1 a -- true")
        TestNodes(cluster)[0].deleteAll()
        TestNodes(cluster)[0].refuse(.outOfMemory)
        try await cluster.expect("$R admin carry-over $LOOK", exits: 69)
    }

    @Test("carry-over copies more locks than one of its steps takes")
    func carryOverInSteps() async throws {
        let (old, new) = (try await startCluster(nodes: 1), try await startCluster(nodes: 1))
        try await old.expect("$RUN --at-least 1h a -- true")
        old.onAll("EVAL", "for i=1,200 do redis.call('copy','a',i) end", "0")
        try await old.expect(
            "REDLOCK_NODES='\(old.urls[0])|\(new.urls[0])' $R admin carry-over $LOOK", saying: "new list: 201")
        #expect(TestNodes(new)[0].keyCount == 201)
    }

    @Test("The crontab of the documentation works in cron's environment, in the time zone of TZ")
    func crontab() async throws {
        let cluster = try await startCluster(nodes: 1)
        let folder = try TemporaryFolder()
        try folder.write("REDLOCK_NODES=\(cluster.urls[0])\n", to: "conf")
        let line = try #require(TextFile.lines(of: "docs/guides/jobs.md").first { $0.hasPrefix("    0 3 * * *") })
        let job = line.dropFirst(14).replacing(
            "/usr/local/bin/redlock run", with: "REDLOCK_CONFIG=\(folder.path)/conf $RUN"
        )
        .replacing("/usr/local/bin/report", with: "env")
        let lines = try await cluster.expect("env -i ASAN_OPTIONS=$ASAN_OPTIONS TZ=AEST-10 \(job)", saying: "T17:00Z")
        #expect(!lines.contains { $0.hasPrefix("REDLOCK_NODES") })
        for zone in ["Australia/Sidney", "'CET 1'", "/etc/passwd"] {
            try await cluster.expect(
                "env -i ASAN_OPTIONS=$ASAN_OPTIONS TZ=\(zone) \(job)", exits: 64, saying: "has no time zone")
        }
        try folder.write("REDLOCK_NODES=redis://:secret@127.0.0.1:1", to: "conf")
        try await cluster.expect(
            "cd \(folder.path); chmod 644 conf; REDLOCK_NODES= $R status --config conf r", exits: 69,
            saying: "chmod 640")
        let advised = try await cluster.expect(
            "cd \(folder.path); chmod 640 conf; REDLOCK_NODES= $R status --config conf r", exits: 69)
        #expect(!advised.joined().contains("chmod"))
        try await cluster.expect("$R status --config /dev/zero r", exits: 64, saying: "at most 65536 bytes")
        withExtendedLifetime(folder) {}
    }

    @Test("A wait says why there is no quorum, also without a terminal")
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

    @Test("--forever ends if the nodes refuse its password, as `lead` does")
    func wrongPassword() async throws {
        let cluster = try await startCluster(nodes: 1)
        let run = "exec $RUN --forever --node \(cluster.urls[0].replacing("//", with: "//app:secret@")) r -- echo ran"
        try await cluster.expect(run, exits: 69, saying: "WRONGPASS")

        cluster.onAll("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all")
        let service = try cluster.start(run)
        await service.skip(to: "ran")
        cluster.onAll("ACL", "DELUSER", "app")
        await service.expect(exit: 69, ["WRONGPASS"])
    }
}
