import RedlockCommandSupport
import RedlockPlatform

/// The program `redlock-bench`. It measures the library, and bare commands for comparison.
@main
enum BenchCommand {
    static let cases = BenchOptions.Case.allCases.map(\.rawValue)

    private static let options: [Option] =
        [
            .init("node", value: .text("URL"), help: "a node's URL; repeat for each node "),
            .init(
                "case", value: .choice("NAME", cases),
                help: "what to measure; repeatable (all)"),
            .init("tls", help: "also measure TLS, on servers that the bench starts"),
            .init("rounds", value: .text("N"), help: "number of rounds; the results are medians (3)"),
            .init("time", value: .text("TIME"), help: "length of each measurement (1s)"),
            .init("callers", value: .text("LIST"), help: "numbers of concurrent tasks (1,16,64,256)"),
            .init("contenders", value: .text("N"), help: "clients of one lock, in the case contended (8)"),
            .init("leases", value: .text("N"), help: "locks in the cases memory and reclaim (100000)"),
            .init("quick", help: "one short round, to check that it works"),
            .init("json", help: "print the report as JSON"),
        ]

    static func main() async throws {
        let words = Array([[UInt8]](of: CommandLine.self).dropFirst())
        // The bench starts itself with this word. It is not for users.
        if words.first == [UInt8](ContendedLock.contenderCommand.utf8) {
            exit(await Task.detached { await ContendedLock.contenderMain() }.value)
        }
        let bench = Subcommand(
            "run", summary: "measures the lock, and bare commands for comparison", options: options,
            notes: """
                Without nodes, it starts five servers, which end with it.
                On your nodes, its keys begin with redlock-bench: and are released.
                """,
            run: { try await run(BenchArguments($0)) })
        let subcommands = [
            bench, FeatureBench.subcommand, Budget.subcommand, Budget.cyclesSubcommand, Workload.subcommand,
            FeatureCost.subcommand,
        ]
        let program = Program(
            "redlock-bench", summary: bench.summary, version: version, notes: "", subcommands: subcommands)
        let isNamed = (subcommands.map(\.name) + ["help"]).map { [UInt8]($0.utf8) }.contains(words.first ?? [])
        let code = try await program.run(isNamed ? words : [[UInt8](bench.name.utf8)] + words)
        Console.flush()
        exit(code)
    }

    private static func run(_ command: BenchArguments) async -> Int32 {
        // Run on the threads of the pool, because the bench measures callers on them.
        let outcome = await Task.detached { try await Bench(command.options, progress: { Console.progress($0) }).run() }
            .result
        Console.endProgress()
        switch outcome {
        case .success(let report):
            Console.say(command.asJSON ? report.json : report.table)
            return 0
        case .failure(let error):
            Console.complain("redlock-bench: \(error)")
            return 69
        }
    }
}
