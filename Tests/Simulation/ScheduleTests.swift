import RedlockCore
import RedlockJSON
import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("Schedules", .throttled(.computation))
struct ScheduleTests {
    @Test("are unchanged by a round trip through a file", arguments: Profile.allCases)
    func roundTrip(profile: Profile) throws {
        for seed in seeds(0..<25, quick: 5) {
            var schedule = FaultSchedule(random: seed, profile: profile)
            // Both mean that all nodes are Redis.
            if schedule.options.stores == [.redis] { schedule.options.stores = [] }
            #expect(try RunDescription(text: schedule.text).schedule() == schedule, "seed \(seed)")
        }
    }

    @Test(
        "the schedules of all scenarios are unchanged by a round trip through a file",
        .slowInCI("goes through all scenarios"))
    func scenariosRoundTrip() throws {
        for name in Scenario.names {
            let schedule = try Scenario(named: name).schedule
            #expect(try RunDescription(text: schedule.text).schedule() == schedule, "\(name)")
        }
    }

    @Test("every kind of fault has a verb, and each example of the help can be saved")
    func verbs() throws {
        #expect(Set(FaultSyntax.all.flatMap(\.kinds.values) + [.restartWithoutData]) == Set(Fault.Kind.allCases))
        let schedule = try RunDescription(FaultSyntax.all.map { ("at", "1s " + $0.example) }).schedule()
        #expect(try RunDescription(text: schedule.text).schedule() == schedule)
    }

    @Test(
        "an invalid file is refused with an error that quotes it",
        arguments: [
            ("at 1s kill nodes 2,9 for 1s", "'1s kill nodes 2,9 for 1s'"), ("at 1s..2x kill node 1", "'1s..2x'"),
            ("at 1s evict node 1 policy lru", "allkeys-lru"), ("at 1s fail node 1 with RUDE", "BUSY"),
            ("at 1s restore node 1 age -1s", "`age`"), ("at 1s client 4 acquires", "from 1 to 3"),
            ("at 1s client 1 dances", "acquires, extends"), ("at 1s client 1 releases wait 1s", "takes only"),
            ("at 1s client 1 acquires lock 2", "from 1 to 1"), ("rate 1/s\nat 1s client 1 acquires", "a script"),
            ("expect luck", "stale-write"), ("with-body 101%", "to 100%"), ("client-settings colour=1", "like ttl=2s"),
            ("views 1,9", "from 1 to 5"), ("rollout 1 to 2 both-at 1s new-at 2s", "each of the 3 clients"),
            ("every 1s pause holder for 1s\nduration 10m", "more than 100"),
        ])
    func badInput(text: String, expected: String) {
        let error = #expect(throws: (any Error).self) { try RunDescription(text: text).schedule() }
        #expect(error.map { "\($0)" }?.contains(expected) == true, "\(error as Any)")
    }

    @Test("JSON preserves strings with any characters")
    func strings() throws {
        let nasty = "quote \" backslash \\ newline \n tab \t bell \u{7} ü 漢 🔒 </script>"
        #expect(try JSON(parsing: JSON.string(nasty).text) == .string(nasty))
    }

    @Test("JSON refuses leading zeros, and a sign in a Unicode escape", arguments: ["007", "-01", #""\u+041""#])
    func invalidJSON(text: String) {
        #expect(throws: (any Error).self) { try JSON(parsing: text) }
    }

    @Test("JSON reads numbers that contain zeros", arguments: [0, 10, -100] as [Int64])
    func zeros(number: Int64) throws {
        #expect(try JSON(parsing: "\(number)") == .number(number))
    }

    @Test("shrinking keeps the failure, and removes most of the rest")
    func shrinking() throws {
        let search = MutantSearch(try #require(Mutant.named("maximum-attempts-ignored")))
        let schedule = search.schedule(try #require(search.run(budget: 20).kill).seed, isBroken: true)
        var shrinker = try #require(Shrinker(schedule, budget: 400))
        shrinker.shrink()
        let small = shrinker.schedule
        #expect(small.faults.count <= 1)
        #expect(small.options.clients <= 2)
        var simulation = Simulation(small)
        #expect(simulation.run().worst?.oracle == shrinker.oracle)
        #expect(try RunDescription(text: small.text).schedule().text == small.text)
    }

    @Test(
        "a schedule can be read again after all of it is shrunk away", .slowInCI("shrinks a run of each profile"),
        arguments: Profile.allCases)
    func shrunkIsReadable(profile: Profile) throws {
        for seed in 0..<4 as Range<UInt64> {
            var schedule = FaultSchedule(random: seed, profile: profile)
            schedule.mutant = "canary"
            (schedule.faults, schedule.healAt, schedule.endAt) = ([], 1_000, 1_000)
            var shrinker = try #require(Shrinker(schedule))
            shrinker.shrink()
            #expect(try RunDescription(text: shrinker.schedule.text).schedule().text == shrinker.schedule.text)
        }
    }

    @Test("a schedule without a failure cannot be shrunk")
    func nothingToShrink() throws {
        #expect(Shrinker(try Scenario(named: "happy-path").schedule) == nil)
    }

    @Test("a report is one file without external resources")
    func report() throws {
        let scenario = try Scenario(named: "restart-without-persistence")
        var simulation = Simulation(scenario.schedule, tracing: true)
        let outcome = simulation.run()
        let page = RunReport(scenario.schedule, outcome: outcome, trace: simulation.trace, command: "").html
        #expect(page.contains("<h1>Two clients held the lock") && page.contains("node 1 lost the key of client 1"))
        for forbidden in ["http:", "https:", "src=", "@import", "url(http"] {
            #expect(!page.contains(forbidden), "\(forbidden)")
        }
    }

    @Test(
        "a report names the client pause that caused an outcome, and none if a node is slow",
        arguments: [
            ("gc-pause-during-acquire", true), ("extension-late", true), ("gc-pause-before-check", true),
            ("bare-majority-then-loss", false), ("split-vote", false),
        ])
    func pauses(name: String, isNamed: Bool) throws {
        let schedule = try Scenario(named: name).schedule
        var simulation = Simulation(schedule, tracing: true)
        let outcome = simulation.run()
        let page = RunReport(schedule, outcome: outcome, trace: simulation.trace, command: "").html
        #expect(page.contains("the client was paused for at least") == isNamed)
    }

    @Test("counts use the singular for one")
    func one() {
        #expect(Format.count(1, "loss", "losses") == "1 loss")
        #expect(Format.count(0, "loss", "losses") == "0 losses")
        #expect(Format.count(1_234, "grant") == "1,234 grants")
    }

    @Test("the simulated operator corrects a bad fencing counter only after it is unchanged for a TTL")
    func correction() {
        let (options, bad) = (SimulationOptions(), FaultSchedule.badCounters[0])
        var fault = Fault(.setCounters, at: 0, nodes: [0]).with(amount: bad)
        func correction(of number: Int64, also others: [Fault] = []) -> Int64? {
            fault.correction(on: 0, of: [number, 7, 7, 8, 0], among: [fault] + others, options: options)
        }
        fault.duration = options.ttl - 1
        #expect(correction(of: bad) == nil)
        fault.duration = options.ttl
        #expect(correction(of: bad) == 8 && correction(of: bad - 1) == 8)
        #expect(correction(of: Limits.fencingProposal + 2) == nil, "a client may be raising it")
        #expect(correction(of: bad, also: [Fault(.setCounters, at: 1, nodes: [0])]) == nil)
    }

    @Test("the simulated operator trusts a huge counter that another node confirms, but never the maximum token")
    func plausibleCounters() {
        let number = Limits.fencingProposal + 2 * Limits.fencingCountersMissed
        let witness = number - Limits.fencingCountersMissed
        #expect(Fault.highestPlausible(among: [number, witness], spare: 1) == number)
        #expect(Fault.highestPlausible(among: [number, witness - 1], spare: 1) == witness - 1)
        let maximum = Limits.highestFencingToken
        #expect(Fault.highestPlausible(among: [maximum, maximum, 1], spare: 1) == 1)
    }
}
