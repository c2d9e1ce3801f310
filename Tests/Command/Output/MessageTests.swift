import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Runs the examples in messages.txt. This is the place for the wording of errors: other tests check codes.
@Suite("The common errors", .timeLimit(.minutes(2)), .throttled(.servers))
struct MessageTests {
    struct Example: Sendable, CustomTestStringConvertible {
        let testDescription: String
        let commands: [Substring]
        let output: [String]

        init(_ lines: ArraySlice<String>) {
            testDescription = lines.first ?? ""
            commands = lines.filter { $0.hasPrefix("$ ") }.map { $0.dropFirst(2) }
            output = lines.dropFirst().filter { !$0.hasPrefix("$ ") }
        }
    }

    private static let examples =
        TextFile.lines(of: "Tests/Command/messages.txt").split(separator: "").dropFirst().map(Example.init)

    @Test("messages.txt has at least 20 examples")
    func isRead() { #expect(Self.examples.count >= 20) }

    @Test("the command prints what messages.txt shows", arguments: examples)
    func text(of example: Example) async throws {
        let cluster = try await startCluster(nodes: 1)
        let printed = try await cluster.expect(
            """
            export PORT=\(cluster.nodes[0].port) PATH="${R%/*}:$PATH" REDLOCK_NODE_TIMEOUT=10s
            server() { redis-cli -p $PORT "$@" >/dev/null; }
            export -f server
            { \(example.commands.joined(separator: "\n"))
            echo "exit $?"; } 2>&1 | sed "s/$HOSTNAME (pid/web-2 (pid/"
            """)
        let isSame = printed.map(withoutNumbers) == example.output.map(withoutNumbers)
        #expect(isSame && printed.last == example.output.last, "\n\(printed.joined(separator: "\n"))")
    }

    private func withoutNumbers(_ line: String) -> String { line.replacing(/[0-9.]+( ms| s)?/, with: "N") }
}
