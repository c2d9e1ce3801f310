internal import NodeLinks
package import RedlockCore

extension Redlock {
    /// Creates the instance that follows this one when the list of nodes changes, for a service that goes on without a
    /// restart.
    ///
    /// The change has two steps, and each process takes both. The project's docs/operations.md says how long to wait
    /// between them:
    ///
    /// ```swift
    /// let both = try await redlock.replacingNodes(with: new, keeping: old)
    /// // … when every process has done that:
    /// let next = try await both.replacingNodes(with: new)
    /// ```
    ///
    /// Take all locks from the new instance from now on. This one keeps the leases that it has. It ends when nothing refers
    /// to it any more, neither the service nor a lease. A call of `lead` stays on its instance: end it, and call `lead`
    /// on the new one, outside of the old term's body.
    ///
    /// The step after this one retires this instance, because its locks may then exclude nobody. It refuses every request
    /// for a lock with `shutDown`.
    ///
    /// - Parameters:
    ///   - nodes: The next list, as in ``init(nodes:replacing:configuration:)``.
    ///   - old: In the first step, the present list. Every lock then needs a quorum of both lists. Default nil.
    /// - Returns: An instance with the same configuration and the same observers.
    /// - Throws: ``RedlockError`` with the code `invalidArgument` if a lock on the present list and one on the next need
    ///   not share a node; with `alreadyHeld` if locks are still held or waited for on the list before the present one, or a
    ///   call of `lead` runs there; with `shutDown` if this instance is retired; or
    ///   what ``init(nodes:replacing:configuration:)`` throws.
    public func replacingNodes(
        with nodes: [String], keeping old: [String]? = nil
    ) async throws(RedlockError) -> Redlock {
        let entries = try Self.entries(of: nodes, after: old)
        let next = try Redlock(nodes: entries, configuration: configuration, defect: nil, after: self)
        try await handOver(to: next)
        return next
    }

    /// Checks that `next` may follow this instance, and retires the instance before this one.
    package func handOver(to next: Redlock) async throws(RedlockError) {
        let isRetired = Answering<Bool>()
        guard await !isRetired.wait({ driver.post(.isRetired(isRetired)) }) else { throw .retired(nil) }
        guard listsOfDatabases.contains(where: { list in next.listsOfDatabases.contains { Self.meet(list, $0) } })
        else {
            throw RedlockError(
                .invalidArgument,
                "a quorum of the present nodes and one of the next need not share a node, so two clients could hold a "
                    + "lock at once; go through a step with both lists: pass the present one as `keeping:`")
        }
        for previous in previous {
            // One message checks and retires, so that no request comes in between.
            let busy = Answering<Int>()
            let count = await busy.wait { previous.post(.retire(busy)) }
            guard count == 0 else {
                throw RedlockError(
                    .alreadyHeld,
                    "\(count) locks are still held or waited for on the nodes before the last change; they must end first"
                )
            }
        }
    }

    /// Copies the markers and minimum holds of resources to the nodes that lack them.
    ///
    /// - Parameter resources: At most ``resourcesPerStatus``.
    /// - Returns: The state of each resource before and after.
    package func carryOver(_ resources: [Resource], longestTTL: Duration) async throws(RedlockError) -> [(
        before: CarryOver, after: CarryOver
    )] {
        let keys = try resources.map(configuration.key)
        func states() async -> [CarryOver] {
            zip(keys, await look(at: keys)).map { key, reports in
                CarryOver(
                    key, reports.map { $0 == .failure(NodeError.tooLong.failure) ? KeyReport() : try? $0.get() },
                    lists: lists,
                    maximumTTL: Nanoseconds(longestTTL))
            }
        }
        let before = await states()
        let commands = before.compactMap(\.command)
        guard !commands.isEmpty else { return before.map { ($0, $0) } }
        _ = await send(commands)
        return zip(before, await states()).map { ($0, $1) }
    }

    /// One list or two, in the form of ``nodes(inList:named:)``.
    static func entries(of nodes: [String], after old: [String]?) throws(RedlockError) -> [String] {
        guard let old else { return nodes }
        // An empty old list does not count as none: a setting that is missing would skip the step with both lists.
        guard !old.isEmpty, !nodes.isEmpty else {
            throw RedlockError(
                .invalidArgument,
                "the \(old.isEmpty ? "old" : "new") list of nodes is empty; each of the two needs at least one node")
        }
        return old + [NodeLists.separator] + nodes
    }

    /// The databases of each list.
    var listsOfDatabases: [Set<String>] {
        lists.isEmpty ? [Set(databases)] : lists.map { list in Set(list.map { databases[$0] }) }
    }

    private static func meet(_ list: Set<String>, _ other: Set<String>) -> Bool {
        Quorum.majoritiesMeet(list.count, other.count, shared: list.intersection(other).count)
    }
}

extension RedlockError {
    static func retired(_ resource: Resource?) -> RedlockError {
        RedlockError(
            .shutDown, "the nodes were replaced twice since this instance was created; use the newest instance",
            resource: resource)
    }
}
