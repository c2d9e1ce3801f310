import RedlockHost
import Testing

@testable import RedlockSimulation

@Suite("The oracles")
struct OracleTests {
    /// Mutants that need no patch, and are killed within a few seeds. `redlock-sim mutants` runs all of them.
    private static let quick = [
        "list-switched-at-once", "list-step-too-short", "maximum-hold-ignored", "timeout-from-decision",
    ]

    /// Slow in a debug build: up to 20 runs for each mutant.
    @Test("each mutant is killed by one of its expected oracles", arguments: quick)
    func mutant(name: String) throws {
        let mutant = try #require(Mutant.named(name))
        let workload = MutantSearch(mutant).run(budget: 20)
        let kill = try #require(workload.kill, "\(name) survived \(workload.runs) seeds")
        #expect(mutant.oracles.contains(kill.oracle))
    }

    @Test("each mutant of the library has patches, and they fit its code")
    func patches() throws {
        let root = "/" + #filePath.split(separator: "/").dropLast(3).joined(separator: "/")
        let patches = Patch.all(in: try #require(Folder.text(of: "\(root)/\(Patch.path)")))
        #expect(Set(patches.map(\.mutant)) == Set(Mutant.all.filter(\.isPatch).map(\.name)))
        let paths = try ChildProcess.run([
            "find", "\(root)/Sources/RedlockCore", "\(root)/Sources/RedlockJobs", "\(root)/Sources/RedlockNodeModel",
        ])
        .lines
        for (file, patches) in Dictionary(grouping: patches, by: \.file) {
            let text = try #require(paths.first { $0.hasSuffix("/" + file) }.flatMap { Folder.text(of: $0) }, "\(file)")
            _ = try Patch.apply(patches, to: text)
        }
    }

    @Test("a patch inserts its text beside the one place that has its excerpt")
    func patch() throws {
        let patches = Patch.all(in: "# Comment\nx F.swift\n    if ⟦(MUTANT || ⟧a <b⟦)⟧ {\n    ⟦c(); ⟧if")
        #expect(try Patch.apply(patches, to: "if a\n  < b {}") == "c(); if (isMutant(\"x\") || a\n  < b) {}")
        for text in ["if a > b {}", "if a < b {}; if a < b {}"] {
            #expect(throws: Patch.Misfit.self) { try Patch.apply(patches, to: text) }
        }
    }

    @Test("the canary fails in every run")
    func canary() {
        for seed in 0..<5 as Range<UInt64> {
            var schedule = FaultSchedule(random: seed, profile: .tolerated)
            schedule.mutant = "canary"
            var simulation = Simulation(schedule)
            let outcome = simulation.run()
            #expect(outcome.verdict == .violated)
            #expect(outcome.worst?.oracle == .canary)
        }
    }

    @Test("each scenario has its expected outcome", arguments: Scenario.all.map(\.name))
    func scenario(name: String) throws {
        let scenario = try #require(Scenario.named(name))
        var simulation = Simulation(scenario.schedule)
        #expect(scenario.check(simulation.run()) == [])
    }

    @Test("a scenario with an unexpected outcome is reported")
    func scenarioMismatch() throws {
        let good = try #require(Scenario.named("happy-path"))
        let bad = try #require(Scenario.named("restart-without-persistence"))
        var simulation = Simulation(bad.schedule)
        #expect(!good.check(simulation.run()).isEmpty)
    }

    @Test("a free resource that is wanted but never granted is reported once all faults are over")
    func liveness() {
        // The slow network is a setting, not a fault, so no fault is in force.
        var schedule = FaultSchedule(seed: 1)
        schedule.options.clients = 1
        schedule.options.scripted = true
        schedule.acquire(0, at: 100, wait: 600_000)
        schedule.healAt = 0
        schedule.endAt = SimulationOptions.milliseconds(60_000)
        schedule.options.nodeTimeout = SimulationOptions.milliseconds(1)
        // Slower than the node timeout, so no vote ever counts.
        schedule.options.delay = SimulationOptions.milliseconds(20)
        var simulation = Simulation(schedule)
        let worst = simulation.run().worst
        #expect(worst?.oracle == .liveness || worst?.oracle == .livelock)
        #expect(worst?.violatedAssumption == nil)
    }

    @Test("an assumption that is broken too late, or cannot cause the violation, does not count")
    func explanations() {
        #expect(!Assumption.promptWrites.canExplain(.overlap))
        #expect(Assumption.promptWrites.canExplain(.staleWrite))
        #expect(Assumption.memory.canExplain(.quorumMargin))
        for assumption in Assumption.allCases {
            for oracle in [Oracle.ownership, .answers, .liveness, .orphanKey, .ownerIDReuse, .resurrection] {
                #expect(!assumption.canExplain(oracle))
            }
        }
    }
}

@Suite("Metamorphic")
struct MetamorphicTests {
    private func verdict(_ schedule: FaultSchedule) -> (Verdict, Set<Oracle>) {
        var simulation = Simulation(schedule, stopsAtViolation: false)
        let outcome = simulation.run()
        return (outcome.verdict, Set(outcome.violations.map(\.oracle)))
    }

    @Test("the order of the nodes changes no scenario's verdict", arguments: Scenario.all.map(\.name))
    func nodeOrder(name: String) throws {
        let scenario = try #require(Scenario.named(name))
        // Sites and views name nodes by their index.
        guard !scenario.schedule.options.twoSites, scenario.schedule.options.views.isEmpty,
            scenario.schedule.options.rollout == nil
        else { return }
        var mirrored = scenario.schedule
        let last = mirrored.options.nodes - 1
        mirrored.options.nodeRates.reverse()
        for index in mirrored.faults.indices {
            mirrored.faults[index].nodes = mirrored.faults[index].nodes.map { last - $0 }.sorted()
        }
        #expect(verdict(mirrored).0 == verdict(scenario.schedule).0)
    }

    @Test("an idle client changes no scenario's verdict", arguments: Scenario.all.map(\.name))
    func idleClient(name: String) throws {
        let scenario = try #require(Scenario.named(name))
        guard scenario.schedule.options.scripted, scenario.schedule.options.views.isEmpty,
            scenario.schedule.options.rollout == nil
        else { return }
        var crowded = scenario.schedule
        crowded.options.clients += 1
        #expect(verdict(crowded).0 == verdict(scenario.schedule).0)
    }

    @Test(
        "a run at half speed has the same verdict",
        arguments: ["happy-path", "crash-amnesia", "crash-aof", "drift-within"])
    func timeScale(name: String) throws {
        let scenario = try #require(Scenario.named(name))
        var slow = scenario.schedule
        slow.options.ttl *= 2
        slow.options.nodeTimeout *= 2
        slow.options.retryDelay *= 2
        slow.options.retryJitter *= 2
        slow.options.delay *= 2
        slow.options.jitter *= 2
        slow.endAt *= 2
        for index in slow.faults.indices {
            slow.faults[index].at *= 2
            slow.faults[index].duration *= 2
        }
        for index in slow.script.indices {
            slow.script[index].at *= 2
            slow.script[index].wait *= 2
        }
        #expect(verdict(slow).0 == verdict(scenario.schedule).0)
    }
}
