internal import RedlockHost
internal import RedlockPlatform
internal import RedlockServers
internal import RedlockSimulation

/// The preloaded library that changes the wall clock of servers and clients.
package enum ClockShim {
    /// The path of the library. It is built beside the program, and installed in lib/redlock; `REDLOCK_CLOCK_SHIM`
    /// names another place.
    package static var path: String {
        if let path = environmentVariable("REDLOCK_CLOCK_SHIM") { return path }
        let installed = "\(buildFolder)/../lib/redlock/libredlock-clock.so"
        return unsafe access(installed, R_OK) == 0 ? installed : "\(buildFolder)/libredlock-clock.so"
    }

    package static var isThere: Bool { unsafe access(path, R_OK) == 0 }

    /// The words before a program's name that start the program under the shim.
    package static func launcher(_ control: ClockControl, path: String = path) -> [String] {
        preloading(path) + ["\(ClockControl.variable)=\(control.path)"]
    }
}

extension FaultSchedule {
    /// Whether the schedule needs something that only a preloaded library can do.
    var needsClockShim: Bool {
        let kinds: [Fault.Kind] = [
            .skewNode, .driftNode, .strobe, .skewClient, .slowDisk, .powerOff,
        ]
        return options.nodeRates.contains { $0 != 0 } || options.clientRates.contains { $0 != 0 }
            || options.wallSkew > 0 || faults.contains { kinds.contains($0.kind) }
    }
}
