import RedlockHost
import RedlockPlatform
import RedlockSimulation

/// A program that may notice a mutation: one suite of tests, one test, or one command of the simulator.
struct MutationCheck: Sendable {
    let name: String
    private let command: [String]
    /// How long it takes without a mutation.
    private(set) var time = Duration.zero
    /// The mutations that change a value or a step of its run. It cannot notice others.
    private(set) var reached: Set<Int> = []

    /// The tests of a suite, each alone.
    private var parts: [MutationCheck] = []

    /// What a run costs, for the order of the checks. A mutation often makes a test of the API hang until its time limit.
    var cost: Duration { name.hasPrefix("RedlockCoreTests.") ? time : time + .seconds(2) }

    /// The suites of the core and of the API that need no servers.
    static func suites() throws -> [MutationCheck] {
        let program = [MutatedCore.tests, "--testing-library", "swift-testing"]
        func check(_ name: String, parts: [String] = []) -> MutationCheck {
            let command = program + ["--no-parallel", "--filter", "^\\Q\(name)\\E(/|$)"]
            return MutationCheck(name: name, command: command, parts: parts.map { check($0) })
        }
        let tests = try ChildProcess.run(program + ["--list-tests"]).lines
        let suites = Dictionary(grouping: tests) { String($0.prefix { $0 != "/" }) }
        return suites.sorted { $0.key < $1.key }.map { check($0.key, parts: $0.value) }
    }

    static var simulations: [MutationCheck] {
        let sweeps = Profile.allCases.map { "sweep --profile \($0.rawValue) --seeds 150 --jobs 1 --regressions none" }
        let others = ["scenario run --all", "sweep --seeds 20 --jobs 1", "explore --depth 1 --jobs 1"]
        return (others + sweeps).map { line in
            MutationCheck(name: line, command: [MutatedCore.simulator] + line.split(separator: " ").map { String($0) })
        }
    }

    /// Runs it without a mutation, to learn its time and what it reaches.
    ///
    /// Returns its tests instead of a slow suite, because a suite goes on after a failure.
    func measured() throws -> [MutationCheck] {
        let folder = try TemporaryFolder()
        var check = self
        let start = ContinuousClock.now
        let status = try run("\(Mutation.logVariable)=\(folder.path)/log", seconds: 900)
        guard status == .exited(0) else { throw File.Failure(description: "'\(name)' fails without a mutation") }
        check.time = start.duration(to: .now)
        check.reached = Set((folder.text(of: "log") ?? "").split(separator: "\n").compactMap { Int($0) })
        return check.time > .seconds(1) && !parts.isEmpty ? try parts.flatMap { try $0.measured() } : [check]
    }

    /// Whether it fails, crashes or hangs with these mutations.
    func notices(_ numbers: ArraySlice<Int>) throws -> Bool {
        let list = numbers.map(String.init).joined(separator: ",")
        return try run("\(Mutation.switchVariable)=\(list)", seconds: 2 + (time * 4).components.seconds) != .exited(0)
    }

    /// - Parameter seconds: The limit of its processor time. It may wait for three seconds more.
    private func run(_ variable: String, seconds: Int64) throws -> ChildProcess.Status {
        // A mutation may loop and allocate. A backtrace of a crash takes seconds.
        let limits = [
            "timeout", "--signal=KILL", "\(seconds + 3)", "prlimit", "--cpu=\(seconds)", "--data=\(4 << 30)",
            "--core=0",
        ]
        return try ChildProcess(limits + ["env", variable, "SWIFT_BACKTRACE=enable=no"] + command).wait()
    }
}
