import Redlock
import RedlockCommandSupport
import RedlockCore
import RedlockIO
import RedlockJSON
import RedlockPlatform
import RedlockRedis

#if Etcd
import RedlockEtcd
#endif
#if PostgreSQL || MySQL
import RedlockSQL
#endif

/// `redlock admin forget-counters`: deletes fencing counters that have not changed for a long time, node by node.
enum ForgetCountersCommand {
    private static let ageLimits: ClosedRange<Duration> = .seconds(3_600) ... .seconds(3_650 * 86_400)
    private static let rateLimits = 1_000...1_000_000

    static let subcommand = Subcommand(
        "forget-counters", summary: "deletes old fencing counters; tokens keep increasing",
        options: NodeOptions.options + [
            .init("older-than", value: .text("TIME"), help: "minimum age of a counter, 1h to 3650d; required"),
            .init("rate", value: .text("NUMBER"), help: "keys per second, 1000 to 1000000 (20000)"),
            .init("dry-run", help: "change nothing; print what would be deleted"),
            .init("json", help: "print a JSON object for each node"),
        ],
        notes: """
            First raises each node's low-water mark, which replaces the deleted counters.
            Safe to run while locks are in use, to interrupt, and to run again.
            --rate has no effect on SQL or etcd nodes.
            exit: 0 done, 69 incomplete on at least one node, 64 wrong arguments
            example: redlock admin forget-counters --older-than 30d --node redis://a
            """,
        run: { try await run($0) })

    private static func run(_ arguments: Arguments) async throws -> Int32 {
        _ = try arguments.words(atMost: 0)
        guard let age = try arguments.time("older-than", ageLimits) else {
            throw UsageError("--older-than is required, as in --older-than 30d")
        }
        let nanoseconds = Nanoseconds(age)
        var removal = CounterRemoval(cutoff: WallClock.microseconds - nanoseconds.count / 1_000, age: nanoseconds)
        removal.keySpaces = try NodeOptions.keySpaces(arguments)
        removal.isDry = arguments.has("dry-run")
        removal.rate = try arguments.number("rate", rateLimits, otherwise: removal.rate)
        let addresses = try NodeOptions.nodes(arguments).addresses
        let asJSON = arguments.has("json")
        var isComplete = true
        for address in addresses {
            let report = await Task.detached { [removal] in
                let progress = { (report: CounterRemoval.Report) in
                    Console.progress("\(address): \(report.summary(isDry: removal.isDry))")
                }
                if address.store != .redis { return removal.runOnStore(at: address, progress: progress) }
                return removal.run(on: address, progress: progress)
            }.value
            Console.endProgress()
            isComplete = isComplete && report.failure == nil
            Console.say(
                asJSON
                    ? report.json(address.description, isDry: removal.isDry)
                    : "\(address): \(report.summary(isDry: removal.isDry))"
                        + (report.failure.map { "; not finished: \($0)" } ?? ""))
        }
        return isComplete ? 0 : ExitCode.unavailable
    }
}

extension CounterRemoval {
    /// Removes fencing counters from a SQL or etcd node. Blocks the calling thread.
    fileprivate func runOnStore(at address: NodeAddress, progress: (Report) -> Void) -> Report {
        var report = Report()
        #if Etcd
        if address.store == .etcd {
            func updateReport(_ found: EtcdCounters.Report) {
                report.lowWaterMark = found.lowWaterMark
                report.counters = Int64(found.counters)
                report.deleted = Int64(found.deleted)
                report.failure = found.failure
            }
            updateReport(
                EtcdCounters.forget(upTo: cutoff, age: age, at: address, prefix: keySpaces[0].prefix, isDry: isDry) {
                    updateReport($0)
                    progress(report)
                })
            return report
        }
        #endif
        #if PostgreSQL || MySQL
        do throws(SQLTable.Failure) {
            try SQLCounters.forget(upTo: cutoff, age: age, at: address, prefix: keySpaces[0].prefix, isDry: isDry) {
                report.lowWaterMark = $0.lowWaterMark
                report.counters = $0.counters
                report.deleted = $0.deleted
                progress(report)
            }
        } catch {
            report.failure = error.description
        }
        #endif
        return report
    }
}

extension CounterRemoval.Report {
    fileprivate func summary(isDry: Bool) -> String {
        var text = "\(counters) counters, \(deleted) \(isDry ? "would be deleted" : "deleted")"
        if lowWaterMark > 0 { text += ", low-water mark \(lowWaterMark)" }
        if implausible > 0 {
            text += ", \(implausible) above 2^52 (see docs/operations/maintenance.md#correcting-a-fencing-counter)"
        }
        if others > 0 { text += ", \(others) non-numeric keys kept" }
        if otherTags > 0 { text += ", \(otherTags) kept because their hash tag is not that of --key-prefix" }
        return text
    }

    fileprivate func json(_ node: String, isDry: Bool) -> String {
        var object = JSON()
        object.add("schema", value: "redlock-forget-counters")
        object.add("version", value: 1)
        object.add("node", value: node)
        object.add("dry_run", value: isDry)
        object.add("low_water_mark", value: lowWaterMark)
        object.add("numbers", value: counters)
        object.add("deleted", value: deleted)
        object.add("implausible", value: implausible)
        object.add("others", value: others)
        object.add("other_tags", value: otherTags)
        object.add("finished", value: failure == nil)
        object.add("failure", value: failure)
        return object.text
    }
}
