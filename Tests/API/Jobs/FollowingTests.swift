import Redlock
import RedlockAdmin
import RedlockTestSupport
import RedlockTesting
import Testing

/// The clock stands still unless a test advances it, so each other change reaches the follower by a notification.
@Suite("Following a leader", .timeLimit(.minutes(5)), .throttled(.tasks))
struct FollowingTests {
    private let clock = ManualClock()

    /// Leads until the task is cancelled, and returns when the body has begun.
    private func lead(_ redlock: Redlock, announcing value: String?) async -> (
        task: Task<Void, any Error>, token: Int64?
    ) {
        let (tokens, began) = AsyncStream<Int64>.makeStream()
        let task = Task {
            defer { began.finish() }
            try await redlock.lead("scheduler", announcing: value) { term in
                began.yield(term.fencingToken)
                await term.lease.waitForLoss()
            }
        }
        return (task, await tokens.first { _ in true })
    }

    private func stop(_ task: Task<Void, any Error>) async {
        task.cancel()
        _ = await task.result
    }

    @Test("A follower sees each term with its value and token, takes no place in the queue, and ends with its client")
    func terms() async throws {
        let nodes = InMemoryNodes(3, clock: clock)
        let (leader, follower) = (try Redlock(nodes: nodes), try Redlock(nodes: nodes))
        var changes = try follower.leaders(of: "scheduler").makeAsyncIterator()
        #expect(await changes.next() == .noLeader)
        for value in ["http://a", "", "ü\0\t:\n "] {
            let (task, token) = await lead(leader, announcing: value)
            let read = try await leader.leader(of: "scheduler")
            #expect(read.leader?.value == value && read.leader?.fencingToken == token)
            #expect(await changes.next() == read)
            #expect(try await follower.status(of: "scheduler").announcedValue == value)
            #expect(nodes.queueLength(of: "scheduler") == 0)
            await stop(task)
            #expect(await changes.next() == .noLeader)
        }
        await follower.shutdown()
        #expect(await changes.next() == nil)
        #expect(
            await #expect(throws: RedlockError.self) { try await follower.leader(of: "scheduler") }?.code == .shutDown)
        #expect(try await follower.leaders(of: "scheduler").contains { _ in true } == false)
    }

    @Test("A leader without a value is reported by its name")
    func withoutValue() async throws {
        let nodes = InMemoryNodes(1, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        let (task, _) = await lead(redlock, announcing: nil)
        let leader = try #require(try await redlock.leader(of: "scheduler").leader)
        #expect(leader.value == nil && leader.fencingToken == nil && leader.holder.contains("pid="))
        #expect(nodes.holder(of: "scheduler")?.hasPrefix(leader.leaseID) == true)
        await stop(task)
    }

    @Test("A crashed leader is shown until its lease expires, and an outage is not `noLeader`")
    func crashAndOutage() async throws {
        let nodes = InMemoryNodes(3, clock: clock)
        let (leader, follower) = (try Redlock(nodes: nodes), try Redlock(nodes: nodes))
        let (task, _) = await lead(leader, announcing: "a")
        var changes = try follower.leaders(of: "scheduler").makeAsyncIterator()
        let term = await changes.next()
        nodes.cutOff(leader)
        nodes.cutOff(follower)
        await clock.advance(by: .seconds(2))
        #expect(await changes.next() == .unknown)
        nodes.reconnect(follower)
        await clock.advance(by: .milliseconds(27_990))
        #expect(await changes.next() == term)
        await clock.advance(by: .milliseconds(20))
        #expect(await changes.next() == .noLeader)
        await stop(task)
    }

    @Test("After an empty restart, the leader is unknown until it has restored its value")
    func restart() async throws {
        let nodes = InMemoryNodes(1, clock: clock, keepsKeys: false)
        let (leader, follower) = (try Redlock(nodes: nodes), try Redlock(nodes: nodes))
        let (task, _) = await lead(leader, announcing: "a")
        let term = try await follower.leader(of: "scheduler")
        nodes.cutOff(leader)
        nodes[0].restart()
        await clock.advance(by: .seconds(2))
        #expect(try await follower.leader(of: "scheduler") == .unknown)
        nodes.reconnect(leader)
        await clock.advance(by: .seconds(2))
        #expect(try await follower.leader(of: "scheduler") == term)
        #expect(try await follower.status(of: "scheduler").fencingToken == term.leader?.fencingToken)
        await stop(task)
    }

    @Test("The body begins only after a quorum has the value")
    func announcedFirst() async throws {
        let nodes = InMemoryNodes(1, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        redlock.observe { if $0.kind == .acquired { nodes[0].refuse(with: "LOADING") } }
        let events = redlock.events()
        async let leading = lead(redlock, announcing: "a")
        _ = await events.first { $0.kind == .renewalFailed }
        nodes[0].accept()
        let ticker = Task { while !Task.isCancelled { await clock.advance(by: .milliseconds(10)) } }
        let task = await leading.task
        ticker.cancel()
        #expect(try await redlock.leader(of: "scheduler").leader?.value == "a")
        await stop(task)
    }

    @Test("A value above 1,024 bytes is refused before the lock is asked for")
    func limit() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1, clock: clock))
        let longest = String(repeating: "ü", count: 512)
        let before = await redlock.commandsSent
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.lead("scheduler", announcing: longest + "x") { _ in }
        }
        #expect(error?.code == .invalidArgument && error?.message.contains("1025 bytes") == true)
        #expect(await redlock.commandsSent == before)
        let (task, _) = await lead(redlock, announcing: longest)
        #expect(try await redlock.leader(of: "scheduler").leader?.value == longest)
        await stop(task)
    }

    @Test("A cancellation or a graceful shutdown ends one loop, and not the others")
    func endOfLoop() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1, clock: clock))
        let leaders = try redlock.leaders(of: "scheduler")
        var other = leaders.makeAsyncIterator()
        #expect(await other.next() == .noLeader)
        let (seen, signal) = AsyncStream<Void>.makeStream()
        try await redlock.withWaitsEnding(when: { for await _ in seen {} }) {
            for await _ in leaders { signal.finish() }
        }
        await Task { for await _ in leaders { unsafe withUnsafeCurrentTask { unsafe $0?.cancel() } } }.value
        let (task, _) = await lead(redlock, announcing: "a")
        #expect(await other.next()?.description.hasPrefix("a (token ") == true)
        await stop(task)
    }
}
