package import Redlock
package import RedlockCore
package import RedlockIO
internal import RedlockJobs
package import RedlockPlatform
internal import RedlockRedis

/// Lists resource names by scanning the keys of all nodes in parallel. The search is read-only.
package struct KeySearch: Sendable {
    let keySpaces: [KeySpace]
    private let keyPrefix: [UInt8]
    /// The start of the keys to find, without a hash tag.
    let prefix: [UInt8]
    private let limit: Int
    let stepTimeout: Nanoseconds
    private let timeLimit: Nanoseconds
    let selection: Selection

    /// The kinds of keys to return. Excluded keys do not count toward the limit.
    package enum Selection: Hashable, Sendable {
        /// All keys that may be locks, including the locks of other libraries.
        case locks
        /// The locks of this library, and all job records. If `names` is not empty, only those of these resources.
        case ownLocksAndRecords(names: Set<[UInt8]>)
        /// The locks of this library, and the current record of each job.
        case ownLocksAndJobs
    }

    /// Creates a search for the resource names that begin with `prefix`.
    ///
    /// - Parameters:
    ///   - prefix: The prefix of the resource names to find.
    ///   - limit: The maximum number of names to return.
    ///   - configuration: Gives the key prefix, the partitions, and the timeout for each reply from a node.
    ///   - timeLimit: The timeout for the whole search. The next page after it ends the search.
    package init(
        for selection: Selection, prefix: [UInt8], limit: Int, configuration: Redlock.Configuration,
        timeLimit: Nanoseconds
    ) {
        self.selection = selection
        keySpaces = configuration.keySpaces
        keyPrefix = configuration.keyPrefixBytes
        self.prefix = keyPrefix + prefix
        self.limit = limit
        stepTimeout = Nanoseconds(configuration.nodeTimeout)
        self.timeLimit = timeLimit
    }

    package struct Report: Sendable {
        /// The resource names found, sorted and without duplicates.
        package var names: [[UInt8]] = []
        /// Whether ``names`` was truncated to the limit.
        package var isCut = false
        /// The nodes that were scanned completely.
        package var searched = NodeSet()
        /// One error message for each node that was not scanned completely.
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
            // Add two connect timeouts to the deadline, because searching a SQL server opens two connections.
            let end = deadline + 2 * address.store.capabilities.shortestDialTimeout.count
            try startThread { finished.yield((node, search(address, until: end))) }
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
        // When truncating, first drop the names that only one node reported, so that a node with many keys cannot crowd
        // out the locks on the other nodes.
        let names = Self.sorted(counts.keys)
        report.names = Self.sorted((names.filter { counts[$0] != 1 } + names.filter { counts[$0] == 1 }).prefix(limit))
        report.isCut = names.count > limit
        report.failures.sort()
        return report
    }

    private static func sorted(_ names: some Sequence<[UInt8]>) -> [[UInt8]] {
        names.sorted { $0.lexicographicallyPrecedes($1) }
    }

    /// Scans one node, blocking the calling thread.
    private func search(_ address: NodeAddress, until deadline: Int64) -> NodeResult {
        var result = NodeResult()
        var isLate = false
        let failure = address.admin.scan(for: self) { keys, tag in
            // Only a further page shows that the scan was not complete when the time ran out.
            if isLate { result.failure = "the search timed out after \(timeLimit.text); raise --node-timeout" }
            add(keys.filter { isSelected($0, after: tag) }, after: tag, to: &result)
            isLate = BootClock.nanoseconds >= deadline
            return result.failure == nil
        }
        result.failure = result.failure ?? failure
        return result
    }

    private func add(_ keys: [[UInt8]], after tag: [UInt8], to result: inout NodeResult) {
        for key in keys {
            result.names.insert([UInt8](key.dropFirst(tag.count + keyPrefix.count)))
        }
        // Limit memory use by dropping names. Keep the first names in sort order, so that the same names are kept for
        // every node, whatever its scan order. Keep one name more than `limit`, to show that the result is truncated.
        if result.names.count > 2 * limit { result.names = Set(Self.sorted(result.names).prefix(limit + 1)) }
    }

    func isSelected(_ key: [UInt8], after tag: [UInt8]) -> Bool {
        func ends(with suffix: String) -> Bool { key.reversed().starts(with: suffix.utf8.reversed()) }
        let isCounter =
            (ends(with: Command.counterSuffix) && key.contains(UInt8(ascii: "}")))
            || ends(with: Command.lowWaterMarkKey)
        let isLeftOut =
            switch selection {
            case .locks: isCounter || RecordKey.lock(of: key) != nil
            case .ownLocksAndJobs: isCounter || RecordKey.isOfRun(key)
            case .ownLocksAndRecords(let names):
                !names.isEmpty
                    && !names.contains(Array((RecordKey.lock(of: key) ?? key).dropFirst(tag.count + keyPrefix.count)))
            }
        let others = [DataLossMarker.name, Partition.countKey] + Command.SideKey.allCases.map(\.suffix)
        let length = key.count - tag.count
        return key.starts(with: tag + prefix) && length > keyPrefix.count && length <= Limits.resourceBytes
            && !isLeftOut && !others.contains(where: ends)
    }
}
