import HostSystem
import Platform
import RedlockSimulation

/// A program that may notice a mutation: one suite of tests, or one command of the simulator.
struct MutationCheck: Sendable {
    let name: String
    private let command: [String]
    /// How long it takes without a mutation.
    private(set) var time = Duration.zero
    /// The mutations that change a value or a step of its run. It cannot notice others.
    private(set) var reached: Set<Int> = []

    /// The suites of the core and of the API that need no servers.
    static func suites() throws -> [MutationCheck] {
        let program = [MutatedCore.tests, "--testing-library", "swift-testing"]
        let names = try ChildProcess.run(program + ["--list-tests"]).lines.map { String($0.prefix { $0 != "/" }) }
        return Set(names).sorted().map {
            MutationCheck(name: $0, command: program + ["--no-parallel", "--filter", "^\\Q\($0)\\E/"])
        }
    }

    static var simulations: [MutationCheck] {
        let sweeps = Profile.allCases.map { "sweep --profile \($0.rawValue) --seeds 150 --jobs 1 --regressions none" }
        let others = ["scenario run --all", "sweep --seeds 20 --jobs 1", "explore --depth 1 --jobs 1"]
        return (others + sweeps).map { line in
            MutationCheck(name: line, command: [MutatedCore.simulator] + line.split(separator: " ").map { String($0) })
        }
    }

    /// Runs it without a mutation, to learn its time and what it reaches.
    func measured() throws -> MutationCheck {
        let folder = try TemporaryFolder()
        var check = self
        let start = ContinuousClock.now
        let status = try run("\(Mutation.logVariable)=\(folder.path)/log", seconds: 900)
        guard status == .exited(0) else { throw File.Failure(description: "'\(name)' fails without a mutation") }
        check.time = start.duration(to: .now)
        check.reached = Set((folder.text(of: "log") ?? "").split(separator: "\n").compactMap { Int($0) })
        return check
    }

    /// Whether it fails, crashes or hangs with this mutation.
    func notices(_ number: Int) throws -> Bool {
        try run("\(Mutation.switchVariable)=\(number)", seconds: 10 + time.components.seconds * 5) != .exited(0)
    }

    private func run(_ variable: String, seconds: Int64) throws -> ChildProcess.Status {
        // A mutation may loop and allocate. A backtrace of a crash takes seconds.
        let limits = ["timeout", "--signal=KILL", "\(seconds)", "prlimit", "--data=\(4 << 30)", "--core=0"]
        return try ChildProcess(limits + ["env", variable, "SWIFT_BACKTRACE=enable=no"] + command).wait()
    }
}
