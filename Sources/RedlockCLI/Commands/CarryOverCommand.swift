import Redlock
import RedlockAdmin
import RedlockCommandSupport
import RedlockCore
import RedlockIO
import RedlockJobs

/// `redlock admin carry-over`: copies long-lived keys to new or replaced nodes. These keys are job
/// records, minimum holds (`--at-least`), and locks that would outlast a node's quarantine.
enum CarryOverCommand {
    static let subcommand = Subcommand(
        "carry-over", operands: "[RESOURCE...]", summary: "copies tickets, holds and job records to new nodes",
        options: ReadOnlyClient.options + [ClientOptions.quarantine],
        notes: """
            Specify both node lists: REDLOCK_NODES='old,old,old | new,new,new'.
            Each key is copied to every node that lacks it, old or new.
            Specify a single list to populate an empty replacement server.
            Copies everything unless RESOURCE is given. Safe to run again.
            exit: 0 everything was copied, 64 wrong arguments, 69 incomplete
            """,
        run: { try await run($0) })

    /// The maximum number of keys that the scan of the nodes returns.
    private static let limit = 1_000_000
    private static let searchTime = Duration.seconds(600)
    /// The number of keys copied in one batch. A node that syncs each write to disk must finish a batch within the
    /// timeout.
    private static let keysPerStep = 100

    @MainThread
    private static func run(_ arguments: Arguments) async throws -> Int32 {
        let quarantine = Duration(
            try NodeOptions.configuration(arguments).settings.quarantineLength.outlastingDefaultTTL)
        return try await ReadOnlyClient.using(arguments) { readOnlyClient in
            let old = readOnlyClient.nodes.lists.first ?? NodeSet(first: readOnlyClient.nodes.addresses.count)
            let named = arguments.operands
            for name in named { _ = try readOnlyClient.redlock.configuration.key(of: Resource(bytes: name)) }
            let found = try await readOnlyClient.search(
                named.count == 1 ? named[0] : [], limit: limit, within: searchTime,
                for: .ownLocksAndRecords(names: Set(named)))
            for line in found.failures { Console.complain("redlock admin carry-over: \(line)") }
            guard !found.isCut else {
                return fail("the nodes have more than \(limit) locks and job records; name fewer resources")
            }
            guard readOnlyClient.findsAll(on: found.searched, of: [old]) else {
                return fail("too few of the old nodes could be searched")
            }
            return try await copy(found.names, redlock: readOnlyClient.redlock, quarantine: quarantine)
        }
    }

    private static func copy(_ names: [[UInt8]], redlock: Redlock, quarantine: Duration) async throws
        -> Int32
    {
        var complete = 0
        var missing: [Resource] = []
        let records = names.compactMap { name in RecordKey.lock(of: name).map { (name: name, job: $0) } }
        for start in stride(from: 0, to: records.count, by: keysPerStep) {
            // Concurrent requests share their round trips.
            let page = records[start...].prefix(keysPerStep)
            let copies = page.map { record in Task { await redlock.carryOver(record: record.name, of: record.job) } }
            for (record, copy) in zip(page, copies) {
                if await copy.value { complete += 1 } else { missing.append(Resource(bytes: record.job)) }
            }
        }
        let names = names.filter { RecordKey.lock(of: $0) == nil }
        for start in stride(from: 0, to: names.count, by: keysPerStep) {
            let resources = names.dropFirst(start).prefix(keysPerStep).map { Resource(bytes: $0) }
            for (resource, state) in zip(resources, try await redlock.carryOver(resources, quarantine: quarantine)) {
                if case .unconfirmed = state.before {
                    Console.complain(
                        "redlock admin carry-over: '\(resource)' was copied from a minority of the nodes; if it is stale, use `redlock break`"
                    )
                }
                switch state.after {
                case .nothing: break
                case .complete: complete += 1
                case .needed, .unconfirmed, .unknown: missing.append(resource)
                }
            }
        }
        let list = redlock.lists.isEmpty ? "the nodes" : "the new list"
        Console.say("tickets, holds and job records on a quorum of \(list): \(complete)")
        guard let first = missing.first else { return 0 }
        return fail(
            "\(missing.count) could not be copied or read, including '\(first)'; `redlock status` shows its keys. "
                + "Any conflicting key must expire first")
    }

    private static func fail(_ message: String) -> Int32 {
        Console.complain("redlock admin carry-over: \(message). Do not remove any node until this succeeds.")
        return ExitCode.unavailable
    }
}
