import RedlockHost
import RedlockJSON
import RedlockServers
import RedlockTestSupport
import Testing

/// Runs `redlock-sim` as a user does: from a shell, in an empty folder.
struct Simulator {
    let folder: TemporaryFolder

    init() throws { folder = try TemporaryFolder() }

    @discardableResult
    func callAsFunction(_ arguments: String) async throws -> ChildProcess.Outcome {
        let line = "cd '\(folder.path)' || exit; '\(Workplace.program)' \(arguments)"
        defer { withExtendedLifetime(folder) {} }
        return try await onOwnThread { try ChildProcess.run(["sh", "-c", line]) }
    }

    /// What `--json` writes.
    func result(_ arguments: String) async throws -> JSON {
        let outcome = try await self("\(arguments) --json result.json")
        return try JSON(parsing: try #require(folder.text(of: "result.json"), "\(outcome.text)"))
    }

    /// The columns of an experiment's CSV, by their names. The other files are in `out`.
    func experiment(_ arguments: String) async throws -> [String: [String]] {
        let outcome = try await self("experiment \(arguments) --jobs 2 --out out")
        try #require(outcome.status == .exited(0), "\(outcome.text)")
        let rows = try #require(folder.text(of: "out/results.csv")).split(separator: "\n")
            .map { $0.split(separator: ",", omittingEmptySubsequences: false).map { String($0) } }
        return Dictionary(
            uniqueKeysWithValues: rows[0].enumerated().map { index, name in (name, rows.dropFirst().map { $0[index] }) }
        )
    }

    /// The arguments of the first `redlock-sim run` that a text recommends.
    static func printedRun(in text: String) throws -> String {
        String(try #require(text.firstMatch(of: /redlock-sim (run [^<\n]*)/), "\(text)").1)
    }
}

extension JSON {
    func count(_ key: String) -> Int64? { if case .number(let number)? = self[key] { number } else { nil } }

    func seconds(_ key: String) throws -> Double { Double(try #require(count(key + "_us"))) / 1e6 }
}
