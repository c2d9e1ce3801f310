/// Simulates independent schedules, and adds their outcomes to a ``SweepTotals``.
package enum Sweep {
    /// One of this many seeds is run twice, and must do the same both times.
    package static let repeated: UInt64 = 64

    package static func run(_ schedule: FaultSchedule, repeating: Bool = false, into totals: inout SweepTotals) {
        let outcome = schedule.simulate()
        totals.add(schedule, outcome: outcome)
        guard repeating else { return }
        if schedule.simulate().hash != outcome.hash { totals.nondeterministic.append(schedule.seed) }
    }
}
