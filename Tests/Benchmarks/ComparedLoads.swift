import Dispatch
import RedlockPlatform

/// The library and what it is compared with, on the same nodes, in one case of one round.
struct ComparedLoads {
    let benchCase: BenchOptions.Case
    /// The length of each measurement.
    let time: Duration
    /// The words before each message of progress.
    let prefix: String
    let progress: @Sendable (String) -> Void

    let library: LibraryLoad
    /// The same by TLS.
    let secure: LibraryLoad?
    let floor: Floor
    let tasks: TaskFloor?
    let hiredis: Floor?

    /// - Parameter floorFirst: Whether the floor is measured before the library. It takes turns, so that neither gains
    ///   from the order.
    func measure(callers: Int, floorFirst: Bool) async throws -> RoundResult {
        var result: RoundResult
        let secure: Figures?
        if floorFirst {
            let below = try await measureFloor(depth: callers)
            secure = try await measureTLS(callers: callers)
            result = RoundResult(floor: below, library: try await measureLibrary(callers: callers))
        } else {
            let figures = try await measureLibrary(callers: callers)
            secure = try await measureTLS(callers: callers)
            result = RoundResult(floor: try await measureFloor(depth: callers), library: figures)
        }
        result.secure = secure
        if let tasks {
            progress("\(prefix): floor of tasks, \(callers) callers")
            result.tasks = try await tasks.run(callers: callers, for: time)
        }
        if let hiredis {
            progress("\(prefix): hiredis as people use it, depth \(callers)")
            result.hiredis = try await hiredis.run(depth: callers, for: time)
        }
        return result
    }

    func measureLibrary(
        callers: Int, _ what: String = "library"
    ) async throws -> Figures {
        try Task.checkCancellation()
        progress("\(prefix): \(what), \(callers) callers")
        // The CPU time of the proxy belongs to no client.
        return try await library.run(
            callers: callers, for: time, countsCPU: benchCase != .delay)
    }

    private func measureTLS(callers: Int) async throws -> Figures? {
        guard let secure else { return nil }
        try Task.checkCancellation()
        progress("\(prefix): library by TLS, \(callers) callers")
        return try await secure.run(callers: callers, for: time)
    }

    private func measureFloor(depth: Int) async throws -> Figures {
        try Task.checkCancellation()
        progress("\(prefix): floor, depth \(depth)")
        return try await floor.run(depth: depth, for: time)
    }
}

/// A floor, which blocks, on a thread of its own.
final class Floor: @unchecked Sendable {
    private let floor: any CommandFloor
    private let queue = DispatchQueue(label: "redlock-bench.floor")

    init(_ floor: any CommandFloor) {
        self.floor = floor
    }

    func run(depth: Int, for time: Duration) async throws(BenchError) -> Figures {
        let isCancelled = Locked(false)
        let outcome: Result<Figures, BenchError> = await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                queue.async { [self] in
                    do throws(BenchError) {
                        let figures = try floor.run(depth: depth, for: time) { !isCancelled.withLock { $0 } }
                        continuation.resume(returning: .success(figures))
                    } catch {
                        continuation.resume(returning: .failure(error))
                    }
                }
            }
        } onCancel: {
            isCancelled.withLock { $0 = true }
        }
        return try outcome.get()
    }
}
