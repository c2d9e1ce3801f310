import Redlock

/// Requests that come at a fixed rate, whether or not the earlier ones were answered. None of them waits for its lock.
struct Overload: Sendable {
    let nodes: [String]
    let keyPrefix: String
    let time: Duration

    /// The offered rates, as multiples of the cycles/s of ``callers``.
    private static let factors = [0.5, 1, 2, 4]
    private static let callers = 256
    private static let tick = Duration.milliseconds(1)
    /// The most requests that are started together. If this process cannot keep the rate, the figures show what it offered.
    private static let atOnce = 4_096

    struct Step: Sendable {
        var factor: Double
        /// Requests a second, while they were made.
        var offered: Double
        /// Locks a second, until the last request was answered.
        var granted: Double
        var refused: Int
        /// The median time until a refusal; zero if there was none.
        var refusalMilliseconds: Double
    }

    func run() async throws -> [Step] {
        try await withRedlock(nodes) { redlock in
            let capacity = try await LibraryLoad(redlock: redlock, keyPrefix: keyPrefix)
                .run(callers: Self.callers, for: time).cyclesPerSecond
            var steps: [Step] = []
            for factor in Self.factors { steps.append(try await offer(factor, of: capacity, to: redlock)) }
            return steps
        }
    }

    private func offer(_ factor: Double, of capacity: Double, to redlock: Redlock) async throws -> Step {
        let start = Stopwatch.nanoseconds
        var elapsed: Double { Double(Stopwatch.nanoseconds - start) / 1e9 }
        // Not a task group: it searches its children for each one that ends, which took three quarters of the time.
        var requests: [Task<Double?, Never>] = []
        while elapsed < time.seconds, !Task.isCancelled {
            let due = min(Int(elapsed * factor * capacity), requests.count + Self.atOnce)
            for index in requests.count..<due {
                requests.append(Task { await refusalTime(of: "\(keyPrefix)overload:\(factor):\(index)", redlock) })
            }
            try? await Task.sleep(for: Self.tick)
        }
        let offered = Double(requests.count) / elapsed
        var refusals: [Double] = []
        for request in requests { if let time = await request.value { refusals.append(time) } }
        try Task.checkCancellation()
        return Step(
            factor: factor, offered: offered, granted: Double(requests.count - refusals.count) / elapsed,
            refused: refusals.count, refusalMilliseconds: refusals.isEmpty ? 0 : refusals.median)
    }

    /// Acquires and releases. Returns the milliseconds until the refusal; nil if the lock was granted.
    private func refusalTime(of resource: Resource, _ redlock: Redlock) async -> Double? {
        let start = Stopwatch.nanoseconds
        guard let lease = try? await redlock.acquire(resource, ttl: LibraryLoad.ttl, autoRenew: false) else {
            return Double(Stopwatch.nanoseconds - start) / 1e6
        }
        await lease.release()
        return nil
    }
}
