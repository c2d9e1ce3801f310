#if PostgreSQL && MySQL && Etcd
import RedlockHost
import RedlockTestSupport
import RedlockSimulation
import Testing

@testable import RedlockSimulationTests

/// Live runs on real servers of other stores, which are killed and paused. On a machine that is too busy, a run is
/// inconclusive.
@Suite(
    "redlock-sim live --store", .slow("faults in real time, and the time until all leases are over"),
    .throttled(.servers))
struct StoreLiveTests {
    @Test("keeps the guarantee on a quorum of different stores")
    func mixed() async throws {
        let words = [
            "live", "--profile", "tolerated", "--duration", "4s", "--clients", "4", "--locks", "2", "--seed", "3",
        ]
        let stores = ["--store", "redis+postgresql+mariadb+etcd"]
        let outcome = try await onOwnThread { try ChildProcess.run([Workplace.program] + words + stores) }
        #expect(outcome.status == .exited(0), "\(outcome.text)")
        #expect(outcome.text.contains("Within the guarantee"), "\(outcome.text)")
    }

    @Test("runs the scenario of a mixed quorum as the simulator does")
    func scenario() async throws {
        let outcome = try await onOwnThread {
            try ChildProcess.run([Workplace.program, "live", Scenario.path(of: "mixed-quorum"), "--times", "1"])
        }
        #expect(outcome.status == .exited(0), "\(outcome.text)")
    }
}
#endif
