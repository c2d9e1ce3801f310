/// The totals of many runs.
package struct SweepTotals: Sendable {
    package var runs = 0
    /// The seeds of the runs with two holders, whatever the cause.
    package var seedsWithOverlap: [UInt64] = []
    package var violated: [Failure] = []
    package var inconclusive: [Failure] = []
    package var grants = 0
    package var attempts = 0
    package var extensions = 0
    package var losses = 0
    package var renewingLosses = 0
    package var fencedGrants = 0
    package var events = 0
    package var duration: Int64 = 0
    package var faults = 0
    package var marks = Marks()
    /// The number of runs for each least margin. The last element is for runs without a hold.
    package var margins: [Int] = Array(repeating: 0, count: 10)
    /// The number of runs in which each oracle failed, by its place in `Oracle.allCases`. One run may count for
    /// several.
    package var failures: [Int] = Array(repeating: 0, count: Oracle.allCases.count)
    /// How often each oracle checked something, by its place in `Oracle.allCases`.
    package var checked: [Int] = Array(repeating: 0, count: Oracle.allCases.count)
    /// The number of grants for which a violation was excused.
    package var excusedGrants = 0
    package var nondeterministic: [UInt64] = []
    package var hash: UInt64 = 0

    package struct Failure: Sendable {
        package let schedule: FaultSchedule
        package let violation: Violation

        package init(schedule: FaultSchedule, violation: Violation) {
            self.schedule = schedule
            self.violation = violation
        }
    }

    package init() {}

    package mutating func add(_ schedule: FaultSchedule, outcome: Outcome) {
        runs += 1
        if !outcome.measurements.overlaps.isEmpty { seedsWithOverlap.append(schedule.seed) }
        grants += outcome.grants
        attempts += outcome.attempts
        extensions += outcome.extensions
        losses += outcome.losses
        renewingLosses += outcome.renewingLosses
        fencedGrants += outcome.fencedGrants
        excusedGrants += outcome.excusedGrants
        for position in checked.indices { checked[position] += outcome.checked[position] }
        events += outcome.events
        duration += outcome.duration
        faults += schedule.faults.count
        marks.formUnion(outcome.marks)
        margins[outcome.leastMargin.map { min(max($0, 0), 8) } ?? 9] += 1
        // A sum, so that the order in which threads finish does not matter.
        hash &+= outcome.hash
        for oracle in Set(outcome.violations.map(\.oracle)) { failures[oracle.index] += 1 }
        guard let worst = outcome.headline else { return }
        let failure = Failure(schedule: schedule, violation: worst)
        if outcome.verdict == .violated { violated.append(failure) } else { inconclusive.append(failure) }
    }

    package mutating func add(_ other: SweepTotals) {
        runs += other.runs
        seedsWithOverlap += other.seedsWithOverlap
        grants += other.grants
        attempts += other.attempts
        extensions += other.extensions
        losses += other.losses
        renewingLosses += other.renewingLosses
        fencedGrants += other.fencedGrants
        excusedGrants += other.excusedGrants
        for index in checked.indices { checked[index] += other.checked[index] }
        events += other.events
        duration += other.duration
        faults += other.faults
        marks.formUnion(other.marks)
        for index in margins.indices { margins[index] += other.margins[index] }
        for index in failures.indices { failures[index] += other.failures[index] }
        hash &+= other.hash
        violated += other.violated
        inconclusive += other.inconclusive
        nondeterministic += other.nondeterministic
    }

    /// How often an oracle checked something.
    package func checked(by oracle: Oracle) -> Int { checked[oracle.index] }
    /// The number of runs in which an oracle failed.
    package func failures(of oracle: Oracle) -> Int { failures[oracle.index] }

    /// Whether too little happened for the verdict to mean anything.
    package var isVacuous: Bool { grants < runs * 2 }

}
