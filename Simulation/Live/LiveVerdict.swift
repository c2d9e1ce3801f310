package import RedlockSimulation

/// The findings of the checker for a live run, and its counters.
package struct LiveVerdict: Sendable {
    package var outcome = Outcome()
    package var trace: [TraceRecord] = []
    /// How often each promise was broken, ordered by its first appearance.
    package var counts: [(oracle: Oracle, count: Int, unexplained: Int)] = []
    package var faults: [Fault.Kind: Int] = [:]
    /// The times from request to grant, including waits, in nanoseconds.
    package var latencies: [Int64] = []
    package var keysLeft = 0
    /// Writes that the resource refused because of their token.
    package var fencedWrites = 0
}
