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
    let baseline: Baseline

    /// - Parameter baselineFirst: Whether the baseline is measured before the library. It takes turns, so that neither
    ///   gains from the order.
    func measure(callers: Int, baselineFirst: Bool) async throws -> RoundResult {
        var result: RoundResult
        let secure: Figures?
        if baselineFirst {
            let below = try await measureBaseline(depth: callers)
            secure = try await measureTLS(callers: callers)
            result = RoundResult(baseline: below, library: try await measureLibrary(callers: callers))
        } else {
            let figures = try await measureLibrary(callers: callers)
            secure = try await measureTLS(callers: callers)
            result = RoundResult(baseline: try await measureBaseline(depth: callers), library: figures)
        }
        result.secure = secure
        return result
    }

    func measureLibrary(
        callers: Int, _ what: String = "library"
    ) async throws -> Figures {
        try Task.checkCancellation()
        progress("\(prefix): \(what), \(callers) callers")
        // The CPU time of the proxy belongs to no client.
        return try await library.run(
            callers: callers, for: time, countsCPU: benchCase != .oneNodeDelay)
    }

    private func measureTLS(callers: Int) async throws -> Figures? {
        guard let secure else { return nil }
        try Task.checkCancellation()
        progress("\(prefix): library by TLS, \(callers) callers")
        return try await secure.run(callers: callers, for: time)
    }

    private func measureBaseline(depth: Int) async throws -> Figures {
        try Task.checkCancellation()
        progress("\(prefix): baseline, depth \(depth)")
        return try await baseline.run(depth: depth, for: time)
    }
}

/// A baseline, which blocks, on a thread of its own.
final class Baseline: @unchecked Sendable {
    private let baseline: WireBaseline
    private let queue = DispatchQueue(label: "redlock-bench.baseline")

    init(_ baseline: WireBaseline) {
        self.baseline = baseline
    }

    func run(depth: Int, for time: Duration) async throws(BenchError) -> Figures {
        let isCancelled = Locked(false)
        let outcome: Result<Figures, BenchError> = await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                queue.async { [self] in
                    do throws(BenchError) {
                        let figures = try baseline.run(depth: depth, for: time) { !isCancelled.withLock { $0 } }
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
