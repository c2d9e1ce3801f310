import RedlockCommandSupport
import RedlockLive
import RedlockPlatform
import RedlockSimulation

/// `live` with several files: runs scenarios on real servers, and shows the simulator's verdict beside the real one.
enum LiveScenarioCommand {
    /// How often a run is tried if the machine is too busy for it.
    private static let tries = 3

    private struct Trial: Sendable {
        var verdict: Verdict?
        /// The results that were not expected.
        var differences: [String] = []
        var isUntimely = false
        var skippedSteps = 0
        var error: String?
    }

    static func run(_ scenarios: [Scenario], arguments: Arguments) throws -> ExitCode {
        let times = try arguments.number("times", 1...1_000, otherwise: 1)
        let stretch = Int64(try arguments.number("stretch", 1...100, otherwise: Int(FaultSchedule.usualStretch)))
        let jobs = try arguments.number("jobs", 1...64, otherwise: 4)
        let adapter = arguments.value("client")
        var scenarios = scenarios
        for index in scenarios.indices where adapter != nil {
            scenarios[index].schedule.options.lock = .adapter
            if let note = scenarios[index].description.noteForAdapter {
                Console.say("\(scenarios[index].name): \(note)")
            }
        }
        let live = scenarios.filter { $0.obstacle == nil }
        Console.say(
            "\(live.count) scenarios on real servers, \(Format.count(times, "time")) each, \(jobs) at a time; those with short timeouts \(stretch) times as slow"
        )
        let trials = Locked<[[Trial]]>(Array(repeating: [], count: live.count))
        onThreads(jobs, count: live.count * times) { number in
            let index = number % live.count
            let trial = attempt(live[index], stretch: stretch, adapter: adapter, usesTLS: arguments.has("tls"))
            trials.withLock { $0[index].append(trial) }
            let done = trials.withLock { $0.reduce(0) { $0 + $1.count } }
            Console.progress("\(done) of \(live.count * times)")
        }
        Console.endProgress()
        for scenario in scenarios {
            if let obstacle = scenario.obstacle { Console.say("not live  \(scenario.name): \(obstacle)") }
        }
        return report(live, trials: trials.withLock { $0 }, times: times)
    }

    private static func attempt(_ scenario: Scenario, stretch: Int64, adapter: String?, usesTLS: Bool) -> Trial {
        var trial = Trial()
        for _ in 0..<tries where !Interruption.isWanted {
            do {
                let result = try LiveRunner.run(
                    scenario.live(stretch: stretch), adapter: adapter, usesTLS: usesTLS, isQuiet: true)
                guard !result.isInterrupted else { break }
                trial = Trial(
                    verdict: result.outcome.verdict, differences: scenario.description.differences(in: result),
                    isUntimely: result.lateness > Scenario.maximumLateness,
                    skippedSteps: result.outcome.skippedSteps.count)
            } catch {
                return Trial(error: "\(error)")
            }
            // A late fault can spoil a run, so a bad result is tried again. A good result stands.
            if trial.differences.isEmpty || !trial.isUntimely { return trial }
        }
        return trial
    }

    private static func report(_ scenarios: [Scenario], trials: [[Trial]], times: Int) -> ExitCode {
        let width = scenarios.reduce("scenario".count) { max($0, $1.name.count) }
        func row(_ cells: [String]) -> String {
            let padded = zip(cells, [width, 17, 17]).map { cell, width in
                cell + String(repeating: " ", count: max(0, width - cell.count))
            }
            return (padded + cells.dropFirst(3)).joined(separator: "  ")
        }
        Console.say(row(["scenario", "simulated", "live", "reproduced"]))
        var code: ExitCode = scenarios.isEmpty ? .inconclusive : .asExpected
        for (index, scenario) in scenarios.enumerated() {
            let simulated =
                scenario.schedule.options.lock == .adapter ? "-" : scenario.schedule.simulate().verdict.rawValue
            let counted = trials[index].filter { $0.verdict != nil && (!$0.isUntimely || $0.differences.isEmpty) }
            let good = counted.filter { $0.differences.isEmpty }
            let verdicts = Set(counted.compactMap { $0.verdict?.rawValue }).sorted().joined(separator: "/")
            Console.say(
                row([
                    scenario.name, simulated, verdicts.isEmpty ? "none" : verdicts,
                    "\(good.count) of \(counted.count)"
                        + (counted.count < times ? " (\(times - counted.count) did not count)" : ""),
                ]))
            for trial in trials[index] {
                for difference in trial.differences {
                    Console.say("    \(trial.isUntimely ? "machine too busy: " : "")\(difference)")
                }
                if trial.skippedSteps > 0 { Console.say("    \(Format.count(trial.skippedSteps, "step")) skipped") }
                if let error = trial.error { Console.say("    \(error)") }
            }
            if good.count < counted.count { code = .safety }
            if counted.isEmpty, code == .asExpected { code = .inconclusive }
        }
        return code
    }
}
