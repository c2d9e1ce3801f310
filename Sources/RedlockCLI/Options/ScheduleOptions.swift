import Redlock
import RedlockCommandSupport
import RedlockText

/// Parses `--schedule`, `--time-zone` and `--every`, which `run` and `status` share.
enum ScheduleOptions {
    static let timeZone = Option(
        "time-zone", value: .text("ZONE"), help: "zone for --schedule: Europe/Berlin (CRON_TZ, else TZ)")

    /// Returns nil if neither `--schedule` nor `--every` is given.
    static func schedule(_ arguments: Arguments) throws(UsageError) -> Schedule? {
        let (cron, every) = (arguments.value("schedule"), arguments.value("every"))
        if cron != nil, every != nil { throw UsageError("--every cannot be combined with --schedule") }
        if cron == nil, arguments.has("time-zone") { throw UsageError("--time-zone needs --schedule") }
        let interval = try every.map(interval)
        do throws(RedlockError) {
            if let interval { return try Schedule.every(interval.period, offset: interval.offset) }
            guard let cron else { return nil }
            return try Schedule.cron(cron, timeZone: arguments.value("time-zone"))
        } catch {
            throw UsageError("--\(cron == nil ? "every" : "schedule"): \(error.message)")
        }
    }

    private static func interval(_ text: String) throws(UsageError) -> (period: Duration, offset: Duration) {
        let parts = text.split(separator: "+", maxSplits: 1, omittingEmptySubsequences: false)
        let times = parts.compactMap { Duration(argument: String($0)) }
        guard times.count == parts.count else {
            throw UsageError(
                "--every '\(text.withoutCredentials)' is not a valid period; use a value such as 15m, or 1d+3h for every day at 03:00 UTC"
            )
        }
        return (times[0], times.count > 1 ? times[1] : .zero)
    }
}
