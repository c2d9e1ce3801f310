import RedlockLive
import RedlockSimulation

/// Decides the exit code of one simulated or live run, whether the command has one run or several.
///
/// A run with `expect` lines is judged by those expectations. Any other run is judged by its outcome.
struct Judgement {
    private(set) var code: ExitCode
    /// Why the code is not 0, one line each.
    private(set) var reasons: [String]
    /// What a full report of the run does not say already.
    private(set) var conclusion: [String] = []

    init(_ outcome: Outcome, of description: RunDescription) {
        self.init(
            outcome,
            differences: description.expectations.isEmpty ? nil : description.expectations.differences(in: outcome))
    }

    init(_ result: LiveResult, of description: RunDescription) {
        guard description.expectations(for: result.schedule.options.lock).isEmpty || result.isInterrupted else {
            self.init(result.outcome, differences: description.differences(in: result))
            return
        }
        self.init(result.outcome, differences: nil)
        require(result.leaks.isEmpty, else: .liveness, because: "a process leaked memory or descriptors")
        require(!result.isInterrupted, else: .inconclusive, because: "the run was interrupted")
        require(result.verdict.isProgressChecked, else: .inconclusive, because: "this machine stalled")
        require(result.outcome.grants > 0, else: .inconclusive, because: "no lock was granted")
    }

    /// - Parameter differences: The unmet expectations; nil if the run has no expectations.
    private init(_ outcome: Outcome, differences: [String]?) {
        guard let differences else {
            code = ExitCode(outcome)
            reasons = [outcome.headline].compactMap { $0?.message }
            return
        }
        reasons = differences
        (code, conclusion) =
            differences.isEmpty ? (.asExpected, ["The run ended as expected."]) : (.safety, differences)
    }

    private mutating func require(_ condition: Bool, else failure: ExitCode, because reason: String) {
        guard code == .asExpected, !condition else { return }
        code = failure
        reasons = [reason]
    }
}
