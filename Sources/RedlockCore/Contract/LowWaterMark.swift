/// The value that a node uses in place of a missing fencing counter, so that counters need not be kept forever.
///
/// A counter cannot simply expire: the next client's clock may be behind, and its token would fall. The rule: *a node
/// forgets a counter only after its mark has reached that counter.* Clocks only decide how far the mark is raised, so
/// tokens rise whatever the clocks say.
///
/// For example, an invoice gets the token 12:00:00. At 12:01:05, the lock of another invoice raises the mark to
/// 12:00:05, and the first counter goes. A client whose clock says 11:00 then gets the token 12:00:05 plus one.
package enum LowWaterMark {
    /// How far the mark stays behind the clocks, in microseconds. A client whose clock is further behind needs a second
    /// round trip for a name without a counter.
    package static let lag: Int64 = 60_000_000
    /// The mark rises in steps of this many microseconds, so that it is rarely written, and rarely moves between the
    /// two round trips of such a client.
    package static let step: Int64 = 5_000_000

    /// Returns how far the mark may be raised at this time, in microseconds since 1970. Pass the earlier of the
    /// client's and the node's time, so that one clock that is ahead does not push up the tokens of all names.
    package static func horizon(at time: Int64) -> Int64 { (min(max(time, lag), highest) - lag) / step * step }

    /// Counters may be deleted only if the mark is at most this value. Clients may reject a higher mark, and the node
    /// could then not vote on those resources.
    package static let highest = Limits.fencingProposal
}
