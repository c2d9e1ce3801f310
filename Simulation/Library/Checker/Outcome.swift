/// The result of a run.
package struct Outcome: Sendable {
    package var violations: [Violation] = []
    package var grants = 0
    /// The number of grants of each client, to measure fairness.
    package var grantsPerClient: [Int] = []
    package var measurements = Measurements()
    /// The first time that a holder was told of a loss.
    package var firstLoss: TraceRecord?
    package var skippedSteps: [TraceRecord] = []
    package var attempts = 0
    /// The number of messages to nodes, including subscriptions.
    package var commands = 0
    package var extensions = 0
    package var losses = 0
    /// Losses of leases with automatic renewal. They should have lasted until their release.
    package var renewingLosses = 0
    package var fencedGrants = 0
    package var events = 0
    /// In nanoseconds of virtual time.
    package var duration: Int64 = 0
    /// The smallest number of nodes that would have had to lose a held key until another client could get the lock; nil
    /// without a hold.
    package var leastMargin: Int?
    package var marks = Marks()
    package var hash: UInt64 = 0
    /// How often each oracle checked something, by its place in `Oracle.allCases`.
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

    /// The violation that a report explains: a bug, else harm that was done, else harm that was only possible.
    package var headline: Violation? {
        guard verdict == .inconclusive else { return worst }
        return violations.first { $0.oracle != .quorumMargin } ?? worst
    }

    /// The first violation without a broken assumption; otherwise the first one.
    package var worst: Violation? {
        violations.first(where: \.isBug) ?? violations.first
    }
}
