import Redlock
import RedlockAdmin
import RedlockCommandSupport
import RedlockCore
import RedlockIO
import RedlockJSON
import RedlockText

/// `redlock status`: reports who holds locks, and for how long.
enum StatusCommand {
    static let subcommand = Subcommand(
        "status", operands: "[RESOURCE...]", summary: "shows who holds locks, and the results of job runs",
        options: ReadOnlyClient.options + [
            .init("prefix", value: .bytes("TEXT"), help: "show all locks whose names begin with TEXT"),
            .init("max-age", value: .text("TIME"), help: "exit with 0 if the job has succeeded within TIME, else 1"),
            .init("schedule", value: .text("CRON"), help: "exit with 1 if the job's last due run is overdue, else 0"),
            ScheduleOptions.timeZone,
            .init("every", value: .text("PERIOD"), help: "the same as --schedule, for a job that runs with --every"),
            .init("json", help: "print a JSON object for each resource"),
        ],
        notes: """
            This command is read-only and needs permission to read the keys.
            exit: 0 held, 1 free, 2 split or reserved, 64 wrong arguments, 69 too few
              nodes answer, or the --prefix search was truncated before it found a held
              lock. With several resources, the highest code is returned.
            example: redlock status --schedule '0 3 * * 1-5' nightly-report || alert
            """,
        run: { try await run($0) })

    @MainThread
    private static func run(_ arguments: Arguments) async throws -> Int32 {
        let asJSON = arguments.has("json")
        let prefix = arguments.bytes("prefix")
        let named = arguments.operands.map { Resource(bytes: $0) }
        guard prefix != nil || !named.isEmpty else { throw UsageError("specify a resource or --prefix TEXT") }
        guard prefix == nil || named.isEmpty else {
            throw UsageError("resource names cannot be combined with --prefix")
        }
        let maximumAge = try arguments.time("max-age")
        let schedule = try ScheduleOptions.schedule(arguments)
        let check = ["max-age", "schedule", "every"].first(where: arguments.has)
        if let check, prefix != nil {
            throw UsageError("--\(check) requires job names and cannot be combined with --prefix")
        }
        return try await ReadOnlyClient.using(arguments) { readOnlyClient in
            if let prefix { return print(try await search(prefix, using: readOnlyClient), asJSON: asJSON) }
            let view = try await view(of: named, schedule: schedule, by: readOnlyClient.redlock)
            guard check != nil else { return print(view, asJSON: asJSON) }
            let code = checkJobs(in: view, maximumAge: maximumAge)
            // cron mails any output, so print the status only if the check fails, `--json` is given, or the output is a
            // terminal.
            if code != 0 || asJSON || Console.outputIsScreen { _ = print(view, asJSON: asJSON) }
            return code
        }
    }

    /// A snapshot of the locks to print.
    private struct View {
        var statuses: [LockStatus]
        /// The job status of each resource whose job record was looked up. The value is nil if the resource has no job
        /// record.
        var jobs: [Resource: JobStatus?] = [:]
        /// The result of `--schedule` or `--every` for each job.
        var schedules: [Resource: ScheduleStatus] = [:]
        /// Messages about nodes that could not be searched and results that could not be shown.
        var remarks: [String] = []
        /// Whether the result is conclusive. False if too few nodes were searched, or if truncating the list may have
        /// hidden the only held locks.
        var isCertain = true

        var text: String {
            guard !statuses.isEmpty else {
                return isCertain
                    ? "no lock with this prefix is held" : "could not determine which locks have this prefix"
            }
            return (statuses.compactMap(runs) + [statuses.text]).joined(separator: "\n\n")
        }

        /// Describes the runs of the resource's job; nil if there is nothing to report.
        private func runs(of status: LockStatus) -> String? {
            let schedule = schedules[status.resource].map { ["schedule:     \($0)"] }
            let lines = (jobs[status.resource]??.lines ?? []) + (schedule ?? [])
            return lines.isEmpty ? nil : lines.map { "'\(status.resource)' \($0)" }.joined(separator: "\n")
        }

        func json(_ status: LockStatus) -> String {
            var object = status.json
            if let job = jobs[status.resource] { object.add("job", value: job.json) }
            object.add("schedule", value: schedules[status.resource]?.json)
            return object.text
        }
    }

    private static func search(_ prefix: [UInt8], using readOnlyClient: ReadOnlyClient) async throws -> View {
        let limit = Redlock.resourcesPerStatus
        let found = try await readOnlyClient.search(
            prefix, limit: limit, within: readOnlyClient.searchTime)
        let statuses = try await readOnlyClient.redlock.statuses(of: found.names.map { Resource(bytes: $0) })
        // Omit locks that were released or expired after the search found them.
        var view = View(
            statuses: statuses.filter { $0.state != .free },
            remarks: found.failures,
            isCertain: readOnlyClient.findsAll(on: found.searched))
        if !view.isCertain { view.remarks.append("too few nodes could be searched, so locks may be missing") }
        if found.isCut {
            view.isCertain = view.isCertain && view.statuses.contains { $0.state == .held }
            view.remarks.append("the list is truncated: more than \(limit) keys have this prefix; use a longer prefix")
        }
        return view
    }

    private static func view(of names: [Resource], schedule: Schedule?, by redlock: Redlock) async throws -> View {
        var view = View(statuses: try await redlock.statuses(of: names))
        // Concurrent requests share their round trips.
        let readings = view.statuses.filter { $0.state != .unclear }.map(\.resource).map { resource in
            let reading = Task { () -> (JobStatus?, ScheduleStatus?) in
                guard let schedule else { return (try await redlock.jobStatus(of: resource), nil) }
                let status = try await redlock.jobStatus(of: resource, schedule: schedule)
                return (status.job, status)
            }
            return (resource, reading)
        }
        for (resource, reading) in readings {
            do {
                let (job, status) = try await reading.value
                view.jobs[resource] = .some(job)
                view.schedules[resource] = status
            } catch let error as RedlockError where error.code == .invalidArgument && schedule != nil {
                throw error
            } catch {
                view.remarks.append("\(error)")
            }
        }
        return view
    }

    /// Returns the exit code for `--max-age`, `--schedule` and `--every`, and prints a line for each job that fails.
    private static func checkJobs(in view: View, maximumAge: Duration?) -> Int32 {
        var code: Int32 = 0
        for name in view.statuses.map(\.resource) {
            guard let job = view.jobs[name] else { return ExitCode.unavailable }
            let problem: String
            if let schedule = view.schedules[name], schedule.isOverdue {
                problem = "is overdue with its run \(schedule.lastDueTime)"
            } else if let maximumAge, job?.hasSucceeded(within: maximumAge) != true {
                problem = "has not succeeded in the last \(maximumAge.argument)"
            } else {
                continue
            }
            let cause =
                job == nil ? ": it never ran with --schedule, --every or --once, or the nodes have lost its record" : ""
            Console.complain("redlock status: '\(name)' \(problem)\(cause)")
            code = ExitCode.warnings
        }
        return code
    }

    private static func print(_ view: View, asJSON: Bool) -> Int32 {
        for line in asJSON ? view.statuses.map(view.json) : [view.text] { Console.say(line) }
        for line in view.remarks { Console.complain("redlock status: \(line)") }
        return view.isCertain ? view.statuses.map(\.exitCode).max() ?? ExitCode.free : ExitCode.unavailable
    }
}

extension LockStatus {
    var exitCode: Int32 {
        switch state {
        case .held: 0
        case .free, .leftover: ExitCode.free
        case .split, .reserved: ExitCode.split
        default: ExitCode.unavailable
        }
    }
}

extension JobStatus {
    /// Ignores a success dated far in the future: that date comes from a wrong clock, and must not suppress an alert.
    fileprivate func hasSucceeded(within age: Duration) -> Bool {
        lastSuccess.map { (.zero - age...age).contains($0.age) } == true
    }
}
