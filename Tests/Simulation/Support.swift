import RedlockHost
import RedlockServers
import RedlockSimulation
import RedlockTestSupport
import Testing

@testable import RedlockLive

typealias SimulationOptions = RedlockSimulation.SimulationOptions
typealias SimulationPersistence = SimulationOptions.Persistence

struct Unexpected: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) {
        self.description = description
    }
}

enum Workplace {
    /// Sanitizers must be loaded first. If the shim is in front of them, a server does not start.
    static let canPreload = ClockShim.isThere && !Sanitizer.isActive

    static let program = "\(buildFolder)/redlock-sim"
}
