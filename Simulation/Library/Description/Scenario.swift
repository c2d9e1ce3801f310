/// A named run description, usually with expectations: a file in Simulation/Scenarios, a regression, or a user's own
/// file.
package struct Scenario: Sendable {
    /// The files that run by their name, from any folder.
    package static let wellKnown = [
        "failover": PackageResources.failover_sim, "kleppmann-clock-jump": PackageResources.kleppmann_clock_jump_sim,
        "kleppmann-pause": PackageResources.kleppmann_pause_sim,
        "restart-without-persistence": PackageResources.restart_without_persistence_sim,
    ].mapValues { String(decoding: $0, as: UTF8.self) }

    package let name: String
    package let description: RunDescription
    package var schedule: FaultSchedule

    package init(_ name: String, description: RunDescription) throws {
        self.name = name
        self.description = description
        schedule = try description.schedule()
    }
}
