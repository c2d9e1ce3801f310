import RedlockTestSupport
import Testing

@testable import RedlockCore

/// More requests than the nodes answer at once, and a process that is late.
@Suite(.throttled(.computation))
struct LoadTests {
    private func narrow(_ settings: inout Settings) { settings.inFlightLimit = 1...1 }

    private func names(_ commands: [Command]) -> [String] { commands.map { String(decoding: $0.key, as: UTF8.self) } }

    private func overloads(_ script: Script) -> Int {
        script.reports.count { if case .overloaded = $0 { true } else { false } }
    }

    /// Acquires a lease on one node.
    private func hold(_ key: String, ttl: Int64 = 9, autoRenew: Bool = false, _ script: Script) -> SessionID {
        let lock = script.acquire(key, ttl: .seconds(ttl), autoRenew: autoRenew)
        script.serve(0)
        _ = script.takeAnswers()
        return lock
    }

    // MARK: Stalled nodes, and the end of a wait for capacity

    @Test("A stall fails a new attempt at once, but not those that wait for capacity")
    func stallAndBacklog() {
        play(nodes: 1, { $0.inFlightLimit = 4...4 }) { script in
            script.acquire("a")
            script.advance(by: script.policy.nodeTimeout)
            #expect(script.refusal(of: script.acquire("b", attempts: 1))?.reason == .unavailable)
        }
        play(nodes: 1, { $0.inFlightLimit = 4...4 }) { script in
            let last = ["a", "b", "c", "d", "e"].map { script.acquire($0) }[4]
            script.advance(by: script.policy.nodeTimeout)
            for _ in 0..<3 { script.reply(0, .granted) }
            script.reply(0, .granted)
            #expect(script.refusal(of: last) == nil)
        }
    }

    @Test("A stalled node fails no new attempt at once if it is full, or if others wait", arguments: [1, 4])
    func joinsBacklog(limit: Int) {
        play(nodes: 1, { $0.inFlightLimit = limit...limit }) { script in
            for key in 0..<(limit == 1 ? 1 : 5) { script.acquire("\(key)") }
            script.advance(by: script.policy.nodeTimeout)
            for _ in 0..<limit / 2 { script.reply(0, .granted) }
            #expect(script.refusal(of: script.acquire("new", attempts: 1)) == nil)
        }
    }

    @Test("An attempt does not wait for a full minority, although the other nodes are still connecting")
    func fullMinority() {
        play(connected: false, { $0.inFlightLimit = 2...2 }) { script in
            script.connected(2)
            script.fill(2, with: .verb(.release()), times: 1)
            for key in ["a", "b"] { script.acquire(key) }
            #expect(names(script.sent(2)) == ["a", "b"])
        }
    }

    @Test(
        "The backlog waits until a stalled node has answered all timed-out votes, even if it has capacity"
    )
    func capacityDuringStall() {
        play(nodes: 1, { $0.inFlightLimit = 4...4 }) { script in
            for key in ["a", "b", "c", "d", "e"] { script.acquire(key, wait: .seconds(5), attempts: 1) }
            // Four attempts time out.
            script.advance(by: .milliseconds(1_250))
            for _ in 0..<3 { script.reply(0, .granted) }
            #expect(!script.engine.sessions.backlog.isEmpty)
            script.reply(0, .granted)
            #expect(names(script.unanswered(0)) == ["e"])
        }
    }

    @Test("A request that gets no capacity is refused with the votes of all nodes")
    func votesWithoutCapacity() {
        play(nodes: 3, narrow) { script in
            script.acquire("a")
            let lock = script.acquire("b", attempts: 1)
            script.advance(by: .seconds(2))
            #expect(script.refusal(of: lock)?.votes == .counts((.failed(.stalled), 3)))
        }
    }

    @Test("The head of a queue waits only briefly for capacity if a request behind it is overdue")
    func hurried() {
        play(nodes: 1, narrow) { script in
            func wait(_ lock: SessionID) -> Nanoseconds {
                script.engine.sessions.table.deadlines[Int(lock.index)] - script.now
            }
            script.acquire("other")
            let cancelled = script.acquire(wait: .seconds(60))
            let (first, second) = (script.acquire(wait: .seconds(60)), script.acquire(wait: .seconds(60)))
            script.cancel(cancelled)
            #expect(wait(first) == .seconds(60))
            script.acquire()
            script.cancel(first)
            #expect(wait(second) == .seconds(2))
        }
    }

    @Test("An extension that waited for capacity asks the nodes for its own TTL, by which its validity is counted")
    func ttlInBacklog() {
        play(nodes: 1, narrow) { script in
            let lock = hold("a", script)
            script.acquire("b")
            script.extend(lock, ttl: .seconds(20))
            script.serve(0)
            #expect(script.operations(0).contains(.verb(.extend(milliseconds: 20_000))))
        }
    }

    @Test("The end of the maximum hold is no overload, although an extension waits for capacity")
    func maximumHoldInBacklog() {
        play(nodes: 1, { ($0.inFlightLimit, $0.nodeTimeout) = (1...1, .seconds(60)) }) {
            script in
            let lock = script.hold(maximumHold: .seconds(5))
            script.acquire("b")
            script.extend(lock)
            script.advance(by: .seconds(5))
            #expect(script.machine(of: lock).state == .lost(.maximumHold) && overloads(script) == 0)
        }
    }

    // MARK: The in-flight limit

    @Test("Attempts wait until a quorum has capacity, and the slowest node does not set the pace")
    func quorumHasCapacity() {
        play(nodes: 3, narrow) { script in
            script.acquire("a")
            script.acquire("b")
            script.reply(0, .granted)
            #expect(names(script.sent(0)) == ["a"])
            script.reply(1, .granted)
            #expect(names(script.sent(0)) == ["a", "b"])
            #expect(names(script.unanswered(2)) == ["a", "b"])
        }
    }

    @Test("An unreachable node does not count as having capacity")
    func nodeAway() {
        play(nodes: 3, narrow) { script in
            script.disconnect(2)
            script.acquire("a")
            script.acquire("b")
            script.reply(0, .granted)
            #expect(names(script.sent(0)) == ["a"])
        }
    }

    @Test("An outage is reported at once, also to requests that wait for capacity")
    func outage() {
        play(nodes: 1, narrow) { script in
            script.acquire("a", attempts: 1)
            script.acquire("b", attempts: 1)
            script.disconnect(0)
            #expect(script.takeAnswers().count == 2)
            #expect(overloads(script) == 0)
        }
    }

    @Test("An in-flight limit doubles with each round trip of prompt answers, up to its limit")
    func growth() {
        #expect(Policy(nodes: 1).inFlightLimit == 64...2_048)
        play(nodes: 1) {
            $0.inFlightLimit = 4...32
        } script: { script in
            for key in 0..<100 { script.acquire("\(key)") }
            var sizes: [Int] = []
            for _ in 0..<5 {
                sizes.append(script.unanswered(0).count)
                for _ in script.unanswered(0) { script.reply(0, .granted) }
            }
            #expect(sizes == [4, 8, 16, 32, 32])
        }
    }

    @Test("An in-flight limit grows with distance, not with queueing, and a stall halves it")
    func size() {
        var inFlightLimit = InFlightLimit(2...100)
        for delay: Int64 in [300, 301, 349, 349] {
            inFlightLimit.recordAnswer(after: .milliseconds(delay))
        }
        #expect(inFlightLimit.size == 6)
        inFlightLimit.recordAnswer(after: .milliseconds(350))
        #expect(inFlightLimit.size == 6)
        inFlightLimit.recordStall()
        #expect(inFlightLimit.size == 3)
        inFlightLimit.recordStall()
        #expect(inFlightLimit.size == 2)
        inFlightLimit.reset()
        inFlightLimit.recordAnswer(after: .milliseconds(400))
        #expect(inFlightLimit.size == 3, "the next connection may lead to a more distant server")
    }

    @Test("A stall halves the in-flight limit once, however many commands time out")
    func oneStall() {
        play(nodes: 1, { $0.inFlightLimit = 2...16 }) { script in
            for key in 0..<100 { script.acquire("old \(key)") }
            script.run()
            for key in 0..<3 { script.acquire("late \(key)") }
            script.advance(by: script.policy.nodeTimeout)
            script.run()
            for key in 0..<50 { script.acquire("new \(key)") }
            #expect(script.unanswered(0).count == 8)
        }
    }

    @Test("Load is shed only if the backlog outlasts the wait, and throughput was measured for that long")
    func paceOfAttempts() {
        func takesLonger(_ attempts: Int, than milliseconds: Int64, begun: Int) -> Bool {
            var drainRate = DrainRate()
            for time: Int64 in [0, 60, 120] {
                drainRate.advance(to: Instant(nanoseconds: 0) + .milliseconds(time), nodeTimeout: .milliseconds(100))
            }
            for _ in 0..<begun { drainRate.countAttempt() }
            return drainRate.takesLonger(attempts, than: .milliseconds(milliseconds))
        }
        #expect(!takesLonger(0, than: 100, begun: 0))
        #expect(takesLonger(1, than: 119, begun: 0) && !takesLonger(1, than: 120, begun: 0))
        #expect(takesLonger(3, than: 89, begun: 4) && !takesLonger(3, than: 90, begun: 4))
        #expect(takesLonger(100, than: 120, begun: 4) && !takesLonger(100, than: 121, begun: 4))
    }

    // MARK: The backlog

    @Test("The validity of a lease counts from when its attempt left the backlog, not from its grant")
    func validity() {
        play(nodes: 1, narrow) { script in
            script.acquire("a")
            let lock = script.acquire("b")
            script.advance(by: .milliseconds(50))
            script.reply(0, .granted)
            let end = script.now + .milliseconds(9_898)
            script.advance(by: .milliseconds(50))
            script.reply(0, .granted)
            #expect(script.takeAnswers().last == .granted(lock, Grant(validUntil: end, attempts: 1, votes: [.granted])))
        }
    }

    @Test(
        "Extensions alternate with attempts in the backlog, but go first once half-way to a loss",
        arguments: [(4_000, ["short", "old", "long", "new"]), (4_002, ["short", "long", "old", "new"])])
    func order(age: Int, expected: [String]) {
        play(nodes: 1, narrow) { script in
            let leases = [hold("long", ttl: 9, script), hold("short", ttl: 8, script)]
            script.advance(by: .milliseconds(Int64(age)))
            for key in ["sent", "old", "new"] {
                script.acquire(key)
                script.advance(by: .milliseconds(1))
            }
            for lease in leases { script.extend(lease) }
            script.serve(0)
            #expect(names(script.sent(0)).suffix(4) == expected[...])
        }
    }

    @Test("A renewal that only checks the keys of a plain lease gains no validity by waiting")
    func extraRenewal() {
        play(nodes: 1, narrow) { script in
            script.wallLead = .zero
            let lock = hold("a", ttl: 10, script)
            let end = script.now + .milliseconds(9_898)
            script.adminRequest(.trialWrite)
            script.wallLead = .seconds(1)
            script.timer()
            script.advance(by: .milliseconds(50))
            script.serve(0)
            #expect(script.takeAnswers().last == .extended(lock, until: end, []))
        }
    }

    @Test("An extension that a caller asked for gains no validity by waiting")
    func extensionByHand() {
        play(nodes: 1, narrow) { script in
            let lock = hold("a", autoRenew: true, script)
            script.acquire("b")
            let caller = script.extend(lock, ttl: .seconds(10))
            let end = script.now + .milliseconds(9_898)
            script.advance(by: .milliseconds(50))
            script.serve(0)
            #expect(script.takeAnswers().last == .extended(lock, until: end, [caller]))
        }
    }

    @Test("An extension that is too late to save its lease yields to one that is still in time")
    func tooLate() {
        play(nodes: 1, narrow) { script in
            var leases = [hold("late", ttl: 1, script)]
            script.advance(by: .milliseconds(200))
            leases.append(hold("other", ttl: 1, script))
            script.advance(by: .milliseconds(650))
            script.acquire("sent")
            for lease in leases { script.extend(lease) }
            script.serve(0)
            #expect(names(script.sent(0)).suffix(2) == ["other", "late"])
        }
    }

    @Test("A request that finds no capacity is refused as overloaded after four node timeouts, with one report")
    func refusal() {
        play(nodes: 1, narrow) { script in
            script.acquire("sent")
            let locks = ["a", "b"].map { script.acquire($0, attempts: 1) }
            script.fill(0, with: .verb(.release()), times: 1)
            script.advance(by: .milliseconds(1_999))
            _ = script.takeAnswers()
            script.advance(by: .milliseconds(1))
            let refusal = Refusal(reason: .unavailable, attempts: 1, votes: [.failed(.stalled)])
            #expect(script.takeAnswers() == locks.map { .refused($0, refusal) })
            #expect(overloads(script) == 1)
        }
    }

    /// Asks for 30 locks, and lets the node grant one every 50 ms, for this many of them.
    private func crowd(granting count: Int, _ script: Script) {
        for key in 0..<30 { script.acquire("\(key)", ttl: .seconds(30), wait: .seconds(60)) }
        for _ in 0..<count {
            script.advance(by: .milliseconds(250))
            script.reply(0, .granted)
        }
        _ = script.takeAnswers()
    }

    @Test("A request that the backlog will not reach in time is refused at once and for good, with one report")
    func earlyRefusal() {
        play(nodes: 1, narrow) { script in
            crowd(granting: 10, script)
            let locks = [script.acquire("a"), script.acquire("b", wait: .milliseconds(2_500))]
            let refusal = Refusal(reason: .unavailable, attempts: 1, votes: [.failed(.overloaded)])
            #expect(script.takeAnswers() == locks.map { .refused($0, refusal) })
            #expect(overloads(script) == 1)
        }
    }

    @Test("A request is not refused for the pace of an earlier backlog")
    func earlierPace() {
        play(nodes: 1, narrow) { script in
            crowd(granting: 30, script)
            for key in 0..<30 { script.acquire("new \(key)") }
            #expect(script.takeAnswers().isEmpty)
        }
    }

    @Test(
        "A request is not shed if its wait exceeds the overload's age or the backlog's expected delay",
        arguments: [(7, 0), (10, 2_501), (22, 0)])
    func noEarlyRefusal(granted: Int, wait: Int) {
        play(nodes: 1, narrow) { script in
            crowd(granting: granted, script)
            script.acquire("a", wait: .milliseconds(Int64(wait)))
            #expect(script.takeAnswers().isEmpty)
        }
    }

    @Test(
        "An older request enters the backlog ahead of younger ones, and is not refused for them",
        arguments: [4_500, 90_000] as [Int64])
    func olderRequest(wait: Int64) {
        play(nodes: 1, narrow) { script in
            let holder = hold("a", script)
            script.acquire("a", wait: .milliseconds(wait))
            script.advance(by: .milliseconds(1))
            crowd(granting: 10, script)
            script.release(holder)
            for _ in 0..<2 { script.reply(0, .granted) }
            #expect(names(script.unanswered(0).filter(\.isAcquire)) == ["a"])
        }
    }

    @Test("A pause of this process is no overload", arguments: [0, 1])
    func pauseInBacklog(answersAfter: Int) {
        play(nodes: 1, narrow) { script in
            crowd(granting: 1, script)
            script.pause(for: .seconds(3))
            script.reply(0..<answersAfter, .granted)
            _ = script.takeAnswers()
            script.acquire("a")
            #expect(script.takeAnswers().isEmpty)
        }
    }

    @Test("A request without a wait does not share the long wait for capacity of the request ahead of it")
    func overdue() {
        play(nodes: 1, narrow) { script in
            crowd(granting: 0, script)
            script.acquire("a", wait: .seconds(60))
            let hurried = script.acquire("a")
            for _ in 1...4 {
                script.advance(by: .milliseconds(400))
                script.reply(0, .granted)
            }
            script.advance(by: .milliseconds(399))
            _ = script.takeAnswers()
            script.advance(by: .milliseconds(1))
            #expect(script.takeAnswers().map { if case .refused(hurried, _) = $0 { true } else { false } } == [true])
        }
    }

    @Test("A lease that is lost while its extension waits for capacity names the overload")
    func loss() {
        play(nodes: 1) {
            narrow(&$0)
            $0.nodeTimeout = .seconds(1)
        } script: { script in
            let lock = hold("a", ttl: 1, autoRenew: true, script)
            script.acquire("b")
            script.advance(by: .milliseconds(900))
            guard case .lost(lock, let loss)? = script.takeAnswers().first else {
                return script.complain("nothing is lost")
            }
            #expect(loss.votes == [.failed(.overloaded)])
            #expect(overloads(script) == 1)
        }
    }

    @Test("Nothing is sent for a request that is cancelled, or a lease that is released, while it waits for capacity")
    func keeping() {
        play(nodes: 1, narrow) { script in
            let lease = hold("a", script)
            script.acquire("sent")
            script.cancel(script.acquire("cancelled"))
            script.extend(lease)
            script.release(lease)
            script.serve(0)
            #expect(names(script.sent(0)) == ["a", "sent", "a"])
            #expect(script.sent(0).last?.isRelease == true)
        }
    }

    // MARK: Spreading

    @Test("The first extensions of many leases are spread over a third of the TTL, and those of few are not")
    func spreading() {
        play(nodes: 1) { script in
            let locks = (0..<300).map { hold("\($0)", autoRenew: true, script) }
            let instants = locks.map { script.machine(of: $0).lease.nextRenewal }
            let regular = script.now + .seconds(3)
            #expect(instants.prefix(Limits.inFlightLimit.lowerBound).allSatisfy { $0 == regular })
            #expect(instants.allSatisfy { script.now < $0 && $0 <= regular })
            #expect(Set(instants).count == 5)
            #expect(script.machine(of: hold("plain", script)).lease.nextRenewal == .distantFuture)
        }

    }

    // MARK: A process that is late

    @Test("The node timeout of a command counts from when it was written, and its validity from before")
    func lateWrite() {
        play(nodes: 1) { script in
            let start = script.now
            let lock = script.acquire()
            script.pause(for: .seconds(2))
            script.wroteLate(since: start)
            #expect(script.nextDeadline == script.now + script.policy.nodeTimeout)
            script.advance(by: .milliseconds(499))
            script.serve(0)
            let grant = Grant(validUntil: start + .milliseconds(9_898), attempts: 1, votes: [.granted])
            #expect(script.takeAnswers() == [.granted(lock, grant)])
        }
    }

    @Test("A delayed write does not extend the timeout of earlier commands")
    func earlierWrite() {
        play(nodes: 1) { script in
            script.acquire("a")
            let deadline = script.nextDeadline
            script.pause(for: .milliseconds(10))
            let start = script.now
            script.acquire("b")
            script.pause(for: .milliseconds(50))
            script.wroteLate(since: start)
            #expect(script.nextDeadline == deadline)
        }
    }

    @Test("A command does not time out, nor is its node silent, while its answer may be unread")
    func unread() {
        play(nodes: 1) { script in
            script.adminRequest(.trialWrite)
            let receivedUntil = script.now + script.policy.nodeTimeout
            script.pause(for: .seconds(60))
            script.handle(.timer(receivedUntil: receivedUntil - Nanoseconds(1)))
            #expect(script.isResponsive(0))
            script.handle(.timer(receivedUntil: receivedUntil))
            #expect(!script.isResponsive(0) && script.isUp(0))
        }
    }

    @Test("An in-flight limit grows only while half of it is used", arguments: [1, 2])
    func growth(atOnce: Int) {
        play(nodes: 1, { $0.inFlightLimit = 4...8 }) { script in
            for number in 0..<atOnce { script.acquire("first \(number)") }
            script.serve(0)
            for number in 0..<8 { script.acquire("\(number)") }
            #expect(script.unanswered(0).count == 3 + atOnce)
        }
    }

    @Test("Each backlog reports its own overload")
    func secondBacklog() {
        play(nodes: 1, narrow) { script in
            for round in 1...2 {
                for key in ["late", "refused"] { script.acquire("\(key) \(round)") }
                script.advance(by: .seconds(2))
                script.serve(0)
                #expect(overloads(script) == round)
            }
        }
    }

    @Test("A new connection begins with the initial in-flight limit", arguments: [false, true])
    func limitOfNewConnection(reconnects: Bool) {
        play(nodes: 1, { $0.inFlightLimit = 4...8 }) { script in
            for key in 0..<50 { script.acquire("old \(key)") }
            script.run()
            if reconnects { script.disconnect(0) }
            script.run(for: .milliseconds(10))
            for key in 0..<50 { script.acquire("new \(key)") }
            #expect(script.unanswered(0).count == (reconnects ? 4 : 8))
        }
    }

    @Test("Releases in flight hold back attempts, and not renewals")
    func renewalsBesideReleases() {
        play(nodes: 1, { $0.inFlightLimit = 4...4 }) { script in
            let leases = (0..<10).map { script.acquire("\($0)") }
            script.run()
            for lease in leases.prefix(4) { script.release(lease) }
            script.acquire("new")
            for lease in leases.dropFirst(4) { script.extend(lease) }
            #expect(script.unanswered(0).dropFirst(4).map(\.isExtension) == [true, true, true, true])
            script.run()
            for lease in leases.dropFirst(4) { script.extend(lease) }
            #expect(script.unanswered(0).count == 4, "answered releases make no room")
        }
    }
}

extension InFlightLimit {
    /// Takes an answer while the whole limit is in use. The node timeout is 100 ms.
    fileprivate mutating func recordAnswer(after delay: Nanoseconds) {
        let start = Instant(nanoseconds: 0)
        recordAnswer(
            sentAt: start, inFlight: size, at: Context(now: start + delay, policy: Policy(nodes: 1)))
    }
}
