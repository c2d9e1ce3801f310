import RedlockHost
import RedlockSimulation
import RedlockTestSupport
import Testing

@testable import RedlockSimulationTests

/// Live runs whose clients connect by TLS. On a machine that is too busy, a run is inconclusive: exit code 2.
@Suite("redlock-sim live --tls", .enabled(if: Workplace.canPreload), .throttled(.servers))
struct TLSLiveTests {
    #if TLS
    @Test("live scenarios have the same outcomes over TLS", .slow("three scenarios in real time"))
    func scenarios() async throws {
        let status = try await onOwnThread {
            let words = ["live", "--tls"] + ["happy-path", "majority-partition", "crash-amnesia"].map(Scenario.path)
            return try ChildProcess([Workplace.program] + words).wait()
        }
        #expect(status == .exited(0))
    }
    #else
    @Test("a build without TLS says so")
    func missing() async throws {
        let outcome = try await onOwnThread {
            try ChildProcess.run([Workplace.program, "live", "--tls", "failover"])
        }
        #expect(outcome.status != .exited(0) && outcome.text.contains("no TLS"))
    }
    #endif
}
