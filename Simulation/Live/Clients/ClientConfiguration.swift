internal import Redlock
internal import RedlockCore
internal import RedlockSimulation

extension Redlock.Configuration {
    /// Creates the configuration for one client of a live run.
    init(_ schedule: FaultSchedule, client: Int) {
        let options = schedule.options
        let fixed = options.fixedQuarantine(of: client).map { Quarantine.fixed(.nanoseconds($0)) }
        self.init(quarantine: fixed ?? (options.toleratesAmnesia ? .automatic : .off))
        nodeTimeout = .nanoseconds(options.nodeTimeout(of: client))
        connectTimeout = .nanoseconds(options.connectTimeout)
        retryDelay = .nanoseconds(options.retryDelay)
        retryJitter = .nanoseconds(options.retryJitter)
        fallbackDelay = .nanoseconds(options.fallbackDelay(of: client))
        driftFactor = Double(options.drift(of: client)) / 1_000_000
        lossMargin = options.lossMargin < 0 ? nil : .nanoseconds(options.lossMargin)
        fencing = client < options.fencedClients
        watchesClocks = options.watchesClocks

        // All steps of a client have the same limits; see `FaultSchedule.obstacle`.
        guard
            let step = schedule.script.first(where: {
                $0.action == .acquire && $0.worker / options.workersPerClient == client
            })
        else { return }
        if step.maximumHold > 0 { maximumHold = .nanoseconds(step.maximumHold) }
        if step.maximumAttempts > 0 { maximumAttempts = step.maximumAttempts }
    }
}
