package import Redlock
internal import RedlockCore
internal import RedlockJobs

extension Redlock {
    /// Copies a job's record to the nodes that lack it, and returns whether enough nodes now have the record.
    ///
    /// If the client has both the old and the new node list, a quorum of each is enough. Otherwise the client cannot
    /// tell which node was added, so all nodes need the record.
    package func carryOver(record name: [UInt8], of job: [UInt8]) async -> Bool {
        let lock = configuration.keyPrefixBytes + job
        let reading = await readRecord(under: configuration.keyPrefixBytes + name, of: lock)
        guard majority.isMet(by: reading.votes.granting) else { return false }
        guard !reading.writeBacks.isEmpty else { return true }
        let storing = await ask(.send(reading.writeBacks), inPartitionOf: lock).map(\.vote).granting
        return lists.isEmpty ? storing.count == nodes.count : majority.isMet(by: storing)
    }

    /// Copies the long-lived keys of these resources to the nodes that lack them: locks with a long TTL, and keys that
    /// are kept until a minimum hold time ends.
    ///
    /// - Parameter resources: At most ``resourcesPerStatus`` resources.
    /// - Returns: The state of each resource before and after the copy.
    package func carryOver(_ resources: [Resource], quarantine: Duration) async throws(RedlockError) -> [(
        before: CarryOver, after: CarryOver
    )] {
        let keys = try resources.map(configuration.key)
        func states() async -> [CarryOver] {
            zip(keys, await readKeys(at: keys)).map { key, reports in
                CarryOver(
                    key, reports.map { $0 == .failure(NodeError.tooLong.failure) ? KeyReport() : try? $0.get() },
                    lists: lists,
                    quarantine: Nanoseconds(quarantine))
            }
        }
        let before = await states()
        let commands = before.compactMap(\.command)
        guard !commands.isEmpty else { return before.map { ($0, $0) } }
        _ = await send(commands)
        return zip(before, await states()).map { ($0, $1) }
    }

}
