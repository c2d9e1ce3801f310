import Redlock

/// Runs `plan` again and again, in one process at a time. When that process dies or loses the lock, another one takes over.
///
/// Returns only by throwing: when the task is cancelled, or when `plan` throws.
func runScheduler(_ redlock: Redlock, plan: (Int64) async throws -> Void) async throws {
    try await redlock.lead("scheduler", ttl: .seconds(10)) { term in
        // Whoever receives a plan refuses one with a lower token than it has seen.
        while !Task.isCancelled { try await plan(term.fencingToken) }
    }
}
