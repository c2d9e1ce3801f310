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
            ("failover --quarantine auto --duration 40s --expect 'grant-at 36s..38s'", "Within the guarantee"),
            (
                "restart-without-persistence --quarantine auto --expect 'grant-at 2.2s..7s'",
                "Within the guarantee"
            ),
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

    @Test(
        "draw the resource, the tokens and each write, and no idle time",
        arguments: [
            ("off", ["write: accepted", "write: accepted", "write: stale, accepted"], "data of client 2"),
            ("on", ["token 1: accepted", "token 2: accepted", "token 1: refused"], "has seen token 2"),
        ])
    func timeline(fencing: String, writes: [String], state: String) async throws {
        let simulator = try Simulator()
        try await simulator("run kleppmann-pause --fencing \(fencing) --html run.html")
        let page = try #require(simulator.folder.text(of: "run.html"))
        #expect(page.matches(of: /"label": ?"([^"]*: [^"]*)"/).map { String($0.1) } == writes)
        #expect(page.contains(state) && page.contains(/"first_view_end": ?4\d{6},/))
    }
}
