import Redlock
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite(.throttled(.tasks))
struct DetachTests {
    private let clock = ManualClock()
    private let ticket = Locked<LeaseTicket?>(nil)
    private let redlock: Redlock
    private let lease: Lease

    /// Takes a lease that is shorter than the node timeout, and then lets one of three nodes hang.
    init() async throws {
        let nodes = InMemoryNodes(3, clock: clock)
        redlock = try Redlock(nodes: nodes)
        lease = try await redlock.acquire("r", ttl: .milliseconds(400), waitingUpTo: .zero, autoRenew: false)
        nodes[2].hang()
    }

    @Test("A ticket waits for a hung node for a tenth of the TTL, and can be adopted afterwards")
    func hungNode() async throws {
        // Unlike detach(), this begins its wait before the clock moves.
        _ = immediateTask {
            await lease.waitForSlowerNodes()
            keep(try? await lease.detachWithoutExtension())
        }
        await clock.advance(by: .milliseconds(39))
        #expect(lease.isValid)
        await clock.advance(by: .milliseconds(1))
        try await adoptTicket()
    }

    @Test("detach waits for a hung node until its task is cancelled, and then returns the ticket")
    func cancelled() async throws {
        let detaching = immediateTask { keep(try? await lease.detach()) }
        // No event shows that a call does not return.
        try await Task.sleep(for: .milliseconds(200))
        #expect(lease.isValid)
        detaching.cancel()
        try await adoptTicket()
    }

    private func keep(_ detached: LeaseTicket?) {
        ticket.withLock { $0 = detached }
    }

    private func adoptTicket() async throws {
        try await eventually("the lease is detached") { ticket.withLock { $0 != nil } }
        let detached = try #require(ticket.withLock { $0 })
        try await redlock.adopt(detached).release()
    }

    @Test("A lease that is lost while it waits for a slow node gives no ticket")
    func lost() async throws {
        await clock.advance(by: .seconds(1))
        let error = await #expect(throws: RedlockError.self) { try await lease.detachWithoutExtension() }
        #expect(error?.code == .lost)
    }

    @Test("A client with other nodes does not call a ticket lost, because its lock may be held")
    func otherNodes() async throws {
        let ticket = try await lease.detachWithoutExtension()
        let other = try Redlock(nodes: InMemoryNodes(5, clock: clock))
        let error = await #expect(throws: RedlockError.self) { try await other.adopt(ticket) }
        #expect(error?.code == .unavailable)
    }
}
