internal import RedlockPlatform
package import Testing

/// Which slow tests run.
private enum SlowTests: String {
    case none = ""
    case guarantees, all

    static let chosen: Self = {
        let value = environmentVariable("REDLOCK_TEST_SLOW") ?? ""
        guard let chosen = Self(rawValue: value) else {
            TestEnvironment.stop("REDLOCK_TEST_SLOW is '\(value)'; it must be 'guarantees' or 'all'.")
        }
        return chosen
    }()
}

/// Whether this run has all slow tests and all seeds, as `make test-all` does.
package let isThorough = SlowTests.chosen == .all

extension Trait where Self == ConditionTrait {
    /// Leaves a test to `make test-all`.
    ///
    /// - Parameter reason: Why the test takes more than 5 s.
    package static func slow(_ reason: String) -> Self {
        .enabled(if: isThorough, "needs REDLOCK_TEST_SLOW=all: \(reason)")
    }

    /// The same for a test on which docs/guarantees.md relies. CI runs these too.
    package static func slowGuarantee(_ reason: String) -> Self {
        .enabled(if: SlowTests.chosen != .none, "needs REDLOCK_TEST_SLOW=guarantees: \(reason)")
    }
}

/// The seeds of a random test: all of them in `make test-all`, and the first few otherwise.
package func seeds(_ all: Range<UInt64>, quick count: Int) -> Range<UInt64> { isThorough ? all : all.prefix(count) }

/// Every eighth of these simulations, because they are slow in a debug build; all of them in a run with slow tests, as CI has one.
package func sample(of files: [String]) -> [String] {
    let files = files.sorted()
    return stride(from: 0, to: files.count, by: SlowTests.chosen == .none ? 8 : 1).map { files[$0] }
}
