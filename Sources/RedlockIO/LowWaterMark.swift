internal import RedlockCore

/// What all stores check before they forget fencing counters.
package enum LowWaterMark {
    /// The highest low-water mark that may replace counters. Clients refuse a higher one that other nodes do not confirm, so the
    /// node would lose its vote for each resource whose counter is deleted.
    package static let highest = Limits.fencingProposal

    package static let refusal =
        "the low-water mark of the fencing counters is malformed or exceeds \(highest). Correct it first; see docs/operations/maintenance.md"
}
