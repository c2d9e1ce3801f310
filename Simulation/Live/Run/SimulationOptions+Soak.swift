package import RedlockSimulation

extension SimulationOptions {
    /// The options for a soak test: 50 processes and 20 resources on five nodes, on one machine with as few as two
    /// processors. The timeouts are longer than the usual stalls of such a busy machine.
    package static var soak: SimulationOptions {
        var options = SimulationOptions()
        options.clients = 50
        options.fencedClients = 50
        options.resources = 20
        options.shortenTimes()
        options.nodeTimeout = milliseconds(100)
        options.retryDelay = milliseconds(100)
        options.retryJitter = milliseconds(100)
        options.delay = milliseconds(1)
        options.jitter = milliseconds(2)
        options.otherExtensions = 300
        options.hold = milliseconds(2_000)
        options.think = milliseconds(2_000)
        options.wait = milliseconds(6_000)
        return options
    }
}
