import Redlock
import RedlockAdmin
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

/// Processes on three nodes, with a clock that only the test moves. So nothing is retried, and no place ends, by
/// itself.
private final class Scene: Sendable {
    let clock = ManualClock()
    let nodes: InMemoryNodes
    let processes: [Redlock]
    /// The places that `queued` events have named, by process.
    let positions = Locked([Int: Int]())
    private let grants = Locked([Int]())

    /// - Parameter configure: Gets the configuration of each process, with its number.
    init(processes count: Int, configure: (inout Redlock.Configuration, Int) -> Void = { _, _ in }) throws {
        let (nodes, positions) = (InMemoryNodes(3, clock: clock), positions)
        self.nodes = nodes
        processes = try (0..<count).map { number in
            var configuration = Redlock.Configuration()
            configure(&configuration, number)
            configuration.observe { event in
                if event.kind == .queued { positions.withLock { $0[number] = event.position } }
            }
            return try Redlock(nodes: nodes, configuration: configuration)
        }
    }

    /// The processes in the order in which their requests were granted.
    var order: [Int] { grants.withLock { $0 } }

    func hold(_ process: Int, _ resource: Resource = "r", _ kind: LockKind<Lease> = .exclusive) async throws -> Lease {
        let lease = try await processes[process].acquire(
            resource, kind, ttl: .seconds(60), waitingUpTo: .zero, autoRenew: false)
        await clock.advance(by: .milliseconds(1))
        return lease
    }

    /// Lets a process ask, and returns when all nodes have this many requests in the queue. It releases at once if it
    /// gets the lock.
    @discardableResult
    func queue(
        _ process: Int, as index: Int, _ resource: Resource = "r", _ kind: LockKind<Lease> = .exclusive,
        ttl: Duration = .seconds(10), wait: Duration = .seconds(600)
    ) async -> Task<Void, any Error> {
        let task = Task {
            let lease = try await processes[process].acquire(
                resource, kind, ttl: ttl, waitingUpTo: wait, autoRenew: false)
            grants.withLock { $0.append(process) }
            await lease.release()
        }
        // Without the clock watch, a process has no rank before its first retry.
        while !processes[0].configuration.watchesClocks, nodes[0].queueLength(of: resource) < index {
            await nodes.wait { $0.waiters(for: resource) == index }
            await clock.advance(by: .milliseconds(50))
        }
        await nodes.wait { $0.allSatisfy { $0.queueLength(of: resource.all[0]) == index } }
        // Two requests of the same moment may draw the same rank, and would share one place.
        await clock.advance(by: .milliseconds(1))
        return task
    }

    func isRefused(_ process: Int, _ resource: Resource = "r", _ kind: LockKind<Lease>) async throws -> Bool {
        let lease = try await processes[process].tryAcquire(resource, kind, ttl: .seconds(10), autoRenew: false)
        await lease?.release()
        return lease == nil
    }

    func end(_ tasks: [Task<Void, any Error>] = []) async throws {
        for task in tasks { try await task.value }
        for process in processes { await process.shutdown() }
    }
}

@Suite("The line of a resource", .timeLimit(.minutes(1)), .throttled(.tasks))
struct WaitQueueTests {
    @Test("Processes get a lock in the order in which they came, and learn their places", arguments: [true, false])
    func order(watchesClocks: Bool) async throws {
        let scene = try Scene(processes: 7) { configuration, _ in configuration.watchesClocks = watchesClocks }
        let lease = try await scene.hold(0)
        var tasks: [Task<Void, any Error>] = []
        for process in 1...6 { tasks.append(await scene.queue(process, as: process)) }
        #expect(try await scene.processes[0].status(of: "r").waiters.count == 6)
        #expect(scene.positions.withLock { $0[6] } == 6)
        await lease.release()
        try await scene.end(tasks)
        #expect(scene.order == [1, 2, 3, 4, 5, 6])
    }

    @Test("A request stays ahead of later ones after the nodes' clocks were set back")
    func clocksSetBack() async throws {
        let scene = try Scene(processes: 2)
        scene.nodes.holdAsAnotherClient("r", for: .seconds(600))
        let first = await scene.queue(0, as: 1)
        for node in scene.nodes { node.setClock(ahead: .seconds(-3_600)) }
        await scene.clock.advance(by: .seconds(120))
        try #require(scene.nodes.queueLength(of: "r") == 1)
        let second = await scene.queue(1, as: 2)
        scene.nodes.deleteKey("r")
        await scene.clock.advance(by: .seconds(5))
        try await scene.end([first, second])
        #expect(scene.order == [0, 1])
    }

    @Test("A task of the holder's process does not pass a process that came earlier")
    func ownTask() async throws {
        let scene = try Scene(processes: 2)
        let lease = try await scene.hold(0)
        let tasks = [await scene.queue(1, as: 1), await scene.queue(0, as: 1)]
        while scene.positions.withLock({ $0[0] }) == nil { await Task.yield() }
        await lease.release()
        try await scene.end(tasks)
        #expect(scene.order == [1, 0])
    }

    @Test("A writer that waits keeps new readers out, whatever its TTL, until it is gone")
    func writer() async throws {
        let scene = try Scene(processes: 3)
        let reader = try await scene.hold(0, "r", .shared)
        let writer = await scene.queue(1, as: 1, ttl: .milliseconds(500))
        for _ in 0..<8 {
            #expect(try await scene.isRefused(2, "r", .shared))
            await scene.clock.advance(by: .milliseconds(700))
        }
        #expect(try await scene.processes[2].status(of: "r").hasWaitingWriter)
        writer.cancel()
        await scene.nodes.wait { $0.allSatisfy { $0.queueLength(of: "r") == 0 } }
        #expect(try await !scene.isRefused(2, "r", .shared))
        await reader.release()
        try await scene.end()
    }

    @Test("A writer that does not wait keeps nobody out", arguments: ["r", ["r", "s"]] as [Resource])
    func impatientWriter(resource: Resource) async throws {
        let scene = try Scene(processes: 3)
        let reader = try await scene.hold(0, "r", .shared)
        #expect(try await scene.isRefused(1, resource, .exclusive))
        #expect(try await !scene.isRefused(2, "r", .shared))
        await reader.release()
        try await scene.end()
    }

    @Test("Readers and writers take turns")
    func turns() async throws {
        let scene = try Scene(processes: 6)
        let lease = try await scene.hold(0)
        var tasks: [Task<Void, any Error>] = []
        for process in 1...5 {
            tasks.append(await scene.queue(process, as: process, "r", process % 2 == 0 ? .shared : .exclusive))
        }
        await lease.release()
        try await scene.end(tasks)
        #expect(scene.order == [1, 2, 3, 4, 5])
    }

    @Test("A permit is taken as soon as it is free, however long the request has waited")
    func permit() async throws {
        let scene = try Scene(processes: 2)
        var leases: [Lease] = []
        for _ in 0..<16 { leases.append(try await scene.hold(0, "r", .permit(of: 16))) }
        let waiter = await scene.queue(1, as: 1, "r", .permit(of: 16))
        for _ in 0..<30 { await scene.clock.advance(by: .seconds(1)) }
        await leases.removeLast().release()
        try await waiter.value
        for lease in leases { await lease.release() }
        try await scene.end()
    }

    @Test("A worker that asks again gets the permit that it has released")
    func samePermit() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(3))
        var leases: [Lease] = []
        for _ in 0..<3 {
            leases.append(
                try await redlock.acquire("r", .permit(of: 64), ttl: .seconds(60), waitingUpTo: .zero, autoRenew: false)
            )
        }
        for _ in 0..<3 {
            let permit = leases[0].permit
            await leases.removeFirst().release()
            leases.append(
                try await redlock.acquire("r", .permit(of: 64), ttl: .seconds(60), waitingUpTo: .zero, autoRenew: false)
            )
            #expect(leases.last?.permit == permit)
        }
        for lease in leases { await lease.release() }
        await redlock.shutdown()
    }

    @Test("Tasks of one process that ask together each get a permit, without a wait")
    func together() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(3, clock: ManualClock()))
        let asking = (0..<64).map { _ in
            Task {
                try await redlock.acquire("r", .permit(of: 64), ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
            }
        }
        var leases: [Lease] = []
        for task in asking { leases.append(try await task.value) }
        for lease in leases { await lease.release() }
        await redlock.shutdown()
    }

    @Test("A request that waits for several names does not block the free one")
    func several() async throws {
        let scene = try Scene(processes: 2)
        let held = try await scene.processes[0].acquire("a", ttl: .seconds(60), waitingUpTo: .zero, autoRenew: true)
        let both = await scene.queue(1, as: 1, ["a", "b"])
        #expect(try await scene.processes[0].status(of: "b").state == .free)
        try await scene.processes[0].withLock("b", waitingUpTo: .zero) { _ in }
        await held.release()
        try await scene.end([both])
        #expect(scene.order == [1])
    }

    @Test("A release wakes another client's request for several names that was made in the same microsecond")
    func sameInstant() async throws {
        let scene = try Scene(processes: 2)
        for process in scene.processes { try await process.withLock("warm", waitingUpTo: .zero) { _ in } }
        let held = try await scene.processes[0].acquire(
            ["a", "b"], ttl: .seconds(60), waitingUpTo: .seconds(20), autoRenew: false)
        let waiter = await scene.queue(1, as: 1, ["a", "c"])
        await held.release()
        try await scene.end([waiter])
        #expect(scene.order == [1])
    }

    @Test("queueLength ignores an in-memory node that returns only errors")
    func refusingNode() async throws {
        let scene = try Scene(processes: 2)
        let lease = try await scene.hold(0)
        let waiter = await scene.queue(1, as: 1)
        scene.nodes[0].deleteAllKeys()
        scene.nodes[0].refuse(with: "ERR broken")
        #expect(scene.nodes.queueLength(of: "r") == 1)
        waiter.cancel()
        await lease.release()
        try await scene.end()
    }

    @Test("The next in the queue gets the lock at once if the first has left")
    func firstLeaves() async throws {
        let scene = try Scene(processes: 4)
        let lease = try await scene.hold(0)
        let tasks = [await scene.queue(1, as: 1), await scene.queue(2, as: 2), await scene.queue(3, as: 3)]
        tasks[0].cancel()
        await scene.nodes.wait { $0.queueLength(of: "r") == 2 }
        await lease.release()
        try await scene.end(Array(tasks[1...]))
        #expect(scene.order == [2, 3])
    }

    @Test("A request that cannot reach a quorum leaves the queue of the other nodes")
    func outage() async throws {
        let scene = try Scene(processes: 2)
        let lease = try await scene.hold(0)
        let waiter = await scene.queue(1, as: 1)
        for node in 0...1 { scene.nodes[node].stop() }
        for _ in 0..<16 { await scene.clock.advance(by: .milliseconds(100)) }
        await scene.nodes.wait { $0[2].queueLength(of: "r") == 0 }
        waiter.cancel()
        await lease.release()
        try await scene.end()
    }
}
