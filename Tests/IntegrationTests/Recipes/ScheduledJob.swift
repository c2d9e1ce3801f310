import Redlock

/// Runs `work` on one of the instances whose schedulers call this at the same time.
///
/// - Parameter schedule: When the schedulers start the job, as the five fields of a crontab line.
func runOnOneInstance(_ job: String, schedule: String, _ redlock: Redlock, work: () async throws -> Void) async throws {
    // The other instances wait for up to ten minutes, to take over if this one fails.
    try await redlock.once(job, slot: .due(schedule: schedule), waitingUpTo: .seconds(600)) { _ in try await work() }
}
