import RedlockCommandSupport

/// The exit codes of `redlock`. They follow sysexits.h where it has a suitable code.
package enum ExitCode {
    static let warnings: Int32 = 1
    /// Nobody holds the lock.
    static let free: Int32 = 1
    /// Nobody holds the lock, but it is blocked: too few nodes are free for a quorum, or the lock is reserved for a
    /// waiter.
    static let split: Int32 = 2
    static let usage = Program.usageCode
    package static let unavailable: Int32 = 69
    /// The run has failed, and the limit set by `--attempts` is reached.
    static let attemptsExhausted: Int32 = 70
    static let system: Int32 = 71
    static let outputFailed: Int32 = 74
    static let heldByAnother: Int32 = 75
    static let lost: Int32 = 76
    /// The job's run is already complete, or has missed `--starting-deadline`. Test harnesses interpret this code as
    /// "skipped".
    static let alreadyDone: Int32 = 77
    static let cannotExecute: Int32 = 126
    static let notFound: Int32 = 127

    static func signal(_ number: Int32) -> Int32 { 128 + number }
}
