package import RedlockSimulation

/// The findings of the checker for a live run, and its counters.
package struct LiveVerdict: Sendable {
    package var outcome = Outcome()
    package var trace: [TraceRecord] = []
    /// False if grants did not resume after the faults, while this machine stalled for longer than the node timeout.
    package var isProgressChecked = true
}
