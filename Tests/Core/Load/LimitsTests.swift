import RedlockSimulation
import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct LimitsTests {
    private var context: Context { Context(now: Instant(nanoseconds: 0), policy: Policy(Parameters(nodes: 1))) }
    private let acquire = Command(.verb(.acquire(milliseconds: 1_000)), key: [1], ownerID: OwnerID(number: 1))
    private let release = Command(.verb(.release()), key: [1], ownerID: OwnerID(number: 1))
    private let broadcast = BroadcastID(number: 1)
    private let connection = ConnectionID(number: 1)

    private func session(ready: Bool) -> NodeSession {
        var session = NodeSession()
        _ = session.dialer.beginDial(connection, timeout: .seconds(1), at: context)
        if ready {
            _ = session.connected(connection, at: context)
        }
        return session
    }

    @Test("The number of commands that wait for a node is limited", arguments: [true, false])
    func queuedCommands(ready: Bool) {
        var session = session(ready: ready)
        for _ in 0..<Limits.commandsPerNode {
            let submission = session.submit(.init(acquire, broadcast: broadcast, at: context))
            if submission != (ready ? .send : .queued) { Issue.record("\(submission)") }
        }
        #expect(session.waitingCount == Limits.commandsPerNode)
        let submission = session.submit(.init(acquire, broadcast: broadcast, at: context))
        #expect(submission == .failed(.overloaded))
        #expect(session.waitingCount == Limits.commandsPerNode)
    }

    @Test("A node that has answered accepts the next command")
    func nextCommand() {
        var session = session(ready: true)
        for _ in 0..<Limits.commandsPerNode {
            _ = session.submit(.init(acquire, broadcast: broadcast, at: context))
        }
        _ = session.takeAnswered(at: context)
        let submission = session.submit(.init(acquire, broadcast: broadcast, at: context))
        #expect(submission == .send)
    }

    @Test("A node with the maximum of open commands still gets the releases of those commands")
    func releasesWhenFull() {
        var session = session(ready: true)
        for _ in 0..<Limits.commandsPerNode {
            _ = session.submit(.init(acquire, broadcast: broadcast, at: context))
        }
        for _ in 0..<Limits.commandsPerNode {
            let submission = session.submit(.init(release, broadcast: broadcast, at: context))
            if submission != .send { Issue.record("\(submission)") }
        }
        #expect(session.waitingCount == 2 * Limits.commandsPerNode)
        #expect(session.owed.count == 0)
    }

    @Test("The number of owed releases is limited, and the oldest is dropped")
    func owedReleases() throws {
        var session = session(ready: false)
        func submit(_ number: Int) -> NodeSession.Submission {
            let release = Command(.verb(.release()), key: [1], ownerID: OwnerID(number: UInt64(number)))
            return session.submit(.init(release, broadcast: broadcast, at: context))
        }
        for number in 0..<Limits.owedReleasesPerNode {
            let submission = submit(number)
            if submission != .owed(droppedOldest: false) { Issue.record("\(submission)") }
        }
        let last = submit(Limits.owedReleasesPerNode)
        #expect(last == .owed(droppedOldest: true))
        #expect(session.owed.count == Limits.owedReleasesPerNode)
        let send = session.connected(connection, at: context).send
        #expect(send.count == Limits.owedReleasesPerNode)
        #expect(send.first?.ownerID == OwnerID(number: 1), "number 0 is left to its ttl")
        #expect(send.last?.ownerID == OwnerID(number: UInt64(Limits.owedReleasesPerNode)))
    }

    @Test("The vote of an overloaded node fails at once")
    func overload() {
        play(nodes: 1) {
            // Otherwise the attempt would wait for capacity.
            $0.inFlightLimit = Int.max...Int.max
        } script: { script in
            script.fill(0, with: .verb(.acquire(milliseconds: 1_000)), times: Limits.commandsPerNode)
            let lock = script.acquire()
            let refusal = Refusal(reason: .unavailable, attempts: 1, votes: [.failed(.overloaded)])
            #expect(script.takeAnswers() == [.refused(lock, refusal)])
        }
    }

    @Test("An unconfirmed release that is dropped at the end of its connection is reported")
    func droppedWithConnection() {
        play(nodes: 1) { script in
            script.fill(0, with: .verb(.release()), times: Limits.owedReleasesPerNode + 1)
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
            script.fill(0, with: .verb(.release()), times: Limits.owedReleasesPerNode - capacity)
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
            _ = Engine(Parameters(nodes: Limits.nodes + 1))
        }
    }

    @Test("An empty set of nodes is a programming error")
    func noNodes() async {
        await #expect(processExitsWith: .failure) {
            _ = Engine(Parameters(nodes: 0))
        }
    }

    /// Serving this many locks takes gigabytes, so the test only checks the number.
    @Test("Lock numbers have enough bits for the maximum of locks")
    func lockNumbers() {
        #expect(Limits.locks == 16_777_216)
        #expect(Limits.locks <= Int(Int32.max))
    }

    @Test("The pause before a reconnect is drawn from the upper half of its range, with both ends")
    func reconnectRange() {
        let half = Limits.lastReconnectDelay / 2
        let pauses = [0, half.count, half.count + 1].map { Limits.reconnectDelay(after: 100, random: UInt64($0)) }
        #expect(pauses == [half, Limits.lastReconnectDelay, half])
    }

    @Test("A counter is near the timestamp limit only if it could confirm a counter above that limit")
    func clocksEnd() {
        let lowest = Limits.fencingProposal + 1 - Limits.fencingCountersMissed
        #expect(Limits.isNearClocksEnd(lowest) && !Limits.isNearClocksEnd(lowest - 1))
    }

    @Test("No reconnect waits longer than the last reconnect delay")
    func reconnectDelay() {
        var context = Context(
            now: Instant(nanoseconds: 0), policy: Policy(Parameters(nodes: 1)), generator: SplitMix64(seed: 1))
        var listener = Listener()
        var session = NodeSession()
        for number in 1...100 {
            let connection = ConnectionID(number: UInt64(number))
            listener.connect(connection, until: context.now + .seconds(1))
            listener.backOff(at: &context)
            _ = session.dialer.beginDial(connection, timeout: .seconds(1), at: context)
            _ = session.endConnection(reason: "refused", kind: .unreachable, at: &context)
            #expect(listener.deadline - context.now <= Limits.lastReconnectDelay)
            #expect(
                session.deadline(isHolding: false, policy: context.policy) - context.now <= Limits.lastReconnectDelay)
            context.now = context.now + Limits.lastReconnectDelay
        }
    }

    @Test("The remaining limits have their documented values")
    func documentedLimits() {
        #expect(Limits.nodes == 15)
        #expect(Limits.resourceBytes == 1_024)
        #expect(Limits.firstReconnectDelay == .milliseconds(10))
        #expect(Limits.lastReconnectDelay == .seconds(1))
    }

    @Test("The node timeout is multiplied by the round trips that the slowest store needs")
    func stores() {
        var parameters = Parameters(nodes: 4)
        parameters.adapt(to: [.redis, .mariaDB, .postgreSQL, .etcd])
        #expect(parameters.nodeTimeout == .milliseconds(400))
        #expect(parameters.unpipelined == NodeSet(1).union(NodeSet(3)))
    }

    @Test("The lock table returns changed requests in order, and admits no more than its capacity")
    func lockTable() {
        var table = LockTable()
        #expect(table.capacity == Limits.locks && table.index(of: LockID(generation: 0, index: 0)) == nil)
        table.capacity = 3
        let request = AcquireRequest(key: [1], ttl: .seconds(1), deadline: .distantFuture)
        for _ in 0...3 {
            if let lock = table.newLock() { _ = table.begin(lock, request: request, at: Instant(nanoseconds: 0)) }
        }
        var order: [Int] = []
        while let index = table.nextChange() {
            order.append(index)
            table.settle(index, policy: Policy(Parameters(nodes: 1)))
        }
        #expect(order == [0, 1, 2])
    }
}
