import Redlock
import RedlockCommandSupport
import RedlockPlatform
import RedlockServers

/// `redlock-bench budget`: fails if a lock needs more allocations or memory than it did. Small losses add up, and no
/// timing shows them.
///
/// The counts are those of a release build with default settings. .ci/checks/budget preloads the library that counts.
enum Budget {
    static let subcommand = Subcommand(
        "budget", summary: "checks the allocations of a cycle, and the heap bytes of a lease and a job",
        run: { _ in
            try await Task.detached { try await isKept() }.value ? 0 : 1
        })

    /// .ci/checks/budget runs this under callgrind, and has the limit of instructions.
    static let cyclesSubcommand = Subcommand(
        "cycles", summary: "runs rounds of cycles for a profiler, and prints the cycles of a round",
        run: { _ in
            try await Task.detached { try await runCycles() }.value
            Console.say("\(cycles)")
            return 0
        })

    /// Each limit of allocations is less than one above what the library needs, so a single new one fails. The bytes of
    /// a lease differ by up to 30 between runs, so their limits are about 40 above the median. A job has room for one more of the
    /// slabs of 1 kB in which a task keeps its frames.
    private static let limits: [(nodes: Int, plain: Double, withLock: Double, leaseBytes: Double, jobBytes: Double)] = [
        (1, 29.5, 39.5, 1_195, 29_000), (5, 77.5, 87.5, 1_215, 29_000),
    ]

    private static let cycles = 200
    private static let rounds = 15
    /// The tables double as they grow, and are nearly full at this size.
    private static let leases = 16_000
    private static let jobs = 1_000

    private static func isKept() async throws -> Bool {
        var rows: [(name: String, measured: Double, limit: Double)] = []
        for limit in limits {
            let cluster = try LocalCluster(nodes: limit.nodes, persistence: .none)
            defer { cluster.stop() }
            for node in cluster.nodes { node.declareEmpty() }
            rows += try await withRedlock(cluster.urls, Redlock.Configuration()) { redlock in
                let resource: Resource = "budget"
                let plain = try await allocations {
                    try await redlock.acquire(resource, waitingUpTo: LibraryLoad.wait).release()
                }
                let scoped = try await allocations {
                    try await redlock.withLock(resource, waitingUpTo: LibraryLoad.wait) { _ in }
                }
                let before = try counter("redlock_heap_bytes")
                let bytes = try await redlock.holding(leases) { _ in try counter("redlock_heap_bytes") - before }
                return [
                    ("allocations of acquire and release", plain, limit.plain),
                    ("allocations of withLock", scoped, limit.withLock),
                    ("heap bytes of a held lease", bytes / Double(leases), limit.leaseBytes),
                    ("heap bytes of a running job", try await bytesOfRunningJob(in: redlock), limit.jobBytes),
                ].map { ("nodes \(limit.nodes): \($0)", $1, $2) }
            }
        }
        let table = rows.map {
            [
                $0.name, "\(($0.measured * 10).rounded() / 10)", "\($0.limit)",
                $0.measured > $0.limit ? "OVER BUDGET" : "",
            ]
        }
        Console.say(Columns.aligned([["", "measured", "limit", ""]] + table).joined(separator: "\n"))
        return rows.allSatisfy { $0.measured <= $0.limit }
    }

    /// Most of these bytes are the frames of async functions, which a task keeps until it ends.
    private static func bytesOfRunningJob(in redlock: Redlock) async throws -> Double {
        let before = try counter("redlock_heap_bytes")
        return try await withThrowingTaskGroup(of: Void.self) { group in
            // The jobs start one after the other, so that no burst enlarges the client's buffers.
            for job in 0..<jobs {
                let (starts, started) = AsyncStream<Void>.makeStream()
                group.addTask {
                    defer { started.finish() }
                    try await redlock.once("job:\(job)", run: "first", waitingUpTo: LibraryLoad.wait) { _ in
                        started.yield()
                        try await Task.sleep(for: .seconds(3_600))
                    }
                }
                guard await starts.contains(where: { true }) else { throw BenchError("a job did not start") }
            }
            defer { group.cancelAll() }
            return (try counter("redlock_heap_bytes") - before) / Double(jobs)
        }
    }

    /// One caller acquires and releases on one node.
    private static func runCycles() async throws {
        let cluster = try LocalCluster(nodes: 1, persistence: .none)
        defer { cluster.stop() }
        for node in cluster.nodes { node.declareEmpty() }
        try await withRedlock(cluster.urls) { redlock in
            let resource: Resource = "budget"
            for _ in 0..<rounds {
                for _ in 0..<cycles { try await redlock.acquire(resource, waitingUpTo: LibraryLoad.wait).release() }
                // Shows callgrind the end of a round. The library never makes this call.
                _ = getpgrp()
            }
        }
    }

    /// For one cycle, in the best round. The others have a warm-up or a periodic probe of a server in them.
    private static func allocations(of cycle: () async throws -> Void) async throws -> Double {
        var least = Double.infinity
        for _ in 0..<rounds {
            let before = try counter("redlock_allocations")
            for _ in 0..<cycles { try await cycle() }
            least = min(least, try counter("redlock_allocations") - before)
        }
        return least / Double(cycles)
    }

    private static func counter(_ name: String) throws -> Double {
        guard let symbol = unsafe dlsym(nil, name) else {
            throw UsageError("nothing counts the allocations; run `make budget`")
        }
        return Double(unsafe unsafeBitCast(symbol, to: (@convention(c) () -> Int).self)())
    }
}
