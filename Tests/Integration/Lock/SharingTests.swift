import Redlock
import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Who is inside, and who was there together.
private final class Room: Sendable {
    private struct State {
        var inside: [String] = []
        var most = 0
        var wasMixed = false
    }

    private let state = Locked(State())

    var most: Int { state.withLock { $0.most } }
    var count: Int { state.withLock { $0.inside.count } }
    /// Whether a writer was inside with anybody else.
    var wasMixed: Bool { state.withLock { $0.wasMixed } }

    func visit(_ kind: String, _ body: () async throws -> Void) async throws {
        state.withLock { state in
            state.inside.append(kind)
            state.most = max(state.most, state.inside.count)
            if state.inside.count > 1, state.inside.contains("writer") { state.wasMixed = true }
        }
        defer { state.withLock { state in _ = state.inside.remove(at: state.inside.firstIndex(of: kind)!) } }
        try await body()
    }
}

@Suite("Readers and writers", .throttled(.servers))
struct SharedLockTests {
    private static func shutDown(_ redlocks: Redlock...) async {
        for redlock in redlocks { await redlock.shutdown() }
    }

    @Test("Readers hold a lock concurrently, and a writer waits for all of them", arguments: Store.all)
    func readers(store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (one, other) = (try nodes.client(), try nodes.client())
        try await one.withLock("r", .shared, ttl: .seconds(10), waitingUpTo: .zero) { _ in
            try await other.withLock("r", .shared, ttl: .seconds(10), waitingUpTo: .zero) { _ in }
            // In the same process too.
            try await Task.detached {
                try await one.withLock("r", .shared, ttl: .seconds(10), waitingUpTo: .zero) { _ in }
            }.value
            let error = await #expect(throws: RedlockError.self) {
                try await other.acquire("r", ttl: .seconds(10), waitingUpTo: .zero)
            }
            #expect(error?.code == .heldByAnother)
        }
        try await other.withLock("r", .exclusive, ttl: .seconds(10), waitingUpTo: .seconds(60)) { _ in
            let error = await #expect(throws: RedlockError.self) {
                try await one.withLock("r", .shared, ttl: .seconds(10), waitingUpTo: .zero) { _ in }
            }
            #expect(error?.code == .heldByAnother)
        }
        await Self.shutDown(one, other)
    }

    @Test("A reader cannot become a writer: the error comes at once", arguments: Store.all)
    func upgrade(store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.client()
        try await redlock.withLock("r", .shared, ttl: .seconds(10), waitingUpTo: .zero) { _ in
            for reentrant in [false, true] {
                let error = await #expect(throws: RedlockError.self) {
                    try await redlock.withLock(
                        "r", ttl: .seconds(10), waitingUpTo: .seconds(3_600), reentrant: reentrant
                    ) { _ in }
                }
                #expect(error?.code == .alreadyHeld)
            }
        }
        await redlock.shutdown()
    }

    @Test("Readers and writers of several processes never mix, and all get their turn", arguments: Store.all)
    func mixed(store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlocks = try (0..<4).map { _ in try nodes.client() }
        let room = Room()
        try await withThrowingTaskGroup { group in
            for (number, redlock) in redlocks.enumerated() {
                group.addTask {
                    for turn in 0..<8 {
                        let isWriter = (number + turn) % 4 == 0
                        try await redlock.withLock(
                            "r", isWriter ? .exclusive : .shared, ttl: .seconds(10), waitingUpTo: .seconds(300)
                        ) { _ in
                            try await room.visit(isWriter ? "writer" : "reader") {
                                try await Task.sleep(for: .milliseconds(5))
                            }
                        }
                    }
                }
            }
            try await group.waitForAll()
        }
        #expect(!room.wasMixed)
        for redlock in redlocks { await redlock.shutdown() }
    }

    @Test("Extending one reader's lease does not keep a dead reader alive")
    func ownExpiry() async throws {
        let cluster = try await startCluster(nodes: 3)
        // A reader that died: its row has a second left.
        cluster.onAll("SET", "r", "redlock:readers", "PX", "600000")
        cluster.onAll(
            "ZADD", "r{r}:redlock-holders", "\((time(nil) + 2) * 1_000)", "r " + String(repeating: "d", count: 40))
        let redlock = try Redlock.forTest(cluster.urls)
        let lease = try await redlock.withLock("r", .shared, ttl: .seconds(10), waitingUpTo: .zero) { lease in
            try await Task.sleep(for: .seconds(3))
            try await lease.extend()
            return lease
        }
        _ = lease
        let writer = try await redlock.acquire("r", ttl: .seconds(10), waitingUpTo: .seconds(60))
        await writer.release()
        await redlock.shutdown()
    }

    @Test("Readers and a plain SET NX client exclude each other")
    func foreign() async throws {
        let cluster = try await startCluster(nodes: 3)
        let redlock = try Redlock.forTest(cluster.urls)
        try await redlock.withLock("r", .shared, ttl: .seconds(10), waitingUpTo: .zero) { _ in
            // One node may not have answered yet.
            let refusals = cluster.nodes.count { $0.command("SET", "r", "other", "NX", "PX", "1000") == .null }
            #expect(refusals >= 2)
        }
        for node in cluster.nodes { node.command("SET", "r", "other", "NX", "PX", "600000") }
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.withLock("r", .shared, ttl: .seconds(10), waitingUpTo: .zero) { _ in }
        }
        #expect(error?.code == .heldByAnother)
        await redlock.shutdown()
    }
}

@Suite("Permits", .throttled(.servers))
struct PermitTests {
    @Test("A semaphore with two permits admits two clients, and a third only after a release", arguments: Store.all)
    func two(store: Store) async throws {
        let nodes = try await startNodes(5, on: store)
        let redlocks = try (0..<3).map { _ in try nodes.client() }
        try await redlocks[0].withLock("p", .permit(of: 2), ttl: .seconds(10), waitingUpTo: .seconds(60)) { first in
            try await redlocks[1].withLock("p", .permit(of: 2), ttl: .seconds(10), waitingUpTo: .seconds(60)) {
                second in
                #expect(Set([first.permit, second.permit]) == [0, 1])
                let error = await #expect(throws: RedlockError.self) {
                    try await redlocks[2].withLock("p", .permit(of: 2), ttl: .seconds(10), waitingUpTo: .zero) { _ in }
                }
                #expect(error?.code == .heldByAnother)
            }
            try await redlocks[2].withLock("p", .permit(of: 2), ttl: .seconds(10), waitingUpTo: .seconds(60)) { _ in }
        }
        for redlock in redlocks { await redlock.shutdown() }
    }

    @Test("There are never more holders than permits", arguments: Store.all)
    func never(store: Store) async throws {
        let nodes = try await startNodes(5, on: store)
        let redlocks = try (0..<6).map { _ in try nodes.client() }
        let room = Room()
        try await withThrowingTaskGroup { group in
            for redlock in redlocks {
                group.addTask {
                    for _ in 0..<5 {
                        try await redlock.withLock("p", .permit(of: 3), ttl: .seconds(10), waitingUpTo: .seconds(300)) {
                            _ in
                            try await room.visit("holder") { try await Task.sleep(for: .milliseconds(5)) }
                        }
                    }
                }
            }
            try await group.waitForAll()
        }
        #expect(room.most <= 3)
        for redlock in redlocks { await redlock.shutdown() }
    }

    @Test("With all permits but one taken, the free one is found in at most three attempts, without a wait")
    func lastOne() async throws {
        let nodes = try await startNodes(5, on: .memory)
        let redlock = try nodes.client()
        var leases: [Lease] = []
        for _ in 0..<9 { leases.append(try await redlock.acquirePermit("p", of: 10)) }
        var attempts: [Int] = []
        for _ in 0..<21 {
            let (one, events) = try nodes.observed()
            let lease = try await one.acquirePermit("p", of: 10)
            attempts.append(events.events.count { $0.kind == .attempt })
            await lease.release()
            await one.shutdown()
        }
        #expect(attempts.sorted()[10] <= 3, "\(attempts)")
        for lease in leases { await lease.release() }
        await redlock.shutdown()
    }

    @Test("Clients with different numbers of permits share the larger one", arguments: Store.all)
    func otherNumber(store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (one, other) = (try nodes.client(), try nodes.client())
        let first = try await one.acquire("p", .permit(of: 1), waitingUpTo: .zero)
        // This waiter has no use for the second permit, so it does not block that one.
        let waiter = Task { try await one.withLock("p", .permit(of: 1), waitingUpTo: .seconds(60)) { _ in } }
        try await eventually("it waits") { try await !other.status(of: "p").waiters.isEmpty }
        let second = try await other.acquire("p", .permit(of: 2), waitingUpTo: .zero)
        #expect([first.permit, second.permit] == [0, 1])
        let full = await #expect(throws: RedlockError.self) {
            try await other.acquire("p", .permit(of: 2), waitingUpTo: .zero)
        }
        #expect(full?.code == .heldByAnother)
        await first.release()
        try await waiter.value
        try await one.withLock("p", .permit(of: 1), waitingUpTo: .zero) { _ in _ = try await second.extend() }
        await second.release()
        for count in [0, -1, 257] {
            let error = await #expect(throws: RedlockError.self) {
                try await one.withLock("p", .permit(of: count), ttl: .seconds(10), waitingUpTo: .zero) { _ in }
            }
            #expect(error?.message.contains("from 1 to 256") == true)
        }
        await one.shutdown()
        await other.shutdown()
    }
}

extension Redlock {
    fileprivate func acquirePermit(_ name: Resource, of count: Int) async throws -> Lease {
        let deadline = self.deadline(after: .zero)
        return try await acquire(name, .permit(of: count), ttl: .seconds(60), until: deadline, renewal: .off)
    }
}
