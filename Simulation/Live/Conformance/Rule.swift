internal import RedlockSimulation

/// One conformance test of `redlock-sim check`: a short script for real servers, and a function that judges the
/// library's behaviour in the run.
///
/// Libraries differ in their timeouts and retries, so a script does not always create the intended situation. The rule:
/// *a library fails only on evidence of the bug. If the situation did not arise, or the machine stalled, the result is
/// inconclusive.* An adapter's answer shows only what the library told its caller. Every claim about a key rests on
/// what ``KeyWatch`` has seen on the nodes.
package struct Rule: Sendable {
    package let name: String
    /// What the algorithm requires, as a clause. For a fault beyond the algorithm, what happens.
    package let summary: String
    /// Whether Redlock requires it. Otherwise a library fails only by a mistake of Evidence+EveryRule.swift.
    package var isRequired = true
    /// The fewest nodes with which it applies.
    var fewestNodes = 1
    /// The run, in the run language.
    let script: @Sendable (NodeCount) -> String
    /// Returns what the library has done wrong; nil if nothing. It throws a ``Finding`` if the result depends on more
    /// than that.
    let judge: @Sendable (Evidence) throws -> Mistake?

    package static let all = required + beyondRedlock
}

/// The number of nodes, and groups of them in the run language.
struct NodeCount {
    let count: Int

    var quorum: Int { count / 2 + 1 }
    /// The first nodes, which a library that asks one after the other meets first.
    var minority: String { "1-\(count - quorum)" }
    /// The other nodes.
    var majority: String { "\(count - quorum + 1)-\(count)" }
}

/// What a library has done wrong, and where the timeline shows it.
struct Mistake {
    /// The requirement that two holders break. An overlap alone does not show its cause.
    static let oneHolder = "a lock may have only one holder at a time"

    /// A clause.
    let reason: String
    let place: Finding.Place
    /// The requirement that was broken, as a clause; nil for the summary of the rule.
    let requirement: String?

    init(_ reason: String, lock: Int = 1, at time: Int64, breaking requirement: String? = nil) {
        self.requirement = requirement
        self.reason = reason
        place = Finding.Place(lock: lock, time: time)
    }
}

/// The result of one rule.
package struct Finding: Error {
    package enum Result: String, Sendable {
        case passed, failed, inconclusive, survived
        case notSurvived = "not survived"
        case notApplicable = "not applicable"
    }

    struct Place {
        /// Counts from 1.
        let lock: Int
        /// In nanoseconds since the start.
        let time: Int64
    }

    package let result: Result
    /// What the library has done, or why there is no answer, as a clause.
    package let reason: String?
    var place: Place?
    var requirement: String?
    /// A mistake that a stall may have caused. It counts if every try of the rule shows it.
    var suspicion: Mistake?

    init(_ result: Result, _ reason: String? = nil) {
        self.result = result
        self.reason = reason
    }

    init(_ result: Result, by mistake: Mistake) {
        self.init(result, mistake.reason)
        place = mistake.place
        requirement = mistake.requirement
    }
}
