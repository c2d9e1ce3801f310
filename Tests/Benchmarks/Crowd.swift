import Redlock

/// Very many different locks in one process, with the default node timeout.
struct Crowd: Sendable {
    let nodes: [String]
    let keyPrefix: String
    let count: Int

    static let ttl = Duration.seconds(10)
    /// Leases are held for this many times the length of a measurement: by default for two TTLs.
    static let holdFactor = 20
    private static let wait = Duration.seconds(60)
    /// How many leases are acquired or released together.
    private static let atOnce = 1_000

    struct Leases: Sendable {
        var count: Int
        var seconds: Double
        var lost: Int
        /// Why the first of them was lost, with the votes of the nodes; nil if none was.
        var firstLoss: String?
        /// The share of one processor that this process used while it held them.
        var processorShare: Double
    }

    struct Burst: Sendable {
        var count: Int
        /// From the first request to the last release.
        var seconds: Double
        var refused: Int
    }

    /// Holds leases that are renewed for this time.
    func hold(for time: Duration) async throws -> Leases {
        try await withRedlock(nodes) { redlock in
            var leases: [Lease] = []
            for start in stride(from: 0, to: count, by: Self.atOnce) {
                leases += try await acquire(start..<min(start + Self.atOnce, count), redlock)
            }
            let before = ProcessUsage.cpuSeconds
            try await Task.sleep(for: time)
            let figures = Leases(
                count: count, seconds: time.seconds, lost: leases.count { $0.loss != nil },
                firstLoss: leases.lazy.compactMap(\.loss).first?.description,
                processorShare: (ProcessUsage.cpuSeconds - before) / time.seconds)
            for start in stride(from: 0, to: count, by: Self.atOnce) {
                await withTaskGroup { group in
                    for lease in leases[start...].prefix(Self.atOnce) { group.addTask { await lease.release() } }
                }
            }
            return figures
        }
    }

    private func acquire(_ indices: Range<Int>, _ redlock: Redlock) async throws -> [Lease] {
        try await withThrowingTaskGroup(of: Lease.self) { group in
            for index in indices {
                group.addTask {
                    try await redlock.acquire(
                        "\(keyPrefix)held:\(index)", ttl: Self.ttl, waitingUpTo: Self.wait, autoRenew: true)
                }
            }
            return try await group.reduce(into: []) { $0.append($1) }
        }
    }

    /// Starts a task for each lock at once. Each acquires its lock, and releases it.
    func burst() async throws -> Burst {
        try await withRedlock(nodes) { redlock in
            _ = try await LibraryLoad(redlock: redlock, keyPrefix: keyPrefix).run(callers: 1, for: .milliseconds(50))
            let start = Stopwatch.nanoseconds
            let refused = await withTaskGroup(of: Bool.self) { group in
                for index in 0..<count {
                    group.addTask {
                        let lease = try? await redlock.acquire(
                            "\(keyPrefix)burst:\(index)", ttl: Self.ttl, waitingUpTo: Self.wait, autoRenew: false)
                        await lease?.release()
                        return lease == nil
                    }
                }
                return await group.reduce(0) { $0 + ($1 ? 1 : 0) }
            }
            try Task.checkCancellation()
            return Burst(count: count, seconds: Double(Stopwatch.nanoseconds - start) / 1e9, refused: refused)
        }
    }
}
