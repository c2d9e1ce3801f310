/// Something that acquires and releases. Each caller has a resource of its own.
protocol LockCycle: Sendable {
    /// Returns when the lock was granted, by the ``Stopwatch``.
    func cycle(of caller: Int) async throws -> Int64
}

/// A cycle of two separate calls.
protocol Locking: LockCycle {
    associatedtype Held

    func acquire(_ caller: Int) async throws -> Held
    func release(_ held: Held) async throws
}

extension Locking {
    func cycle(of caller: Int) async throws -> Int64 {
        let held = try await acquire(caller)
        let acquired = Stopwatch.nanoseconds
        try await release(held)
        return acquired
    }
}

/// Tasks that acquire and release for a while.
///
/// The type is generic, so that the compiler specializes it. The cost of calls through closures would count as the
/// lock's.
struct TaskLoad<Locks: LockCycle>: Sendable {
    let locks: Locks

    private struct Outcome {
        var cycles = Samples()
        var acquires = Samples()
    }

    /// Runs cycles until the time is over, or the task is cancelled.
    ///
    /// - Parameters:
    ///   - countsCPU: Whether this process does nothing else meanwhile.
    func run(
        callers: Int, for time: Duration, countsCPU: Bool = true
    ) async throws -> Figures {
        let cpu = ProcessUsage.cpuSeconds
        let start = Stopwatch.nanoseconds
        let end = start + time.nanoseconds
        let all = try await withThrowingTaskGroup(of: Outcome.self) { group in
            for caller in 0..<callers {
                group.addTask { try await cycles(of: caller, until: end) }
            }
            return try await group.reduce(into: Outcome()) { all, one in
                all.cycles.add(one.cycles)
                all.acquires.add(one.acquires)
            }
        }
        return Figures(
            cycles: all.cycles, acquires: all.acquires, seconds: Double(Stopwatch.nanoseconds - start) / 1e9,
            cpuSeconds: countsCPU ? ProcessUsage.cpuSeconds - cpu : nil)
    }

    private func cycles(of caller: Int, until end: Int64) async throws -> Outcome {
        var outcome = Outcome()
        var now = Stopwatch.nanoseconds
        repeat {
            let begun = now
            let acquired = try await locks.cycle(of: caller)
            now = Stopwatch.nanoseconds
            outcome.acquires.add(acquired - begun)
            outcome.cycles.add(now - begun)
        } while now < end && !Task.isCancelled
        return outcome
    }
}
