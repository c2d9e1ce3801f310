import Redlock
import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Runs the command lines of the pages, by a shell instead of systemd, Kubernetes and cron. `.ci/pages/container` runs them
/// under systemd and in the image.
@Suite("Commands that people paste", .throttled(.servers))
struct PastedJobTests {
    private static let kubernetes = "docs/operations/kubernetes.md"

    /// What follows this text in the first line of the page that has it.
    private static func rest(after text: String, in page: String) -> String? {
        TextFile.lines(of: page).lazy.compactMap { line in
            line.firstRange(of: text).map { String(line[$0.upperBound...]) }
        }.first
    }

    /// The arguments of the container whose first option is this one, for a shell.
    private static func container(_ option: String) -> String? {
        rest(after: "command: [redlock, run, \(option)", in: kubernetes).map {
            option + $0.dropLast().replacing(", ", with: " ")
        }
    }

    private static let scheduledJobs = [
        rest(after: "ExecStart=redlock run ", in: "docs/guides/jobs.md"),
        rest(after: "- exec redlock run ", in: kubernetes),
    ]

    @Test("The pod of the CronJob retries, although its two outputs are separate pipes")
    func retry() async throws {
        let cluster = try await startCluster(nodes: 1)
        let line = try #require(Self.scheduledJobs[1]).replacing(
            "/usr/local/bin/report", with: "sh -c '[ $REDLOCK_ATTEMPT = 2 ]'")
        try await cluster.expect("set -o pipefail; $RUN --retry-delay 1ms \(line) </dev/null | cat")
    }

    @Test("A short report runs once, although three machines start it", arguments: scheduledJobs)
    func once(arguments: String?) async throws {
        let cluster = try await startCluster(nodes: 1)
        let line = try #require(arguments).replacing("/usr/local/bin/report", with: "printenv REDLOCK_RUN")
        let runs = try await cluster.expect("for machine in 1 2 3; do $RUN \(line) 2>/dev/null || exit; done")
        // The next run may become due during the test.
        #expect(!runs.isEmpty && runs.count == Set(runs).count, "\(runs)")
    }

    @Test("The standby of the leader takes over when the leader's pod is deleted")
    func leader() async throws {
        let cluster = try await startCluster(nodes: 1)
        let line = try #require(Self.container("--forever"))
            .replacing("/usr/local/bin/scheduler", with: "sh -c 'echo leads; exec sleep 600'")
        let first = try cluster.start("exec $RUN \(line)")
        await first.skip(to: "leads")
        let second = try cluster.start("exec $RUN \(line)")
        first.process.signal(15)
        await second.skip(to: "leads")
        second.process.signal(15)
        for pod in [first, second] { await pod.expect(end: .signalled(SIGTERM)) }
    }

    @Test(
        "The pipeline with a ticket reports a failed step or a signal, and leaves no lock", arguments: ["sh", "bash"],
        [
            ("true", 0), ("exit 3", 3), ("kill $PPID; $R status deploy && echo held", 1),
            ("redis-cli -u $REDLOCK_NODES del deploy", 76),
        ] as [(String, Int32)])
    func pipeline(shell: String, step: (script: String, exitCode: Int32)) async throws {
        let cluster = try await startCluster(nodes: 1)
        let folder = try TemporaryFolder()
        let page = TextFile.lines(of: "docs/guides/jobs.md")
        let recipe = page.drop { !$0.contains("ticket=$(redlock acquire") }.prefix { !$0.isEmpty }
        try folder.write(recipe.joined(separator: "\n"), to: "pipeline")
        try folder.write("#!/bin/sh\n\(step.script)\n", to: "migrate.sh")
        try folder.write("#!/bin/sh\necho deployed\n", to: "deploy.sh")
        // A file that this process has written cannot be executed while a concurrent fork still has it open.
        try await cluster.expect("cd \(folder.path); install migrate.sh migrate && install deploy.sh deploy")
        let lines = try await cluster.expect(
            "cd \(folder.path); PATH=${R%/*}:$PATH REDLOCK_NODE_TIMEOUT=10s \(shell) pipeline",
            exits: step.exitCode)
        #expect(lines.contains("deployed") == (step.exitCode == 0) && !cluster.hasKey("deploy"))
        #expect(lines.contains("held") == step.script.contains("held"), "the lock lasts until the step ends")
        withExtendedLifetime(folder) {}
    }

    /// The lines of the README and the guide that run a program under a lock, from `run` to `--`.
    private static let runLines = ["README.md", "docs/getting-started.md", "docs/guides/jobs.md"]
        .flatMap(TextFile.lines).filter { $0.hasPrefix("    ") }
        .compactMap { $0.firstMatch(of: #/redlock run (?:--node \S+ )?(.*? )-- /#).map { String($0.1) } }

    @Test(
        "Each printed `redlock run` reports a failure or SIGTERM, and leaves no lock", arguments: runLines,
        [false, true])
    func failure(line: String, isTerminated: Bool) async throws {
        let cluster = try await startCluster(nodes: 1)
        // A scheduled run would be retried for minutes.
        let options = line.contains(/--schedule|--every/) ? "--attempts 1 " : ""
        let program = try cluster.start("exec $RUN \(options)\(line) -- sh -c 'echo begins; read x; exit 3'")
        await program.skip(to: "begins")
        let name = String(try #require(line.split(separator: " ").last))
        #expect(cluster.hasKey(name))
        if isTerminated {
            program.process.signal(SIGTERM)
            try await eventually("it ends") { hasEnded(program.process.id) }
        }
        await program.expect(end: isTerminated ? .signalled(SIGTERM) : .exited(3))
        #expect(cluster.hasKey(name) == line.contains("--at-least"))
    }

    @Test("The check for a leader fails unless the lock is held")
    func noLeader() async throws {
        let cluster = try await startCluster(nodes: 1)
        let check = try #require(Self.rest(after: "command: [sh, -c, \"", in: Self.kubernetes)).dropLast(2)
            .replacing("redlock", with: "$R")
        try await cluster.expect("sleep() { :; }; \(check)", exits: 1)
        // A leader appears between the two checks.
        try await cluster.expect("sleep() { $R acquire scheduler; }; \(check)")
    }

    @Test(
        "The documented Kubernetes readiness probe passes only once the node grants locks",
        .slow("it waits for a quarantine"))
    func readiness() async throws {
        let cluster = try await startCluster(nodes: 1, isInitialized: false)
        let probe = try #require(Self.rest(after: "- test ", in: Self.kubernetes))
            .replacing("redis-cli", with: "redis-cli -p \(cluster.nodes[0].port)")
        try await cluster.expect("test \(probe) || $R run --nonblock r -- true", saying: "quarantine")
        try await cluster.expect("until test \(probe); do sleep 0.1; done; $R run --nonblock r -- true")
    }

    @Test("The crontab of the documentation works in cron's environment, in the time zone of TZ")
    func crontab() async throws {
        let cluster = try await startCluster(nodes: 1)
        let folder = try TemporaryFolder()
        try folder.write("REDLOCK_NODES=\(cluster.urls[0])\n", to: "conf")
        let line = try #require(TextFile.lines(of: "docs/guides/jobs.md").first { $0.hasPrefix("    0 3 * * *") })
        let job = line.dropFirst(14).replacing(
            "redlock run", with: "REDLOCK_CONFIG=\(folder.path)/conf $RUN"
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
}
