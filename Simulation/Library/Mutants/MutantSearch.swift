/// Searches for a seed with which the checker detects a mutant's bug.
package struct MutantSearch: Sendable {
    package struct Result: Sendable {
        package var runs = 0
        package var kill: (oracle: Oracle, seed: UInt64)?
    }

    private let mutant: Mutant
    private let addsRestart: Bool

    /// - Parameter addsRestart: Whether each run has a quarantine, and begins with a restart that must excuse nothing.
    package init(_ mutant: Mutant, addsRestart: Bool = false) {
        self.mutant = mutant
        self.addsRestart = addsRestart
    }

    /// The seed's run, with the mutant or with the library as it ships.
    package func schedule(_ seed: UInt64, isBroken: Bool) -> FaultSchedule {
        var schedule = FaultSchedule(random: seed, profile: .tolerated)
        // Mutants of fencing tokens add such faults themselves. In the runs of other mutants, these faults would
        // hide kills.
        schedule.removeCounterFaults()
        // Settings of single clients would undo the settings of the workload.
        schedule.options.clientSettings = []
        // A narrow in-flight limit would hide kills too, because it delays commands.
        schedule.options.inFlightLimit = 0
        mutant.workload(&schedule)
        if addsRestart { schedule.beginWithRestart() }
        if isBroken { schedule.mutant = mutant.name }
        return schedule
    }

    /// Searches for the mutant. It counts as killed if one of its oracles fails without a broken assumption, and the
    /// same run holds with the right rule.
    package func run(budget: Int) -> Result {
        var result = Result()
        for seed in 0..<UInt64(budget) {
            let outcome = schedule(seed, isBroken: true).simulate()
            result.runs += 1
            guard let worst = outcome.worst, worst.isBug, mutant.oracles.contains(worst.oracle)
            else { continue }
            guard schedule(seed, isBroken: false).simulate().verdict != .violated else { continue }
            result.kill = (worst.oracle, seed)
            return result
        }
        return result
    }
}

extension FaultSchedule {
    /// Restarts the last node without its data, before any lock is taken. A script and its faults follow after the
    /// quarantine.
    fileprivate mutating func beginWithRestart() {
        if !options.toleratesAmnesia { options.quarantine = options.coveringQuarantine }
        let delay = options.scripted ? options.usualQuarantine + 9 * Format.second : 0
        for index in faults.indices { faults[index].at += delay }
        for index in script.indices { script[index].at += delay }
        endAt += delay
        faults.insert(Fault(.restartWithoutData, at: 0, nodes: [options.nodes - 1], for: Format.millisecond), at: 0)
    }
}
