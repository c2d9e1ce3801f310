internal import RedlockCore

/// The upper limit on the low-water mark, which is the value that a node uses in place of a deleted fencing counter.
/// All stores check this limit before they delete old counters.
package enum LowWaterMark {
    /// The highest low-water mark at which old fencing counters may still be deleted. A node uses the mark in place of
    /// every deleted counter, and clients reject a higher mark unless other nodes confirm it. So with a higher mark,
    /// the node's vote would be ignored for every resource whose counter was deleted.
    package static let highest = Limits.fencingProposal

    package static let refusal =
        "the low-water mark of the fencing counters is malformed or exceeds \(highest). Correct it first; see docs/operations/maintenance.md"
}
