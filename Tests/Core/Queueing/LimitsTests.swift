import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct LimitsTests {
    private let acquire = Command.Operation.verb(.acquire(milliseconds: 1_000))

    @Test("The number of commands that wait for a node is limited", arguments: [true, false])
    func queuedCommands(ready: Bool) {
        play(nodes: 1, connected: ready, { $0.inFlightLimit = Int.max...Int.max }) { script in
            script.fill(0, with: acquire, times: Limits.commandsPerNode - 1)
            #expect(script.refusal(of: script.acquire("last")) == nil)
            #expect(script.refusal(of: script.acquire("too many", attempts: 1))?.votes == [.failed(.overloaded)])
        }
    }

    @Test("A node with the maximum of open commands still gets the releases of those commands")
    func releasesWhenFull() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.fill(0, with: acquire, times: Limits.commandsPerNode)
            script.release(lock)
            #expect(script.sent(0).last?.isRelease == true)
        }
    }

    @Test("The number of owed releases is limited, and the oldest is dropped")
    func owedReleases() {
        play(nodes: 1) { script in
            script.disconnect(0)
            script.fill(0, with: .verb(.release()), times: Outbox.capacity + 1)
            script.awaitDial(0)
            script.connected(0)
            #expect(script.sent(0).count == Outbox.capacity)
            #expect(script.sent(0).first?.ownerID == OwnerID(number: 1), "number 0 is left to its TTL")
        }
    }

    @Test("An unconfirmed release that is dropped at the end of its connection is reported")
    func droppedWithConnection() {
        play(nodes: 1) { script in
            script.fill(0, with: .verb(.release()), times: Outbox.capacity + 1)
            script.disconnect(0)
            let dropped = script.reports.count { if case .releaseDropped(node: 0) = $0 { true } else { false } }
            #expect(dropped == 1)
        }
    }

    @Test("A release is reported as dropped only if its node is owed too many", arguments: [0, 1])
    func droppedRelease(capacity: Int) {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.disconnect(0)
            script.fill(0, with: .verb(.release()), times: Outbox.capacity - capacity)
            script.release(lock)
            let dropped = script.reports.count { if case .releaseDropped(0) = $0 { true } else { false } }
            #expect(dropped == 1 - capacity)
        }
    }

    @Test("One node and the maximum number of nodes both work", arguments: [1, Limits.nodes])
    func nodeCounts(nodes: Int) {
        play(nodes: nodes) { script in
            let lock = script.acquire()
            for node in 0..<nodes { script.serve(node) }
            script.release(lock)
            for node in 0..<nodes { script.serve(node) }
            #expect(script.takeAnswers().last == .released(lock))
        }
    }

    @Test("More nodes than allowed are a programming error")
    func tooManyNodes() async {
        await #expect(processExitsWith: .failure) {
            _ = Engine(Policy(nodes: Limits.nodes + 1))
        }
    }

    /// Serving this many locks takes gigabytes, so the test only checks the number.
    @Test("Lock numbers have enough bits for the maximum of locks")
    func lockNumbers() {
        #expect(Limits.sessions == 16_777_216)
        #expect(Limits.sessions <= Int(Int32.max))
    }

    @Test("The pause before a reconnect is drawn from the upper half of its range, with both ends")
    func reconnectRange() {
        let half = ReconnectBackoff.longestDelay / 2
        var backoff = ReconnectBackoff()
        for _ in 1...100 { _ = backoff.nextDelay(random: 0) }
        let pauses = [0, half.count, half.count + 1].map { backoff.nextDelay(random: UInt64($0)) }
        #expect(pauses == [half, ReconnectBackoff.longestDelay, half])
    }

    @Test("A counter is near the timestamp limit only if it could confirm a counter above that limit")
    func clocksEnd() {
        let lowest = Limits.fencingProposal + 1 - Limits.fencingCountersMissed
        #expect(Limits.isNearClocksEnd(lowest) && !Limits.isNearClocksEnd(lowest - 1))
    }

    @Test("The remaining limits have their documented values")
    func documentedLimits() {
        #expect(Limits.nodes == 15)
        #expect(Limits.resourceBytes == 1_024)
        #expect(ReconnectBackoff.firstDelay == .milliseconds(10))
        #expect(ReconnectBackoff.longestDelay == .seconds(1))
    }

    @Test("The node timeout is multiplied by the round trips that the slowest store needs")
    func stores() {
        #expect(Policy(stores: [.redis]).nodeTimeout == .milliseconds(500))
        #expect(Policy(stores: [.redis, .postgreSQL]).nodeTimeout == .milliseconds(1_500))
        #expect(Policy(stores: [.etcd, .mariaDB]).nodeTimeout == .seconds(2))
    }

    @Test("The lock table returns changed requests in order, and admits no more than its capacity")
    func lockTable() {
        var table = SessionTable()
        #expect(table.capacity == Limits.sessions && table.index(of: SessionID(generation: 0, index: 0)) == nil)
        table.capacity = 3
        let request = AcquireRequest(key: [1], ttl: .seconds(1), deadline: .distantFuture)
        let context = Context(now: Instant(nanoseconds: 0), policy: Policy(nodes: 1))
        for _ in 0...3 {
            if let lock = table.newSession() { _ = table.begin(lock, request: request, at: context) }
        }
        var order: [Int] = []
        while let index = table.nextChange() {
            order.append(index)
            table.settle(index, policy: Policy(nodes: 1))
        }
        #expect(order == [0, 1, 2])
    }

    @Test("An index is retired after its last generation, so that no session ID comes twice")
    func lastGeneration() {
        var table = SessionTable()
        table.lastGeneration = 1
        let indices = (1...3).map { _ in
            let lock = table.newSession()!
            table.giveBack(lock)
            return lock.index
        }
        #expect(indices == [0, 0, 1])
    }
}
