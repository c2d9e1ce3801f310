internal import RedlockCore

/// The upper limit on the low-water mark, which is the value that a node uses in place of a deleted fencing counter.
/// All stores check this limit before they delete old counters.
package enum LowWaterMark {
    /// Old fencing counters may be deleted only if the low-water mark is at most this value. A node reports the mark in
    /// place of a deleted counter, and clients may reject a counter above this value unless other nodes confirm it. So
    /// with a higher mark, the node's vote could be ignored for every resource whose counter was deleted.
    package static let highest = Limits.fencingProposal

    package static let refusal =
        "the low-water mark of the fencing counters is malformed or exceeds \(highest). Correct it first; see docs/operations/maintenance.md"
}
