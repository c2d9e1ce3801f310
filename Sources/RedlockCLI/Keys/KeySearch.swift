import RedlockCore
import RedlockIO
import RedlockJobs
import RedlockPlatform
import RedlockRedis

#if Etcd
import RedlockEtcd
#endif
#if PostgreSQL || MySQL
import RedlockSQL
#endif

/// Lists resource names by scanning the keys of all nodes in parallel. The search is read-only.
struct KeySearch: Sendable {
    /// The approximate number of keys in one `SCAN` step. A step of this size keeps the node busy for about 1 ms.
    private static let keysPerStep = 1_000

    /// The offset of the last byte that `GETRANGE` reads. The start of a value is enough to recognize a lock, and other
    /// values may be megabytes long.
    private static let lastByte = OwnerID.digits

    private let keySpaces: [KeySpace]
    private let keyPrefix: [UInt8]
    private let prefix: [UInt8]
    private let limit: Int
    private let stepTimeout: Nanoseconds
    private let timeLimit: Nanoseconds
    var selection = Selection.locks

    /// The kinds of keys to return. Excluded keys do not count toward the limit.
    enum Selection: Hashable, Sendable {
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
    ///   - keySpaces: The key space of each partition.
    ///   - prefix: The prefix of the resource names to find.
    ///   - limit: The maximum number of names to return.
    ///   - stepTimeout: The timeout for each reply from a node.
    ///   - timeLimit: The timeout for the whole search.
    init(_ keySpaces: [KeySpace], prefix: [UInt8], limit: Int, stepTimeout: Nanoseconds, timeLimit: Nanoseconds) {
        self.keySpaces = keySpaces
        keyPrefix = keySpaces[0].prefix
        self.prefix = keyPrefix + prefix
        self.limit = limit
        self.stepTimeout = stepTimeout
        self.timeLimit = timeLimit
    }

    struct Report: Sendable {
        /// The resource names found, sorted and without duplicates.
        var names: [[UInt8]] = []
        /// Whether ``names`` was truncated to the limit.
        var isCut = false
        /// The nodes that were scanned completely.
        var searched = NodeSet()
        /// One error message for each node that was not scanned completely.
        var failures: [String] = []
    }

    private struct NodeResult: Sendable {
        var names: Set<[UInt8]> = []
        var failure: String?
    }

    /// Searches the nodes, each on a thread of its own.
    func run(on addresses: [NodeAddress]) async throws(ThreadError) -> Report {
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

    private func search(_ address: NodeAddress, until deadline: Int64) -> NodeResult {
        var result = NodeResult()
        func receive(_ keys: [[UInt8]]) -> Bool {
            add(keys.filter { isSelected($0, after: []) }, after: [], to: &result)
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
                scan.skipsForeignKeys = selection != .locks
                while scan.cursor != nil, BootClock.nanoseconds < deadline {
                    connection.deadline = stepDeadline
                    switch scan.read(try Probe.ask([scan.question], connection: &connection)[0]) {
                    case .success(let keys):
                        let selected = keys.filter { isSelected($0, after: tag) }
                        add(try withoutForeign(selected, on: &connection), after: tag, to: &result)
                    case .failure(let failure): result.failure = failure.reason
                    }
                }
                if scan.cursor != nil { result.failure = timedOut }
                // Check whether the hash slot is being moved to another shard, by reading a key that does not exist.
                // During a move, the cluster answers such a read with a redirection.
                let absent = ["GET"].words + [location.keys.marker + ":absent".utf8]
                if location.keys.isOnCluster, try Probe.ask([absent], connection: &connection)[0].showsCluster {
                    result.failure = "the hash slot is being moved"
                }
            }
        } catch {
            result.failure = error.message(timeout: stepTimeout)
        }
        return result
    }

    /// Filters a `SCAN` page down to this library's keys, unless the selection is `locks`. A key whose value
    /// cannot be read stays in the result.
    private func withoutForeign(_ keys: [[UInt8]], on connection: inout BlockingConnection) throws(ProbeFailure)
        -> [[UInt8]]
    {
        let locks = keys.filter { RecordKey.lock(of: $0) == nil }
        guard selection != .locks, !locks.isEmpty else { return keys }
        let range = ["0", String(Self.lastByte)].words
        let replies = try Probe.ask(locks.map { ["GETRANGE"].words + [$0] + range }, connection: &connection)
        return zip(locks, replies).filter { !Self.isForeign($1) }.map(\.0)
            + keys.filter { RecordKey.lock(of: $0) != nil }
    }

    private static func isForeign(_ reply: Reply) -> Bool {
        switch reply {
        case .text(let start): if case .other = StoredValue(Array(start.utf8)) { true } else { false }
        case .error(let text): text.hasPrefix("WRONGTYPE")
        default: false
        }
    }

    private func add(_ keys: [[UInt8]], after tag: [UInt8], to result: inout NodeResult) {
        for key in keys {
            result.names.insert([UInt8](key.dropFirst(tag.count + keyPrefix.count)))
        }
        // Limit memory use by dropping names. Keep the first names in sort order, so that the same names are kept for
        // every node, whatever its scan order. Keep one name more than `limit`, to show that the result is truncated.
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
