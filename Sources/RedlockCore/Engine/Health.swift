/// A snapshot of the engine's view of its nodes and locks. Taking the snapshot sends no commands.
package struct Health: Hashable, Sendable {
    /// The nodes that can vote: they are connected and responsive. Nodes whose quarantine ends soon are included.
    package var voting: NodeSet
    /// Whether the ``voting`` nodes make a quorum.
    package var hasQuorum: Bool
    /// The number of ``voting`` nodes that can fail, in the worst case, while the rest still make a quorum.
    package var spare: Int
    package var leases: Int
    /// The number of requests that have been neither granted nor refused yet.
    package var waiting: Int
    /// The number of lock commands sent to the nodes, for benchmarks. A server's own statistics differ, because they
    /// include the commands that scripts run.
    package var commands = 0
    /// For each node, the failure that an attempt would meet now, or `pending`.
    package var votes: [Vote] = []
}
