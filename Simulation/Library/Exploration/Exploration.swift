/// A depth-first search through the branches of a ``SmallSimulation``, with the totals of the search.
package struct Exploration: Sendable {
    package private(set) var runs = 0
    package private(set) var steps = 0
    /// Branches that were not followed, because another had the same history.
    package private(set) var merged = 0
    /// Runs in which a guarantee was violated after an assumption was broken.
    package private(set) var explained = 0
    /// The first violation. The walk ends there.
    package private(set) var failure: SweepTotals.Failure?
    /// Whether the walk was stopped before its end.
    package private(set) var isCut = false
    /// The histories that were followed, with the number of deviations that were left then.
    private var depths: [Int: Int] = [:]

    package init() {}

    /// Runs the branch, and all that have up to `depth` more deviations.
    package mutating func explore(_ branch: Branch, depth: Int, until isOver: () -> Bool = { false }) {
        guard failure == nil, !isCut else { return }
        guard depth > 0 else { return record(branch.run(), of: branch) }
        let visit = branch.visit()
        record(visit.outcome, of: branch)
        guard depths[visit.history, default: 0] < depth else { return merged += 1 }
        depths[visit.history] = depth
        isCut = isOver()
        for next in visit.branches { explore(next, depth: depth - 1, until: isOver) }
    }

    private mutating func record(_ outcome: Outcome, of branch: Branch) {
        runs += 1
        steps += outcome.events
        if outcome.verdict == .inconclusive { explained += 1 }
        if outcome.verdict == .violated, let violation = outcome.worst {
            failure = SweepTotals.Failure(schedule: branch.schedule, violation: violation)
        }
    }

    package mutating func add(_ other: Exploration) {
        runs += other.runs
        steps += other.steps
        merged += other.merged
        explained += other.explained
        failure = failure ?? other.failure
        isCut = isCut || other.isCut
    }
}
