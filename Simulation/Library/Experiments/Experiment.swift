/// A question about the lock. To answer it, many runs are run at each of several points.
package struct Experiment: Sendable {
    /// A point on the horizontal axis, for example the size of a fault or a number of nodes.
    package struct Point: Sendable {
        package let label: String
        let amount: Int64

        init(_ label: String, _ amount: Int64) {
            self.label = label
            self.amount = amount
        }
    }

    /// A way to configure the lock, compared with the others at the same points.
    package struct Series: Sendable {
        package let name: String
        let apply: @Sendable (inout SimulationOptions) -> Void

        init(_ name: String, _ apply: @escaping @Sendable (inout SimulationOptions) -> Void = { _ in }) {
            self.name = name
            self.apply = apply
        }
    }

    package enum Measure: Sendable {
        /// The share of runs in which two clients believed in their leases, and the share in which the resource was
        /// damaged.
        case safety
        /// The share of requests that were granted, and the time until a grant.
        case service
        /// The number of grants.
        case goodput
        /// The share of runs in which two clients believed in their leases, and the share of the time in which none did.
        case holders
        /// The share of runs in which two clients believed in their leases, and the share in which a holder lost its lock.
        case retention
    }

    package let name: String
    package let question: String
    /// A description of the runs.
    package let setting: String
    package let axis: String
    package let points: [Point]
    package let series: [Series]
    package let measure: Measure
    /// Configures the run for an amount.
    var simulation: @Sendable (inout SimulationOptions, Int64) -> Void = { _, _ in }
    /// Adds the faults for an amount.
    let faults: @Sendable (inout Schedule, Int64, inout Randomness) -> Void

    package static func named(_ name: String) -> Experiment? { all.first { $0.name == name } }

    /// Makes a schedule. For the same seed, the faults are the same in every series, and as far as possible at every
    /// point, so that only the examined parameter differs.
    package func schedule(_ seed: UInt64, point: Int, series index: Int) -> Schedule {
        var schedule = Schedule(seed: seed)
        schedule.options = SimulationOptions(hardLife: ())
        let amount = points[point].amount
        simulation(&schedule.options, amount)
        series[index].apply(&schedule.options)
        var random = Randomness(seed: seed, .experiment)
        faults(&schedule, amount, &random)
        schedule.faults.sort { $0.at < $1.at }
        // There is no healing, and progress is not checked, because the measure is whether clients get the lock.
        // After the last pause, a client gets one more second in which it can do harm.
        let rest = SimulationOptions.milliseconds(measure == .safety ? 1_000 : 0)
        schedule.endAt = max(Schedule.life, schedule.lastFaultEnd) + rest
        schedule.healAt = schedule.endAt
        return schedule
    }

    package func run(_ seed: UInt64, point: Int, series: Int, into cell: inout ExperimentCell) {
        let schedule = schedule(seed, point: point, series: series)
        var simulation = Simulation(schedule, stopsAtViolation: false)
        cell.add(schedule, simulation.run())
    }
}
