import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Manual pages, and what `make install` does with the built command.
@Suite("Installation", .throttled(.servers))
struct InstallationTests {
    /// The names of a program's manual pages.
    private static func pages(of program: String) async throws -> [String] {
        let outcome = try await Programs.run([program, "manual", "--list"])
        #expect(outcome.status == .exited(0))
        return outcome.lines
    }

    /// The words after `manual` and after `help` for a page: the name of the subcommand; none for the program's own
    /// page.
    private static func subject(of page: String, in program: String) -> [String] {
        let prefix = program.split(separator: "/").last! + "-"
        return page.hasPrefix(prefix) ? [String(page.dropFirst(prefix.count))] : []
    }

    @Test("Each option and subcommand of the help is in the manual", arguments: [Programs.redlock, Programs.simulator])
    func manual(_ program: String) async throws {
        let pages = try await Self.pages(of: program)
        #expect(pages.count >= 7)
        for page in pages {
            let subject = Self.subject(of: page, in: program)
            let source = try await Programs.run([program, "manual"] + subject).lines.joined(separator: "\n")
            let entries = try await Programs.run([program, "help"] + subject).lines.compactMap { line -> String? in
                // An entry is indented by two spaces, and two more separate it from its explanation.
                guard line.hasPrefix("  "), !line.hasPrefix("   ") else { return nil }
                return line.dropFirst(2).split(separator: "  ").first.map(String.init)
            }.filter { entry in
                subject.isEmpty ? pages.contains { $0.hasSuffix("-\(entry)") } : entry.hasPrefix("-")
            }
            #expect(!entries.isEmpty)
            for entry in entries {
                let escaped = entry.split(separator: "-", omittingEmptySubsequences: false).joined(separator: "\\-")
                #expect(source.contains(escaped), "\(page) has no \(entry)")
            }
        }
    }

    private static let hasMandoc = unsafe access("/usr/bin/mandoc", X_OK) == 0
    private static let hasMan = unsafe access("/usr/bin/man", X_OK) == 0

    @Test("mandoc finds no fault in the manual", .enabled(if: hasMandoc, "mandoc is not installed"))
    func mandoc() async throws {
        for program in [Programs.redlock, Programs.simulator] {
            for page in try await Self.pages(of: program) {
                let words = [program, "manual"] + Self.subject(of: page, in: program)
                let script = "\"$@\" | mandoc -Tlint -Wwarning"
                #expect(try await Programs.run(["sh", "-c", script, "sh"] + words).lines == [], "\(page)")
            }
        }
    }

    @Test("man shows the manual without warnings", .enabled(if: hasMan, "man is not installed"))
    func man() async throws {
        for page in try await Self.pages(of: Programs.redlock) {
            let words = [Programs.redlock, "manual"] + Self.subject(of: page, in: Programs.redlock)
            let script = "\"$@\" | LC_ALL=C.UTF-8 MANWIDTH=80 man --warnings --local-file - >/dev/null"
            #expect(try await Programs.run(["sh", "-c", script, "sh"] + words).lines == [], "\(page)")
        }
    }

    private static let hasMake = unsafe access("/usr/bin/make", X_OK) == 0

    @Test("make builds the traits that are asked for, and make install builds nothing", .enabled(if: hasMake))
    func traits() async throws {
        func steps(_ words: String...) async throws -> String {
            let make = [
                "env", "-i", "PATH=/usr/bin:/bin", "make", "--dry-run", "--silent", "-C", TextFile.path(of: ""),
            ]
            return try await Programs.run(make + words).lines.joined(separator: "\n")
        }
        #expect(try await steps("redlock").contains("--traits TLS --"))
        #expect(try await steps("redlock", "TRAITS=TLS Etcd").contains("--traits TLS,Etcd --"))
        #expect(try await steps("redlock", "TRAITS=MySQL Etcd").hasPrefix("NEEDS=MySQL,Etcd .ci/needs"))
        #expect(try await steps("redlock", "TRAITS=").contains("--product redlock  --scratch-path .build-traits"))
        #expect(try await !steps("redlock").contains("redlock-sim"))
        #expect(try await steps("install") == ".ci/release/install .build-traits/release/redlock")
    }

    @Test(
        "A program that was built alone is installed and removed alone",
        arguments: [["redlock"], ["redlock-sim", "libredlock-clock.so"]])
    func installOne(files: [String]) async throws {
        let folder = try TemporaryFolder()
        let root = "\(folder.path)/root"
        _ = try await Programs.run(["ln", "-s"] + files.map { "\(buildFolder)/\($0)" } + [folder.path])
        let script = ["env", "DESTDIR=", "PREFIX=\(root)", TextFile.path(of: ".ci/release/install")]
        #expect(try await Programs.run(script + ["\(folder.path)/redlock"]).status == .exited(0))
        #expect(Files.names(in: "\(root)/bin") == [files[0]])
        #expect(try await Programs.run(script + ["--remove"]).status == .exited(0))
        #expect(try await Programs.run(["find", folder.path, "-type", "f"]).lines == [])
    }

    @Test("The command is installed with manual pages and completions, and all of it is removed")
    func install() async throws {
        let folder = try TemporaryFolder()
        let script = [
            "env", "DESTDIR=\(folder.path)", "PREFIX=/opt/redlock", TextFile.path(of: ".ci/release/install"),
        ]
        #expect(try await Programs.run(script + [Programs.redlock]).status == .exited(0))
        let root = "\(folder.path)/opt/redlock"
        let version = try await Programs.run(["\(root)/bin/redlock", "--version"])
        #expect(version.lines.first?.hasPrefix("redlock ") == true)
        // A real server's clock can be set only with the installed library.
        let live = ["live", "--nodes", "1", "--clients", "1", "--at", "1s skew node 1 by -1s", "--duration", "2s"]
        if !Sanitizer.isActive {
            let lines = try await Programs.run(["\(root)/bin/redlock-sim"] + live).lines
            #expect(lines.contains { $0.hasPrefix("Within the guarantee") }, "\(lines)")
        }
        for (file, beginning) in [
            ("share/man/man1/redlock-sim-faults.1", ".TH "), ("share/doc/redlock/docs/experiments/pause.sim", "# "),
            ("share/man/man1/redlock.1", ".TH \"REDLOCK\""),
            ("share/man/man1/redlock-admin.1", ".TH \"REDLOCK\\-ADMIN\""),
            ("share/bash-completion/completions/redlock", "# Completion of redlock for bash"),
            ("share/zsh/site-functions/_redlock", "#compdef redlock"),
            ("share/fish/vendor_completions.d/redlock.fish", "# Completion of redlock for fish"),
            ("share/doc/redlock/docs/reference/command.md", "# "),
            ("share/doc/redlock/Sources/Redlock/Redlock.docc/Fencing.md", "# "),
        ] {
            #expect(Files.text(of: "\(root)/\(file)")?.hasPrefix(beginning) == true, "\(file)")
        }
        #expect(Files.text(of: "\(root)/share/doc/redlock/LICENSE.hiredis")?.contains("in binary form") == true)
        #expect(try await Programs.run(script + ["--remove"]).status == .exited(0))
        #expect(try await Programs.run(["find", folder.path, "!", "-type", "d"]).lines == [])
        // Without the command nobody knows which pages it had.
        #expect(try await Programs.run(script + ["--remove"]).status == .exited(1))
        #expect(try await Programs.run(script).lines.first?.hasPrefix("the command is not built; run") == true)
    }
}
