import Redlock
import RedlockPlatform

/// Measures the memory of a held lease and of a waiting caller: the growth of the process's resident memory, divided
/// by their number.
struct MemoryUse: Sendable {
    let nodes: [String]
    let keyPrefix: String
    let count: Int

    private static let ttl = Duration.seconds(300)
    /// The number of simultaneous requests. It limits the load on the nodes.
    private static let atOnce = 1_000

    func run() async throws -> MemoryFigures {
        var configuration = Redlock.Configuration()
        // No caller must retry during the measurement.
        configuration.retryDelay = .seconds(60)
        configuration.retryJitter = .seconds(60)
        // A node that is slow under this load has not failed.
        configuration.nodeTimeout = .seconds(10)
        // Use an instance for each measurement, so that the second cannot reuse memory that the first one left
        // behind.
        let perLease = try await measure(configuration, bytesPerLease)
        let (perWaiter, cancelling) = try await measure(configuration, bytesPerWaiter)
        return MemoryFigures(
            count: count, bytesPerLease: perLease, bytesPerWaiter: perWaiter, bytesPerTask: await bytesPerTask(),
            cancelMicroseconds: cancelling)
    }

    private func measure<Figure: Sendable>(
        _ configuration: Redlock.Configuration, _ body: (Redlock) async throws -> Figure
    ) async throws -> Figure {
        try await withRedlock(nodes, configuration) { redlock in
            // Run a load first, because memory that every load needs once does not count.
            _ = try await LibraryLoad(redlock: redlock, keyPrefix: keyPrefix)
                .run(callers: Self.atOnce, for: .milliseconds(100))
            return try await body(redlock)
        }
    }

    private func bytesPerLease(_ redlock: Redlock) async throws -> Double {
        let before = ProcessUsage.residentBytes
        return try await redlock.holding(count, keyPrefix: keyPrefix) { _ in
            Double(ProcessUsage.residentBytes - before) / Double(count)
        }
    }

    /// The memory of a task that waits only for a continuation: Swift's share of a waiter.
    private func bytesPerTask() async -> Double {
        let bare = Locked<[BareWaiter]>([])
        bare.withLock { $0.reserveCapacity(count) }
        let before = ProcessUsage.residentBytes
        let tasks = (0..<count).map { _ in
            Task {
                unsafe await withUnsafeContinuation { continuation in
                    bare.withLock { unsafe $0.append(BareWaiter(continuation: continuation)) }
                }
            }
        }
        while bare.withLock({ $0.count }) < count { await Task.yield() }
        let bytes = Double(ProcessUsage.residentBytes - before) / Double(count)
        for waiter in bare.withLock({ $0 }) { waiter.resume() }
        for task in tasks { await task.value }
        return bytes
    }

    private func bytesPerWaiter(_ redlock: Redlock) async throws -> (bytes: Double, cancelMicroseconds: Double) {
        let resource = Resource("\(keyPrefix)waited-for")
        let held = try await redlock.acquire(resource, ttl: Self.ttl, waitingUpTo: LibraryLoad.wait, autoRenew: false)
        let before = ProcessUsage.residentBytes
        var waiters: [Task<Void, Never>] = []
        waiters.reserveCapacity(count)
        for start in stride(from: 0, to: count, by: Self.atOnce) where !Task.isCancelled {
            for _ in start..<min(start + Self.atOnce, count) {
                waiters.append(
                    Task {
                        _ = try? await redlock.acquire(
                            resource, ttl: Self.ttl, waitingUpTo: .seconds(3_600), autoRenew: false)
                    })
            }
            // The marker reaches the loop after the waiters. It is granted only after their first attempt, if they
            // make one.
            let marker = Resource("\(keyPrefix)marker")
            await (try redlock.acquire(marker, ttl: Self.ttl, waitingUpTo: .seconds(120), autoRenew: false))
                .release()
        }
        let bytes = Double(ProcessUsage.residentBytes - before) / Double(max(1, waiters.count))
        let start = Stopwatch.nanoseconds
        for waiter in waiters { waiter.cancel() }
        for waiter in waiters { await waiter.value }
        let cancelling = Double(Stopwatch.nanoseconds - start) / 1_000 / Double(max(1, waiters.count))
        await held.release()
        try Task.checkCancellation()
        return (bytes, cancelling)
    }
}

/// The memory of leases and waiters.
struct MemoryFigures: Sendable {
    var count: Int
    var bytesPerLease: Double
    /// Includes the waiting task.
    var bytesPerWaiter: Double
    /// The memory of a task that waits for something else: Swift's share of a waiter.
    var bytesPerTask: Double
    /// The time from the first cancellation until the last waiter has its answer, divided by the number of waiters.
    var cancelMicroseconds: Double

    init(
        count: Int, bytesPerLease: Double, bytesPerWaiter: Double, bytesPerTask: Double, cancelMicroseconds: Double
    ) {
        self.count = count
        self.bytesPerLease = bytesPerLease
        self.bytesPerWaiter = bytesPerWaiter
        self.bytesPerTask = bytesPerTask
        self.cancelMicroseconds = cancelMicroseconds
    }

    init(medianOf rounds: [MemoryFigures]) {
        func middle(_ figure: (MemoryFigures) -> Double) -> Double { rounds.map(figure).median }
        self.init(
            count: rounds[0].count, bytesPerLease: middle(\.bytesPerLease), bytesPerWaiter: middle(\.bytesPerWaiter),
            bytesPerTask: middle(\.bytesPerTask), cancelMicroseconds: middle(\.cancelMicroseconds))
    }
}

/// A waiting task, like a caller of the library in a release build.
@safe
private struct BareWaiter: Sendable {
    let continuation: UnsafeContinuation<Void, Never>

    func resume() {
        unsafe continuation.resume()
    }
}
