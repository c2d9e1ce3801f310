import RedlockCore

/// A deliberate bug that breaks one rule. Mutants test the simulator: if the simulator missed such a bug, a passing run
/// would prove nothing.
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
    /// Whether it changes the library. The others change what the simulator gives to the library.
    package var isPatch = false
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
    package var workload: @Sendable (inout FaultSchedule) -> Void = { _ in }

    init(_ name: String, summary: String, killedBy oracles: [Oracle]) {
        self.name = name
        self.summary = summary
        self.oracles = oracles
    }
}

extension Mutant {
    /// Whether this program was built against the patched copy of the library.
    #if MUTANTS
    package static let arePatchesCompiled = true
    #else
    package static let arePatchesCompiled = false
    #endif

    /// The file that the patched copy of the core gets in addition.
    package static let switchSource = """
        package enum ActiveMutant { @TaskLocal package static var name = "" }
        package func isMutant(_ name: String) -> Bool { ActiveMutant.name == name }
        """

    /// Runs code of the library with the patches of a mutant switched on, for this thread only.
    static func activating<Result>(_ mutant: Mutant?, _ body: () -> Result) -> Result {
        guard let mutant, mutant.isPatch else { return body() }
        #if MUTANTS
        return ActiveMutant.$name.withValue(mutant.name, operation: body)
        #else
        preconditionFailure("\(mutant.name) needs the simulator that `redlock-sim mutants` builds")
        #endif
    }
}
