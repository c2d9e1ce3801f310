import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock-bench", .throttled(.servers))
struct BenchCommandTests {
    private func bench(_ arguments: String...) async throws -> Programs.Outcome {
        try await Programs.run([Programs.bench] + arguments)
    }

    /// Slow: it measures every case.
    @Test(
        "A quick redlock-bench run on its own servers prints every case, as a table and as JSON",
        .slowInCI("runs every benchmark in a debug build"))
    func quick() async throws {
        let json = try await bench("--quick", "--time", "30ms", "--leases", "200", "--json")
        #expect(json.status == .exited(0), "\(json.lines)")
        // The benchmarks keep the default configuration, which logs the faults that they cause.
        let output = json.lines.filter { !$0.hasPrefix("redlock: ") }
        let object = try #require(output.first)
        #expect(output.count == 1)
        #expect(object.hasPrefix("{\"schema\":\"redlock-bench\",\"version\":2,"))
        for benchCase in ["one-node", "one-node-plain", "one-node-delay", "healthy", "hung"] {
            #expect(object.contains("{\"case\":\"\(benchCase)\",\"callers\":1,"))
            #expect(object.contains("{\"case\":\"\(benchCase)\",\"callers\":64,"))
        }
        for member in [
            "\"one-process\"", "\"processes\"", "bytes_per_waiter", "fairness_jain", "\"reclaim\":[{\"count\":200,",
        ] {
            #expect(object.contains(member))
        }

        let table = try await bench("--quick", "--time", "30ms", "--case", "healthy")
        #expect(table.status == .exited(0))
        #expect(table.lines.count { $0.hasPrefix("healthy ") } == 2)
    }

    @Test("On given nodes redlock-bench runs only the harmless cases, and leaves no key")
    func nodesGiven() async throws {
        let cluster = try await startCluster(nodes: 3, persistence: .none)
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        let outcome = try await Programs.run(
            [Programs.bench] + nodes + ["--quick", "--time", "30ms", "--leases", "200", "--json"])
        #expect(outcome.status == .exited(0), "\(outcome.lines)")
        #expect(outcome.lines.first?.contains("\"own_nodes\":0") == true)
        #expect(outcome.lines.first?.contains("\"case\":\"healthy\"") == true)
        #expect(outcome.lines.first?.contains("\"case\":\"hung\"") == false)
        for node in cluster.nodes { #expect(RedisNode(server: node).keyCount == 0) }
    }

    @Test("redlock-bench exits with 64 for invalid arguments, and with 69 for an unreachable node")
    func refusals() async throws {
        for (arguments, words) in [
            (["--case", "sick"], "--case is 'sick'; it must be"), (["--rounds", "many"], "must be a number"),
            (["--rounds", "0"], "from 1 to 100"), (["--callers", "1,,2"], "not a list of whole numbers"),
            (["--time", "soon"], "is not a valid duration"), (["extra"], "unexpected argument 'extra'"),
            (["--node", "redis://a", "--case", "hung"], "cannot run on nodes given"),
        ] {
            let outcome = try await Programs.run([Programs.bench] + arguments)
            #expect(outcome.status == .exited(64))
            #expect(outcome.lines.joined().contains(words), "\(outcome.lines)")
        }
        let outcome = try await bench("--node", "redis://127.0.0.1:1", "--quick")
        #expect(outcome.status == .exited(69), "\(outcome.lines)")
    }
}

/// The children of a process, from the kernel's list of all processes.
private func children(of id: pid_t) -> [pid_t] {
    (Files.names(in: "/proc") ?? []).compactMap { pid_t($0) }.filter { parent(of: $0) == id }
}

/// The parent's ID is the fourth word of /proc/ID/stat. The second word is a name in parentheses.
private func parent(of id: pid_t) -> pid_t? {
    guard let text = Files.text(of: "/proc/\(id)/stat"), let bracket = text.lastIndex(of: ")") else { return nil }
    let words = text[text.index(after: bracket)...].split(separator: " ")
    return words.count > 1 ? pid_t(words[1]) : nil
}
