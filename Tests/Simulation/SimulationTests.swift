import RedlockTestSupport
import Testing

@testable import RedlockSimulation

/// Slow in a debug build: each seed is a whole run. `make sim` runs many more seeds, in an optimised build.
@Suite("The run", .throttled(.computation))
struct SimulationTests {
    @Test("repeats every draw and every event for the same schedule", arguments: Profile.allCases)
    func isDeterministic(profile: Profile) {
        for seed in seeds(0..<2, quick: 1) {
            var one = Simulation(FaultSchedule(random: seed, profile: profile))
            var other = Simulation(FaultSchedule(random: seed, profile: profile))
            #expect(one.run().hash == other.run().hash, "seed \(seed)")
        }
    }

    @Test("lets counters expire while clients' clocks are behind, and no token falls")
    func expiringCounters() {
        var marks = Marks()
        for seed in (0..<UInt64(1_000)).filter({ FencingSimulation(seed: $0) == .expiringCounters }).prefix(4) {
            var simulation = Simulation(FaultSchedule(random: seed, profile: .fencing))
            let outcome = simulation.run()
            #expect(!outcome.violations.contains { $0.oracle == .fencingOrder }, "seed \(seed)")
            marks.formUnion(outcome.marks)
        }
        #expect(marks.contains(.counterExpired))
    }

    @Test("strobes the clocks of several nodes as often as that of one")
    func strobe() {
        let events = [[0], [0, 1, 2]].map { nodes in
            var schedule = FaultSchedule(seed: 1)
            schedule.endAt = 100_000_000
            schedule.faults = [Fault(.strobe, at: 0, nodes: nodes, for: 8_000_000)]
            var simulation = Simulation(schedule)
            return simulation.run().events
        }
        #expect(events[0] == events[1])
    }

    @Test("behaves the same with and without tracing")
    func tracingChangesNothing() {
        for seed in seeds(0..<6, quick: 1) {
            var quiet = Simulation(FaultSchedule(random: seed, profile: .chaos))
            var traced = Simulation(FaultSchedule(random: seed, profile: .chaos), tracing: true)
            #expect(quiet.run().hash == traced.run().hash, "seed \(seed)")
            #expect(!traced.trace.isEmpty)
        }
    }
}

@Suite("Clocks", .throttled(.computation))
struct ClockTests {
    @Test(
        "time(of:) returns the first instant at which a clock reaches a reading",
        arguments: [0, 1, -1, 5_000_000, -5_000_000, 999_999_999])
    func inverse(rate: Int64) {
        var clock = Clock(reading: 1_700_000_000_123_456_789, rate: rate)
        var random = Randomness(seed: 7, purpose: .test)
        var time: Int64 = 0
        for _ in 0..<500 {
            time += random.within(1...2_000_000_000)
            if random.chance(perMille: 100) { clock.jump(by: random.within(-1_000_000...1_000_000), at: time) }
            if random.chance(perMille: 100) { clock.setRate(random.within(-9_000_000...9_000_000), at: time) }
            let reading = clock.reading(at: time) + random.below(3_000_000_000)
            let moment = clock.time(of: reading)
            #expect(clock.reading(at: moment) >= reading)
            #expect(clock.reading(at: moment - 1) < reading || moment == time)
        }
    }

    @Test("events come out in order of time, and equal times in order of insertion")
    func queueOrder() {
        var queue = EventQueue()
        var random = Randomness(seed: 3, purpose: .test)
        for number in 0..<2_000 { queue.add(.work, subject: number, at: random.below(50)) }
        var last: EventQueue.Item?
        while let item = queue.popFirst() {
            if let last { #expect(last.precedes(item)) }
            last = item
        }
    }
}
