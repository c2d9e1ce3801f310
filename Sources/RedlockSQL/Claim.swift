/// The record of which server serves a table. It is the column `holder` of the table's first line.
///
/// The record travels with the data: to a replica, into a backup, to another machine. So a server that has the data of another
/// one finds a claim that is not its own. The first client that meets a run of a server writes the claim for that run.
///
/// Times are microseconds since 1970, by the clock of the server.
struct Claim: Hashable, Sendable {
    /// The digest of ``SQLFacts/server``.
    var server: UInt64
    /// When a client first saw this server with this table.
    var since: Int64
    /// Whether the table was another server's before, or may have been.
    var isTakeover: Bool

    /// The digests of ``SQLFacts/run`` and of ``SQLFacts/machine`` with its address.
    var run: UInt64
    var machine: UInt64
    /// From when on this run is known to be the only one that served the table.
    var start: Int64
    /// The time of the last write that this run began with.
    var inherited: Int64
    /// Whether the data may lack locks, however recent it is: the run before this one was on another machine, or was barred.
    var isDoubted = false

    /// At most 103 bytes.
    var text: String {
        let flags: UInt64 = (isTakeover ? 1 : 0) | (isDoubted ? 2 : 0)
        return [server, UInt64(since), flags, run, machine, UInt64(start), UInt64(inherited)]
            .map { String($0, radix: 16) }.joined(separator: " ")
    }
}

extension Claim {
    /// Nil if the text is no claim, as in a table that was made by hand.
    init?(_ text: String) {
        let numbers = text.split(separator: " ").compactMap { UInt64($0, radix: 16) }
        guard numbers.count == 7 else { return nil }
        let times = [numbers[1], numbers[5], numbers[6]].map { Int64(clamping: $0) }
        guard times.allSatisfy(SQLFacts.times.contains) else { return nil }
        self.init(
            server: numbers[0], since: times[0], isTakeover: numbers[2] & 1 != 0, run: numbers[3], machine: numbers[4],
            start: times[1], inherited: times[2], isDoubted: numbers[2] & 2 != 0)
    }
}

/// Who writes a claim.
package enum Claimant: Sendable {
    case client
    /// A client that takes no locks. It writes nothing: a bar that began with its look would be over before the clients move here.
    case onlooker
    /// `redlock init` on a table that exists. A person says by it that this server is the primary.
    case administrator
    /// `redlock init` on a table that it has just made, which counts as a server that has just started.
    case maker
}
