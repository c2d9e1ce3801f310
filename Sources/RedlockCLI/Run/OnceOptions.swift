import Redlock
import RedlockCommandSupport
import RedlockIO
import RedlockJobs
import RedlockText

/// The arguments of `redlock run` for a job that must run only once across many machines: `--once`, `--every` and
/// `--schedule`.
struct OnceOptions: Sendable {
    let run: ScheduledRun
    let timetable: Timetable?
    /// The wall-clock time at which this process started.
    private let startTime = Redlock.Timestamp.now
    /// The time for which the nodes remember the run (`--once-for`); nil for the default.
    let retention: Duration?
    let isRerun: Bool
    private(set) var policy = JobPolicy()
    /// Whether a skipped run exits with 0 (`--once-ok`). That covers a run that is already done or past its starting
    /// deadline, a run whose successor is due, and a scheduled run that another process is working on.
    let succeedsIfSkipped: Bool
    /// Whether `--wait` or `--nonblock` is given.
    private let limitsWait: Bool

    /// The names of the options that identify the run. At most one of them may be given.
    static let names = ["once", "every", "schedule"]

    /// The longest expected time between two hosts starting the same run.
    private static let usualSpread = Duration.seconds(3_600)

    static let options: [Option] = [
        .init("schedule", value: .text("CRON"), help: "run once per scheduled time: '0 3 * * *'"),
        ScheduleOptions.timeZone,
        .init("every", value: .text("PERIOD"), help: "run once per period (UTC, optional offset): 15m, 1d+3h"),
        .init(
            "once", value: .text("NAME"),
            help:
                "run once per NAME (not for migrations, which need only the lock); by default, wait while the run is in progress elsewhere"
        ),
        .init("once-for", value: .text("TIME"), help: "how long to remember older runs (with --once: forever)"),
        .init("rerun", help: "run now, even if the run is done or has no attempts left"),
        .init("once-ok", help: "exit with 0 if this run is done, skipped or (with a schedule) in progress elsewhere"),
        .init("attempts", value: .text("COUNT"), help: "maximum attempts per run (7; with --once: no limit)"),
        .init("retry-delay", value: .text("TIME"), help: "delay after a failure; doubles up to 6m (10s)"),
        .init("starting-deadline", value: .text("TIME"), help: "skip a run that is more than TIME late (none)"),
    ]

    /// Parses the options. Returns nil if none of `--once`, `--every` and `--schedule` is given.
    init?(_ arguments: Arguments) throws(UsageError) {
        try Self.checkCombinations(arguments)
        guard let name = Self.names.first(where: arguments.has), let text = arguments.value(name) else { return nil }
        timetable = try ScheduleOptions.schedule(arguments)?.timetable
        do throws(RedlockError) {
            run = try timetable?.run(startedAt: WallClock.microseconds / 1_000) ?? ScheduledRun(text)
        } catch {
            throw UsageError("--\(name): \(error.message)")
        }
        retention = try arguments.time("once-for", JobPolicy.timeLimits)
        isRerun = arguments.has("rerun")
        succeedsIfSkipped = arguments.has("once-ok")
        limitsWait = ["wait", "nonblock"].contains(where: arguments.has)
        policy.attempts = try arguments.number("attempts", JobPolicy.attemptLimits)
        policy.retryDelay = try arguments.time("retry-delay", JobPolicy.delayLimits) ?? policy.retryDelay
        policy.startingDeadline = try arguments.time("starting-deadline", JobPolicy.timeLimits)
    }

    /// A scheduled run is retried. With `--once` or `--rerun` there is only one attempt, because the caller is
    /// waiting for the result.
    ///
    /// - Parameter awaitsOtherAttempts: Whether `--once` may wait without a limit while its run is in progress
    ///   elsewhere.
    func retryMode(awaitsOtherAttempts: Bool) -> RunRequest.RetryMode {
        if timetable != nil { return isRerun ? .oneAttempt : .untilNextRun }
        return awaitsOtherAttempts && !limitsWait ? .whileRunningElsewhere : .oneAttempt
    }

    /// A warning that this process started long after the due time of `--schedule`; nil if it started on time. A late
    /// start suggests that the scheduler uses a different time zone, unless `--starting-deadline` expects a delay.
    var lateStartWarning: String? {
        guard case .cron(_, let zone) = timetable, let due = run.dueTime, !isRerun, policy.startingDeadline == nil
        else { return nil }
        let delay = startTime - due
        guard delay > .milliseconds(RunCheck.usualDelay) else { return nil }
        let minutes = delay.components.seconds / 60
        return
            "started \(minutes / 60) h \(minutes % 60) min after the last due time, \(run), with --schedule in the time zone "
            + "\(zone.name.excerpt()). If the scheduler uses a different zone, specify it with --time-zone"
    }

    /// Guesses whether a person started this process, rather than a scheduler. Only a person is told that the run is
    /// already done. Under cron, the message would cause a needless mail.
    func looksManual(after success: RunAttempt) -> Bool {
        let age = startTime - Redlock.Timestamp(millisecondsSince1970: success.endedAt ?? success.startedAt)
        let spread = max(Self.usualSpread, policy.startingDeadline ?? .zero)
        return age > spread || lateStartWarning != nil || Console.errorsAreWatched
    }

    private static func checkCombinations(_ arguments: Arguments) throws(UsageError) {
        let given = names.filter(arguments.has)
        guard given.count <= 1 else {
            throw UsageError("--\(given[0]) cannot be combined with --\(given[1])")
        }
        if arguments.has("time-zone"), given != ["schedule"] { throw UsageError("--time-zone needs --schedule") }
        if arguments.has("starting-deadline"), given == ["once"] {
            throw UsageError("--starting-deadline needs --schedule or --every")
        }
        if given.isEmpty, let stray = options.map(\.name).first(where: arguments.has) {
            throw UsageError("--\(stray) needs --once, --schedule or --every")
        }
        if arguments.value("once") == "" {
            throw UsageError("--once needs a name that is the same on all machines, such as a date")
        }
    }
}
