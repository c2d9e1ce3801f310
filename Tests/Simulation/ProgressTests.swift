import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("Runs without progress", .throttled(.computation))
struct ProgressTests {
    @Test("a run that exceeds its step limit is ended")
    func tooManySteps() throws {
        let schedule = FaultSchedule(random: 3, profile: .tolerated)
        var whole = Simulation(schedule)
        let steps = whole.run().events
        #expect(whole.outcome.verdict == .held)
        var limited = Simulation(schedule)
        limited.stepLimit = steps / 2
        let outcome = limited.run()
        #expect(outcome.events == steps / 2)
        #expect(outcome.verdict == .violated)
        #expect(outcome.worst?.oracle == .progress)
        #expect(try #require(outcome.worst?.message).hasPrefix("seed 3: the run exceeded "))
    }

    /// Slow in a debug build: a run for each seed and profile.
    @Test(
        "ordinary runs use less than a tenth of the limit", .slowInCI("plays a run of each profile"),
        arguments: Profile.allCases)
    func ordinarySimulations(profile: Profile) {
        for seed in seeds(500..<510, quick: 1) {
            let schedule = FaultSchedule(random: seed, profile: profile)
            var simulation = Simulation(schedule)
            let outcome = simulation.run()
            #expect(outcome.events * 10 <= schedule.stepLimit, "seed \(seed): \(outcome.events) steps")
        }
    }

    @Test("the limit grows with the time, the workers, the nodes and the faults")
    func limit() {
        let schedule = FaultSchedule(seed: 1)
        let limit = schedule.stepLimit
        var other = schedule
        other.endAt *= 2
        #expect(other.stepLimit > limit)
        other = schedule
        other.options.workersPerClient += 1
        #expect(other.stepLimit > limit)
        other = schedule
        other.options.nodes += 1
        #expect(other.stepLimit > limit)
        other = schedule
        other.faults = [Fault(.killNode, at: 0, nodes: [0], for: 1)]
        #expect(other.stepLimit == limit + FaultSchedule.stepsPerFault)
    }

    @Test("the recorder keeps the last directives, oldest first")
    func recentDirectives() {
        var recent = RecentDirectives()
        for node in 0..<RecentDirectives.limit + 3 {
            recent.add(.subscribe(key: [], node: node), of: 1, at: 0)
        }
        #expect(recent.words.count == RecentDirectives.limit)
        #expect(recent.words.first?.hasSuffix("client 2: subscribe at node 4") == true)
        #expect(recent.words.last?.hasSuffix("node \(RecentDirectives.limit + 3)") == true)
    }
}
