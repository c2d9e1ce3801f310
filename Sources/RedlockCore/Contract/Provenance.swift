/// What the data of a server says about its past. Clients write that into the data of every store but Redis.
///
/// A server does not know that it runs on a restored disk, and may not know that it was a replica. Its data shows both,
/// because the data still names the server that wrote it, and ends too early. docs/stores.md has the rules and their limits.
package struct Provenance: Hashable, Sendable {
    /// Names the data together with its server. A restart keeps the name. A promoted replica gets another one.
    package var name: String
    /// Rises with the writes of clients, and never falls unless writes are lost.
    package var position: Int64
    /// The position that the present run of the server began with.
    package var positionAtStart: Int64
    /// The time from the last write that the present run began with, to its start. The server was idle or down then, or it
    /// has lost the writes of that time. `forever` if the data has come from another machine, or from a run that was barred.
    package var gap: Nanoseconds
    /// How long ago a client first saw this server with the data of another one; nil if the data was made here.
    package var sinceTakeover: Nanoseconds?

    package init(
        name: String, position: Int64, positionAtStart: Int64, gap: Nanoseconds = .zero,
        sinceTakeover: Nanoseconds? = nil
    ) {
        self.name = name
        self.position = position
        self.positionAtStart = positionAtStart
        self.gap = gap
        self.sinceTakeover = sinceTakeover
    }

    /// Whether this data has every write that the earlier one had.
    func continues(_ earlier: Provenance, isSameRun: Bool) -> Bool {
        // Other clients may have raised the position since a restart.
        name == earlier.name && (isSameRun ? position : positionAtStart) >= earlier.position
    }
}
