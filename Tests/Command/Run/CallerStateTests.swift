import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite(
    "redlock run leaves its caller as it was", .throttled(.servers),
    .enabled(if: Terminal.isAvailable, "there are no terminals"))
struct CallerStateTests {
    private static let daemon = #"for n in {3..255}; do eval "exec $n>&-"; done; setsid sleep 2 &>/dev/null &"#

    /// Each command first takes the terminal. One that is going to be killed also leaves its echo off.
    private static let endings = [
        "stty echo", "stty echo; exit 3", "stty echo; \(daemon)", "stty echo; \(daemon) exit 3",
        "stty -echo; kill -KILL $$", "stty -echo; kill $PPID; sleep 60",
        #"stty -echo; trap "" TERM; redis-cli -u $0 del r; sleep 60"#, "stty -echo; kill -KILL $PPID; sleep 60",
        "stty -echo; kill -KILL ${REDLOCK_HELD%% *}; sleep 60",
    ]

    @Test(
        "The flags of its descriptors, the terminal's modes and the foreground group are unchanged", arguments: endings)
    func state(after ending: String) async throws {
        let (cluster, folder) = (try await startCluster(nodes: 1), try TemporaryFolder())
        let command = CLI.words(
            ["run", "--grace", "0.1", "r", "--", "bash", "-c", ending, cluster.urls[0]], on: cluster.urls)
        let terminal = try Terminal(
            running: """
                cd \(folder.path); exec 3>&1 >>log 2>/dev/null
                state() { grep -h flags /proc/$$/fdinfo/[0-3]; stty -g; cut -d ' ' -f 8 /proc/$$/stat; }
                before=$(state)
                \(command.map(quoted).joined(separator: " "))
                # If redlock has been killed, its watchdog is still at work.
                for _ in {1..100}; do [ "$(state)" = "$before" ] && exit; sleep 0.1; done
                echo "$before" "$(state)" >&3; exit 1
                """)
        let output = await terminal.read { _ in false }
        #expect(await terminal.status() == .exited(0), "\(output)")
        withExtendedLifetime(folder) {}
    }

    @Test(
        "The programs of a pipeline use the terminal in turn, also after `fg`",
        arguments: ["RUN | OTHER", "OTHER | RUN", "RUN | OTHER & fg"])
    func pipeline(order: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        let first = "read a </dev/tty; echo $a; seq 100000"
        let second = "read a; read b </dev/tty; cat >/dev/null; exit $((a + b))"
        let (inner, other) = order.hasPrefix("RUN") ? (first, second) : (second, first)
        let run = CLI.words(["run", "r", "--", "sh", "-c", inner], on: cluster.urls).map(quoted).joined(separator: " ")
        let line = order.replacing("OTHER", with: "sh -c \(quoted(other))").replacing("RUN", with: run)
        let terminal = try Terminal(running: "set -m; \(line); exit $?")
        terminal.type("3\n4\n")
        #expect(await terminal.status() == .exited(7))
    }

    @Test("A script in the background is suspended when its command needs the terminal, so that `fg` continues it")
    func background() async throws {
        let cluster = try await startCluster(nodes: 1)
        let run = CLI.words(["run", "r", "--", "sh", "-c", "read x; exit $x"], on: cluster.urls).map(quoted)
        let terminal = try Terminal(running: "set -m; (\(run.joined(separator: " ")); exit $?) & wait $!; fg")
        terminal.type("5\n")
        #expect(await terminal.status() == .exited(5))
    }

    @Test("In a pipeline, Ctrl-Z suspends all work, and `fg` continues it")
    func suspend() async throws {
        let cluster = try await startCluster(nodes: 1)
        let work = "setsid sh -c 'echo $$ ready; exec sleep 600' & read x </dev/tty; kill $!; exit $x"
        let run = CLI.words(["run", "r", "--", "sh", "-c", work], on: cluster.urls).map(quoted).joined(separator: " ")
        let terminal = try Terminal(running: "set -m; true | \(run); echo suspended; read x; fg")
        let line = await terminal.read { $0.contains("ready") }
        let worker = try #require(pid_t(line.prefix { $0 != " " }))
        terminal.type("\u{1a}")
        _ = await terminal.read { $0.contains("suspended") }
        try await eventually("the worker is stopped") {
            Files.text(of: "/proc/\(worker)/stat")?.contains(") T ") == true
        }
        terminal.type("\n5\n")
        #expect(await terminal.status() == .exited(5))
    }
}
