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
        var code = ExitCode.inconclusive
        var reasons: [String] = []
        /// Whether the run has failed after a late fault, which may be the cause.
        var isSpoiled = false
        var skippedSteps = 0
    }

    static func run(_ scenarios: [Scenario], arguments: Arguments) throws -> ExitCode {
        let times = try arguments.number("times", 1...1_000, otherwise: 1)
        let stretch = Int64(try arguments.number("stretch", 1...100, otherwise: Int(FaultSchedule.usualStretch)))
        let jobs = try arguments.number("jobs", 1...64, otherwise: 4)
        let adapter = arguments.value("client")
        var scenarios = scenarios
        for index in scenarios.indices where adapter != nil {
            scenarios[index].schedule.options.lock = .adapter
        }
        let live = scenarios.filter { $0.obstacle == nil }
        for scenario in live { try scenario.schedule.requireServers() }
        for scenario in live where adapter != nil {
            if let note = scenario.description.noteForAdapter { Console.say("\(scenario.name): \(note)") }
        }
        Console.say(
            "\(live.count) scenarios on real servers, \(Format.count(times, "time")) each, \(jobs) at a time; those with short timeouts are slowed by a factor of \(stretch)"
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
                let judgement = Judgement(result, of: scenario.description)
                trial = Trial(
                    verdict: result.outcome.verdict, code: judgement.code, reasons: judgement.reasons,
                    isSpoiled: judgement.code == .safety && result.lateness > Scenario.maximumLateness,
                    skippedSteps: result.outcome.skippedSteps.count)
            } catch {
                return Trial(reasons: ["\(error)"])
            }
            if !trial.isSpoiled { return trial }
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
        Console.say(row(["scenario", "simulated", "live", "passed"]))
        var codes: [ExitCode] = scenarios.isEmpty ? [.inconclusive] : []
        for (index, scenario) in scenarios.enumerated() {
            let simulated =
                scenario.schedule.options.lock == .adapter ? "-" : scenario.schedule.simulate().verdict.rawValue
            let counted = trials[index].filter { $0.verdict != nil && !$0.isSpoiled }
            let good = counted.filter { $0.code == .asExpected }
            let verdicts = Set(counted.compactMap { $0.verdict?.rawValue }).sorted().joined(separator: "/")
            Console.say(
                row([
                    scenario.name, simulated, verdicts.isEmpty ? "none" : verdicts,
                    "\(good.count) of \(counted.count)"
                        + (counted.count < times ? " (\(times - counted.count) did not count)" : ""),
                ]))
            for trial in trials[index] {
                Console.say(trial.reasons.map { "    \(trial.isSpoiled ? "machine too busy: " : "")\($0)" })
                if trial.skippedSteps > 0 { Console.say("    \(Format.count(trial.skippedSteps, "step")) skipped") }
            }
            codes += counted.isEmpty ? [.inconclusive] : counted.map(\.code)
        }
        return ExitCode(worstOf: codes)
    }
}
