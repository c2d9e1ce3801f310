import RedlockCommandSupport
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("The limits of a scenario", .throttled(.computation))
struct ScenarioLimitTests {
    private func run(_ text: String) async throws -> ChildProcess.Outcome {
        let simulator = try Simulator()
        try Files.write(text, to: simulator.folder.path + "/large.sim")
        return try await simulator("run large.sim")
    }

    @Test("a line may have 65,536 bytes")
    func lineLength() async throws {
        let longest = "duration 1s\n" + String(repeating: "#", count: 65_536)
        #expect(try await run(longest + "\n").status == .exited(0))
        let outcome = try await run(longest + "#\n")
        #expect(outcome.status == .exited(64))
        #expect(outcome.text.contains("large.sim:2: the line is longer than 65536 bytes"))
    }

    @Test("a file may have 25,000 lines")
    func lineCount() async throws {
        let longest = "duration 1s" + String(repeating: "\n", count: 25_000)
        #expect(try await run(longest).status == .exited(0))
        let outcome = try await run(longest + "nodes 1")
        #expect(outcome.status == .exited(64))
        #expect(outcome.text.contains("large.sim has more than 25000 lines"))
    }

    @Test("a run may have 20,000 faults and steps")
    func eventCount() throws {
        let steps = [RunDescription.Line](repeating: ("at", "1s client 1 writes"), count: 19_999)
        func plan(_ faults: String...) throws -> FaultSchedule {
            try RunDescription(steps + faults.map { ("at", $0) } + [("duration", "3s")]).plan()
        }
        #expect(try plan("1s pause node 1 for 1s").faults.count == 1)
        // The first line has a fault for each node, and the second an outage for each.
        for fault in ["1s pause node each for 1s", "1s kill node all for forever"] {
            let error = #expect(throws: UsageError.self) { try plan(fault) }
            #expect(error?.description.contains("more than 20000 faults and steps") == true)
        }
    }

    @Test("a mistake gets its line number in a file of up to 2,000 lines", arguments: [2_000, 2_001])
    func lineNumber(lines: Int) async throws {
        let outcome = try await run(String(repeating: "expect held\n", count: lines - 1) + "dance")
        #expect(outcome.text.contains("large.sim\(lines == 2_000 ? ":2000" : ""): unknown setting 'dance'"))
    }

    @Test("a message quotes only a part of a long line, and keeps its advice", arguments: ["", "nodes "])
    func longMistake(setting: String) async throws {
        let outcome = try await run(setting + String(repeating: "x", count: 60_000))
        #expect(outcome.status == .exited(64))
        #expect(outcome.text.utf8.count < 1_000)
        #expect(outcome.text.contains(setting.isEmpty ? "x'; use nodes" : "x'; it must be"))
    }
}
