import Dispatch
import RedlockPlatform

/// The baseline with tasks as callers: the commands of the wire without a lock. A task requests each command and waits
/// for its answers.
///
/// A thread does the work of ``WireBaseline`` for all tasks that made a request since its last batch. The extra cost
/// over the baseline is the cost of a task that waits for a thread and continues. This is the plain way to do it, and
/// not a lower bound: code that sends from the caller's own thread, as the library does, can be faster.
final class TaskBaseline: Locking, @unchecked Sendable {
    @safe
    private struct Wish {
        let caller: Int
        let isAcquire: Bool
        let answer: CheckedContinuation<Void, any Error>

        func resume(with outcome: Result<Void, any Error>) {
            answer.resume(with: outcome)
        }
    }

    private let baseline: WireBaseline
    private let wishes = Locked<[Wish]>([])
    /// Signalled for the first request of a batch, and at the end.
    private let bell = DispatchSemaphore(value: 0)
    private let queue = DispatchQueue(label: "redlock-bench.task-baseline")

    init(_ baseline: WireBaseline) {
        self.baseline = baseline
    }

    func run(callers: Int, for time: Duration) async throws -> Figures {
        queue.async { self.serve() }
        let outcome: Result<Figures, any Error>
        do {
            outcome = .success(try await TaskLoad(locks: self).run(callers: callers, for: time))
        } catch {
            outcome = .failure(error)
        }
        // All requests are answered, so this signal means the end.
        bell.signal()
        await withCheckedContinuation { ended in queue.async { ended.resume() } }
        return try outcome.get()
    }

    func acquire(_ caller: Int) async throws -> Int {
        try await ask(caller, isAcquire: true)
        return caller
    }

    func release(_ caller: Int) async throws {
        try await ask(caller, isAcquire: false)
    }

    private func ask(_ caller: Int, isAcquire: Bool) async throws {
        try await withCheckedThrowingContinuation { answer in
            let isFirst = wishes.withLock { wishes in
                wishes.append(Wish(caller: caller, isAcquire: isAcquire, answer: answer))
                return wishes.count == 1
            }
            if isFirst { bell.signal() }
        }
    }

    private func serve() {
        while true {
            bell.wait()
            let wishes = wishes.withLock { wishes in
                defer { wishes = [] }
                return wishes
            }
            guard !wishes.isEmpty else { return }
            let outcome: Result<Void, any Error>
            do throws(BenchError) {
                try baseline.serve(
                    acquires: wishes.filter(\.isAcquire).map(\.caller),
                    releases: wishes.filter { !$0.isAcquire }.map(\.caller))
                outcome = .success(())
            } catch {
                outcome = .failure(error)
            }
            for wish in wishes { wish.resume(with: outcome) }
        }
    }
}
