import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("A request that does not wait", .throttled(.servers))
struct TryAcquireTests {
    @Test("tryAcquire returns a lease, or nil while another client holds the lock", arguments: Store.all)
    func tryAcquire(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let holder = try nodes.client()
        let redlock = try nodes.client()
        let held = try await holder.acquire("resource", ttl: .seconds(60), waitingUpTo: .seconds(60))
        // Connects first, because an attempt that does not wait needs a connection.
        try await redlock.acquire("other", ttl: .seconds(60), waitingUpTo: .seconds(60)).release()
        #expect(try await redlock.tryAcquire("resource", ttl: .seconds(60)) == nil)
        await held.release()
        let lease = try #require(try await redlock.tryAcquire("resource", ttl: .seconds(60)))
        #expect(lease.isValid)
        await lease.release()
        await holder.shutdown()
        await redlock.shutdown()
    }

    @Test("withLockIfAvailable returns the body's result, or nil without running the body", arguments: Store.all)
    func withLockIfAvailable(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.client()
        let held = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .seconds(60))
        let refused = try await redlock.withLockIfAvailable("resource", ttl: .seconds(60)) { _ in
            Issue.record("the body ran beside a holder")
            return 1
        }
        #expect(refused == nil)
        await held.release()
        #expect(try await redlock.withLockIfAvailable("resource", ttl: .seconds(60)) { _ in 2 } == 2)
        await redlock.shutdown()
        #expect(!nodes.hasKey("resource"))
    }

    @Test("withLock returns the body's result", arguments: Store.all)
    func value(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.client()
        let value = try await redlock.withLock("resource", ttl: .seconds(60), waitingUpTo: .seconds(60)) { lease in
            "\(lease.resource)"
        }
        #expect(value == "resource")
        await redlock.shutdown()
    }

    @Test("unreachable nodes are an error, not a held lock")
    func unavailable() async throws {
        let redlock = try Redlock(nodes: ["redis://127.0.0.1:1", "redis://127.0.0.1:2", "redis://127.0.0.1:3"])
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.tryAcquire("resource", ttl: .seconds(10))
        }
        #expect(error?.code == .unavailable)
        await redlock.shutdown()
    }

    @Test(
        "a cancelled task gets a CancellationError from withLock, before the body runs and inside it",
        arguments: Store.all)
    func cancellation(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.client()
        let (started, body) = AsyncStream.makeStream(of: Void.self)
        let held = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .seconds(60))
        let waiting = Task {
            try await redlock.withLock("resource", ttl: .seconds(60), waitingUpTo: .seconds(600)) { _ in }
        }
        waiting.cancel()
        await #expect(throws: CancellationError.self) { try await waiting.value }
        await held.release()
        let working = Task {
            try await redlock.withLock("resource", ttl: .seconds(60), waitingUpTo: .seconds(600)) { _ in
                body.yield()
                try await Task.sleep(for: .seconds(3_600))
            }
        }
        var iterator = started.makeAsyncIterator()
        await iterator.next()
        working.cancel()
        await #expect(throws: CancellationError.self) { try await working.value }
        await redlock.shutdown()
        #expect(!nodes.hasKey("resource"))
    }
}
