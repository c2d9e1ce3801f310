import RedlockHost
import RedlockPlatform
import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("The oracles", .throttled(.computation))
struct OracleTests {
    /// Mutants that need no patch, and are killed within a few seeds. `redlock-sim mutants` runs all of them.
    private static let quick = [
        "list-switched-at-once", "list-step-too-short", "maximum-hold-ignored", "timeout-from-decision",
    ]

    @Test(
        "each mutant is killed by one of its expected oracles", .slowInCI("plays up to 20 runs for each mutant"),
        arguments: quick)
    func mutant(name: String) throws {
        let mutant = try #require(Mutant.named(name))
        let workload = MutantSearch(mutant).run(budget: 20)
        let kill = try #require(workload.kill, "\(name) survived \(workload.runs) seeds")
        #expect(mutant.oracles.contains(kill.oracle))
    }

    @Test("each mutant of the library has patches, and they fit its code")
    func patches() throws {
        let root = repositoryRoot
        let patches = Patch.all(in: try #require(Files.text(of: "\(root)/\(Patch.path)")))
        #expect(Set(patches.map(\.mutant)) == Set(Mutant.all.filter(\.isPatch).map(\.name)))
        let paths = try ChildProcess.run([
            "find", "\(root)/Sources/RedlockCore", "\(root)/Sources/RedlockJobs", "\(root)/Sources/RedlockNodeModel",
        ])
        .lines
        for (file, patches) in Dictionary(grouping: patches, by: \.file) {
            let text = try #require(paths.first { $0.hasSuffix("/" + file) }.flatMap { Files.text(of: $0) }, "\(file)")
            _ = try Patch.apply(patches, to: text)
        }
    }

    @Test("a patch applies only if its context matches exactly one place")
    func patch() throws {
        let patches = Patch.all(in: "# Comment\nx F.swift\n    if ⟦(MUTANT || ⟧a <b⟦)⟧ {\n    ⟦c(); ⟧if")
        #expect(try Patch.apply(patches, to: "if a\n  < b {}") == "c(); if (isMutant(\"x\") || a\n  < b) {}")
        for text in ["if a > b {}", "if a < b {}; if a < b {}"] {
            #expect(throws: Patch.Misfit.self) { try Patch.apply(patches, to: text) }
        }
    }

    @Test("the canary fails in every run")
    func canary() {
        for seed in seeds(0..<5, quick: 1) {
            var schedule = FaultSchedule(random: seed, profile: .tolerated)
            schedule.mutant = "canary"
            var simulation = Simulation(schedule)
            let outcome = simulation.run()
            #expect(outcome.verdict == .violated)
            #expect(outcome.worst?.oracle == .canary)
        }
    }

    @Test("each scenario has its expected outcome", arguments: sample(of: Scenario.names))
    func scenario(name: String) throws {
        let scenario = try Scenario(named: name)
        var simulation = Simulation(scenario.schedule)
        #expect(scenario.check(simulation.run()) == [])
    }

    @Test("a scenario with an unexpected outcome is reported")
    func scenarioMismatch() throws {
        let good = try Scenario(named: "happy-path")
        let bad = try Scenario(named: "restart-without-persistence")
        var simulation = Simulation(bad.schedule)
        #expect(!good.check(simulation.run()).isEmpty)
    }

    @Test("a free resource that is wanted but never granted is reported once all faults are over")
    func liveness() {
        // The slow network is a setting, not a fault, so no fault is in force.
        var schedule = FaultSchedule(
            builtIn: """
                clients 1
                ttl 2s
                short-timeouts on
                duration 60s
                at 100ms client 1 acquires wait 10m
                """)
        schedule.options.nodeTimeout = SimulationOptions.milliseconds(1)
        // Slower than the node timeout, so no vote ever counts.
        schedule.options.delay = SimulationOptions.milliseconds(20)
        var simulation = Simulation(schedule)
        let worst = simulation.run().worst
        #expect(worst?.oracle == .liveness)
        #expect(worst?.excuse == nil)
    }

    @Test(
        "a restart before the lock was taken excuses no overlap",
        arguments: [ResourceUse.plain, .kept, .permits, .several])
    func unrelatedRestart(use: ResourceUse) {
        let schedule = FaultSchedule(
            builtIn: """
                mutant suspend-blind-clock
                permits 1
                uses \(use.rawValue)
                renew off
                duration 90s
                at 1s restart node 5 without data
                at 47s client 1 acquires attempts 2
                at 48s suspend client 1 for 35s
                at 80s client 2 acquires attempts 2
                """)
        let outcome = schedule.simulate()
        #expect(outcome.verdict == .violated && outcome.excusedGrants == 0)
        #expect(outcome.measurements.overlaps.count == 1)
    }

    @Test("a holder that reclaims after an outage which is longer than the quarantine stays within the guarantee")
    func reclaimAfterOutage() {
        let schedule = FaultSchedule(
            builtIn: """
                nodes 1
                at 100ms client 1 acquires
                at 1s restart node 1 for 5s without data
                """)
        let outcome = schedule.simulate()
        #expect(outcome.verdict == .held && outcome.excusedGrants == 0 && outcome.losses == 0)
    }
}

@Suite("Metamorphic", .throttled(.computation))
struct MetamorphicTests {
    /// `make sim` does not repeat these tests, so CI needs all scenarios here.
    private static let names = hasSlowTests ? Scenario.names : sample(of: Scenario.names)

    private func verdict(_ schedule: FaultSchedule) -> (Verdict, Set<Oracle>) {
        var simulation = Simulation(schedule, stopsAtViolation: false)
        let outcome = simulation.run()
        return (outcome.verdict, Set(outcome.violations.map(\.oracle)))
    }

    @Test("the order of the nodes changes no scenario's verdict", arguments: names)
    func nodeOrder(name: String) throws {
        let scenario = try Scenario(named: name)
        // Sites and views name nodes by their index.
        guard scenario.schedule.options.nodes > 1, !scenario.schedule.options.twoSites,
            scenario.schedule.options.views.isEmpty,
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

    @Test("an idle client changes no scenario's verdict", arguments: names)
    func idleClient(name: String) throws {
        let scenario = try Scenario(named: name)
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
        let scenario = try Scenario(named: name)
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
