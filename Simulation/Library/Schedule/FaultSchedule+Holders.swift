import RedlockCommandSupport

extension FaultSchedule {
    /// The maximum number of faults in a run that target whichever client holds the lock. Finding the holder takes one
    /// extra simulation for each such fault.
    static let holderFaultLimit = 100

    /// Names the client of each fault that awaits the holder, and drops the fault if nobody holds a lock then.
    ///
    /// A run does not depend on later faults. So a simulation up to the fault shows who will hold the lock, and the
    /// result is an ordinary schedule that can be saved and shrunk.
    func findingHolders() throws -> FaultSchedule {
        guard faults.count(where: \.awaitsHolder) <= Self.holderFaultLimit else {
            throw UsageError("more than \(Self.holderFaultLimit) faults name the holder; lower --duration")
        }
        var known = self
        known.faults = []
        for var fault in faults {
            if fault.awaitsHolder { fault.clients = known.latestHolder(at: fault.at).map { [$0] } ?? [] }
            if !fault.awaitsHolder { known.faults.append(fault) }
        }
        return known
    }

    private func latestHolder(at time: Int64) -> Int? {
        var simulation = Simulation(self)
        simulation.timeline.add(.end, subject: 0, at: time)
        _ = simulation.run()
        let clients = simulation.clients
        return clients.workers.filter {
            $0.phase == .held && !$0.isLost && clients.clientTime($0.client, at: time) < $0.validUntil
        }
        .max { $0.grant < $1.grant }?.client
    }
}
