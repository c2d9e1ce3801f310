/// The result of a run.
package struct Outcome: Sendable {
    package var violations: [Violation] = []
    package var grants = 0
    /// The number of grants of each client, to measure fairness.
    package var grantsPerClient: [Int] = []
    package var measurements = Measurements()
    /// The first event in which a holder was notified that it had lost its lease.
    package var firstLoss: TraceRecord?
    package var skippedSteps: [TraceRecord] = []
    package var attempts = 0
    /// The number of messages to nodes, including subscriptions.
    package var commands = 0
    package var extensions = 0
    package var losses = 0
    /// The number of lost leases that had automatic renewal, and so should have lasted until their release.
    package var renewingLosses = 0
    package var fencedGrants = 0
    package var events = 0
    /// The length of the run, in nanoseconds of virtual time.
    package var duration: Int64 = 0
    /// The smallest safety margin in the run: how many more nodes would have had to lose a holder's key before another
    /// client could acquire the lock. Nil if no lock was held.
    package var leastMargin: Int?
    package var marks = Marks()
    package var hash: UInt64 = 0
    /// The number of checks that each oracle has made, in the order of `Oracle.allCases`.
    package var checked = Array(repeating: 0, count: Oracle.allCases.count)
    /// The number of grants for which a violation was excused.
    package var excusedGrants = 0

    package init() {}

    /// Copies the checker's findings.
    package mutating func take(_ findings: Findings) {
        violations = findings.violations
        measurements = findings.measurements
        fencedGrants = findings.fencedGrants
        leastMargin = findings.leastMargin
        checked = findings.checked
        excusedGrants = findings.excusedGrants.count
        marks.formUnion(findings.marks)
    }

    package var verdict: Verdict {
        if violations.contains(where: \.isBug) { return .violated }
        return violations.isEmpty ? .held : .inconclusive
    }

    /// The violation that the report explains. A bug is preferred, then a violation that did harm, then one that only
    /// made harm possible.
    package var headline: Violation? {
        guard verdict == .inconclusive else { return worst }
        return violations.first { $0.oracle != .quorumMargin } ?? worst
    }

    /// The first violation that is a bug or, if there is no bug, the first violation.
    package var worst: Violation? {
        violations.first(where: \.isBug) ?? violations.first
    }
}
