/// What an engine knows about its nodes and its locks, without asking anybody.
package struct Health: Hashable, Sendable {
    /// Nodes whose votes count now, or after a short quarantine: they are connected, and do not hang.
    package var voting: NodeSet
    /// Whether these nodes make a quorum.
    package var hasQuorum: Bool
    /// How many of these nodes may fail, whichever they are, and the others still make a quorum.
    package var spare: Int
    package var leases: Int
    /// Requests that were neither granted nor refused.
    package var waiting: Int
    /// Releases that are kept to be sent again.
    package var owedReleases: Int
    /// Commands of locks that nodes have been sent, for benchmarks. A server counts what its scripts call too.
    package var commands = 0
}
