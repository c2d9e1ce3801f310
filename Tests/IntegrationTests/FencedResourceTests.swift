import HostSystem
import LocalCluster
import Redlock
import Testing

/// Runs the examples of docs/fencing.md as printed: each refuses a token that is lower than one it has seen.
@Suite("Resources that check a fencing token")
struct FencedResourceTests {
    /// The last code block in this language on the page.
    private func example(_ language: String) throws -> String {
        let lines = TextFile.lines(of: "docs/fencing.md")
        let start = try #require(lines.lastIndex { $0 == "```" + language })
        return lines[(start + 1)...].prefix { $0 != "```" }.joined(separator: "\n")
    }

    private func run(_ words: String...) async throws -> Programs.Outcome {
        try await Programs.run(words)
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

    @Test("A file store refuses a lower token")
    func fileStore() async throws {
        let folder = try TemporaryFolder()
        let script = try example("sh")
        func store(_ token: String, _ content: String, _ option: String = "") async throws -> ChildProcess.Status {
            try await run(
                "env", "REDLOCK_FENCING_TOKEN=\(token)", "sh", "-c",
                "printf '%s' '\(content)' | sh -c \"$1\" fenced-store \(folder.path)/file \(option)", "outer", script
            ).status
        }
        #expect(try await store("10", "first") == .exited(0))
        #expect(try await store("10", "again") == .exited(0))
        #expect(try await store("11", "", "--claim") == .exited(0))
        #expect(try await store("10", "late") == .exited(1))
        #expect(try await run("sh", "-c", "test \"$(cat \(folder.path)/file)\" = again").status == .exited(0))
        #expect(try await run("sh", "-c", "ls \(folder.path) | grep -c new").lines == ["0"])
        withExtendedLifetime(folder) {}
    }

    #if PostgreSQL
    @Test("A PostgreSQL table takes two writes of a holder, and none after those of a later one")
    func sqlTable() async throws {
        let server = try await PostgreSQLServer.start()
        try server.administrate("CREATE TABLE invoice AS SELECT 42 AS id, 0::bigint AS total, 0::bigint AS fence")
        func execute(_ sql: String, _ values: [Int64]) throws -> Int {
            let output = try server.administrate(
                "PREPARE s AS WITH w AS (\(sql) RETURNING 1) SELECT count(*) FROM w; EXECUTE s(\(values[0]), \(values[1]))"
            )
            return output.hasSuffix("1") ? 1 : 0
        }
        let (redlock, _) = try Redlock.observed([server.url]) { $0.fencing = true }
        let first = try await redlock.acquire("invoice:42", ttl: .seconds(60))
        for total: Int64 in [1, 2] { try await setTotal(total, under: first, execute: execute) }
        await first.release()
        try await redlock.withLock("invoice:42") { try await setTotal(3, under: $0, execute: execute) }
        await #expect(throws: LaterHolder.self) { try await setTotal(4, under: first, execute: execute) }
        #expect(try server.administrate("SELECT total FROM invoice") == "3")
        await redlock.shutdown()
    }
    #endif
}
