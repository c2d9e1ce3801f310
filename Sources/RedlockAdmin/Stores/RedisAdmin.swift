internal import RedlockCore
internal import RedlockIO
internal import RedlockJobs
internal import RedlockPlatform
internal import RedlockRedis

/// One Redis server, a set of Sentinels, or a cluster.
struct RedisAdmin: StoreAdmin {
    /// The approximate number of keys in one `SCAN` step. A step of this size keeps the node busy for about 1 ms.
    private static let keysPerStep = 1_000

    /// The offset of the last byte that `GETRANGE` reads. The start of a value is enough to recognize a lock, and other
    /// values may be megabytes long.
    private static let lastByte = OwnerID.digits

    let address: NodeAddress

    func report(for examination: Examination, until deadline: Int64) throws(ProbeFailure) -> ServerReport {
        var report = try Probe.ask(
            node: address, key: examination.key, keySpaces: examination.keySpaces, policy: examination.policy,
            until: deadline)
        // Sentinels, and the members of a cluster, agree on one primary.
        if report.topology == nil { report.primaries = Probe.primaries(of: address, until: deadline) }
        return report
    }

    func scan(for search: KeySearch, receive: ([[UInt8]], [UInt8]) -> Bool) -> String? {
        var failure: String?
        var stepDeadline: Int64 { BootClock.nanoseconds + search.stepTimeout.count }
        do throws(ProbeFailure) {
            let (locations, missing) = try Location.all(of: address, keySpaces: search.keySpaces, until: stepDeadline)
            if !missing.isEmpty { failure = "partitions \(missing) have no reachable primary" }
            for location in locations {
                guard !location.isReplica else { return "the server is a replica; connect to the primary" }
                var connection = try Probe.connect(location.server, until: stepDeadline, expecting: .keys)
                try Probe.signIn(location.server, connection: &connection)
                let tag = location.keys.tag
                var scan = KeyScan(prefix: tag + search.prefix, keysPerStep: Self.keysPerStep)
                scan.skipsForeignKeys = search.selection != .locks
                while scan.cursor != nil {
                    connection.deadline = stepDeadline
                    switch scan.read(try Probe.ask([scan.question], connection: &connection)[0]) {
                    case .success(let page):
                        var keys = page.filter { search.isSelected($0, after: tag) }
                        if search.selection != .locks { keys = try Self.withoutForeign(keys, on: &connection) }
                        guard receive(keys, tag) else { return failure }
                    case .failure(let error): failure = error.reason
                    }
                }
                // Check whether the hash slot is being moved to another shard, by reading a key that does not exist.
                // During a move, the cluster answers such a read with a redirection.
                let absent = ["GET"].words + [location.keys.marker + ":absent".utf8]
                if location.keys.isOnCluster, try Probe.ask([absent], connection: &connection)[0].showsCluster {
                    failure = "the hash slot is being moved"
                }
            }
        } catch {
            failure = error.message(timeout: search.stepTimeout)
        }
        return failure
    }

    /// Filters a `SCAN` page down to this library's keys. A key whose value cannot be read stays in the result.
    private static func withoutForeign(_ keys: [[UInt8]], on connection: inout BlockingConnection) throws(ProbeFailure)
        -> [[UInt8]]
    {
        let locks = keys.filter { RecordKey.lock(of: $0) == nil }
        guard !locks.isEmpty else { return keys }
        let range = ["0", String(lastByte)].words
        let replies = try Probe.ask(locks.map { ["GETRANGE"].words + [$0] + range }, connection: &connection)
        return zip(locks, replies).filter { !isForeign($1) }.map(\.0)
            + keys.filter { RecordKey.lock(of: $0) != nil }
    }

    private static func isForeign(_ reply: Reply) -> Bool {
        switch reply {
        case .text(let start): if case .other = StoredValue(Array(start.utf8)) { true } else { false }
        case .error(let text): text.hasPrefix("WRONGTYPE")
        default: false
        }
    }
}
