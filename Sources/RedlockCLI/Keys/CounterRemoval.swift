import RedlockCore
import RedlockIO
import RedlockPlatform
import RedlockRedis

/// Deletes old fencing counters on one node, step by step, for `redlock admin forget-counters`.
///
/// Each step is one Lua script, which raises the node's low-water mark (the lower bound for new fencing tokens) before
/// it deletes anything. So the removal may stop after any step, may be repeated, and may run while locks are in use.
struct CounterRemoval: Sendable {
    /// The approximate number of keys in one step. A step of this size keeps the node busy for at most 1 to 2 ms.
    static let keysPerStep = 500
    /// The timeout for one step (one page of keys).
    static let stepTimeout = Nanoseconds.seconds(10)

    /// Counters up to this value are deleted. Counters are timestamps, in microseconds since 1970.
    var cutoff: Int64
    /// The age that a counter must reach before it can be deleted. The node limits ``cutoff`` to its own current time
    /// minus this age.
    var age: Nanoseconds
    /// The key prefixes whose counters are deleted, each with its hash tag, if any.
    var keySpaces = [KeySpace()]
    /// Whether this is a dry run, which counts the counters but changes nothing.
    var isDry = false
    /// The maximum number of keys that are scanned per second.
    var rate = 20_000

    init(cutoff: Int64, age: Nanoseconds) {
        self.cutoff = cutoff
        self.age = age
    }

    /// The result of the removal on one node.
    struct Report: Hashable, Sendable {
        /// The node's low-water mark (the lower bound for new fencing tokens) after the removal. A dry run reports the
        /// value that a real run would set.
        var lowWaterMark: Int64 = 0
        var counters: Int64 = 0
        var deleted: Int64 = 0
        /// The number of counters that are kept because their values are implausibly large.
        var implausible: Int64 = 0
        /// The number of keys that have the suffix of a fencing counter, but hold no number or cannot be read by the
        /// user. These keys are kept.
        var others: Int64 = 0
        /// The number of counters that are kept because their keys have a hash tag that the prefix lacks.
        var otherTags: Int64 = 0
        /// The reason why the removal stopped early; nil if all keys were checked.
        var failure: String?

        init() {}
    }

    /// Removes counters from one node. Blocks the calling thread.
    ///
    /// - Parameter progress: Called after each step.
    func run(on address: NodeAddress, progress: (Report) -> Void) -> Report {
        let pause = Nanoseconds.seconds(1) * Int64(Self.keysPerStep) / Int64(rate)
        var report = Report()
        do throws(ProbeFailure) {
            let (locations, missing) = try Location.all(of: address, keySpaces: keySpaces, until: deadline)
            if !missing.isEmpty { report.failure = "partitions \(missing) have no reachable primary" }
            for location in locations where report.failure == nil {
                var connection = try Probe.connect(location.server, until: deadline, expecting: .keys)
                try Probe.signIn(location.server, connection: &connection)
                var scan = KeyScan(prefix: [], suffix: Command.counterSuffix, keysPerStep: Self.keysPerStep)
                while scan.cursor != nil, report.failure == nil {
                    connection.deadline = deadline
                    switch scan.read(try Probe.ask([scan.question], connection: &connection)[0]) {
                    case .success(let page):
                        try forget(page, of: location.keys, connection: &connection, report: &report)
                    case .failure(let failure): report.failure = failure.reason
                    }
                    progress(report)
                    if scan.cursor != nil { _ = usleep(UInt32(pause.count / 1_000)) }
                }
            }
        } catch {
            report.failure = error.message(timeout: Self.stepTimeout)
        }
        return report
    }

    private var deadline: Int64 { BootClock.nanoseconds + Self.stepTimeout.count }

    /// Whether `key` is the fencing counter (see ``Command/counterKey(of:)``) of a lock under this key space's prefix.
    ///
    /// Returns false if that lock's key has a hash tag but the prefix has none. A client with that tag in its prefix
    /// uses a separate low-water mark. This removal does not raise that mark, so deleting the counter could let the
    /// client's fencing tokens go backwards.
    private static func isCounter(_ key: [UInt8], of keys: KeySpace) -> Bool {
        let closingBrace = key.firstIndex(of: UInt8(ascii: "}"))
        let isInBraces =
            key.starts(with: "{".utf8 + keys.prefix) && closingBrace == key.count - Command.counterSuffix.count - 1
        if isInBraces, !keys.isOnCluster { return true }
        return key.starts(with: keys.tag + keys.prefix) && HashSlot.tag(of: key) == HashSlot.tag(of: keys.marker)
    }

    private func forget(
        _ page: [[UInt8]], of keys: KeySpace, connection: inout BlockingConnection, report: inout Report
    ) throws(ProbeFailure) {
        var cutoff = cutoff
        // On a single server, one key can be locked by clients with and without a hash tag in their key prefix. They
        // use different low-water marks, so both marks must be raised before a counter is deleted. Raise the mark for
        // prefixes without a tag (`common`) here.
        if case let common = KeySpace().lowWaterMark, !keys.isOnCluster, keys.lowWaterMark != common {
            try runScript(on: [common], cutoff: cutoff, connection: &connection, report: &report)
            guard report.failure == nil else { return }
            // Delete only counters up to the common low-water mark. The mark stands in for a deleted counter, so
            // deleting a higher counter could let fencing tokens go backwards.
            cutoff = min(cutoff, report.lowWaterMark)
        }
        let counters = page.filter { Self.isCounter($0, of: keys) }
        report.otherTags += Int64(
            page.count { $0.starts(with: keys.tag + keys.prefix) && !Self.isCounter($0, of: keys) })
        try runScript(on: [keys.lowWaterMark] + counters, cutoff: cutoff, connection: &connection, report: &report)
    }

    /// Runs the Lua script that raises a low-water mark and deletes old counters, and adds the result to `report`.
    ///
    /// - Parameter names: The key of the low-water mark, followed by the keys of the counters.
    private func runScript(
        on names: [[UInt8]], cutoff: Int64, connection: inout BlockingConnection, report: inout Report
    ) throws(ProbeFailure) {
        let arguments = [String(cutoff), String(age.count / 1_000), isDry ? "1" : "0"]
        let command: [[UInt8]] =
            ["EVAL", Script.forgetCounters.source, String(names.count)].words + names + arguments.words
        let reply = try Probe.ask([command], connection: &connection)[0]
        guard case .list(let elements) = reply, elements.count == 5, case .text(let text) = elements[0],
            let lowWaterMark = Int64(text)
        else {
            report.failure = if case .error(let text) = reply { text } else { "unexpected reply to EVAL" }
            return
        }
        let counts = elements[1...].map {
            if case .integer(let count) = $0 { Int64(UInt16(clamping: count)) } else { Int64(0) }
        }
        report.lowWaterMark = lowWaterMark
        report.counters += counts[0]
        report.deleted += counts[1]
        report.implausible += counts[2]
        report.others += counts[3]
    }
}
