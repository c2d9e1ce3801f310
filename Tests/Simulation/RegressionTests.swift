import RedlockPlatform
import RedlockSimulation
import RedlockTestSupport
import Testing

@Suite("Old failures", .throttled(.computation))
struct RegressionTests {
    /// A run that no longer reaches its situation usually keeps its verdict, so the verdict alone is not enough.
    @Test("every regression says what it guards, and expects more than a verdict")
    func explained() throws {
        let verdicts = ["held", "outside-guarantee"]
        for path in Scenario.regressions {
            let text = try #require(Files.text(of: path))
            let expectsMore = RunDescription.lines(in: text).contains { line in
                line.name == "expect" && !verdicts.contains(line.value)
            }
            #expect(text.hasPrefix("# "), "\(path) must begin with a comment")
            #expect(expectsMore, "\(path) needs an expectation beyond the verdict")
        }
    }

    @Test("every regression with faults misses an expectation without them")
    func needsFaults() throws {
        for path in Scenario.regressions {
            var regression = try Scenario(named: path)
            guard !regression.schedule.faults.isEmpty else { continue }
            regression.schedule.faults = []
            #expect(regression.check(regression.schedule.simulate()) != [], "\(path) passes without its faults")
        }
    }

    @Test("each regression of a sample has its expected outcome")
    func replay() throws {
        #expect(!Scenario.regressions.isEmpty && !Scenario.names.isEmpty)
        for path in sample(of: Scenario.regressions) {
            let regression = try Scenario(named: path)
            #expect(regression.check(regression.schedule.simulate()) == [], "\(path)")
        }
    }
}
