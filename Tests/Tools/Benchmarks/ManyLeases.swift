import Redlock

extension Redlock {
    /// Acquires so many different locks with the default TTL and renewal, runs `body`, and releases them.
    func holding<Value>(_ count: Int, keyPrefix: String = "lease:", _ body: ([Lease]) async throws -> Value)
        async throws -> Value
    {
        let callers = 64
        let groups = try await withThrowingTaskGroup(of: [Lease].self) { group in
            for first in 0..<callers {
                group.addTask {
                    var leases: [Lease] = []
                    for index in stride(from: first, to: count, by: callers) {
                        leases.append(try await self.acquire("\(keyPrefix)\(index)", waitingUpTo: .seconds(120)))
                    }
                    return leases
                }
            }
            return try await group.reduce(into: []) { $0.append($1) }
        }
        let value = try await body(groups.flatMap { $0 })
        await withTaskGroup { group in
            for leases in groups { group.addTask { for lease in leases { await lease.release() } } }
        }
        return value
    }
}
