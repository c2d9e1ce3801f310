import RedlockTestSupport
import Testing

@testable import RedlockIO
@testable import RedlockPlatform

/// No thread runs here: a test runs the work of each thread itself, inside a work item if that item is to count as
/// blocked.
@Suite("Side threads", .throttled(.tasks))
struct SideThreadsTests {
    private final class Handle: Sendable {
        let onDeinit: @Sendable () -> Void
        init(onDeinit: @escaping @Sendable () -> Void) { self.onDeinit = onDeinit }
        deinit { onDeinit() }
    }

    private let started = Locked<[SideThreads.Work]>([])
    private let done = Locked<[Int]>([])

    /// - Parameter allowed: How many threads the system starts before it refuses.
    private func sideThreads(allowed: Int = .max) -> SideThreads {
        let count = Locked(0)
        return SideThreads { work throws(ThreadError) in
            let isAllowed = count.withLock { count in
                count += 1
                return count <= allowed
            }
            guard isAllowed else { throw ThreadError(number: EAGAIN) }
            started.withLock { $0.append(work) }
        }
    }

    /// Returns false if no thread was started.
    @discardableResult
    private func runThread() -> Bool {
        guard let work = started.withLock({ $0.popLast() }) else { return false }
        work()
        return true
    }

    @Test("each job that blocks has a thread, up to the limit; the others wait in order")
    func limit() {
        let threads = sideThreads()
        let jobs = 3 * SideThreads.maximumThreads
        // The second round finds the counts as the first did.
        for _ in 0..<2 {
            let count = Locked(1)
            done.withLock { $0 = [] }
            for number in 0..<jobs {
                threads.run {
                    done.withLock { $0.append(number) }
                    if number < jobs / 2, runThread() { count.withLock { $0 += 1 } }
                }
            }
            runThread()
            #expect(count.withLock { $0 } == SideThreads.maximumThreads)
            #expect(done.withLock { $0 } == Array(0..<jobs))
        }
    }

    @Test("if the system refuses all threads, the caller runs the job")
    func noThread() {
        let threads = sideThreads(allowed: 0)
        for number in 0..<2 { threads.run { done.withLock { $0.append(number) } } }
        #expect(done.withLock { $0 } == [0, 1])
    }

    @Test("if the system refuses a second thread, the job waits for the first")
    func oneThread() {
        let threads = sideThreads(allowed: 1)
        threads.run {
            threads.run { done.withLock { $0.append(1) } }
            done.withLock { $0.append(0) }
        }
        runThread()
        #expect(done.withLock { $0 } == [0, 1])
    }

    @Test("a deinit that a job causes delays no other job")
    func freeing() {
        let threads = sideThreads()
        do {
            let handle = Handle {
                threads.run { done.withLock { $0.append(1) } }
                runThread()
                done.withLock { $0.append(2) }
            }
            threads.run { withExtendedLifetime(handle) {} }
        }
        runThread()
        #expect(done.withLock { $0 } == [1, 2])
    }

    @Test("a refused thread is not counted, so a later job gets a thread")
    func afterRefusal() {
        let refusals = Locked(SideThreads.maximumThreads)
        let threads = SideThreads { work throws(ThreadError) in
            refusals.withLock { $0 -= 1 }
            guard refusals.withLock({ $0 }) < 0 else { throw ThreadError(number: EAGAIN) }
            started.withLock { $0.append(work) }
        }
        for _ in 0..<SideThreads.maximumThreads + 2 { threads.run {} }
        #expect(started.withLock { $0.count } == 1)
    }
}
