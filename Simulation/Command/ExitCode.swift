import RedlockSimulation

/// The exit codes of the program.
enum ExitCode: Int32 {
    case asExpected = 0
    case safety = 1
    /// Outside the guarantee, or a check that was not completed.
    case inconclusive = 2
    case liveness = 3
    case nondeterminism = 4
    case usage = 64
    case `internal` = 70

    init(_ outcome: Outcome) { self = outcome.worst.map { ExitCode($0) } ?? .asExpected }

    init(_ violation: Violation) {
        let bug: ExitCode = violation.oracle.isLiveness ? .liveness : .safety
        self = violation.isBug ? bug : .inconclusive
    }

    /// The code of several runs: a bug or an unmet expectation comes before an inconclusive result.
    init(worstOf codes: [ExitCode]) {
        self = [.safety, .liveness, .inconclusive].first(where: codes.contains) ?? .asExpected
    }
}
