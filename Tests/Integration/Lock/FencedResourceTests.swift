import Redlock
import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Runs the examples of the fencing guide as printed: each refuses a token that is lower than one it has seen.
@Suite("Resources that check a fencing token", .throttled(.servers))
struct FencedResourceTests {
    /// The last code block in this language on the page.
    private func example(_ language: String) throws -> String {
        let lines = TextFile.lines(of: "Sources/Redlock/Redlock.docc/Fencing.md")
        let start = try #require(lines.lastIndex { $0 == "```" + language })
        return lines[(start + 1)...].prefix { $0 != "```" }.joined(separator: "\n")
    }

    @Test("A Redis key refuses a lower token")
    func redisKey() async throws {
        let cluster = try await startCluster(nodes: 1)
        let script = try example("lua")
        func write(_ words: String...) -> BlockingClient.Answer? {
            switch words.count {
            case 1: cluster.nodes[0].command("EVAL", script, "2", "value", "fence", words[0])
            default: cluster.nodes[0].command("EVAL", script, "2", "value", "fence", words[0], words[1])
            }
        }
        #expect(write("10", "first") == .integer(1))
        #expect(write("10", "again") == .integer(1))
        #expect(write("11") == .integer(1))
        #expect(write("10", "late") == .integer(0))
        #expect(cluster.nodes[0].command("GET", "value") == .string("again"))
        #expect(write("9007199254740991", "last") == .integer(1))
        #expect(write("9007199254740990", "late") == .integer(0))
    }

    #if PostgreSQL
    @Test("A fenced PostgreSQL update accepts the same token twice, but not after a higher token")
    func sqlTable() async throws {
        let server = try await PostgreSQLServer.start()
        try server.administrate("CREATE TABLE invoice AS SELECT 42 AS id, 0::bigint AS total, 0::bigint AS fence")
        let statement = try #require(
            TextFile.lines(of: "Sources/Redlock/Redlock.docc/Fencing.md").first {
                $0.contains("UPDATE invoice SET total = $1")
            }
        )
        .drop { $0 != "U" }.prefix { $0 != "\"" }
        func write(_ total: Int, under lease: FencedLease) throws -> Bool {
            try server.administrate(
                "PREPARE s AS WITH w AS (\(statement) RETURNING 1) SELECT count(*) FROM w; EXECUTE s(\(total), \(lease.fencingToken))"
            ).hasSuffix("1")
        }
        let redlock = try Redlock.forTest([server.url])
        let first = try await redlock.acquire("invoice:42", .fenced, ttl: .seconds(60), waitingUpTo: .zero)
        for total in 1...2 { #expect(try write(total, under: first)) }
        await first.release()
        #expect(try await redlock.withLock("invoice:42", .fenced, waitingUpTo: .zero) { try write(3, under: $0) })
        #expect(try !write(4, under: first))
        #expect(try server.administrate("SELECT total FROM invoice") == "3")
        await redlock.shutdown()
    }
    #endif
}
