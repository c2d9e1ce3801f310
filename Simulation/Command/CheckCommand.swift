import RedlockCommandSupport
import RedlockLive
import RedlockSimulation

/// `check`: the conformance test for any Redlock library.
enum CheckCommand {
    static let subcommand = Subcommand(
        "check", operands: "[RULE...]", summary: "checks a lock library against the rules of Redlock",
        options: [
            Option(
                "client", value: .text("COMMAND"),
                help: "shell command that starts the adapter (default: check Redlock for Swift)"),
            Option("nodes", value: .text("N"), help: "independent nodes; 1 for a lock on one server (3)"),
            Option(
                "out", value: .input("FOLDER"), help: "write index.html, timelines and results.json into this folder"),
            Option("jobs", value: .text("J"), help: "number of rules to run in parallel (2)"),
        ],
        choices: Rule.all.map(\.name),
        notes: """
            Starts its own servers on this machine, so redis-server must be installed.
            See the project's adapter guide for the protocol of --client.
            \(ruleList)

            Any rule fails if a renewal fails on healthy nodes, or if the library could have
            prevented a second holder.

            exit: 0 no rule failed, 1 one failed, 2 a required one was inconclusive,
              64 wrong usage, or the adapter fails in the first rule

            Example:
                redlock-sim check --client 'python3 adapter.py' --out results
            """,
        run: { try run($0).rawValue })

    private static var ruleList: String {
        let sections = [("Required rules:", true), ("Faults that a correct lock need not survive:", false)]
        return sections.flatMap { title, isRequired in
            ["", title] + Rule.all.filter { $0.isRequired == isRequired }.map { "  \($0.name)\n    \($0.summary)" }
        }.joined(separator: "\n")
    }

    private static func run(_ arguments: Arguments) throws -> ExitCode {
        let rules = try rules(named: arguments.words(atMost: Rule.all.count))
        let check = ConformanceCheck(
            adapter: arguments.value("client"), nodes: try arguments.number("nodes", 1...9, otherwise: 3),
            isInterrupted: { Interruption.isWanted })
        let jobs = try arguments.number("jobs", 1...Rule.all.count, otherwise: 2)
        try NodeStore.redis.requireServer()
        let folder = arguments.value("out")
        if let folder {
            try File.makeFolder(folder)
            File.remove(in: folder, where: Rule.all.map(\.pageName).contains)
        }
        Interruption.watch()
        Console.say(["Checking on real servers. Each rule takes about 10 s.", ""])
        let report = try check.run(rules, jobs: jobs) { Console.progress("\($0) of \(rules.count) rules") }
        Console.endProgress()
        Console.say(report.lines)
        if let folder {
            for file in report.files { try File.write(file.text, to: "\(folder)/\(file.name)") }
            Console.say("Timelines and JSON: \(folder)/index.html")
        }
        if report.count(.failed) > 0 { return .safety }
        return report.count(.inconclusive) > 0 ? .inconclusive : .asExpected
    }

    private static func rules(named names: [String]) throws -> [Rule] {
        let known = Rule.all.map(\.name)
        if let unknown = names.first(where: { !known.contains($0) }) {
            throw UsageError("unknown rule '\(unknown)'; the rules are \(known.joined(separator: ", "))")
        }
        return Rule.all.filter { names.isEmpty || names.contains($0.name) }
    }
}
