import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Cancellation leaves no key and does not block the caller", .throttled(.servers))
struct CancellationTests {
    private func expectCancelled(_ task: Task<Lease, any Error>) async {
        await #expect(throws: CancellationError.self) { try await task.value }
    }

    @Test("an acquire that is cancelled before it starts throws, and leaves no key", arguments: Store.all)
    func before(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.client()
        let task = Task {
            // The task is cancelled from the start.
            unsafe withUnsafeCurrentTask { unsafe $0?.cancel() }
            return try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .seconds(600))
        }
        await expectCancelled(task)
        await redlock.shutdown()
        #expect(!nodes.hasKey("resource"))
    }

    @Test(
        "an acquire that is cancelled during the vote does not wait for hung nodes, and leaves no key",
        arguments: Store.available)
    func duringVotes(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (redlock, events) = try nodes.observed { $0.nodeTimeout = .seconds(60) }
        await events.nodesConnected(3)
        for node in nodes[1...] { node.pause() }
        let task = Task { try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .seconds(600)) }
        await events.wait { $0.kind == .vote }
        task.cancel()
        // The other nodes hang forever, and the caller does not wait for them.
        await expectCancelled(task)
        for node in nodes { node.resume() }
        try await nodes.waitUntilNoneHas("resource")
        await redlock.shutdown()
    }

    @Test(
        "an acquire that is cancelled while another client holds the lock leaves that client's keys intact",
        arguments: Store.all)
    func whileWaiting(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let other = nodes.occupy("resource", for: .seconds(300))
        let (redlock, events) = try nodes.observed { $0.retryDelay = .seconds(60) }
        let task = Task { try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .seconds(600)) }
        await events.wait(for: .retry)
        task.cancel()
        await expectCancelled(task)
        await redlock.shutdown()
        #expect(nodes.values(of: "resource") == [other, other, other])
    }

    @Test("a cancellation that races with the grant leaves no key", arguments: Store.all)
    func afterVotes(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (redlock, events) = try nodes.observed()
        await events.nodesConnected(3)
        for turn in 1...200 {
            let name = Resource("resource:\(turn)")
            let task = Task { try await redlock.acquire(name, ttl: .seconds(60), waitingUpTo: .zero) }
            await events.wait { $0.kind == .attempt && $0.resource == name }
            // Cancel at some point between the first vote and the caller's next step.
            for _ in 0..<turn % 20 { await Task.yield() }
            task.cancel()
            if let lease = try? await task.value { await lease.release() }
        }
        await redlock.shutdown()
        for node in nodes { #expect(node.keyCount == 0) }
    }

    @Test("a cancellation inside the body throws the body's error, and releases the lock", arguments: Store.all)
    func inBody(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.client()
        let (begun, body) = AsyncStream<Void>.makeStream()
        let task = Task {
            try await redlock.withLock("resource", ttl: .seconds(60), waitingUpTo: .zero) { _ in
                body.finish()
                try await Task.sleep(for: .seconds(600))
            }
        }
        for await _ in begun {}
        task.cancel()
        await #expect(throws: CancellationError.self) { try await task.value }
        await redlock.shutdown()
        #expect(!nodes.hasKey("resource"))
    }

    @Test(
        "cancelling many waiters at arbitrary moments leaves no key", .timeLimit(.minutes(2)),
        arguments: Store.available)
    func atRandom(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (redlock, events) = try nodes.observed {
            $0.retryDelay = .milliseconds(1)
            $0.retryJitter = .milliseconds(5)
        }
        await withTaskGroup { group in
            for index in 0..<300 {
                group.addTask {
                    let task = Task {
                        try await redlock.withLock("resource", ttl: .seconds(60), waitingUpTo: .seconds(600)) { _ in
                            await Task.yield()
                        }
                    }
                    for _ in 0..<index { await Task.yield() }
                    task.cancel()
                    _ = await task.result
                }
            }
        }
        await redlock.shutdown()
        let failures = events.events.filter { $0.kind == .nodeDisconnected || $0.kind == .nodeStalled }
        #expect(!nodes.hasKey("resource"), "\(failures)")
    }
}
