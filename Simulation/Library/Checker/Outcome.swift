/// The result of a run.
package struct Outcome: Sendable {
    package var violations: [Violation] = []
    package var breaches: [Breach] = []
    package var grants = 0
    /// The number of grants of each client, to measure fairness.
    package var grantsPerClient: [Int] = []
    /// The time from request to grant, for each grant; and the number of refused requests.
    package var waits: [Int64] = []
    package var refusals = 0
    /// Writes that the resource accepted from a holder after a later holder had accessed it. Only for runs with
    /// visits.
    package var damages = 0
    package var attempts = 0
    /// The number of messages to nodes, including subscriptions.
    package var commands = 0
    package var extensions = 0
    package var losses = 0
    /// Losses of leases that extended themselves. They should have lasted until their release.
    package var extendingLosses = 0
    package var risks = 0
    /// The number of grants with a fencing token, and of offers of a higher number to nodes that had granted.
    package var fencedGrants = 0
    package var raises = 0
    package var events = 0
    /// In nanoseconds of virtual time.
    package var duration: Int64 = 0
    /// The smallest number of nodes that would have had to lose a held key until another client could get the lock; nil
    /// without a hold.
    package var leastMargin: Int?
    /// The time in which somebody believed in a lease, in nanoseconds.
    package var heldTime: Int64 = 0
    package var marks = Marks()
    package var hash: UInt64 = 0
    /// How often each oracle checked something, by its place in `Oracle.allCases`.
    package var checked = Array(repeating: 0, count: Oracle.allCases.count)
    /// Grants, and fenced grants, that were checked without a violated assumption in force: see ``Findings``.
    package var unexplainedGrants = 0
    package var unexplainedFencedGrants = 0

    package init() {}

    /// Copies the checker's findings.
    package mutating func take(_ findings: Findings) {
        violations = findings.violations
        breaches = findings.breaches
        damages = findings.damages
        heldTime = findings.heldTime
        fencedGrants = findings.fencedGrants
        leastMargin = findings.leastMargin
        checked = findings.checked
        unexplainedGrants = findings.unexplainedGrants
        unexplainedFencedGrants = findings.unexplainedFencedGrants
        marks.formUnion(findings.marks)
    }

    package var verdict: Verdict {
        if violations.contains(where: { $0.violatedAssumption == nil }) { return .violated }
        return violations.isEmpty ? .held : .inconclusive
    }

    /// The first violation without a broken assumption; otherwise the first one.
    package var worst: Violation? {
        violations.first { $0.violatedAssumption == nil } ?? violations.first
    }
}
