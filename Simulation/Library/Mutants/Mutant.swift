import RedlockCore
internal import RedlockNodeModel

/// A rule that is broken on purpose. A simulator that does not notice this would prove nothing.
package struct Mutant: Sendable {
    /// The clock that the engine gets.
    enum ClockFault: Sendable {
        case none
        case wall
        case blindToSuspend
        /// The engine does not get the wall clock, so it notices no gain of it.
        case withoutWall
    }

    package let name: String
    /// The broken rule, described for people.
    package let summary: String
    /// The oracles that may notice the mutant. One is enough.
    package let oracles: [Oracle]
    /// The safeguard that the engines lack.
    var defect: Defect?
    /// The deviations of the nodes from Redis.
    var defects = StoredKeys.Defects()
    var clock = ClockFault.none
    var isCanary = false
    /// Whether the protected resource does not compare fencing tokens.
    var resourceAcceptsLower = false
    /// Whether requests lose their limits before they reach the engine.
    var dropsMaximumHold = false
    var dropsMaximumAttempts = false
    /// Whether the engine does not learn when its commands were written.
    var ignoresLateWrites = false
    /// The mistake with which the list of nodes is changed.
    var rollout: Rollout.Mistake?
    /// Adapts the runs of the workload, which start from the tolerated profile.
    package var workload: @Sendable (inout Schedule) -> Void = { _ in }

    init(_ name: String, _ summary: String, killedBy oracles: [Oracle]) {
        self.name = name
        self.summary = summary
        self.oracles = oracles
    }
}
