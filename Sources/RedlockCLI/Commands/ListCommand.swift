import Redlock
import RedlockAdmin
import RedlockCommandSupport
import RedlockCore
import RedlockJSON
import RedlockJobs

/// `redlock list`: lists the held locks, and the last outcome of each job.
enum ListCommand {
    static let subcommand = Subcommand(
        "list", operands: "[PREFIX]", summary: "lists held locks, and the last outcome of each job",
        options: [Option("json", help: "print a JSON object for each name")] + ReadOnlyClient.options,
        notes: """
            Scans all keys. Locks held through other libraries are omitted;
            `redlock status` shows those.
            exit: 0 done, 64 wrong arguments, 69 the list may be incomplete
            """,
        run: { try await run($0) })

    /// The maximum number of locks and job records to list.
    private static let limit = 100_000

    @MainThread
    private static func run(_ arguments: Arguments) async throws -> Int32 {
        guard arguments.operands.count <= 1 else { throw UsageError("expected at most one prefix") }
        let prefix = arguments.operands.first ?? []
        return try await ReadOnlyClient.using(arguments) { client in
            let found = try await client.search(prefix, limit: limit, within: client.searchTime, for: .ownLocksAndJobs)
            let (count, unreadable) = try await show(
                found.names, areAll: !found.isCut && client.findsAll(on: found.searched), by: client.redlock,
                asJSON: arguments.has("json"))
            for failure in found.failures { Console.complain("redlock list: \(failure)") }
            let reason = unreadable ?? (found.isCut ? "there are too many keys; specify a prefix" : nil)
            guard reason != nil || !client.findsAll(on: found.searched) else {
                if count == 0, Console.errorsAreWatched { explainEmptyList(of: client, under: prefix) }
                return 0
            }
            Console.complain("redlock list: locks may be missing" + (reason.map { ": \($0)" } ?? ""))
            return ExitCode.unavailable
        }
    }

    /// Prints the prefix and the nodes that were searched. Without this message, a wrong prefix would look like an idle
    /// system.
    private static func explainEmptyList(of client: ReadOnlyClient, under prefix: [UInt8]) {
        let start = client.redlock.configuration.keyPrefixBytes + prefix
        let keys = start.isEmpty ? "" : " whose keys begin with '\(Resource(bytes: start))'"
        Console.complain(
            "redlock list: no held locks and no jobs\(keys) on \(client.redlock.nodes.joined(separator: ", "))")
    }

    /// Prints a line for each lock and job. Returns the number of lines, and the first read error, if any.
    ///
    /// - Parameter areAll: Whether `keys` has the key of every held lock.
    private static func show(_ keys: [[UInt8]], areAll: Bool, by redlock: Redlock, asJSON: Bool) async throws -> (
        Int, String?
    ) {
        let foundKeys = Set(keys)
        let jobNames = Set(keys.compactMap(RecordKey.lock))
        let names = Set(keys.map { RecordKey.lock(of: $0) ?? $0 }).sorted { $0.lexicographicallyPrecedes($1) }
            .map { Resource(bytes: $0) }.filter { (try? redlock.configuration.key(of: $0)) != nil }
        var count = 0
        var problems: [String] = []
        for start in stride(from: 0, to: names.count, by: Redlock.resourcesPerStatus) {
            let page = Array(names[start...].prefix(Redlock.resourcesPerStatus))
            // Read this page's job records concurrently. Otherwise an unresponsive node would cost one timeout per
            // record.
            let jobs = page.map { name in
                jobNames.contains(name.bytes) ? Task { try await redlock.jobStatus(of: name) } : nil
            }
            // Most jobs are not running. Only JSON says anything about a free lock, so the text need not read it.
            let locks = asJSON || !areAll ? page : page.filter { foundKeys.contains($0.bytes) }
            let statuses = Dictionary(uniqueKeysWithValues: zip(locks, try await redlock.statuses(of: locks)))
            for (name, reading) in zip(page, jobs) {
                let job = await reading?.result ?? .success(nil)
                if let status = statuses[name], status.isUnreadable {
                    problems.append("cannot read '\(name)'\(status.nodes.compactMap(\.failure).failuresText)")
                } else if let line = line(for: name, status: statuses[name], job: job, asJSON: asJSON) {
                    Console.say(line)
                    count += 1
                }
            }
        }
        return (count, problems.first)
    }

    /// Returns the output line for a resource; nil if there is no lock or job to show. A job whose record cannot be
    /// read is listed with the error, so the list is still complete.
    private static func line(for name: Resource, status: LockStatus?, job: Result<JobStatus?, any Error>, asJSON: Bool)
        -> String?
    {
        var text = status?.state == .held && status?.owner?.isForeign == false ? status?.description : nil
        var object = status?.json ?? JSON()
        switch job {
        case .success(nil): break
        case .success(let job):
            text = text ?? job.map { "'\(name)' \($0.summary)" }
            object.add("job", value: job.json)
        case .failure(let error):
            text = (text ?? "'\(name)' is not running") + "; \(error)"
            var record = JSON()
            record.add("state", value: "unreadable")
            record.add("error", value: "\(error)")
            object.add("job", value: record)
        }
        return text.map { asJSON ? object.text : $0 }
    }
}

extension LockStatus {
    /// Whether the key may be a lock, but its state is unclear. A key with an oversized value is not a lock.
    fileprivate var isUnreadable: Bool {
        state == .unclear && !nodes.contains(where: \.isValueTooLong)
    }
}
