import RedlockCommandSupport
import RedlockSimulation

/// `mutants`: breaks one rule of the library at a time, and checks that the simulator detects each bug.
enum MutantCommand {
    static let subcommand = Subcommand(
        "mutants", operands: "[NAME...]", summary: "breaks one rule at a time, and checks that this is noticed",
        options: [
            .init("budget", value: .text("N"), help: "maximum number of seeds per rule (2000)"), .saveFolder,
            .init("list", help: "print all rules that can be broken"),
        ],
        choices: Mutant.all.map(\.name),
        run: { try run($0).rawValue })

    private static func run(_ arguments: Arguments) throws -> ExitCode {
        let budget = try arguments.number("budget", 1...10_000_000, otherwise: 2_000)
        let names = try arguments.words(atMost: 100)
        if arguments.has("list") {
            for mutant in Mutant.all { Console.say("\(mutant.name): \(mutant.summary)") }
            return .asExpected
        }
        let mutants = try (names.isEmpty ? Mutant.all.map(\.name) : names).map(RedlockSim.mutant)
        var survivors = 0
        for mutant in mutants {
            let search = MutantSearch(mutant).run(budget: budget)
            guard let kill = search.kill else {
                survivors += 1
                Console.say(
                    "\(Console.styled("SURVIVED", style: .bad)) \(mutant.name): \(mutant.summary); \(search.runs) seeds"
                )
                continue
            }
            guard !kill.oracle.isSafety || MutantSearch(mutant, addsRestart: true).run(budget: budget).kill != nil
            else {
                survivors += 1
                Console.say("\(Console.styled("SURVIVED", style: .bad)) \(mutant.name) after an unrelated restart")
                continue
            }
            Console.say("killed \(mutant.name) by \(kill.oracle.rawValue) at seed \(kill.seed)")
            if let folder = arguments.value("save"),
                var shrinker = Shrinker(MutantSearch(mutant).schedule(kill.seed, isBroken: true))
            {
                shrinker.shrink()
                try File.write(shrinker.schedule.text, to: "\(folder)/mutant-\(mutant.name).sim")
            }
        }
        Console.say("\(mutants.count - survivors) of \(mutants.count) killed within \(budget) seeds each")
        return survivors == 0 ? .asExpected : .safety
    }
}
