import LocalCluster
import Platform
import Redlock
import TestSupport
import Testing

@Suite("Tasks on the coordinator's own thread")
struct TaskExecutorTests {
    @Test(
        "lock, wait for one another and release on that one thread; the body of withLock runs elsewhere",
        arguments: Store.all)
    func locking(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.patient()
        let counter = Counter()
        let threads = try await withThrowingTaskGroup(of: pthread_t.self) { group in
            for _ in 0..<20 {
                group.addTask(executorPreference: redlock.taskExecutor) {
                    for _ in 0..<5 {
                        let lease = try await redlock.acquire("one", ttl: .seconds(30), waitingUpTo: .seconds(60))
                        await counter.enter()
                        await lease.release()
                    }
                    try await redlock.withLock("other", ttl: .seconds(30), waitingUpTo: .seconds(60)) { _ in
                        await counter.enter()
                    }
                    return pthread_self()
                }
            }
            return try await group.reduce(into: Set()) { $0.insert($1) }
        }
        #expect(threads.count == 1)
        #expect(await counter.entries == 120)
        await redlock.shutdown()
        #expect(nodes.values(of: "one").allSatisfy { $0 == nil })
    }

    @Test("get an error at shutdown, and continue after it", arguments: Store.all)
    func shutdown(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.patient()
        let held = try await redlock.acquire("one", ttl: .seconds(30))
        let waiting = Task(executorPreference: redlock.taskExecutor) { () -> RedlockError.Code? in
            do throws(RedlockError) {
                _ = try await redlock.acquire("one", ttl: .seconds(30), waitingUpTo: .seconds(60))
                return nil
            } catch {
                // The coordinator cannot end before this release.
                await held.release()
                return error.code
            }
        }
        // The thread runs its tasks in order, so the waiting task has made its request after this.
        await withTaskExecutorPreference(redlock.taskExecutor) { await Task.yield() }
        await redlock.shutdown()
        #expect(await waiting.value == .shutDown)
        let after = await withTaskExecutorPreference(redlock.taskExecutor) { () -> RedlockError.Code? in
            do throws(RedlockError) {
                _ = try await redlock.acquire("one", ttl: .seconds(30))
                return nil
            } catch {
                return error.code
            }
        }
        #expect(after == .shutDown)
    }
}

private actor Counter {
    private(set) var entries = 0
    func enter() { entries += 1 }
}
