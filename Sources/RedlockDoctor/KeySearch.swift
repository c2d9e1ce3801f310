package import NodeLinks
package import Platform
package import RedlockCore
internal import RedlockRedis

/// Finds the names of locks on all nodes at the same time, by `SCAN`. It changes nothing.
package struct KeySearch: Sendable {
    /// The approximate number of keys that a node reads in one step. It keeps the node busy for about a millisecond.
    private static let keysPerStep = 1_000

    private let keyPrefix: [UInt8]
    private let prefix: [UInt8]
    private let limit: Int
    private let stepTimeout: Nanoseconds
    private let timeLimit: Nanoseconds
    /// Whether keys that are named like fencing numbers are left out, so that they do not use up the limit.
    package var skipsNumbers = true

    /// - Parameters:
    ///   - keyPrefix: The bytes before a name in its key.
    ///   - prefix: How the names begin.
    ///   - limit: The most names to return.
    ///   - stepTimeout: How long a node may take to answer.
    ///   - timeLimit: How long the whole search may take.
    package init(keyPrefix: [UInt8], prefix: [UInt8], limit: Int, stepTimeout: Nanoseconds, timeLimit: Nanoseconds) {
        self.keyPrefix = keyPrefix
        self.prefix = keyPrefix + prefix
        self.limit = limit
        self.stepTimeout = stepTimeout
        self.timeLimit = timeLimit
    }

    package struct Report: Sendable {
        /// Sorted, each name once.
        package var names: [[UInt8]] = []
        /// Whether there are more names than the limit.
        package var isCut = false
        /// The nodes whose keys were all read.
        package var searched = NodeSet()
        /// A line for each of the other nodes, with the reason.
        package var failures: [String] = []
    }

    private struct NodeResult: Sendable {
        var names: Set<[UInt8]> = []
        var failure: String?
    }

    /// Searches the nodes, each on a thread of its own.
    package func run(on addresses: [NodeAddress]) async throws(ThreadError) -> Report {
        let deadline = BootClock.nanoseconds + timeLimit.count
        let (results, finished) = AsyncStream<(Int, NodeResult)>.makeStream()
        for (node, address) in addresses.enumerated() {
            try startThread { finished.yield((node, search(address, until: deadline))) }
        }
        var report = Report()
        var counts: [[UInt8]: Int] = [:]
        for await (node, result) in results.prefix(addresses.count) {
            for name in result.names { counts[name, default: 0] += 1 }
            if let failure = result.failure {
                report.failures.append("\(addresses[node]): \(failure)")
            } else {
                report.searched.insert(node)
            }
        }
        // Names that only one node has are cut first, so that no node can hide the locks of the others.
        let names = Self.sorted(counts.keys)
        report.names = Self.sorted((names.filter { counts[$0] != 1 } + names.filter { counts[$0] == 1 }).prefix(limit))
        report.isCut = names.count > limit
        report.failures.sort()
        return report
    }

    private static func sorted(_ names: some Sequence<[UInt8]>) -> [[UInt8]] {
        names.sorted { $0.lexicographicallyPrecedes($1) }
    }

    private func search(_ address: NodeAddress, until deadline: Int64) -> NodeResult {
        guard address.store == .redis else { return NodeResult(failure: "only Redis nodes can be searched") }
        var result = NodeResult()
        var stepDeadline: Int64 { BootClock.nanoseconds + stepTimeout.count }
        do throws(ProbeFailure) {
            var connection = try Probe.connect(address, stepDeadline, expecting: .keys)
            try Probe.signIn(address, &connection)
            var cursor: String? = "0"
            while let place = cursor, BootClock.nanoseconds < deadline {
                connection.deadline = stepDeadline
                cursor = add(try Probe.ask([question(place)], &connection)[0], to: &result)
            }
            if cursor != nil { result.failure = "its keys were not all read within \(timeLimit.text)" }
        } catch {
            var expected = Expectations()
            expected.timeout = stepTimeout
            result.failure = NodeFindings.unreachable(error, expected).seen
        }
        return result
    }

    /// Adds a page of names, and returns the cursor of the next one; nil at the end.
    private func add(_ reply: Reply, to result: inout NodeResult) -> String? {
        guard case .list(let parts) = reply, parts.count == 2, case .text(let next) = parts[0],
            case .list(let page) = parts[1]
        else {
            result.failure = if case .error(let text) = reply { "SCAN: \(text)" } else { "no answer to SCAN" }
            return nil
        }
        for case .text(let text) in page {
            let key = text.unicodeScalars.map { UInt8(truncatingIfNeeded: $0.value) }
            if isLock(key) { result.names.insert([UInt8](key.dropFirst(keyPrefix.count))) }
        }
        // All nodes keep the same first names, in whichever order they are found. One more shows the cut.
        if result.names.count > 2 * limit { result.names = Set(Self.sorted(result.names).prefix(limit + 1)) }
        return next == "0" ? nil : next
    }

    private func isLock(_ key: [UInt8]) -> Bool {
        let isNumber =
            key.reversed().starts(with: Command.numberSuffix.utf8.reversed()) && key.contains(UInt8(ascii: "}"))
            || key.elementsEqual(Command.floorKey.utf8)
        return key.starts(with: prefix) && key.count > keyPrefix.count && key.count <= Limits.resourceBytes
            && !(isNumber && skipsNumbers) && !key.reversed().starts(with: NodeRecord.name.utf8.reversed())
            && !Command.SideKey.allCases.contains { key.reversed().starts(with: $0.suffix.utf8.reversed()) }
    }

    private func question(_ cursor: String) -> [[UInt8]] {
        // These characters have a meaning in a pattern.
        let special = [UInt8]("\\*?[]^-".utf8)
        var pattern: [UInt8] = []
        for byte in prefix { pattern += special.contains(byte) ? [0x5c, byte] : [byte] }
        let head = ["SCAN", cursor, "MATCH"].map { [UInt8]($0.utf8) }
        let tail = ["COUNT", String(Self.keysPerStep)].map { [UInt8]($0.utf8) }
        return head + [pattern + [0x2a]] + tail
    }
}
