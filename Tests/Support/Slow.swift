internal import RedlockPlatform
package import Testing

/// Whether this run is one of `make test-all`.
package let isThorough = unsafe getenv("REDLOCK_SLOW_TESTS") != nil

extension Trait where Self == ConditionTrait {
    /// Leaves a test to `make test-all`.
    ///
    /// - Parameter reason: Why the test takes more than 5 s.
    package static func slow(_ reason: Comment) -> Self { .enabled(if: isThorough, reason) }
}

/// The seeds of a random test: all of them in `make test-all`, and the first few otherwise.
package func seeds(_ all: Range<UInt64>, quick count: Int) -> Range<UInt64> { isThorough ? all : all.prefix(count) }
