import RedlockHost
import RedlockServers
import Testing

/// Runs the command lines of the pages, by a shell instead of cron, systemd and Kubernetes. `.ci/container` runs
/// them under cron and systemd, and in the image.
@Suite("Scheduled jobs that people paste")
struct PastedJobTests {
    enum Scheduler: CaseIterable {
        case cron, systemd, kubernetes

        /// The line of its page, from `redlock` on.
        var line: String? {
            switch self {
            case .cron:
                return Self.rest(after: "    0 3 * * *  ", in: "docs/recipes.md")
            case .systemd:
                return Self.rest(after: "ExecStart=/usr/local/bin/", in: "docs/operations.md")
            case .kubernetes:
                let lines = TextFile.lines(of: "docs/operations.md").map { $0.drop { $0 == " " } }
                let words = lines.drop { $0 != "- /usr/local/bin/redlock" }.prefix { $0.hasPrefix("- ") }
                // Without quotes, YAML takes such a word for a mapping, and Kubernetes refuses the job.
                guard !words.contains(where: { $0.hasSuffix(":") }) else { return nil }
                let arguments = words.dropFirst(2).map { "'\($0.dropFirst(2).replacing("\"", with: ""))'" }
                return "redlock run " + arguments.joined(separator: " ")
            }
        }

        private static func rest(after start: String, in page: String) -> String? {
            TextFile.lines(of: page).first { $0.hasPrefix(start) }.map { String($0.dropFirst(start.count)) }
        }
    }

    @Test("a short report runs once, although three machines start it", arguments: Scheduler.allCases)
    func once(_ scheduler: Scheduler) async throws {
        let cluster = try await startCluster(nodes: 1)
        let folder = try TemporaryFolder()
        let line = try #require(scheduler.line).replacing("redlock run", with: "$RUN")
            .replacing("/etc/redlock/nodes", with: "nodes").replacing("/usr/local/bin/report", with: "./report")
        let lines = try await cluster.expect(
            """
            cd \(folder.path); umask 077; echo "$REDLOCK_NODES" >nodes
            printf '#!/bin/sh\\necho "report $REDLOCK_SLOT"\\n' >report; chmod +x report
            for machine in 1 2 3; do \(line); echo "exit $?"; done
            """)
        // The next slot may become due during the test.
        let reports = lines.filter { $0.hasPrefix("report ") }
        #expect(!reports.isEmpty && reports.count == Set(reports).count, "\(lines)")
        // cron ignores the exit code.
        #expect(scheduler == .cron || lines.count { $0 == "exit 0" } == 3, "\(lines)")
        withExtendedLifetime(folder) {}
    }
}
