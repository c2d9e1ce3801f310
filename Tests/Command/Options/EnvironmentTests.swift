import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// What a process inherits, and what happens to its output, must not cost it the lock.
@Suite("redlock run and its environment", .throttled(.servers))
struct EnvironmentTests {
    private static let isRoot = getuid() == 0

    @Test("No library of a package trait is loaded unless a URL needs it")
    func libraries() async throws {
        let cluster = try await startCluster(nodes: 1)
        let mapped = try await CLI.run(["run", "r", "--", "sh", "-c", "cat /proc/$PPID/maps"], on: cluster.urls).lines
        let loaded = ["libhiredis", "libssl", "libcrypto", "libpq", "libmariadb", "libcurl"].filter { library in
            mapped.contains { $0.contains(library) }
        }
        #expect(loaded == ["libhiredis"])
    }

    @Test(
        "A missing standard stream stays missing, and no descriptor of redlock takes its place",
        arguments: ["<&-", ">&-", "2>&-", "<&- >&- 2>&-"])
    func missingStreams(_ redirection: String) async throws {
        let cluster = try await startCluster(nodes: 3)
        let file = "\(cluster.folder)/descriptors"
        // The command's own streams and those of redlock, which must have nothing there that it could write into by
        // mistake.
        let tell = """
            exec 9>"$0"
            for p in $$ ${REDLOCK_HELD%% *}; do for n in 0 1 2; do readlink "/proc/$p/fd/$n" >&9 || echo none >&9; done; done
            """
        let script = #"exec </dev/zero >/dev/full 2>/dev/random; exec "$@" \#(redirection)"#
        func streams(_ prefix: [String]) async throws -> [String] {
            let words = ["bash", "-c", script, "bash"] + prefix + ["bash", "-c", tell, file]
            #expect(try await Programs.run(words).status == .exited(0))
            return try await Programs.run(["cat", file]).lines
        }
        let expected = try await streams([]).prefix(3)
        #expect(expected.count == 3 && expected.contains("none"))
        let found = try await streams(CLI.words(["run", "-v", "r", "--"], on: cluster.urls))
        #expect(found.prefix(3) == expected)
        #expect(found.suffix(3).map { $0 == "none" } == [false, false, false], "\(found)")
        #expect(!found.contains { $0.contains("socket:") || $0.contains("anon_inode:") }, "\(found)")
    }

    @Test("With few file descriptors, redlock run either works or reports too many open files", arguments: 4...14)
    func fewDescriptors(_ limit: Int) async throws {
        let cluster = try await startCluster(nodes: 1)
        let script = #"n=$1; shift; ulimit -n "$n"; exec "$@""#
        let outcome = try await Programs.run(
            ["bash", "-c", script, "bash", "\(limit)"]
                + CLI.words(["run", "--wait", "100ms", "r", "--", "true"], on: cluster.urls))
        if outcome.lines.first?.contains("shared libraries") == true {
            try Test.cancel("the loader needs more descriptors")
        }
        #expect([.exited(0), .exited(69), .exited(71)].contains(outcome.status), "\(outcome.lines)")
        if outcome.status != .exited(0) {
            #expect(outcome.lines.first?.contains("Too many open files") == true, "\(outcome.lines)")
        }
        #expect(!cluster.hasKey("r"))
    }

    @Test(
        "If the system refuses threads or processes, redlock prints one line and does not hang",
        .enabled(if: isRoot, "another user has to be had"), arguments: 1...6)
    func fewThreads(_ limit: Int) async throws {
        let cluster = try await startCluster(nodes: 1)
        // A user ID that nothing else uses, so that only this process counts.
        let user = "\(61_000 + limit)"
        let prefix = ["setpriv", "--reuid", user, "--regid", user, "--clear-groups"]
        // That user may have no access to the build, as in /root. `setpriv` itself still has it, so `prlimit` must try.
        guard try await Programs.run(prefix + ["prlimit", Programs.redlock, "version"]).status == .exited(0) else {
            try Test.cancel("other users have no access to the build")
        }
        for subject in [
            CLI.words(["run", "--wait", "100ms", "r", "--", "true"], on: cluster.urls),
            CLI.words(["doctor", "--node", cluster.urls[0]]),
        ] {
            let outcome = try await Programs.run(prefix + ["prlimit", "--nproc=\(limit)"] + subject)
            let isRefused = outcome.lines.joined().contains("Resource temporarily unavailable")
            #expect(
                outcome.status == .exited(71)
                    ? isRefused : outcome.status == .exited(0) || outcome.status == .exited(1), "\(outcome)")
        }
        #expect(!cluster.hasKey("r"))
    }

    @Test(
        "redlock run works without /proc, /dev and /tmp, and with an empty environment",
        .enabled(if: isRoot && !Sanitizer.isActive, "folders have to be taken away, which a sanitizer reports"))
    func bareMachine() async throws {
        let cluster = try await startCluster(nodes: 1)
        // The path of the program may lead through /dev/shm.
        let script = """
            program=$(realpath "$1") && shift &&
            mount --make-rprivate / && umount -l /proc && mount -t tmpfs none /dev && exec env -i "$program" "$@"
            """
        let prefix = ["unshare", "--mount", "sh", "-c", script, "sh"]
        // Skip the test if this system cannot create such a namespace.
        guard try await Programs.run(prefix + ["/bin/sh", "-c", "true"]).status == .exited(0) else {
            try Test.cancel("no namespace can be made")
        }
        let outcome = try await Programs.run(
            prefix + CLI.words(["run", "r", "--", "sh", "-c", "echo $REDLOCK_RESOURCE; exit 4"], on: cluster.urls))
        #expect(outcome.lines == ["r"])
        #expect(outcome.status == .exited(4))
    }

    @Test(
        "As process 1 redlock collects orphans, ends with its command, and handles signals",
        .enabled(if: isRoot, "a namespace has to be made"))
    func processOne() async throws {
        let cluster = try await startCluster(nodes: 1)
        let prefix = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
        guard try await Programs.run(prefix + ["true"]).status == .exited(0) else {
            try Test.cancel("no namespace can be made")
        }
        // An orphan that ends stays a zombie until process 1 collects its status.
        let script = """
            for i in 1 2 3 4; do (sleep 0.01 &); done
            for i in $(seq 500); do
                sleep 0.02
                [ "$(cat /proc/[0-9]*/stat 2>/dev/null | grep -cE '^[0-9]+ \\(sleep\\)')" -gt 0 ] || exit 5
            done
            """
        let outcome = try await Programs.run(
            prefix + CLI.words(["run", "r", "--", "sh", "-c", script], on: cluster.urls))
        #expect(outcome.status == .exited(5), "\(outcome.lines)")
    }

    @Test("The command is killed with redlock")
    func killedWithParent() async throws {
        let cluster = try await startCluster(nodes: 1)
        let program = try Conversation(
            CLI.words(["run"], on: cluster.urls) + ["r", "--", "sh", "-c", "echo started; exec cat"])
        await program.skip(to: "started")
        program.process.signal(SIGKILL)
        // The command was the last process that held the output open.
        #expect(await program.readLine() == nil)
        _ = await program.finish()
    }
}
