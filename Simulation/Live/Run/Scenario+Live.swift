package import RedlockSimulation

extension Scenario {
    /// The reason why the scenario cannot run on real servers; nil if the scenario can run.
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
        .writeFenced, .repaired,
    ]

    /// The settings that an adapter cannot pass on to its library.
    package static let librarySettings = [
        "lock", "quarantine", "fencing", "clock-watch", "drift-factor", "node-timeout", "connect-timeout", "quorum",
        "retry-delay",
    ]

    /// Names the lines that have no effect on another library; nil if there are none.
    package var noteForAdapter: String? {
        let lines =
            (Self.librarySettings + ["durable"]).filter(settings.keys.contains)
            + expectations.filter(\.needsLibrary).map { "expect \($0.text)" }
        return lines.isEmpty ? nil : "These lines do not apply to an adapter: \(lines.joined(separator: ", "))."
    }

    package func expectations(for lock: SimulationOptions.Lock) -> [Expectation] {
        expectations.filter { lock == .library || !$0.needsLibrary }
    }

    /// Compares a live result with the expectation. Differences have the same wording as for a simulated run; empty if
    /// there are none.
    package func differences(in result: LiveResult) -> [String] {
        expectations(for: result.schedule.options.lock).filter { $0.mark.map(Self.visible.contains) ?? true }
            .differences(in: result.outcome)
    }
}
