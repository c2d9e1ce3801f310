package import Redlock
internal import RedlockCore

extension Redlock {
    /// Copies the completion records and minimum holds of resources to the nodes that lack them.
    ///
    /// - Parameter resources: At most ``resourcesPerStatus``.
    /// - Returns: The state of each resource before and after.
    package func carryOver(_ resources: [Resource], recovery: Duration) async throws(RedlockError) -> [(
        before: CarryOver, after: CarryOver
    )] {
        let keys = try resources.map(configuration.key)
        func states() async -> [CarryOver] {
            zip(keys, await look(at: keys)).map { key, reports in
                CarryOver(
                    key, reports.map { $0 == .failure(NodeError.tooLong.failure) ? KeyReport() : try? $0.get() },
                    lists: lists,
                    recovery: Nanoseconds(recovery))
            }
        }
        let before = await states()
        let commands = before.compactMap(\.command)
        guard !commands.isEmpty else { return before.map { ($0, $0) } }
        _ = await send(commands)
        return zip(before, await states()).map { ($0, $1) }
    }

}
