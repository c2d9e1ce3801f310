import RedlockHost
import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("The textbook lock", .throttled(.computation))
struct TextbookTests {
    @Test(
        "survives more lost keys and fewer dead nodes with a larger quorum",
        arguments: [
            ("flush node 1-3", "runs_with_overlap", ["1", "0"]), ("kill node 1-2", "runs_with_lost_lock", ["0", "1"]),
        ])
    func quorum(fault: String, column: String, runs: [String]) async throws {
        let columns = try await Simulator().experiment(
            "--lock textbook --vary quorum=3,4 --ttl 3s --at '1.5s \(fault)' --duration 5s --seeds 1")
        #expect(columns[column] == runs)
    }

    @Test("waits for the retry delay between attempts", arguments: [("2s", "3s..3.1s"), ("4s..5s", "5.01s..6.1s")])
    func retryDelay(delay: String, grant: String) async throws {
        let steps = "--at '0s client 1 acquires' --at '1s client 2 acquires wait 9s' --at '1.5s client 1 releases'"
        let outcome = try await Simulator()(
            "run --lock textbook --retry-delay \(delay) \(steps) --expect 'grant-at \(grant)'")
        #expect(outcome.status == .exited(0), "\(outcome.text)")
    }

    @Test(
        "names the cause of a second holder or a stale write",
        arguments: [
            ("--nodes 1 --at '1s restart node 1 without data' --duration 5s", "node 1 lost the key of client 1"),
            ("--nodes 1 --at '1s skew node 1 by 1m' --duration 5s", "node 1 expired the key of client 1"),
            ("--nodes 2 --quorum 1 --at '0s partition client 1 from node 2' --duration 5s", "two quorums of 1"),
            (
                "--nodes 3 --ttl 3s --at '1s flush node 1' --at '5.5s flush node 2' --duration 7s",
                "node 1 had already lost"
            ),
            ("kleppmann-pause", "client 1 was paused"),
        ])
    func cause(run: String, cause: String) async throws {
        let text = try await Simulator()("run --lock textbook \(run)").text
        #expect(text.contains("Cause: \(cause)"), "\(text)")
    }

    @Test("keeps its settings in a saved run")
    func saved() throws {
        let schedule = try RunDescription(text: "lock textbook\nquorum 4\nretry-delay 10ms..1s").schedule()
        #expect(try RunDescription(text: schedule.text).schedule() == schedule)
    }
}
