internal import RedlockCore

/// The limits of a caller's wait for a lock. They still apply if a lease is over before its holder begins and the
/// wait goes on.
package struct Wait: Sendable {
    let deadline: Instant
    /// Nil if there is no limit.
    var attemptsLeft: Int?

    static let endless = Wait(deadline: .distantFuture, attemptsLeft: nil)
}

extension Redlock {
    /// A wait that begins now. A negative length is zero.
    package func wait(upTo length: Duration) -> Wait {
        Wait(
            deadline: driver.clock.now() + Nanoseconds(max(length, .zero)), attemptsLeft: configuration.maximumAttempts)
    }
}
