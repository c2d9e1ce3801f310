internal import Dispatch
internal import RedlockPlatform
package import Testing

/// Limits how many tests run at once. Every suite has this trait, and `make lint` checks that.
///
/// Swift Testing starts all test cases together, which would mean hundreds of servers. The rule: *a test function waits
/// for a turn, and then runs its cases one after another.* A time limit applies to each case, so it begins only after
/// the wait.
package struct Throttle: SuiteTrait, TestTrait, TestScoping {
    /// What the tests of a suite spend their time on.
    package enum Work: Sendable {
        /// Computing. Each test gets a thread of its own, so that the tasks of other tests do not miss their deadlines.
        case computation
        /// Waiting for tasks, threads and timers of this process.
        case tasks
        /// Waiting for servers and other programs.
        case servers
    }

    /// More would exceed the usual limit of 1,024 file descriptors.
    private static let waiting = Turns(limit: 8)
    private static let computing = Turns(limit: 2)
    private static let reportInterval = Duration.seconds(10)

    let work: Work

    package var isRecursive: Bool { true }

    package func prepare(for test: Test) { TestEnvironment.prepare() }

    package func scopeProvider(for test: Test, testCase: Test.Case?) -> Self? {
        !test.isSuite && testCase == nil ? self : nil
    }

    @concurrent
    package func provideScope(
        for test: Test, testCase: Test.Case?, performing function: @Sendable @concurrent () async throws -> Void
    ) async throws {
        if work == .servers { TestEnvironment.requireRedis() }
        try await (work == .computation ? Self.computing : Self.waiting).withTurn {
            let reporter = Task { try await Self.reportRunningTime(of: test) }
            defer { reporter.cancel() }
            try await withTaskExecutorPreference(work == .computation ? OwnThreadExecutor() : nil) {
                try await ParallelizationTrait.serialized.provideScope(for: test, testCase: nil, performing: function)
            }
        }
    }

    /// Names a test that is slow or hangs. The times that Swift Testing prints cannot, because they include the wait
    /// for a turn.
    private static func reportRunningTime(of test: Test) async throws {
        let name = test.id.nameComponents.joined(separator: "/")
        for intervals in 1... {
            try await Task.sleep(for: reportInterval)
            let line = "running for \((reportInterval * intervals).components.seconds) s: \(name)\n"
            unsafe write(STDERR_FILENO, line, line.utf8.count)
        }
    }
}

extension Trait where Self == Throttle {
    package static func throttled(_ work: Throttle.Work) -> Self { Throttle(work: work) }
}

/// Runs tasks that block or compute, off the few threads that tasks share.
package final class OwnThreadExecutor: TaskExecutor {
    private let queue = DispatchQueue(label: "computation")

    package init() {}

    package func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        queue.async { unsafe job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
