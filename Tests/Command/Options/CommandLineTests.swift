import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// How both commands check their arguments, before any work.
@Suite("The command line", .throttled(.servers))
struct CommandLineTests {
    private static let programs = [Programs.redlock, Programs.simulator]

    /// The subcommands that the overview lists.
    private static func subcommands(of program: String) async throws -> [String] {
        let overview = try await Programs.run([program, "help"]).lines
        return overview.filter { $0.hasPrefix("  ") }.compactMap { $0.split(separator: " ").first.map(String.init) }
            .filter { $0.allSatisfy(\.isLetter) }
    }

    @Test(
        "Each help text fits 80 columns, and is the same however it is requested",
        arguments: programs)
    func help(_ program: String) async throws {
        let subcommands = try await Self.subcommands(of: program)
        #expect(subcommands.contains("run") && subcommands.contains("help"))
        var pages = [try await Programs.run([program, "--help"])]
        for subcommand in subcommands {
            let page = try await Programs.run([program, "help", subcommand])
            #expect(try await Programs.run([program, subcommand, "--help"]).lines == page.lines)
            #expect(try await Programs.run([program, subcommand, "-h"]).lines == page.lines)
            #expect(page.lines.first?.hasPrefix("usage: ") == true)
            pages.append(page)
        }
        for (lines, status) in pages {
            #expect(status == .exited(0))
            #expect(lines.allSatisfy { $0.count <= 80 && !$0.contains("docs/") }, "\(lines)")
        }
    }

    @Test("Help for an unknown subcommand exits with 64 and lists the known ones", arguments: programs)
    func noSuchHelp(_ program: String) async throws {
        for words in [["help", "foo"], ["foo"], ["help", "run", "sweep"]] {
            let outcome = try await Programs.run([program] + words)
            #expect(outcome.status == .exited(64))
            #expect(outcome.lines.last?.hasSuffix("help` shows the details") == true, "\(outcome.lines)")
        }
        #expect(try await Programs.run([program, "help", "foo"]).lines[0].contains("expected run, "))
    }

    @Test("The version is printed on one line", arguments: programs, ["--version", "version"])
    func version(_ program: String, _ word: String) async throws {
        let outcome = try await Programs.run([program, word])
        #expect(outcome.status == .exited(0))
        #expect(outcome.lines.count == 1 && outcome.lines[0].hasPrefix("redlock"))
    }

    @Test("The demo prints its usage, and starts nothing")
    func demo() async throws {
        #expect(try await Programs.run([Programs.demo, "--help"]).lines.first == "usage: redlock-demo")
        #expect(try await Programs.run([Programs.demo, "--nonsense"]).status == .exited(64))
        #expect(try await Programs.run([Programs.demo, "now"]).status == .exited(64))
    }

    @Test("With --json a usage error is JSON too, wherever --json appears")
    func jsonMistakes() async throws {
        for words in [["--json", "--ttl", "1"], ["--ttl", "1", "--json", "r", "--", "true"], ["--nonsense", "--js"]] {
            let outcome = try await CLI.run(["run"] + words)
            #expect(outcome.status == .exited(64))
            #expect(outcome.lines.count == 1)
            #expect(outcome.lines[0].contains(#""event":"failed","code":"invalidArgument","message":""#))
            #expect(outcome.lines[0].hasSuffix(#"","hint":"`redlock help run` shows the details"}"#))
        }
        // The library rejects this value, not the argument parser.
        let url = try await CLI.run(["run", "--json", "--node", "http://a", "r", "--", "true"])
        #expect(url.status == .exited(64))
        #expect(url.lines.last?.contains(#""code":"invalidArgument""#) == true, "\(url.lines)")
        // After -- it belongs to the command.
        let outcome = try await CLI.run(["run", "--ttl", "1", "r", "--", "true", "--json"])
        #expect(outcome.lines.first?.hasPrefix("redlock run: ") == true)
    }

    @Test("Error messages name shell options, not Swift API")
    func shellWords() async throws {
        let node = ["--node", "redis://127.0.0.1:1"]
        for words in [["--ttl", "99h"], ["--ttl", "1ms"], ["--node-timeout", "2m"], ["--max-hold", "1ms"]] {
            let outcome = try await CLI.run(["run"] + node + words + ["r", "--", "true"])
            #expect(outcome.status == .exited(64))
            #expect(outcome.lines[0].hasPrefix("redlock run: \(words[0]) is \(words[1]); it must be from "))
            #expect(!outcome.lines.joined().contains("onfiguration"))
        }
    }

    @Test(
        "A list in one --node is refused, other commas are accepted, and no password is repeated",
        arguments: [
            ("redis://:secret@a,redis://b", true), ("redis://a:1,b:2", true), ("redis://a,", true),
            ("redis://:secret@a\nredis://b", true), ("unix:///a\tunix:///b", true), ("redis://:secret@a\r\nb", true),
            ("redis://:sec,ret@127.0.0.1:1", false), ("unix:///tmp/no,such.sock", false),
        ])
    func list(_ node: String, _ isList: Bool) async throws {
        let words = ["run", "--wait", "0s", "--node", node, "r", "--", "true"]
        let outcome = try await CLI.run(words)
        #expect(outcome.status == .exited(isList ? 64 : 69))
        #expect(outcome.lines[0].contains("repeat it for each node") == isList)
        #expect(!outcome.lines.joined().contains("sec"))
    }

    @Test("Colours are printed only on a terminal, and not with NO_COLOR")
    func colours() async throws {
        let line = "\(Programs.redlock) help foo"
        let escape = "\u{1b}["
        // `script` runs it on a terminal of its own.
        func onTerminal(_ setting: String) async throws -> String {
            let words = ["env", "-u", "NO_COLOR", setting, "script", "-qec", line, "/dev/null"]
            return try await Programs.run(words).lines.joined()
        }
        #expect(try await onTerminal("TERM=xterm").contains(escape))
        #expect(try await onTerminal("NO_COLOR=1").contains("unknown subcommand"))
        #expect(try await !onTerminal("NO_COLOR=1").contains(escape))
        #expect(try await !onTerminal("TERM=dumb").contains(escape))
        #expect(try await !CLI.run(["help", "foo"]).lines.joined().contains(escape))
    }

    @Test(
        "Wrong arguments exit with 64 and a message",
        arguments: [
            (["run"], "resource is missing"),
            (["run", "r"], "expected '--' after the resource"),
            (["run", "r", "--"], "command is missing"),
            (["run", "r", "true"], "expected '--' after the resource"),
            (["run", "--ttl", "r", "--", "true"], "--ttl 'r'"),
            (["run", "--ttl"], "needs a value"),
            (["run", "--nonsense", "r", "--", "true"], "--nonsense"),
            (["run", "--json=yes", "r", "--", "true"], "takes no value"),
            (["run", "-n", "--wait", "0s", "r", "--", "true"], "--nonblock cannot be combined with --wait"),
            (["run", "-nw5", "r", "--", "true"], "--nonblock cannot be combined with --wait"),
            (["run", "-E256", "r", "--", "true"], "a number from 0 to 255"),
            (["run", "-w", "1w", "r", "--", "true"], "use seconds, or a number with a unit"),
            (["run", "r", "-c", "make all"], "unknown option -c; use RESOURCE -- sh -c 'COMMAND'"),
            (["run", "-nc", "make all", "r"], "unknown option -c; use RESOURCE -- sh -c 'COMMAND'"),
            (["run", "--nodes", "redis://a", "r", "--", "true"], "unknown option --nodes; use --node URL for each"),
            (["status", "--nodes=redis://a", "r"], "unknown option --nodes; use --node URL for each"),
            (["run", "r", "--", "true"], "no nodes"),
            (["run", "--node", "http://a", "r", "--", "true"], "unknown scheme; write redis://"),
            (["run", "--node", "redis://a:0", "r", "--", "true"], "from 1 to 65535"),
            (["run", "--node", "redis://a", "--node", "redis://a", "r", "--", "true"], "twice"),
            (["run", "--node", "redis://a", "--ttl", "1ms", "r", "--", "true"], "--ttl"),
            (["run", "--node", "redis://a", "", "--", "true"], "empty"),
            (["walk"], "walk"), ([], "usage"),
        ])
    func usage(_ arguments: [String], _ words: String) async throws {
        let outcome = try await CLI.run(arguments)
        #expect(outcome.status == .exited(64))
        #expect(outcome.lines.joined().contains(words), "\(outcome.lines)")
    }

    @Test(
        "Help goes to standard output, and exits with 0",
        arguments: [["--help"], ["help", "run"], ["run", "--help"], ["version"]])
    func helpOutput(_ arguments: [String]) async throws {
        let outcome = try await CLI.run(arguments)
        #expect(outcome.status == .exited(0))
        #expect(outcome.lines.first?.contains("redlock") == true)
    }

    @Test("A password is never printed, wherever its URL appears in the arguments")
    func misplacedPasswords() async throws {
        let url = "redis://:s3cret@127.0.0.1:1"
        let words: [[String]] = [
            ["doctor", url], ["version", url], [url], ["help", url], ["completion", url],
            ["run", "job", url, "--", "true"], ["run", "--ttl", url, "r", "--", "true"],
            ["run", "-w", url, "r", "--", "true"],
            ["run", "-w\(url)", "r", "--", "true"], ["run", "-E", url, "r", "--", "true"],
            ["doctor", "--time-limit", url],
            ["run", "-n\(url)", "r", "--", "true"], ["run", "-x\(url)"], ["run", "--node\(url)"], ["run", "--\(url)"],
            ["doctor", "--\(url)"], ["run", "-n\(url.dropFirst(8))"],
        ]
        for words in words {
            let outcome = try await CLI.run(words)
            #expect(outcome.status == .exited(64))
            #expect(!outcome.lines.joined().contains("s3cret"), "\(words): \(outcome.lines)")
        }
        let list = "unix://:s3cr,et@/tmp/none"
        let outcome = try await Programs.run([
            "env", "REDLOCK_NODES=\(list)", Programs.redlock, "run", "r", "--", "true",
        ])
        #expect(outcome.status == .exited(64) && !outcome.lines.joined().contains("s3cr"), "\(outcome.lines)")
    }

    @Test("Messages name the options of the command, not those of the library")
    func ownWords() async throws {
        let cluster = try await startCluster(nodes: 1)
        let outcome = try await CLI.run(["run", "--max-hold", "15s", "r", "--", "sleep", "600"], on: cluster.urls)
        #expect(outcome.status == .exited(76))
        #expect(outcome.lines.first?.contains("--max-hold") == true, "\(outcome.lines)")
    }

    /// Slow: it starts the command 72 times.
    @Test(
        "Names are escaped in all output",
        arguments: ["\u{1b}[31m", "\u{9b}31m", "\u{202e}", "\u{2066}", "\u{2028}", "\u{85}", "\r", "\u{200f}"])
    func names(_ text: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        for words in [
            CLI.words(["run", "r", "--", "no-such-\(text)command"], on: cluster.urls),
            CLI.words(["run", "-v", "r\(text)", "--", "true"], on: cluster.urls),
            CLI.words(["run", "--json", "r\(text)", "--", "true"], on: cluster.urls), CLI.words(["run", "--\(text)"]),
            [Programs.redlock, "no-\(text)"], CLI.words(["run", "r", text], on: cluster.urls),
            CLI.words(["run", "--wait", "0s", "--node", "redis://a\(text)b", "r", "--", "true"]),
            CLI.words(["run", "--ttl", text, "r", "--", "true"]), CLI.words(["doctor", "x\(text)"]),
        ] {
            let printed = try await Programs.run(words).lines.joined(separator: "\n")
            #expect(!printed.isEmpty)
            #expect(!printed.unicodeScalars.contains { text.unicodeScalars.contains($0) && !$0.isPlain }, "\(printed)")
        }
    }

    @Test("an option overrides its environment variable, which overrides the configuration file")
    func settings() async throws {
        let (cluster, folder) = (try await startCluster(nodes: 1), try TemporaryFolder())
        for prefix in ["file=", "variable:", "option:"] { try await initialize(cluster.urls, keyPrefix: prefix) }
        let keys = "r -- redis-cli -p \(cluster.nodes[0].port) keys '*r'"
        let lines = try await cluster.expect(
            """
            cd \(folder.path); umask 077
            printf '# shared\\nREDLOCK_NODES=%s\\nREDLOCK_KEY_PREFIX=file=\\nREDLOCK_NODE_TIMEOUT=10s\\n' "$REDLOCK_NODES" >conf
            unset REDLOCK_NODES
            $R run --config conf \(keys)
            export REDLOCK_CONFIG=conf REDLOCK_KEY_PREFIX=variable:
            $R run \(keys)
            $R run --key-prefix option: \(keys)
            """)
        #expect(lines == ["file=r", "variable:r", "option:r"])
        try await cluster.expect(
            "cd \(folder.path); echo REDLOCK_PREFIX=a >conf; $R run --config conf r -- true", exits: 64,
            saying: "REDLOCK_PREFIX")
        try await cluster.expect(
            "cd \(folder.path); echo 'REDLOCK_KEY_PREFIX=a # b' >conf; $R run --config conf r -- true", exits: 64,
            saying: "a comment")
        try await cluster.expect(
            "cd \(folder.path); echo REDLOCK_TTL=1m >conf; $R list --config conf")
        try await cluster.expect("$R run --config /missing r -- true", exits: 64, saying: "/missing")
        withExtendedLifetime(folder) {}
    }
}

extension Unicode.Scalar {
    fileprivate var isPlain: Bool { (0x20..<0x7f).contains(value) }
}
