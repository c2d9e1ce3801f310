import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// The table of failovers in support.md. `make test-failovers` plays its rows.
@Suite("A lock through each failover in each topology", .throttled(.servers))
struct FailoverTests {
    /// A row mostly waits, so many fit on two processors.
    private static let rowsAtOnce = 10

    /// The rows whose names contain one of the words in REDLOCK_TEST_ROWS; all rows if there are no words.
    private func selectRows() throws -> [Failover] {
        let patterns = (environmentVariable("REDLOCK_TEST_ROWS") ?? "").split(whereSeparator: \.isWhitespace)
        for pattern in patterns {
            try #require(Failover.all.contains { "/\($0.name)".contains(pattern) }, "no row matches \(pattern)")
        }
        return Failover.all.filter { row in patterns.isEmpty || patterns.contains { "/\(row.name)".contains($0) } }
    }

    @Test(
        "The holder keeps its lock, no rival begins beside it, and the rivals follow",
        .enabled(if: PrivateNetwork.isEntered, "needs make test-failovers"))
    func rows() async throws {
        let selected = try selectRows()
        let shim = try await Programs.shim("lookup")
        let turns = Turns(limit: Self.rowsAtOnce)
        await withDiscardingTaskGroup { group in
            for row in selected {
                // Servers are started and asked by blocking calls, which must not delay the other rows.
                group.addTask(executorPreference: OwnThreadExecutor()) {
                    await turns.withTurn { await play(row, lookupShim: shim) }
                }
            }
        }
    }

    private func play(_ row: Failover, lookupShim: String) async {
        guard row.topology.isInstalled else { return print("row \(row.title): not tried, its server is not installed") }
        do {
            try await row.play(in: Network(lookupShim: lookupShim))
            print("row \(row.title): right")
        } catch {
            Issue.record("row \(row.title): \(error)")
        }
    }

    @Test("support.md says `holds` for exactly the events that have a row")
    func page() {
        let columns: [[Failover.Event]] = [
            [.killed], [.frozen], [.off], [.cutOff], [.planned], [.proxyFrozen, .proxyClosing],
        ]
        let lines = TextFile.lines(of: "docs/support.md").drop { $0 != "## Failovers" }
        for (family, topologies) in Dictionary(grouping: Topology.all, by: \.family) {
            let events = Set(topologies.flatMap(\.events))
            let cells = lines.first { $0.hasPrefix("| \(family) |") }?.split(separator: "|").dropFirst()
            #expect(cells?.map { $0 == " holds " } == columns.map(events.isSuperset), "\(family)")
        }
    }
}
