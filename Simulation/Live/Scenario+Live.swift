package import RedlockSimulation

extension Scenario {
    /// Why a real server cannot run the scenario; nil if it can.
    package var obstacle: String? {
        description.settings["simulated-only"] ?? schedule.obstacle
    }

    /// The schedule for a real machine.
    package func live(stretch: Int64) -> FaultSchedule { schedule.forRealMachine(stretch: stretch) }

    /// The largest allowed lateness, in nanoseconds. After that, a step of the scenario would meet another situation
    /// than intended.
    package static let maximumLateness: Int64 = 50_000_000
}

extension RunDescription {
    /// Marks that can be seen from outside real processes.
    private static let visible: Set<Mark> = [
        .cancelled, .extended, .extensionFailed, .lossTold, .lossByExpiry, .unavailable, .errorReply,
        .expiredWhileAcquiring, .clientCrashedHolding, .writeRefusedByCheck, .keyOutlivedByLease, .setOnOldConnection,
        .writeFenced, .atRisk, .recovered, .repaired,
    ]

    /// Compares a live result with the expectation. Differences have the same wording as for a simulated run; empty if
    /// there are none.
    package func differences(in result: LiveResult) -> [String] {
        expectations.filter { $0.mark.map(Self.visible.contains) ?? true }.differences(in: result.outcome)
    }
}
