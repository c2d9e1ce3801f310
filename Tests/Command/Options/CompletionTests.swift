import RedlockCommandSupport
import RedlockHost
import RedlockPlatform
import RedlockTestSupport
import Testing

@testable import RedlockCLI
@testable import RedlockIntegrationSupport

/// The scripts of `redlock completion`, each run by its own shell.
@Suite("Completion", .throttled(.servers))
struct CompletionTests {
    private static let run = RunCommand.subcommand

    /// The help of an option of `redlock run`, from the option table.
    private static func help(_ name: String) -> String {
        run.options.first { $0.name == name }?.help ?? "there is no option --\(name)"
    }
    /// The completions that bash offers. bash has already split the line; the last word is the one to complete.
    private func bash(_ words: [String]) async throws -> [String] {
        let script = """
            source <("$1" completion bash) || exit 1
            shift
            COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
            "_${1//-/_}"
            printf '%s\\n' "${COMPREPLY[@]}"
            """
        let program = words[0] == "redlock" ? Programs.redlock : Programs.simulator
        let outcome = try await Programs.run(["bash", "-c", script, "bash", program] + words)
        #expect(outcome.status == .exited(0))
        return outcome.lines
    }

    @Test("bash completes subcommands, options, and their values")
    func bash() async throws {
        #expect(try await bash(["redlock", "ru"]) == ["run"])
        #expect(try await bash(["redlock", "run", "--node"]) == ["--node", "--node-timeout"])
        #expect(try await bash(["redlock", "run", "--ttl", ""]) == [""])
        #expect(try await bash(["redlock", "completion", "z"]) == ["zsh"])
        #expect(try await bash(["redlock", "help", "ru"]) == ["run"])
        #expect(try await bash(["redlock-sim", "run", "--workload", "l"]) == ["leader"])
        // bash splits --workload=l into these words.
        #expect(try await bash(["redlock-sim", "run", "--workload", "=", "l"]) == ["leader"])
        #expect(try await bash(["redlock-sim", "check", "clean"]) == ["cleanup"])
    }

    @Test("bash completes files where files are expected, and a command after --")
    func bashFiles() async throws {
        #expect(try await bash(["redlock-sim", "run", "--json", "/etc/passw"]).contains("/etc/passwd"))
        #expect(try await bash(["redlock-sim", "run", "/etc/passw"]).contains("/etc/passwd"))
        #expect(try await bash(["redlock-sim", "run", "--save", "/us"]) == ["/usr"])
        #expect(try await bash(["redlock", "run", "r", "--", "printen"]).contains("printenv"))
        #expect(try await bash(["redlock", "run", "r", "--", "cat", "/etc/passw"]).contains("/etc/passwd"))
    }

    private static let hasZsh = unsafe access("/usr/bin/zsh", X_OK) == 0 || access("/bin/zsh", X_OK) == 0

    /// Presses Tab after a line, in a zsh on a terminal of its own, and waits until it shows the words.
    @Test(
        "zsh completes subcommands, options with their meaning, and the command after --",
        .enabled(if: hasZsh, "zsh is not installed"), .timeLimit(.minutes(2)),
        arguments: [
            ("redlock ", [run.summary]), ("redlock run --n", [help("node-timeout")]),
            ("redlock completion ", ["bash", "fish", "zsh"]), ("redlock run -w", [help("wait")]),
            ("redlock run -v -", [help("conflict-exit-code")]), ("redlock run r -- printe", ["printenv"]),
            ("redlock-sim run --workload ", ["leader", "requests"]),
            ("redlock-sim check clean", ["cleanup"]),
        ])
    func zsh(_ line: String, _ shown: [String]) async throws {
        let script = """
            zmodload zsh/zpty
            zpty shell zsh -f -i
            zpty -w shell "PS1=; autoload -Uz compinit; compinit -u -D; bindkey '^I' list-choices; LISTMAX=1000"
            zpty -w shell "source <(${(q)1} completion zsh); source <(${(q)2} completion zsh); print READY-$((1 + 1))"
            zpty -r shell output '*READY-2*'
            zpty -n -w shell "$3"$'\\t'
            for text in "${@:4}"; do zpty -r shell output "*${(b)text}*" || exit 1; done
            zpty -d shell
            """
        // zsh cuts a long text at the edge of the terminal.
        let beginnings = shown.map { String($0.prefix(30)) }
        // Without the time limit a missing list would block the test forever.
        let outcome = try await Programs.run(
            [
                "timeout", "60", "zsh", "-f", "-c", script, "zsh", Programs.redlock, Programs.simulator, line,
            ] + beginnings)
        #expect(outcome.status == .exited(0), "\(outcome.lines)")
    }

    private static let hasFish = unsafe access("/usr/bin/fish", X_OK) == 0 || access("/bin/fish", X_OK) == 0

    /// The completions that fish offers for a line. A tab separates each one from its meaning.
    private func fish(_ line: String) async throws -> [String] {
        let script = """
            $argv[1] completion fish | source
            $argv[2] completion fish | source
            complete -C $argv[3]
            """
        let outcome = try await Programs.run([
            "env", "HOME=/nonexistent", "fish", "--no-config", "-c", script, Programs.redlock, Programs.simulator, line,
        ])
        #expect(outcome.status == .exited(0), "\(outcome.lines)")
        return outcome.lines
    }

    @Test(
        "fish completes subcommands, options with their meaning, and their values",
        .enabled(if: hasFish, "fish is not installed"))
    func fish() async throws {
        #expect(try await fish("redlock ru") == ["run\t\(Self.run.summary)"])
        #expect(try await fish("redlock run --nonb") == ["--nonblock\t\(Self.help("nonblock"))"])
        #expect(try await fish("redlock run -").contains { $0.hasPrefix("-w\t") })
        #expect(try await fish("redlock completion ") == ["bash", "fish", "zsh"])
        #expect(try await fish("redlock help ru") == ["run"])
        #expect(try await fish("redlock help --js") == [])
        // fish has its own quoting.
        #expect(try await fish("redlock run --wai") == ["--wait\t\(Self.help("wait"))"])
        let workloads = try await fish("redlock-sim run --workload lea")
        #expect(workloads.count == 1 && workloads[0].hasPrefix("leader"))
        #expect(try await fish("redlock-sim run --workload=lea").first?.hasPrefix("--workload=leader") == true)
        #expect(try await fish("redlock-sim check clean") == ["cleanup"])
    }

    @Test(
        "fish completes files where files are expected, and the command after --",
        .enabled(if: hasFish, "fish is not installed"))
    func fishFiles() async throws {
        #expect(try await fish("redlock-sim run --json /etc/passw").contains("/etc/passwd"))
        #expect(try await fish("redlock-sim run /etc/passw").contains("/etc/passwd"))
        #expect(try await fish("redlock-sim run --save /us").contains { $0.hasPrefix("/usr/") })
        #expect(try await fish("redlock run --node /etc/passw") == [])
        #expect(try await fish("redlock run r -- printen").contains { $0.hasPrefix("printenv") })
        #expect(try await fish("redlock run r -- cat /etc/passw").contains("/etc/passwd"))
        #expect(try await fish("redlock run r -- redlock run --fenc").first?.hasPrefix("--fencing") == true)
    }
}
