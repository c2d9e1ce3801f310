/// The results for one point and one series of an experiment.
package struct ExperimentCell: Sendable {
    package private(set) var overlap = Proportion()
    package private(set) var damage = Proportion()
    package private(set) var loss = Proportion()
    /// The share of granted requests among the answered ones.
    package private(set) var granted = Proportion()
    /// The share of the nanoseconds in which nobody believed in a lease.
    package private(set) var unheld = Proportion()
    /// The times until a grant, in nanoseconds.
    private var waits: [Int64] = []
    /// Runs that broke a promise without a broken assumption. If there are any, there is a bug.
    package private(set) var violated: [Tally.Failure] = []

    package init() {}

    package var runs: Int { overlap.total }
    package var grants: Int { granted.count }

    package mutating func add(_ schedule: Schedule, _ outcome: Outcome) {
        unheld.add(Proportion(Int(outcome.duration - outcome.heldTime), of: Int(outcome.duration)))
        overlap.add(outcome.violations.contains { $0.oracle == .overlap })
        damage.add(outcome.damages > 0)
        loss.add(outcome.extendingLosses > 0)
        granted.add(Proportion(outcome.grants, of: outcome.grants + outcome.refusals))
        waits += outcome.waits
        if outcome.verdict == .violated, let worst = outcome.worst {
            violated.append(Tally.Failure(schedule: schedule, violation: worst))
        }
    }

    package mutating func add(_ other: ExperimentCell) {
        overlap.add(other.overlap)
        damage.add(other.damage)
        loss.add(other.loss)
        granted.add(other.granted)
        unheld.add(other.unheld)
        waits += other.waits
        violated += other.violated
    }

    /// The share of granted requests. The requests of one run are not independent, so each run counts as one
    /// observation. The interval is therefore too wide rather than too narrow.
    package var availability: (share: Double, interval: ClosedRange<Double>) {
        (granted.share, Proportion.interval(granted.share, of: granted.total == 0 ? 0 : runs))
    }

    /// The share of the time without a holder. Each run counts as one observation here too.
    package var idleness: (share: Double, interval: ClosedRange<Double>) {
        (unheld.share, Proportion.interval(unheld.share, of: runs))
    }

    /// A quantile of the time until a grant; nil without a grant. The interval is that of the share, read off the same
    /// distribution.
    package func wait(_ share: Double) -> (nanoseconds: Int64, interval: ClosedRange<Int64>)? {
        guard !waits.isEmpty else { return nil }
        let sorted = waits.sorted()
        func quantile(_ share: Double) -> Int64 {
            sorted[min(sorted.count - 1, Int(Double(sorted.count) * share))]
        }
        let interval = Proportion.interval(share, of: runs)
        return (quantile(share), quantile(interval.lowerBound)...quantile(interval.upperBound))
    }
}
