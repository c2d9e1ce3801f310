import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Which processes redlock run leaves alone", .throttled(.servers))
struct DaemonTests {
    /// Closes all descriptors of a bash script but the standard streams.
    private static let closing = #"for n in {3..255}; do eval "exec $n>&-"; done;"#
    private static let canUnshare = getuid() == 0

    private let folder: TemporaryFolder

    init() throws { folder = try TemporaryFolder() }

    /// Runs a script in the folder, where `job` is a bash script that has closed its other descriptors.
    @discardableResult
    private func expect(_ script: String, job: String = "") async throws -> [String] {
        let cluster = try await startCluster(nodes: 1)
        try folder.write("\(Self.closing)\n\(job)", to: "job")
        defer { withExtendedLifetime(folder) {} }
        return try await cluster.expect("cd \(folder.path); \(script)")
    }

    @Test(
        "A daemon outlives a success, and a failure only with --release-at-exit",
        arguments: [("", 0, true), ("", 1, false), ("--release-at-exit", 1, true)])
    func exitCode(option: String, code: Int, survives: Bool) async throws {
        try await expect(
            "$RUN \(option) r -- bash job; test $? = \(code) && \(survives ? "" : "!") kill $(cat pid)",
            job: "setsid sh -c 'echo $$ >pid; exec sleep 600' &>/dev/null & until [ -s pid ]; do :; done; exit \(code)")
    }

    @Test(
        "After a failure or a stop, a daemon gets one SIGTERM, and SIGKILL after the grace",
        arguments: ["exit 1", "kill $PPID; exec sleep 600"])
    func stubborn(end: String) async throws {
        let daemon = #"trap "echo signalled >>log" TERM; echo $$ >pid; while :; do sleep 0.1; done"#
        let lines = try await expect(
            "$RUN --grace 2s r -- bash job; cat log; ! kill $(cat pid) 2>/dev/null",
            job: "setsid sh -c '\(daemon)' &>/dev/null & until [ -s pid ]; do :; done; \(end)")
        #expect(lines.count { $0 == "signalled" } == 1 && lines.contains { $0.contains("stopping the daemons") })
    }

    @Test("A retry begins only when the daemon of the failed attempt has ended")
    func retry() async throws {
        try await expect(
            "$RUN --every 300d --attempts 2 --retry-delay 1ms r -- bash job </dev/null 2>&1",
            job: "[ ! -e pid ] || { ! kill $(cat pid); exit; }; setsid sleep 600 &>log & echo $! >pid; exit 1")
    }

    @Test(
        "A detached worker that keeps the command's output or error keeps the lock",
        arguments: [("", ""), (">/dev/null", ""), ("2>/dev/null", ""), ("", "&>/dev/null"), ("", "&>>log")], [0, 1])
    func keepsOutput(redirections: (worker: String, outer: String), code: Int) async throws {
        try await expect(
            "$RUN r -- bash job \(redirections.outer); test -e done",
            job: """
                setsid sh -c 'touch begun; sleep 1; touch done' \(redirections.worker) &
                until [ -e begun ]; do :; done
                exit \(code)
                """)
    }

    @Test("So does one that has set close-on-exec on its output, as Node.js does")
    func closeOnExec() async throws {
        let worker = #"fcntl($_, 2, 1) for STDOUT, STDERR; open F, ">begun"; sleep 1; open F, ">done""#
        try await expect(
            "$RUN r -- bash job; test -e done", job: "setsid perl -e '\(worker)' & until [ -e begun ]; do :; done")
    }

    @Test(
        "A process of another user whose descriptors are hidden is work",
        .enabled(if: getuid() == 0, "it needs root"))
    func hidden() async throws {
        let worker = "setpriv --reuid 65534 sh -c 'echo begun; sleep 1; echo done' >log 2>&1"
        try await expect(
            "setpriv --bounding-set -sys_ptrace $RUN r -- bash job; grep done log",
            job: "setsid \(worker) & until [ -s log ]; do :; done")
    }

    @Test("A daemon that has opened the command's output by itself is left alone", arguments: ["/dev/null", "log"])
    func sameFile(file: String) async throws {
        try await expect(
            "$RUN r -- bash job &>>\(file) && kill $(cat pid)", job: "setsid sleep 600 &>\(file) & echo $! >pid")
    }

    @Test(
        "Where open files cannot be compared, a daemon's /dev/null is still told from the job's",
        arguments: [true, false])
    func withoutComparison(isDaemon: Bool) async throws {
        let sandbox = try await preloading(Programs.shim("no-handles")).joined(separator: " ")
        let work = isDaemon ? "sleep 600 <>/dev/null >&0 2>&0" : "sh -c 'sleep 1; touch done'"
        try await expect(
            "\(sandbox) $RUN r -- bash job 1<>/dev/null 2>&1; \(isDaemon ? "kill $(cat pid)" : "test -e done")",
            job: "setsid \(work) & echo $! >pid")
    }

    @Test(
        "A process of this user that /proc hides is a daemon, and is stopped after a failure",
        .enabled(if: canUnshare, "it needs root"), arguments: [0, 1])
    func hiddenAgent(code: Int) async throws {
        // A program that its user may not read cannot be inspected.
        try folder.write(
            """
            mount -o remount,hidepid=2 /proc; install -m 711 /bin/sleep agent; install -m 755 $R redlock; chmod 777 .
            setpriv --reuid 65534 --regid 65534 --clear-groups ./redlock run --node-timeout 10s r -- bash job
            test $? = \(code) && \(code == 0 ? "" : "!") kill $(cat pid)
            """, to: "scene")
        try await expect(
            "unshare --pid --fork --mount-proc bash scene",
            job: "setsid ./agent 600 &>/dev/null & echo $! >pid; while [ -e /proc/$! ]; do :; done; exit \(code)")
    }

    @Test("If the watchdog is killed, the orphan of a helper that the shell has started is left alone")
    func strangersOrphan() async throws {
        try await expect(
            """
            ( (until [ -e begun ]; do sleep 0.1; done; setsid sleep 600 &>/dev/null & echo $! >pid) & exec $RUN r -- bash job)
            test $? = 137 && kill $(cat pid)
            """, job: "touch begun; until [ -s pid ]; do sleep 0.1; done; sleep 2; kill -KILL $PPID; sleep 60")
    }

    @Test(
        "A stranger that gets the command's process ID is neither awaited nor signalled",
        .enabled(if: canUnshare, "it needs root"),
        arguments: ["kill $(cat worker)", "redis-cli -u $REDLOCK_NODES del r"])
    func reusedID(end: String) async throws {
        try folder.write(
            """
            $RUN r -- sh -c 'setsid sh -c "echo \\$\\$ >worker; exec sleep 600" & echo $$ >command' & job=$!
            until [ -s worker ] && [ -s command ] && ! kill -0 -- -$(cat command) 2>/dev/null; do sleep 0.1; done
            sleep 1.5
            until [ "$stranger" = $(<command) ]; do
                echo $(($(<command) - 1)) >/proc/sys/kernel/ns_last_pid; setsid sleep 600 & stranger=$!
            done
            \(end); wait $job; kill $stranger; wait $stranger; test $? = 143
            """, to: "scene")
        try await expect("unshare --pid --fork --mount-proc bash scene")
    }

    @Test(
        "The /proc of another namespace is not read, and work in another session still ends with the lock",
        .enabled(if: canUnshare, "it needs root"))
    func foreignProc() async throws {
        let cluster = try await startCluster(nodes: 1)
        try folder.write("setsid timeout 600 sh -c 'echo $$ >pid; exec sleep 600' &", to: "job")
        try folder.write("$RUN --grace 0.1 r -- sh job; test $? = 76 && ! kill $(cat pid)", to: "scene")
        let program = try cluster.start("cd \(folder.path); exec unshare --pid --fork --kill-child bash scene")
        #expect(await program.skip(to: "waiting for its descendants").contains("cannot see"))
        cluster.onAll("DEL", "r")
        await program.expect(exit: 0)
        withExtendedLifetime(folder) {}
    }
}
