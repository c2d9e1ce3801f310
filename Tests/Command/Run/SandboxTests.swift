import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock run in a sandbox", .timeLimit(.minutes(3)), .throttled(.servers))
struct SandboxTests {
    private static let runsc = "/usr/bin/runsc"
    private static let canStartGVisor = unsafe getuid() == 0 && access(runsc, X_OK) == 0

    @Test(
        "COMMAND runs to its end under gVisor", .enabled(if: canStartGVisor, "it needs root and runsc"),
        .disabled(if: Sanitizer.isActive, "ThreadSanitizer itself crashes under gVisor"))
    func gVisor() async throws {
        let folder = try TemporaryFolder()
        let script = """
            export REDLOCK_NODES=redis://127.0.0.1:7000
            redis-server --bind 127.0.0.1 --port 7000 --save '' >/dev/null &
            for _ in $(seq 300); do \(Programs.redlock) init --never-used >/dev/null 2>&1 && break; sleep 0.2; done
            \(CLI.line(["run"])) job -- sh -c 'sleep 1; echo worked'; echo "exit $?"
            kill $!
            """
        // Outside a network namespace, `runsc do` would change this machine's forwarding.
        let namespaces = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        let sandbox = [Self.runsc, "--root", folder.path, "--ignore-cgroups", "--network=none", "do"]
        let outcome = try await Programs.run(namespaces + sandbox + ["/bin/sh", "-c", script])
        #expect(outcome.lines.suffix(2) == ["worked", "exit 0"], "\(outcome.lines)")
        withExtendedLifetime(folder) {}
    }
}
