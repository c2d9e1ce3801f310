import RedlockHost
import RedlockJSON
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("Shrinking a user's run", .throttled(.computation))
struct ShrinkTests {
    @Test(
        "keeps the worst result and the deployment, and removes the other faults",
        arguments: [
            // The stale write comes first, but two holders are worse.
            ("--at '1s pause holder for 4s' --at '6.5s flush node all'", "overlaps", "flush"),
            // No check fails here.
            ("--at '1s pause node 1 for 10ms' --at '3s partition holder for 4s'", "lost_locks", "partition"),
        ])
    func worstResult(faults: String, result: String, cause: String) async throws {
        let simulator = try Simulator()
        let run = "--nodes 3 --lock textbook --ttl 3s --duration 9s \(faults)"
        try await simulator("run \(run) --save saved")
        let text = try await simulator("shrink saved -o small").text
        let small = try #require(simulator.folder.text(of: "small"), "\(text)")
        #expect(text.contains("1 of 2 faults") && small.contains(cause) && small.contains("nodes 3"), "\(text)")
        for command in ["run small", try Simulator.printedRun(in: text)] {
            #expect(try #require(await simulator.result(command).count(result)) > 0)
        }
        #expect(try await simulator("shrink \(run)").text == text)
    }

    @Test("cuts a long run short with its first tries")
    func shortensFirst() throws {
        let text = "nodes 1\nlock textbook\nduration 5m\nevery 20s kill node any for 2s"
        let small = try RunDescription(text: text).shrunk(showing: .overlap, budget: 4)
        #expect(try small.duration() < 150 * Format.second)
    }
}
