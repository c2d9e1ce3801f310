internal import RedlockCore

/// The low-water mark is the value that a node reports in place of a deleted fencing counter. All stores check the mark
/// against ``highest`` before they delete old counters.
package enum LowWaterMark {
    /// Old fencing counters may be deleted only if the low-water mark is at most this value. The mark stands in for
    /// deleted counters. Clients may reject a higher mark, and the node could then not vote on those resources.
    package static let highest = Limits.fencingProposal

    package static let refusal =
        "the low-water mark of the fencing counters is malformed or exceeds \(highest). Correct it first; see docs/operations/maintenance.md"
}
