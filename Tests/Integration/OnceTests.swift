import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@Suite("A lock that is held for a minimum time, and work that is done once")
struct OnceTests {

    @Test("The release leaves the rest of the minimum hold, which keeps other clients out", arguments: Store.links)
    func minimumHold(store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (one, other) = (try nodes.client(), try nodes.client())
        try await one.withLock(
            "job", .exclusive(holdingAtLeast: .seconds(600)), ttl: .seconds(5), waitingUpTo: .seconds(60)
        ) { _ in
        }
        // The release is over when a quorum has confirmed it.
        #expect(nodes.count { $0.lifetime(of: "job") > .seconds(300) } >= 2)
        #expect(nodes.allSatisfy { $0.lifetime(of: "job") < .seconds(620) })
        for redlock in [one, other] {
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("job", ttl: .seconds(5)) { _ in }
            }
            #expect(error?.code == .heldByAnother)
        }
        // A hold that was longer than the minimum leaves nothing.
        try await one.withLock("other", .exclusive(holdingAtLeast: .zero), ttl: .seconds(5)) { _ in }
        #expect(nodes.values(of: "other").count { $0 == nil } >= 2)
        await one.shutdown()
        await other.shutdown()
    }

    @Test("A minimum hold that is over lets a waiting client in", arguments: Store.all)
    func minimumHoldEnds(store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (one, other) = (try nodes.client(), try nodes.client())
        try await one.withLock(
            "job", .exclusive(holdingAtLeast: .milliseconds(600)), ttl: .seconds(5), waitingUpTo: .seconds(60)
        ) { _ in }
        try await other.withLock("job", ttl: .seconds(5), waitingUpTo: .seconds(60)) { _ in }
        await one.shutdown()
        await other.shutdown()
    }

    @Test("Arguments out of their range are refused")
    func ranges() async throws {
        let redlock = try Redlock(nodes: ["redis://127.0.0.1:1"])
        for body in [
            { _ = try await redlock.once("a", run: ScheduledRun(""), ttl: .seconds(5)) { _ in } },
            {
                _ = try await redlock.once("a", run: ScheduledRun("b"), ttl: .seconds(5), rememberedFor: .zero) { _ in }
            },
            { try await redlock.withLock("a", .exclusive(holdingAtLeast: .seconds(-1)), ttl: .seconds(5)) { _ in } },
        ] as [@Sendable () async throws -> Void] {
            let error = await #expect(throws: RedlockError.self) { try await body() }
            #expect(error?.code == .invalidArgument)
        }
        await redlock.shutdown()
    }
}

@Suite("redlock run for a run, for a minimum time, and forever")
struct OnceCommandTests {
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
        #expect(try await run(slot + ["--json"]).lines.last?.contains(#""event":"alreadyDone""#) == true)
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

    @Test("--every takes the run from the clock; --at-least leaves the lock behind")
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

    @Test("--forever starts the command again, with the lock released in between, until a signal ends it")
    func forever() async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        let script = "echo begins; read line || sleep 600; exit 3"
        let service = try Conversation(
            CLI.words(["run"]) + nodes + ["--forever", "service", "--", "sh", "-c", script])
        await service.expect("begins")
        service.write("end")
        let restart = await service.readLine()
        #expect(restart?.contains("exit code 3; it starts again") == true)
        await service.expect("begins")
        #expect(cluster.hasKey("service"))
        service.process.signal(SIGTERM)
        #expect(await service.finish().status == .exited(128 + SIGTERM))
        #expect(!cluster.hasKey("service"))
    }

    @Test(
        "Wrong arguments exit with 64, and the message says what is right",
        arguments: [
            (["--once", ""], "needs a name"), (["--every", "0s"], "from 1 second to 366 days"),
            (["--every", "15m+"], "is not a period"), (["--every", "15m+15m"], "less than the period"),
            (["--once", "2026-12-01", "--every", "1d"], "give either --once or --every"),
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
}
