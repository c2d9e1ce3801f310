package import NodeLinks
package import RedlockCore
internal import RedlockRedis

/// Deletes old fencing numbers on one node, step by step, for `redlock forget-numbers`.
///
/// Each step is one script, which raises the node's floor before it deletes anything. So the removal may stop after
/// any step. It may be repeated, and run while locks are in use.
package struct NumberRemoval: Sendable {
    /// The approximate number of keys in one step. It keeps the node busy for no longer than one or two milliseconds.
    package static let keysPerStep = 500
    /// How long one step may take.
    package static let stepTimeout = Nanoseconds.seconds(10)

    /// The highest number that is deleted, in microseconds since 1970.
    package var cutoff: Int64
    /// The least distance between the cutoff and the node's own clock.
    package var age: Nanoseconds
    /// The prefix of the keys.
    package var prefix: [UInt8] = []
    /// Whether the run changes nothing and only counts.
    package var isDry = false
    /// The largest number of keys that are checked per second.
    package var rate = 20_000

    package init(cutoff: Int64, age: Nanoseconds) {
        self.cutoff = cutoff
        self.age = age
    }

    /// The result of the removal on one node.
    package struct Report: Hashable, Sendable {
        /// The node's floor; in a dry run, the floor that it would get.
        package var floor: Int64 = 0
        package var numbers: Int64 = 0
        package var deleted: Int64 = 0
        /// The number of numbers whose expiry, set by an older version, was removed.
        package var persisted: Int64 = 0
        /// The number of numbers that no clock can have proposed. They are kept.
        package var implausible: Int64 = 0
        /// The number of keys that end like the key of a fencing number, but hold no number or cannot be read by the
        /// user. They are kept.
        package var others: Int64 = 0
        /// Why the removal stopped early; nil if all keys were checked.
        package var failure: String?

        package init() {}
    }

    /// Removes numbers from one node. It blocks.
    ///
    /// - Parameters:
    ///   - pause: Waits for this time; returns false to stop the removal.
    ///   - progress: Called after each step.
    package func run(
        on address: NodeAddress, pause: (Nanoseconds) -> Bool, progress: (Report) -> Void
    ) -> Report {
        var report = Report()
        do throws(ProbeFailure) {
            var connection = try Probe.connect(address, deadline)
            try Probe.signIn(address, &connection)
            var cursor = "0"
            repeat {
                connection.deadline = deadline
                cursor = try step(cursor, &connection, &report)
                progress(report)
                let isLast = cursor == "0" || report.failure != nil
                if !isLast, !pause(.seconds(1) * Int64(Self.keysPerStep) / Int64(rate)) {
                    report.failure = "interrupted"
                }
            } while cursor != "0" && report.failure == nil
        } catch {
            report.failure = NodeFindings.unreachable(error, Expectations()).seen
        }
        return report
    }

    private var deadline: Int64 { BootClock.nanoseconds + Self.stepTimeout.count }

    private func step(
        _ cursor: String, _ connection: inout BlockingConnection, _ report: inout Report
    ) throws(ProbeFailure) -> String {
        let microseconds = String(age.count / 1_000)
        let head = [
            "EVAL", Script.forgetNumbers, "1", Command.floorKey, String(cutoff), microseconds, cursor,
            String(Self.keysPerStep),
        ]
        let words = head.map { [UInt8]($0.utf8) } + [prefix, [UInt8]((isDry ? "1" : "0").utf8)]
        let reply = try Probe.ask([words], &connection)[0]
        guard case .list(let elements) = reply, elements.count == 7, case .text(let next) = elements[0],
            case .text(let floorText) = elements[1], let floor = Int64(floorText)
        else {
            report.failure = if case .error(let text) = reply { text } else { "no answer to the command" }
            return cursor
        }
        let counts = elements[2...].map {
            if case .integer(let count) = $0 { Int64(UInt16(clamping: count)) } else { Int64(0) }
        }
        report.floor = floor
        report.numbers += counts[0]
        report.deleted += counts[1]
        report.persisted += counts[2]
        report.implausible += counts[3]
        report.others += counts[4]
        return next
    }
}
