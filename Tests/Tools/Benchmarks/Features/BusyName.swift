import Redlock
import RedlockAdmin
import RedlockCommandSupport

/// Measures one name that many clients want, beside the store's own lock. Each client holds the lock briefly, and asks
/// again at once.
///
/// Requests and grants are counted only while all clients are connected and waiting, so that neither signing in nor the
/// shrinking queue at the end changes the figures.
struct BusyName: Sendable {
    let store: BenchStore

    static let all = BenchStore.allCases.filter { $0 != .redis }.map(BusyName.init)
    static let legend = """
        \(clients) clients hold one name for \(holdMilliseconds) ms each. requests: round trips on SQL, calls on etcd
        passed: the most grants to later requests while one request waited
        """
    static let columns = ["feature", "lock", "requests a grant", "grants a second", "passed"]

    private static let clients = 30
    private static let holdMilliseconds = 10
    private static let warmUp = Duration.seconds(2)

    /// On the monotonic clock, in nanoseconds.
    private struct Grant: Sendable {
        let asked: Int64
        let granted: Int64
    }

    var title: String { "busy name, \(store.rawValue)" }

    /// One row for this library, and one for the store's own lock.
    func rows(measuringFor time: Duration) async throws -> [[String]] {
        let server = try store.start()
        defer { server.stop() }
        var quiet = Redlock.Configuration()
        quiet.logsWarnings = false
        try await withRedlock([server.url], quiet) { try await $0.initializeNodes(neverUsed: true) }
        let library = BenchStore.Lock(name: "withLock") { try Redlock(nodes: [server.url]) }
        var rows: [[String]] = []
        for lock in [library, server.ownLock].compactMap(\.self) {
            var clients: [any LockClient] = []
            let outcome: Result<[String], any Error>
            do {
                for _ in 0..<Self.clients { clients.append(try lock.connect()) }
                outcome = .success(try await figures(of: clients, on: server, measuringFor: time))
            } catch { outcome = .failure(error) }
            for client in clients { await client.disconnect() }
            rows.append(try [title, lock.name] + outcome.get())
        }
        return rows
    }

    private func figures(of clients: [any LockClient], on server: BenchStore.Server, measuringFor time: Duration)
        async throws -> [String]
    {
        func reading(after time: Duration) async throws -> (requests: Double, at: Int64) {
            try await Task.sleep(for: time)
            return (try (server.roundTrips ?? server.requests)() ?? .nan, Stopwatch.nanoseconds)
        }
        // A client that is still signing in would seem to be passed by the others.
        for client in clients { try await client.hold {} }
        return try await withThrowingTaskGroup(of: [Grant].self) { group in
            for client in clients { group.addTask { try await takeTurns(as: client) } }
            let first = try await reading(after: Self.warmUp)
            let last = try await reading(after: time)
            group.cancelAll()
            let grants: [Grant] = try await group.reduce(into: []) { $0 += $1 }
            let count = Double(grants.count { (first.at..<last.at).contains($0.granted) })
            // The first requests are made at the same moment, so they have no order.
            let passed = grants.filter { $0.granted >= first.at }.map { own in
                grants.count { $0.asked > own.asked && $0.granted < own.granted }
            }
            return [
                BenchReport.text((last.requests - first.requests) / count),
                BenchReport.text(count / (Double(last.at - first.at) / 1e9), 0), "\(passed.max() ?? 0)",
            ]
        }
    }

    /// Takes the lock again and again, until the task is cancelled.
    private func takeTurns(as client: any LockClient) async throws -> [Grant] {
        var grants: [Grant] = []
        while !Task.isCancelled {
            // Cancellation does not reach this task. Otherwise a request that starves would be missing in the figures.
            let turn = Task {
                let asked = Stopwatch.nanoseconds
                var granted = asked
                try await client.hold {
                    granted = Stopwatch.nanoseconds
                    try? await Task.sleep(for: .milliseconds(Self.holdMilliseconds))
                }
                return Grant(asked: asked, granted: granted)
            }
            grants.append(try await turn.value)
        }
        return grants
    }
}
