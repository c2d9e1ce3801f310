import RedlockSimulation
import RedlockTestSupport
import Testing

@Suite("Old failures", .throttled(.computation))
struct RegressionTests {
    /// Slow in a debug build: a run for each file.
    @Test("every regression scenario has its expected outcome")
    func replay() throws {
        #expect(!Scenario.regressions.isEmpty && !Scenario.names.isEmpty)
        for path in Scenario.regressions {
            let regression = try Scenario(named: path)
            #expect(!regression.description.expectations.isEmpty, "\(path)")
            #expect(regression.check(regression.schedule.simulate()) == [], "\(path)")
        }
    }
}
