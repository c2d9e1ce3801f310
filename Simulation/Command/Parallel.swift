import RedlockCommandSupport
import RedlockPlatform
import Synchronization

/// Runs numbered work items on several threads (`--jobs`), and shows the progress on a terminal.
enum Parallel {
    static let cores = max(1, sysconf(Int32(_SC_NPROCESSORS_ONLN)))

    /// Calls `work` for every number below `count`, until it throws or returns false. Each thread has its own total; at
    /// the end, the totals are added up.
    static func run<Total: Sendable>(
        count: Int, of noun: String, jobs: Int, start: Total,
        work: @escaping @Sendable (Int, inout Total) throws -> Bool, add: (inout Total, Total) -> Void
    ) async throws -> Total {
        let next = Counter()
        defer { Console.endProgress() }
        return try await withThrowingTaskGroup(of: Total.self) { group in
            for _ in 0..<jobs {
                group.addTask {
                    defer { next.stop() }
                    var total = start
                    while case let number = next.take(), number < count {
                        Console.progress("\(number) of \(count) \(noun)")
                        guard try work(number, &total) else { break }
                    }
                    return total
                }
            }
            var sum = start
            for try await total in group { add(&sum, total) }
            return sum
        }
    }

    /// The results come in any order.
    static func map<Result: Sendable>(
        count: Int, of noun: String, jobs: Int, _ work: @escaping @Sendable (Int) throws -> Result
    ) async throws -> [Result] {
        try await run(
            count: count, of: noun, jobs: jobs, start: [],
            work: { number, results in
                results.append(try work(number))
                return true
            },
            add: { $0 += $1 })
    }

    private final class Counter: Sendable {
        private let value = Atomic<Int>(0)

        func take() -> Int { value.add(1, ordering: .relaxed).oldValue }
        func stop() { value.store(Int.max / 2, ordering: .relaxed) }
    }
}
