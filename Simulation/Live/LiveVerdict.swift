package import RedlockSimulation

/// The findings of the checker for a live run, and its counters.
package struct LiveVerdict: Sendable {
    package var outcome = Outcome()
    package var trace: [TraceRecord] = []
}
