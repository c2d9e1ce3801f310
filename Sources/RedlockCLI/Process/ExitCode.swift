import RedlockCommandSupport

/// The exit codes. Codes from sysexits.h are used if it has a suitable one.
package enum ExitCode {
    static let warnings: Int32 = 1
    /// Nobody holds the lock.
    static let free: Int32 = 1
    /// Nobody holds the lock, and some clients are refused all the same.
    static let split: Int32 = 2
    static let usage = Program.usageCode
    package static let unavailable: Int32 = 69
    /// The run has failed as often as `--attempts` allows.
    static let attemptsExhausted: Int32 = 70
    static let system: Int32 = 71
    static let outputFailed: Int32 = 74
    static let heldByAnother: Int32 = 75
    static let lost: Int32 = 76
    /// The run of `--once`, `--every` or `--schedule` is done. Test suites know this code as "skipped".
    static let alreadyDone: Int32 = 77
    static let cannotExecute: Int32 = 126
    static let notFound: Int32 = 127

    static func signal(_ number: Int32) -> Int32 { 128 + number }
}
