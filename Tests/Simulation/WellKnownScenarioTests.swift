import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@Suite("The well-known scenarios", .throttled(.computation))
struct WellKnownScenarioTests {
    @Test(
        "show their remedy at work, and the second client still gets the lock",
        arguments: [
            ("kleppmann-pause --fencing on --expect held", "The resource refused 1 late write"),
            ("kleppmann-clock-jump --clock-watch on --expect 'first-loss-at 0.9s..1.5s'", "a node lost its key"),
            ("failover --quarantine auto --expect 'grant-at 2.2s..7s'", "Within the guarantee"),
            ("restart-without-persistence --quarantine auto --expect 'grant-at 2.2s..7s'", "Within the guarantee"),
        ])
    func remedy(run: String, event: String) async throws {
        let outcome = try await Simulator()("run \(run) --expect 'grants 2'")
        #expect(outcome.status == .exited(0) && outcome.text.contains(event), "\(outcome.text)")
        #expect(!outcome.text.contains("Two clients held"))
    }

    @Test("call a delayed restart safe only if it outlasts the lease")
    func delayedRestart() async throws {
        let columns = try await Simulator().experiment(
            "restart-without-persistence --vary kill.for=200ms,1s,2s --seeds 5")
        #expect(columns["runs_with_overlap"]?.map { $0 == "0" } == [false, false, true])
    }

    @Test("show the refused write in the timeline of an experiment")
    func refusedWrite() async throws {
        let simulator = try Simulator()
        _ = try await simulator("experiment kleppmann-pause --vary fencing=off,on --seeds 2 --out out")
        #expect(simulator.folder.text(of: "out/timeline-2.html")?.contains("The resource refused 1 late write") == true)
    }
}
