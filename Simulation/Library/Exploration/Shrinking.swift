import RedlockCore

extension Array {
    /// Removes elements as long as the remaining array still fails, first in large blocks, then in smaller blocks. This
    /// is Zeller's delta debugging without the complements.
    func shrunk(while fails: (Self) throws -> Bool) rethrows -> Self {
        var rest = self
        for block in sequence(first: Swift.max(1, count / 2), next: { $0 / 2 }).prefix(while: { $0 > 0 }) {
            var start = 0
            while start < rest.count {
                let candidate = Array(rest.prefix(start) + rest.dropFirst(start + block))
                if try fails(candidate) { rest = candidate } else { start += block }
            }
        }
        return rest
    }
}

extension RunDescription {
    /// The same deployment and workload, without the faults and the time that a symptom does not need.
    ///
    /// - Parameter budget: The most runs to try.
    func shrunk(showing symptom: Symptom, budget: Int) throws -> RunDescription {
        var description = try withFixedFaults()
        var runsLeft = budget
        func keep(_ candidate: RunDescription) -> Bool {
            runsLeft -= 1
            // A run that ends before its last fault has no schedule.
            guard runsLeft >= 0, (try? symptom.isShown(candidate.schedule().simulate())) == true else { return false }
            description = candidate
            return true
        }
        // Shorten the run first, because each of the later tries costs a whole run.
        for count in [0] + sequence(first: 1, next: { 2 * $0 }).prefix(while: { $0 <= description.faults.count }) {
            var candidate = description.setting("duration", to: nil)
            candidate.faults = Array(description.faults.prefix(count))
            if try candidate.duration() >= description.duration() || keep(candidate) { break }
        }
        // A removal shifts later events, which can make another fault needless.
        var before: Int
        repeat {
            before = description.faults.count
            // Late faults go first, so that the run can end early.
            _ = Array(description.faults.reversed()).shrunk { faults in
                var candidate = description
                candidate.faults = faults.reversed()
                return keep(candidate)
            }
            let shorter = description.setting("duration", to: nil)
            if try shorter.duration() < description.duration() { _ = keep(shorter) }
        } while description.faults.count < before
        return description
    }
}

extension FaultSchedule {
    /// A smaller run that still has the worst result of this one, and the name of that result; nil if nothing went
    /// wrong.
    ///
    /// A symptom says something about a deployment, so the settings stay. For a bug, any settings that show it will do.
    package func shrunk() throws -> (schedule: FaultSchedule, result: String)? {
        let outcome = simulate()
        if outcome.verdict != .violated, let symptom = Symptom.all.first(where: { $0.isShown(outcome) }) {
            let small = try RunDescription(text: text).shrunk(showing: symptom, budget: Shrinker.usualBudget)
            return (try small.schedule(), symptom.title)
        }
        guard var shrinker = Shrinker(self) else { return nil }
        shrinker.shrink()
        return (shrinker.schedule, "a failure of the check \(shrinker.oracle.rawValue)")
    }
}

/// Makes a failing schedule smaller: removes everything that is not needed for the same oracle to fail.
package struct Shrinker {
    /// The most runs to try.
    package static let usualBudget = 3_000

    package private(set) var schedule: FaultSchedule
    package let oracle: Oracle
    private let isExplained: Bool
    package private(set) var runs = 0
    private let budget: Int

    /// Nil if the schedule does not fail at all.
    package init?(_ schedule: FaultSchedule, budget: Int = usualBudget) {
        guard let worst = schedule.simulate().worst else { return nil }
        self.schedule = schedule
        oracle = worst.oracle
        isExplained = worst.excuse != nil
        self.budget = budget
    }

    package mutating func shrink() {
        var before: FaultSchedule
        repeat {
            before = schedule
            truncate()
            dropFaults()
            dropTargets()
            dropClients()
            dropNodes()
            simplify()
        } while schedule != before && runs < budget
    }

    /// Keeps a candidate if it fails in the same way. Returns whether it does.
    private mutating func keep(_ candidate: FaultSchedule) -> Bool {
        guard runs < budget, candidate != schedule else { return false }
        runs += 1
        var simulation = Simulation(candidate)
        // The first failure, not one that follows from it.
        guard let worst = simulation.run().worst, worst.oracle == oracle,
            (worst.excuse != nil) == isExplained
        else {
            return false
        }
        schedule = candidate
        return true
    }

    /// Ends the run at the failure.
    private mutating func truncate() {
        var simulation = Simulation(schedule)
        guard let failure = simulation.run().violations.first(where: { $0.oracle == oracle }) else { return }
        var candidate = schedule
        candidate.faults.removeAll { $0.at > failure.at }
        candidate.script.removeAll { $0.at > failure.at }
        _ = keep(candidate)
        candidate = schedule
        candidate.endAt = min((simulation.outcome.duration / 1_000 + 1) * 1_000, schedule.endAt)
        candidate.healAt = min(candidate.healAt, candidate.endAt)
        _ = keep(candidate)
    }

    private mutating func dropFaults() {
        _ = schedule.faults.shrunk { faults in
            var candidate = schedule
            candidate.faults = faults
            return keep(candidate)
        }
    }

    /// Removes nodes and clients from faults that affect several.
    private mutating func dropTargets() {
        for index in schedule.faults.indices {
            for node in schedule.faults[index].nodes where schedule.faults[index].nodes.count > 1 {
                var candidate = schedule
                candidate.faults[index].nodes.removeAll { $0 == node }
                _ = keep(candidate)
            }
            for client in schedule.faults[index].clients where schedule.faults[index].clients.count > 1 {
                var candidate = schedule
                candidate.faults[index].clients.removeAll { $0 == client }
                _ = keep(candidate)
            }
        }
    }

    private mutating func dropClients() {
        while schedule.options.clients > 1, schedule.script.isEmpty {
            var candidate = schedule
            let last = candidate.options.clients - 1
            candidate.options.clients = last
            candidate.options.clientRates = Array(candidate.options.clientRates.prefix(last))
            candidate.options.views = Array(candidate.options.views.prefix(last))
            candidate.options.clientSettings = Array(candidate.options.clientSettings.prefix(last))
            candidate.options.rollout?.bothAt.removeLast()
            candidate.options.rollout?.newAt.removeLast()
            for index in candidate.faults.indices { candidate.faults[index].clients.removeAll { $0 >= last } }
            candidate.faults.removeAll { $0.kind.target != .node && $0.clients.isEmpty }
            guard keep(candidate) else { break }
        }
        guard schedule.options.workersPerClient > 1, schedule.script.isEmpty else { return }
        var candidate = schedule
        candidate.options.workersPerClient = 1
        _ = keep(candidate)
    }

    private mutating func dropNodes() {
        while schedule.options.nodes > 1 {
            var candidate = schedule
            let last = candidate.options.nodes - 1
            candidate.options.nodes = last
            candidate.options.nodeRates = Array(candidate.options.nodeRates.prefix(last))
            candidate.options.stores = Array(candidate.options.stores.prefix(last))
            candidate.options.views = candidate.options.views.map { $0.filter { $0 < last } }
            for index in candidate.faults.indices { candidate.faults[index].nodes.removeAll { $0 >= last } }
            candidate.faults.removeAll { $0.kind.target != .client && $0.nodes.isEmpty }
            candidate.options.rollout?.old.removeAll { $0 == last }
            candidate.options.rollout?.new.removeAll { $0 == last }
            guard candidate.options.views.allSatisfy({ !$0.isEmpty }),
                candidate.options.allLists.allSatisfy({ !$0.isEmpty }), keep(candidate)
            else { return }
        }
    }

    /// Tries rounder and smaller numbers, and resets knobs that have no effect.
    private mutating func simplify() {
        for index in schedule.faults.indices {
            for divisor: Int64 in [100_000_000, 1_000_000] {
                var candidate = schedule
                candidate.faults[index].duration = candidate.faults[index].duration / divisor * divisor
                if candidate.faults[index].duration > 0 { _ = keep(candidate) }
                candidate = schedule
                if candidate.faults[index].kind.unit == .time {
                    candidate.faults[index].amount = candidate.faults[index].amount / divisor * divisor
                    if candidate.faults[index].amount != 0 { _ = keep(candidate) }
                }
            }
        }
        tryOptions { $0.rollout = nil }
        tryOptions {
            $0.resources = 1
            $0.uses = Array($0.uses.prefix(1))
        }
        tryOptions { $0.nodeRates = [] }
        tryOptions { $0.clientRates = [] }
        tryOptions { $0.twoSites = false }
        tryOptions { $0.jitter = 0 }
        tryOptions { $0.fencedClients = 0 }
        tryOptions { $0.wallSkew = 0 }
        tryOptions { $0.lateWrites = 0 }
        tryOptions { $0.cancelled = 0 }
        tryOptions { $0.clientSettings = [] }
        tryOptions { $0.logTime = 0 }
        tryOptions { $0.maximumHolds = 0 }
        tryOptions { $0.maximumAttempts = 0 }
        tryOptions { $0.otherExtensions = 0 }
        tryOptions { $0.bodies = 0 }
    }

    private mutating func tryOptions(_ change: (inout SimulationOptions) -> Void) {
        var candidate = schedule
        change(&candidate.options)
        guard candidate.faults.allSatisfy({ $0.kind.unit != .resource || $0.amount < candidate.options.resources }),
            candidate.script.allSatisfy({ $0.resource < candidate.options.resources })
        else { return }
        _ = keep(candidate)
    }
}
