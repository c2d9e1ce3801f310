import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Takes a held lock through each failover, on real servers and with the client's default settings.
///
/// Each row has one topology and one fault. The holder must work to its end, no other client may begin beside it, and
/// the waiting clients must follow. Half of the rows use a fenced lock, and check that the tokens rise. Where a replica
/// can lag, each crash and partition is also played with a replica that lacks the key. In one more row for each
/// topology, the holder is cut off while its key is lost, and must be stopped before another client begins.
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
}
