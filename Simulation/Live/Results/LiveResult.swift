package import RedlockSimulation

/// The result of a live run.
package struct LiveResult: Sendable {
    package let verdict: LiveVerdict
    /// With the clients that were the holders when their faults began.
    package let schedule: FaultSchedule
    /// Notes about the machine, one line each.
    package let notes: [String]
    /// Processes whose use of memory or descriptors grew too much.
    package let leaks: [String]
    /// The largest delay of a fault or a step against the schedule, or the longest stall of this machine, whichever is
    /// longer. In nanoseconds.
    package let lateness: Int64
    package let isInterrupted: Bool
    let records: [LiveRecord]
    /// The time on ``MachineClock`` from which the times of the schedule count.
    let start: Int64

    package var outcome: Outcome { verdict.outcome }
    package var trace: [TraceRecord] { verdict.trace }

}
