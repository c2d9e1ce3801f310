/// A schedule of a ``SmallSimulation`` with some *deviations* from the undisturbed run, such as a delayed message or a
/// restart.
///
/// The next deviation can happen at any message of the run. A bound on the number of deviations keeps the tree of
/// branches finite (delay bounding: Emmi, Qadeer and Rakamarić 2011). A deviation is an ordinary fault or script step,
/// so each branch can be replayed.
package struct Branch: Sendable {
    package private(set) var schedule: FaultSchedule
    /// The time of the last deviation. Later ones are not before it, so no set of them is tried in two orders.
    private var last: Int64 = 0

    package init(_ simulation: SmallSimulation, mutant: String? = nil) {
        schedule = simulation.schedule
        schedule.mutant = mutant
    }

    /// The result of a run, and what can deviate from it.
    package struct Visit: Sendable {
        package let outcome: Outcome
        /// Equal for runs in which clients and nodes did the same at the same times, whatever the faults were.
        package let history: Int
        package let branches: [Branch]
    }

    /// Runs a branch at the greatest depth. That needs no trace, which takes most of the time.
    package func run() -> Outcome {
        schedule.simulate()
    }

    package func visit() -> Visit {
        var simulation = Simulation(schedule, tracing: true)
        let outcome = simulation.run()
        var history = Hasher()
        var deviations: [Deviation] = []
        for record in simulation.trace where record.kind != .fault && record.kind != .faultEnd {
            history.combine(record)
            // Schedules have whole microseconds.
            let time = record.at / 1_000 * 1_000
            if (last..<schedule.healAt).contains(time) { deviations += Self.deviations(at: record, time: time) }
        }
        var seen = Set(schedule.faults.map(Deviation.fault) + schedule.script.map(Deviation.step))
        let branches = deviations.filter { seen.insert($0).inserted }.map(adding)
        return Visit(outcome: outcome, history: history.finalize(), branches: branches)
    }

    private enum Deviation: Hashable {
        case fault(Fault)
        case step(FaultSchedule.Step)
    }

    private func adding(_ deviation: Deviation) -> Branch {
        var branch = self
        switch deviation {
        case .fault(let fault):
            branch.schedule.faults.append(fault)
            branch.last = fault.at
        case .step(let step):
            branch.schedule.script.append(step)
            branch.last = step.at
        }
        return branch
    }

    /// The deviations that begin just before a message is sent, executed or read.
    private static func deviations(at record: TraceRecord, time: Int64) -> [Deviation] {
        func fault(_ kind: Fault.Kind, for length: Int64 = 0, _ direction: Fault.Direction = .both) -> Fault {
            var fault = Fault(kind, at: time, for: SimulationOptions.milliseconds(length))
            if kind.target != .client { fault.nodes = [record.node] }
            if kind.target != .node { fault.clients = [record.client] }
            fault.direction = direction
            return fault
        }
        // A message comes at TCP's second or third try, or never.
        func late(_ direction: Fault.Direction) -> [Fault] {
            [fault(.partition, for: 1, direction), fault(.partition, for: 300, direction), fault(.reset)]
        }
        switch record.kind {
        case .send:
            // Others overtake it, within the node timeout.
            return [
                .fault(
                    fault(.delay, for: 1).with(amount: SimulationOptions.milliseconds(SmallSimulation.nodeTimeout)))
            ]
        case .execute:
            return (late(.toNode) + [fault(.killNode, for: 10), fault(.powerOff, for: 10)]).map(Deviation.fault)
        case .reply:
            // After a pause, timers and answers are due together.
            let pauses = [SmallSimulation.nodeTimeout * 2, SmallSimulation.ttl].map { fault(.pauseClient, for: $0) }
            let steps = [FaultSchedule.Step.Action.cancel, .extend, .release].map {
                FaultSchedule.Step($0, at: time, worker: record.client)
            }
            return (late(.toClient) + pauses + [fault(.killClient, for: 10)]).map(Deviation.fault)
                + steps.map(Deviation.step)
        default: return []
        }
    }
}
