import Redlock

/// Callers that lock and release for a while, each with a resource of its own.
struct LibraryLoad: Sendable {
    let redlock: Redlock
    let keyPrefix: String
    /// Whether callers use `withLock` without options, instead of `acquire` and `release`.
    var usesDefaults = false

    static let ttl = Duration.seconds(10)
    /// The limit for a caller to get its own resource. If it takes longer, the problem is not in the bench.
    static let wait = Duration.seconds(5)

    /// - Parameters:
    ///   - countsCPU: Whether this process does nothing else meanwhile.
    func run(
        callers: Int, for time: Duration, countsCPU: Bool = true
    ) async throws -> Figures {
        let resources = (0..<callers).map { Resource("\(keyPrefix)\($0)") }
        if usesDefaults {
            return try await TaskLoad(locks: DefaultLocks(redlock: redlock, resources: resources)).run(
                callers: callers, for: time)
        }
        return try await TaskLoad(locks: LibraryLocks(redlock: redlock, resources: resources)).run(
            callers: callers, for: time, countsCPU: countsCPU)
    }
}

private struct DefaultLocks: LockCycle {
    let redlock: Redlock
    let resources: [Resource]

    func cycle(of caller: Int) async throws -> Int64 {
        try await redlock.withLock(resources[caller], waitingUpTo: .zero) { _ in Stopwatch.nanoseconds }
    }
}

private struct LibraryLocks: Locking {
    let redlock: Redlock
    let resources: [Resource]

    func acquire(_ caller: Int) async throws -> Lease {
        try await redlock.acquire(
            resources[caller], ttl: LibraryLoad.ttl, waitingUpTo: LibraryLoad.wait, autoRenew: false)
    }

    func release(_ lease: Lease) async {
        await lease.release()
    }
}

/// Passes a coordinator to `body`, and shuts it down, however `body` ends.
func withRedlock<Value: Sendable>(
    _ nodes: [String], _ configuration: Redlock.Configuration = Redlock.Configuration(),
    _ body: (Redlock) async throws -> Value
) async throws -> Value {
    try await withRedlock(try Redlock(nodes: nodes, configuration: configuration), body)
}

func withRedlock<Value: Sendable>(
    _ redlock: Redlock, _ body: (Redlock) async throws -> Value
) async throws -> Value {
    let outcome: Result<Value, any Error>
    do {
        outcome = .success(try await body(redlock))
    } catch {
        outcome = .failure(error)
    }
    await redlock.shutdown()
    return try outcome.get()
}
