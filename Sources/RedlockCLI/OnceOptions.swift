import Redlock
import RedlockCommandSupport
import RedlockPlatform

/// The arguments of `redlock run` for a command that runs once for a run, on one of many machines.
struct OnceOptions: Sendable {
    let run: ScheduledRun
    /// How long the nodes remember that the run is done.
    let memory: Duration
    /// The exit code if the run is done already.
    let exitCode: Int32

    /// The options that name a run.
    static let names = ["once", "every", "schedule"]

    static let options: [Option] = [
        .init("schedule", .text("CRON"), "once for the time that is due by CRON_TZ or TZ: '0 3 * * *'"),
        .init("every", .text("PERIOD"), "the same by a period and an offset in UTC: 15m, 1d+3h"),
        .init("once", .text("NAME"), "once for this name, such as a date or a version"),
        .init("once-for", .text("TIME"), "how long the nodes remember that it is done (1d)"),
        .init("once-ok", "exit with 0 if it is done already (77)"),
    ]

    /// Nil if the arguments have no run.
    init?(_ arguments: Arguments) throws(UsageError) {
        let memory = try arguments.time("once-for", .seconds(1) ... .seconds(365 * 86_400))
        let given = Self.names.filter(arguments.has)
        guard given.count <= 1 else {
            throw UsageError("give either --\(given[0]) or --\(given[1]): both name the run")
        }
        guard let name = given.first, let text = arguments.value(name) else {
            guard memory == nil, !arguments.has("once-ok") else {
                throw UsageError("--once-for and --once-ok need --once, --schedule or --every")
            }
            return nil
        }
        run =
            switch name {
            case "once": try Self.run(text)
            case "every": try Self.run(every: text)
            default: try Self.run(schedule: text)
            }
        self.memory = run.memory(atLeast: memory ?? .seconds(86_400))
        exitCode = arguments.has("once-ok") ? 0 : ExitCode.alreadyDone
    }

    private static func run(_ text: String) throws(UsageError) -> ScheduledRun {
        guard !text.isEmpty else {
            throw UsageError("--once needs a name that is the same on all machines, such as a date")
        }
        return ScheduledRun(text)
    }

    private static func run(schedule text: String) throws(UsageError) -> ScheduledRun {
        // cronie starts a job by the zone of CRON_TZ, and passes that variable on. COMMAND keeps its own TZ.
        let own = unsafe getenv("TZ").map { unsafe String(cString: $0) }
        if let zone = unsafe getenv("CRON_TZ"), unsafe zone.pointee != 0 { unsafe setenv("TZ", zone, 1) }
        defer { if let own { unsafe setenv("TZ", own, 1) } else { unsafe unsetenv("TZ") } }
        do { return try ScheduledRun.due(schedule: text) } catch {
            throw UsageError(
                "--schedule: \(error.message)" + (unsafe getenv("CRON_TZ") == nil ? "" : " (CRON_TZ replaces TZ)"))
        }
    }

    private static func run(every text: String) throws(UsageError) -> ScheduledRun {
        let parts = text.split(separator: "+", maxSplits: 1, omittingEmptySubsequences: false)
        let times = parts.compactMap { Duration(argument: String($0)) }
        guard times.count == parts.count else {
            throw UsageError(
                "--every '\(text.withoutCredentials)' is not a period; write 15m, or 1d+3h for every day at 03:00 UTC")
        }
        do throws(RedlockError) {
            return try ScheduledRun.due(every: times[0], offset: times.count > 1 ? times[1] : .zero)
        } catch {
            throw UsageError("--every \(text): \(error.message)")
        }
    }
}
