import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("The descriptors of COMMAND", .timeLimit(.minutes(2)), .throttled(.servers))
struct DescriptorTests {
    /// A script that closes what the test process has leaked, opens descriptor 7, and runs its arguments.
    private static let launcher = [
        "bash", "-c", #"for n in /dev/fd/*; do n=${n##*/}; ((n < 3)) || exec {n}>&-; done; exec "$@" 7</dev/null"#, "-",
    ]

    @Test(
        "COMMAND gets what redlock inherited and one pipe, and nothing that a library has opened",
        arguments: Store.available.filter { $0 != .memory })
    func command(on store: Store) async throws {
        let nodes = try await startNodes(1, on: store)
        let library = try await preloading(Programs.shim("leak"))
        let run = CLI.words(
            ["run", "job", "--", "env", "-u", "LD_PRELOAD", "sh", "-c", "ls /proc/$$/fd; true"], on: nodes.urls)
        let outcome = try await Programs.run(Self.launcher + library + run)
        #expect(outcome.lines == ["0", "1", "2", "20", "7"])
    }

    @Test(
        "The client libraries' descriptors have close-on-exec, so no program inherits them",
        arguments: Store.available.filter { $0 != .memory })
    func closeOnExec(on store: Store) async throws {
        let nodes = try await startNodes(1, on: store)
        // The octal digit for 2,000,000 in `flags` has O_CLOEXEC.
        let script = #"cd /proc/${REDLOCK_HELD%% *}/fdinfo; grep -sLE '^flags:\s+0[0-7]*[2367][0-7]{6}$' *; true"#
        let outcome = try await Programs.run(
            Self.launcher + CLI.words(["run", "job", "--", "sh", "-c", script], on: nodes.urls))
        #expect(outcome.lines.filter { $0 != "20" } == ["0", "1", "2", "7"])
    }
}
