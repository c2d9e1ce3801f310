internal import RedlockPlatform
package import Testing

/// Which slow tests run.
private enum SlowTests: String {
    case none = ""
    case ci, all

    static let chosen: Self = {
        let value = environmentVariable("REDLOCK_TEST_SLOW") ?? ""
        guard let chosen = Self(rawValue: value) else {
            TestEnvironment.stop("REDLOCK_TEST_SLOW is '\(value)'; it must be 'ci' or 'all'.")
        }
        return chosen
    }()
}

/// Whether this run has all slow tests and all seeds, as `make test-all` does.
package let isThorough = SlowTests.chosen == .all
/// Whether this run has at least the slow tests of CI.
package let hasSlowTests = SlowTests.chosen != .none

extension Trait where Self == ConditionTrait {
    /// Leaves a test to `make test-all`.
    ///
    /// - Parameter reason: Why the test takes more than 5 s.
    package static func slow(_ reason: String) -> Self {
        .enabled(if: isThorough, "needs REDLOCK_TEST_SLOW=all: \(reason)")
    }

    /// Leaves a test to CI and `make test-all`.
    package static func slowInCI(_ reason: String) -> Self {
        .enabled(if: hasSlowTests, "needs REDLOCK_TEST_SLOW=ci: \(reason)")
    }
}

/// The seeds of a random test: all of them in `make test-all`, and the first few otherwise.
package func seeds(_ all: Range<UInt64>, quick count: Int) -> Range<UInt64> { isThorough ? all : all.prefix(count) }

/// Every eighth of these simulations, which are slow in a debug build. `make sim` and `make test-all` run all of them.
package func sample(of files: [String]) -> [String] {
    let files = files.sorted()
    return stride(from: 0, to: files.count, by: isThorough ? 1 : 8).map { files[$0] }
}
