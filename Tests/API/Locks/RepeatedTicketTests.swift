import Redlock
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("A ticket that is delivered twice", .timeLimit(.minutes(2)), .throttled(.tasks))
struct RepeatedTicketTests {
    private let clock = ManualClock()
    private let nodes: InMemoryNodes
    private let first: Redlock
    private let second: Redlock
    private let ticket: LeaseTicket

    init() async throws {
        nodes = InMemoryNodes(3, clock: clock)
        first = try Redlock(nodes: nodes)
        second = try Redlock(nodes: nodes)
        ticket = try await first.acquire("r", waitingUpTo: .zero).detach()
    }

    private func refusal(by client: Redlock) async -> RedlockError.Code? {
        await #expect(throws: RedlockError.self) { try await client.adopt(ticket) }?.code
    }

    @Test("A second adoption fails for as long as the first lasts, and the release leaves no key")
    func twice() async throws {
        let lease = try await first.adopt(ticket)
        await clock.advance(by: .seconds(100))
        for client in [first, second] { #expect(await refusal(by: client) == .heldByAnother) }
        #expect(await lease.release())
        #expect(await refusal(by: second) == .lost)
        #expect(nodes.allSatisfy { $0.keyCount == 0 })
    }

    @Test("Of three adopters that start together, one gets the lease")
    func together() async throws {
        let clients = [first, second, try Redlock(nodes: nodes)]
        let calls = clients.map { client in immediateTask { try? await client.adopt(ticket) } }
        var leases: [Lease] = []
        for call in calls { if let lease = await call.value { leases.append(lease) } }
        #expect(leases.count == 1)
    }

    @Test("After the adopter has detached the lease, another process can adopt it")
    func passedOn() async throws {
        let next = try await first.adopt(ticket).detach()
        #expect(try await second.adopt(ticket).release() && next == ticket)
    }

    @Test("The ticket of an adopter that is cut off cannot be adopted again", arguments: [nil, Duration.seconds(300)])
    func cutOff(extension ttl: Duration?) async throws {
        let lease = try await first.adopt(ticket)
        await clock.advance(by: .seconds(4))
        try await lease.extend(ttl: ttl)
        nodes.cutOff(first)
        while nodes.isHeld("r") {
            #expect(await refusal(by: second) == .heldByAnother)
            await clock.advance(by: .milliseconds(500))
        }
        #expect(await refusal(by: second) == .lost)
    }

    @Test("An extension by the ticket does not displace an adopter that is away")
    func extendedByTicket() async throws {
        let lease = try await first.adopt(ticket)
        nodes.cutOff(first)
        for _ in 0..<3 {
            await clock.advance(by: .seconds(20))
            try await second.extend(ticket)
        }
        #expect(await refusal(by: second) == .heldByAnother)
        withExtendedLifetime(lease) {}
    }

    @Test("A limit on the wait ends an adoption")
    func waitLimit() async throws {
        for node in nodes { node.delay(by: .milliseconds(200)) }
        let call = immediateTask {
            await #expect(throws: RedlockError.self) {
                try await second.withWaitsEnding(after: .milliseconds(100)) { try await second.adopt(ticket) }
            }
        }
        await clock.advance(by: .milliseconds(100))
        for node in nodes { node.delay(by: .zero) }
        await clock.advance(by: .seconds(1))
        #expect(await call.value?.code == .unavailable)
        #expect(try await second.adopt(ticket).release())
    }

    @Test("An adopter keeps others out of a ticket whose keys were extended beyond its TTL")
    func extendedBeforeDetach() async throws {
        let maker = try await first.acquire("long", waitingUpTo: .zero)
        try await maker.extend(ttl: .seconds(600))
        let ticket = try await maker.detach()
        let late = try await first.adopt(ticket)
        nodes.cutOff(first)
        await clock.advance(by: .seconds(300))
        #expect(await #expect(throws: RedlockError.self) { try await second.adopt(ticket) }?.code == .heldByAnother)
        withExtendedLifetime(late) {}
    }

    @Test("An adopter takes over, and releases, the key of a node that has missed the adoption", arguments: [0, 6])
    func missedAdoption(seconds: Int) async throws {
        nodes[2].stop()
        let lease = try await first.adopt(ticket)
        nodes[2].start()
        await clock.advance(by: .seconds(seconds))
        if seconds > 0 {
            nodes[0].hang()
            try await lease.extend()
            nodes[0].resume()
        }
        #expect(await lease.release())
        await clock.advance(by: .seconds(3))
        #expect(nodes.allSatisfy { $0.keyCount == 0 })
    }

    @Test("An adoption waits for a quarantined node if another lacks the key, and keeps the ticket alive")
    func quarantineAndMissingKey() async throws {
        nodes[2].deleteKey("r")
        nodes[1].restart()
        await clock.advance(by: .seconds(1))
        let call = immediateTask { try await second.adopt(ticket) }
        await clock.advance(by: .seconds(45))
        #expect(try await call.value.isValid)
    }

    @Test("An extension by the ticket restores its key on a minority, but never a lock that has ended")
    func restoredByExtension() async throws {
        nodes[2].deleteKey("r")
        try await second.extend(ticket)
        #expect(nodes.map(\.keyCount) == [1, 1, 1])
        for node in nodes.prefix(2) { node.deleteKey("r") }
        #expect(await #expect(throws: RedlockError.self) { try await second.extend(ticket) }?.code == .lost)
        #expect(nodes.map(\.keyCount) == [0, 0, 1])
    }

    @Test("The ticket can still extend and release an adopted lock")
    func printedTicket() async throws {
        let lease = try await first.adopt(ticket)
        try await second.extend(ticket)
        #expect(try await second.release(ticket))
        #expect(nodes.allSatisfy { $0.keyCount == 0 })
        await lease.release()
    }
}
