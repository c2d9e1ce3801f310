/// Runs schedules, each on its own.
package enum Sweep {
    /// One of this many seeds is run twice, and must do the same both times.
    package static let repeated: UInt64 = 64

    package static func run(_ schedule: Schedule, repeating: Bool = false, into tally: inout SweepTotals) {
        var simulation = Simulation(schedule)
        let outcome = simulation.run()
        tally.add(schedule, outcome: outcome)
        guard repeating else { return }
        var again = Simulation(schedule)
        if again.run().hash != outcome.hash { tally.nondeterministic.append(schedule.seed) }
    }
}
