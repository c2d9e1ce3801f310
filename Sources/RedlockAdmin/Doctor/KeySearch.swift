package import RedlockCore
package import RedlockIO
internal import RedlockJobs
package import RedlockPlatform
package import RedlockRedis

#if Etcd
internal import RedlockEtcd
#endif
#if PostgreSQL || MySQL
internal import RedlockSQL
#endif

/// Finds the names of locks on all nodes at the same time. It changes nothing.
package struct KeySearch: Sendable {
    /// The approximate number of keys that a node reads in one step. It keeps the node busy for about a millisecond.
    private static let keysPerStep = 1_000

    /// The last byte that is read of a value. A lock is recognised by its beginning, and other values may have megabytes.
    private static let lastByte = OwnerID.digits

    private let keySpaces: [KeySpace]
    private let keyPrefix: [UInt8]
    private let prefix: [UInt8]
    private let limit: Int
    private let stepTimeout: Nanoseconds
    private let timeLimit: Nanoseconds
    package var selection = Selection.locks

    /// Which keys are returned. The others do not use up the limit.
    package enum Selection: Sendable {
        /// All keys that may be locks, also of other libraries.
        case locks
        /// Those, fencing counters, and all records of jobs.
        case locksAndState
        /// The locks of this library, and the current record of each job.
        case ownLocksAndJobs
    }

    /// - Parameters:
    ///   - keySpaces: One for each partition.
    ///   - prefix: How the names begin.
    ///   - limit: The most names to return.
    ///   - stepTimeout: How long a node may take to answer.
    ///   - timeLimit: How long the whole search may take.
    package init(_ keySpaces: [KeySpace], prefix: [UInt8], limit: Int, stepTimeout: Nanoseconds, timeLimit: Nanoseconds)
    {
        self.keySpaces = keySpaces
        keyPrefix = keySpaces[0].prefix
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
            // A search of a SQL server dials twice.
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
        var result = NodeResult()
        func receive(_ keys: [[UInt8]]) -> Bool {
            add(keys, after: [], to: &result)
            if BootClock.nanoseconds >= deadline { result.failure = timedOut }
            return result.failure == nil
        }
        switch address.store {
        #if Etcd
        case .etcd:
            if let failure = EtcdScan.scan(at: address, prefix: prefix, receive: receive) { result.failure = failure }
        #endif
        #if PostgreSQL || MySQL
        case .postgreSQL, .mariaDB:
            do { try SQLKeys.scan(at: address, prefix: prefix, receive: receive) } catch {
                result.failure = error.description
            }
        #endif
        default: result = searchRedis(address, until: deadline)
        }
        return result
    }

    private var timedOut: String { "the search timed out after \(timeLimit.text); raise --node-timeout" }

    private func searchRedis(_ address: NodeAddress, until deadline: Int64) -> NodeResult {
        var result = NodeResult()
        var stepDeadline: Int64 { BootClock.nanoseconds + stepTimeout.count }
        do throws(ProbeFailure) {
            let (locations, missing) = try Location.all(of: address, keySpaces: keySpaces, until: stepDeadline)
            if !missing.isEmpty { result.failure = "partitions \(missing) have no reachable primary" }
            for location in locations {
                var connection = try Probe.connect(location.server, until: stepDeadline, expecting: .keys)
                try Probe.signIn(location.server, connection: &connection)
                let tag = location.keys.tag
                var scan = KeyScan(prefix: tag + prefix, keysPerStep: Self.keysPerStep)
                while scan.cursor != nil, BootClock.nanoseconds < deadline {
                    connection.deadline = stepDeadline
                    switch scan.read(try Probe.ask([scan.question], connection: &connection)[0]) {
                    case .success(let keys): add(try withoutForeign(keys, on: &connection), after: tag, to: &result)
                    case .failure(let failure): result.failure = failure.reason
                    }
                }
                if scan.cursor != nil { result.failure = timedOut }
                // A key that does not exist is redirected while its slot is being moved.
                let absent = ["GET"].words + [location.keys.marker + ":absent".utf8]
                if location.keys.isOnCluster, try Probe.ask([absent], connection: &connection)[0].showsCluster {
                    result.failure = "the hash slot is being moved"
                }
            }
        } catch {
            var expected = Expectations()
            expected.timeout = stepTimeout
            result.failure = NodeFindings.unreachable(error, expected: expected).seen
        }
        return result
    }

    /// Drops the application's own keys from a page, if the selection leaves them out. A key that cannot be read stays.
    private func withoutForeign(_ keys: [[UInt8]], on connection: inout BlockingConnection) throws(ProbeFailure)
        -> [[UInt8]]
    {
        guard selection == .ownLocksAndJobs, !keys.isEmpty else { return keys }
        let range = ["0", String(Self.lastByte)].words
        let replies = try Probe.ask(keys.map { ["GETRANGE"].words + [$0] + range }, connection: &connection)
        return zip(keys, replies).filter { !Self.isForeign($1) || RecordKey.lock(of: $0) != nil }.map(\.0)
    }

    private static func isForeign(_ reply: Reply) -> Bool {
        switch reply {
        case .text(let start): if case .other = StoredValue(Array(start.utf8)) { true } else { false }
        case .error(let text): text.hasPrefix("WRONGTYPE")
        default: false
        }
    }

    private func add(_ keys: [[UInt8]], after tag: [UInt8], to result: inout NodeResult) {
        for key in keys where isSelected(key, after: tag) {
            result.names.insert([UInt8](key.dropFirst(tag.count + keyPrefix.count)))
        }
        // All nodes keep the same first names, in whichever order they are found. One more shows the cut.
        if result.names.count > 2 * limit { result.names = Set(Self.sorted(result.names).prefix(limit + 1)) }
    }

    private func isSelected(_ key: [UInt8], after tag: [UInt8]) -> Bool {
        func ends(with suffix: String) -> Bool { key.reversed().starts(with: suffix.utf8.reversed()) }
        let isCounter =
            (ends(with: Command.counterSuffix) && key.contains(UInt8(ascii: "}")))
            || ends(with: Command.lowWaterMarkKey)
        let isLeftOut =
            switch selection {
            case .locks: isCounter || RecordKey.lock(of: key) != nil
            case .locksAndState: false
            case .ownLocksAndJobs: isCounter || RecordKey.isOfRun(key)
            }
        let others = [DataLossMarker.name, Partition.countKey] + Command.SideKey.allCases.map(\.suffix)
        let length = key.count - tag.count
        return key.starts(with: tag + prefix) && length > keyPrefix.count && length <= Limits.resourceBytes
            && !isLeftOut && !others.contains(where: ends)
    }
}
