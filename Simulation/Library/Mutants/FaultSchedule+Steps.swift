// Steps and faults that the workloads of mutants compute from their seed.

extension FaultSchedule {
    /// Adds an acquire. Times are in milliseconds here, possibly with a fraction.
    mutating func acquire(
        _ worker: Int, at time: Double, wait: Int64 = 0, autoRenew: Bool = false, maximumHold: Int64 = 0,
        maximumAttempts: Int? = nil
    ) {
        // A request that does not wait would repeat split votes for seconds, and meet another state than the script means.
        let maximumAttempts = maximumAttempts ?? (wait == 0 ? 2 : 0)
        var step = Step(.acquire, at: Self.time(time), worker: worker)
        step.wait = SimulationOptions.milliseconds(wait)
        step.autoRenew = autoRenew
        step.maximumHold = SimulationOptions.milliseconds(maximumHold)
        step.maximumAttempts = maximumAttempts
        script.append(step)
    }

    mutating func then(_ action: Step.Action, worker: Int, at time: Double, ttl: Int64 = 0, delay: Int64 = 0) {
        var step = Step(action, at: Self.time(time), worker: worker)
        step.ttl = SimulationOptions.milliseconds(ttl)
        step.delay = SimulationOptions.milliseconds(delay)
        script.append(step)
    }

    mutating func fault(
        _ kind: Fault.Kind, at time: Double, nodes: [Int] = [], clients: [Int] = [], for duration: Int64 = 0,
        amount: Int64 = 0, text: String = "", direction: Fault.Direction = .both
    ) {
        var fault = Fault(kind, at: Self.time(time), nodes: nodes, clients: clients)
        fault.duration = SimulationOptions.milliseconds(duration)
        fault.amount = kind.unit == .time ? SimulationOptions.milliseconds(amount) : amount
        fault.text = text
        fault.direction = direction
        faults.append(fault)
    }

    private static func time(_ milliseconds: Double) -> Int64 { Int64(milliseconds * 1_000) * 1_000 }
}
