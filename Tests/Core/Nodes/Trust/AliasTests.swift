import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Nodes that are different names of one server.
@Suite("Aliases", .throttled(.computation))
struct AliasTests {
    private static let quarantine = QuarantineLength.standard.full

    /// Nodes 0 and 1 are one server, node 2 is another.
    private static func play(nodes: Int = 3, aliases: Bool = true, script: (Script) throws -> Void) rethrows {
        try RedlockCoreTests.play(nodes: nodes, connected: false) {
            stage in
            if aliases { for node in 0..<nodes { stage.connected(node, server(node < 2 ? "a" : "\(node)")) } }
            try script(stage)
        }
    }

    private static func server(_ runID: String) -> Handshake {
        .server(ServerInfo(runID))
    }

    private static func pairs(_ script: Script) -> [[Int]] {
        script.reports.compactMap { if case .sameServer(let node, let first) = $0 { [node, first] } else { nil } }
    }

    private static func reconnect(_ script: Script, _ node: Int, _ handshake: Handshake) {
        script.disconnect(node)
        while script.connection(node) == nil { script.advance(to: script.nextDeadline) }
        script.connected(node, handshake)
    }

    @Test("an alias of a server is sent no acquire, and its vote refers to the first name")
    func secondName() {
        Self.play { script in
            let lock = script.acquire(attempts: 1)
            script.reply(0, .granted)
            #expect(script.sent(1).isEmpty)
            #expect(script.takeAnswers() == [], "the server has one vote, and a quorum is two")
            script.reply(2, .refused())
            let votes: [Vote] = [.granted, .failed(.sameServer(as: 0)), .heldByAnother]
            #expect(
                script.takeAnswers() == [.refused(lock, Refusal(reason: .heldByAnother, attempts: 1, votes: votes))])
            #expect(Self.pairs(script) == [[1, 0]])
        }
    }

    @Test("three names of one server do not make a quorum")
    func threeNames() {
        Self.play(aliases: false) { script in
            for node in 0..<3 { script.connected(node, Self.server("a")) }
            let lock = script.acquire()
            guard case .refused(lock, let refusal) = script.takeAnswers().first else {
                return script.complain("not refused")
            }
            #expect(refusal.reason == .unavailable)
            #expect(refusal.votes[1...] == [.failed(.sameServer(as: 0)), .failed(.sameServer(as: 0))])
            #expect(Self.pairs(script) == [[1, 0], [2, 0]])
        }
    }

    @Test("an acquire that waits for the connection is not sent to an alias")
    func queued() {
        Self.play(aliases: false) { script in
            let lock = script.acquire(attempts: 1)
            script.connected(1, Self.server("a"))
            script.connected(0, Self.server("a"))
            script.connected(2, Self.server("b"))
            #expect(script.sent(0).isEmpty, "the first that was connected has the vote")
            script.reply(1, .granted)
            script.reply(2, .refused())
            let votes: [Vote] = [.failed(.sameServer(as: 1)), .granted, .heldByAnother]
            #expect(
                script.takeAnswers() == [.refused(lock, Refusal(reason: .heldByAnother, attempts: 1, votes: votes))])
        }
    }

    @Test("an alias of a server cannot confirm an extension, a repair or a release")
    func laterVotes() {
        Self.play { script in
            let lock = script.acquire()
            script.reply(0, .granted)
            script.reply(2, .granted)
            _ = script.takeAnswers()
            script.extend(lock)
            script.reply(0, .granted)
            #expect(script.takeAnswers() == [], "the server counts once")
            script.reply(2, .missing)
            guard case .notExtended(lock, let refusal, _)? = script.takeAnswers().first else {
                return script.complain("extended on one server")
            }
            #expect(refusal.votes == [.granted, .failed(.sameServer(as: 0)), .missing])
            script.advance(by: .seconds(5))
            script.release(lock)
            script.reply(0, .granted)
            #expect(script.takeAnswers() == [], "two servers are to confirm it")
            script.reply(2, .missing)
            #expect(script.takeAnswers() == [.released(lock)])
            #expect(script.sent(1).isEmpty)
        }
    }

    @Test("two names of one server confirm a release only once")
    func release() {
        Self.play(aliases: false) { script in
            for node in 0..<3 { script.connected(node, Self.server("\(node)")) }
            let lock = script.hold()
            Self.reconnect(script, 1, Self.server("0"))
            script.release(lock)
            script.serve(0)
            script.serve(1)
            #expect(script.takeAnswers() == [], "two servers are to confirm it")
            script.serve(2)
            #expect(script.takeAnswers() == [.released(lock)])
        }
    }

    @Test("a fencing counter is raised once on each server")
    func raise() {
        Self.play { script in
            script.acquire(attempts: 1, wallClock: 1_000)
            script.reply(0, .tooLow(5_000))
            script.reply(2, .tooLow(6_000))
            script.reply(0, .granted)
            #expect(script.sent(1).isEmpty)
            #expect(script.takeAnswers() == [])
            script.reply(2, .refused(milliseconds: 1))
            guard case .refused = script.takeAnswers().last else { return script.complain("granted on one server") }
        }
    }

    @Test("an alias of a server gets no subscription connection")
    func listener() {
        Self.play { script in
            script.acquire(wait: .seconds(1))
            script.refuse(0, for: 60_000)
            script.refuse(2, for: 60_000)
            #expect(script.isBeingListenedTo(0))
            #expect(!script.isBeingListenedTo(1))
        }
    }

    @Test("after a restart the first name keeps the vote, whichever name is connected first")
    func restart() {
        Self.play { script in
            let again = Self.server("a2")
            script.disconnect(0)
            Self.reconnect(script, 1, again)
            script.acquire()
            #expect(script.sent(1).isEmpty, "what it granted as node 0 may count still")
            while script.connection(0) == nil { script.advance(to: script.nextDeadline) }
            script.connected(0, again)
            let asked = script.sent(0).count
            script.acquire("another", wait: .seconds(60))
            #expect(script.sent(0).count > asked)
            #expect(script.sent(1).isEmpty)
            #expect(Self.pairs(script) == [[1, 0]], "once")
        }
    }

    @Test("an alias gets the vote after the first name has been unreachable for the quarantine time")
    func firstAway() {
        Self.play { script in
            script.disconnect(0, "no such host")
            script.advance(by: Self.quarantine - Nanoseconds(1))
            script.acquire("early")
            #expect(script.sent(1).isEmpty)
            script.advance(by: Nanoseconds(1))
            script.acquire("late")
            #expect(script.sent(1).count == 1)
            // When it is back, it is the second name.
            while script.connection(0) == nil { script.advance(to: script.nextDeadline) }
            script.connected(0, Self.server("a"))
            script.acquire("both")
            #expect(script.operations(0).allSatisfy { $0 == .verb(.release()) })
            #expect(Self.pairs(script) == [[1, 0], [0, 1]])
        }
    }

    @Test("a first name that comes back within the quarantine time keeps the vote after that time")
    func firstBack() {
        Self.play { script in
            Self.reconnect(script, 0, Self.server("a"))
            script.advance(by: Self.quarantine * 2)
            script.acquire()
            #expect(script.asked == [1, 0, 1])
            #expect(Self.pairs(script) == [[1, 0]])
        }
    }

    @Test("if the first name is unreachable, only one of several aliases gets the vote")
    func oneSuccessor() {
        Self.play(nodes: 5, aliases: false) { script in
            for node in 0..<5 { script.connected(node, Self.server(node < 3 ? "a" : "\(node)")) }
            script.disconnect(0, "no such host")
            script.advance(by: Self.quarantine)
            script.acquire()
            #expect(script.sent(1).count == 1)
            #expect(script.sent(2).isEmpty)
            #expect(Self.pairs(script) == [[1, 0], [2, 0], [2, 1]])
        }
    }

    @Test("an alias that now points to another server votes after the quarantine time")
    func ownServer() {
        Self.play { script in
            Self.reconnect(script, 1, Self.server("b"))
            script.acquire()
            #expect(script.sent(1).isEmpty)
            script.run(for: Self.quarantine)
            script.acquire("later")
            #expect(script.sent(1).count { $0.isAcquire } == 1)
        }
    }

    @Test("servers beyond the limit are forgotten, the oldest first")
    func recentServers() {
        var names = ServerNames()
        var other = ServerNames()
        let now = Instant(nanoseconds: 1_000_000_000)
        for number in 0...Limits.recentServers {
            names.recordConnection(to: "\(number)", at: now, remembering: Self.quarantine)
        }
        other.recordConnection(to: "0", at: now, remembering: Self.quarantine)
        #expect(names.shared(with: other, at: now) == nil)
        other.recordConnection(to: "1", at: now, remembering: Self.quarantine)
        #expect(names.shared(with: other, at: now) == now + Self.quarantine)
        #expect(names.shared(with: other, at: now + Self.quarantine) == nil)
    }

    @Test("two nodes that shared several servers are aliases until the last of those is forgotten")
    func severalShared() {
        var names = ServerNames()
        let start = Instant(nanoseconds: 0)
        names.recordConnection(to: "a", at: start, remembering: Self.quarantine)
        names.recordConnection(to: "b", at: start + .seconds(1), remembering: Self.quarantine)
        names.recordDisconnection(at: start + .seconds(2), remembering: Self.quarantine)
        #expect(names.shared(with: names, at: start + .seconds(3)) == start + .seconds(2) + Self.quarantine)
    }

    @Test("without a quarantine, nodes that do not identify their server keep their votes")
    func unknown() {
        RedlockCoreTests.play(nodes: 3, connected: false, { $0.quarantines = false }) { script in
            for node in 0..<3 { script.connected(node, .server(ServerInfo())) }
            script.advance(by: Self.quarantine)
            script.acquire()
            for node in 0..<3 { #expect(script.sent(node).count == 1) }
        }
    }

    @Test("reconnects to a server that does not identify itself do not prolong an alias")
    func unknownLater() {
        Self.play { script in
            for _ in 1...2 {
                Self.reconnect(script, 0, .server(ServerInfo()))
                script.advance(by: Self.quarantine / 2)
            }
            #expect(script.isResponsive(1))
        }
    }

    @Test("the vote moves to a server's third name if the first two now point to other servers")
    func thirdName() {
        Self.play(aliases: false) { script in
            for node in 0..<3 { script.connected(node, Self.server("a")) }
            Self.reconnect(script, 0, Self.server("b"))
            script.advance(by: .seconds(10))
            Self.reconnect(script, 1, Self.server("c"))
            script.advance(by: Self.quarantine - .seconds(1))
            #expect(!script.isResponsive(2))
            script.advance(by: .seconds(2))
            #expect(script.isResponsive(2))
        }
    }

    @Test("even with the quarantine off, an alias has no vote while keys of the first name may exist")
    func withoutQuarantine() {
        RedlockCoreTests.play(connected: false, { $0.quarantines = false }) { script in
            script.connected(0, Self.server("a"))
            script.disconnect(0)
            script.advance(by: .milliseconds(100))
            script.connected(1, Self.server("a"))
            #expect(Self.pairs(script) == [[1, 0]])
        }
    }

    @Test("If the first name moves to another server, its alias stays without a vote for the quarantine time")
    func remembersForRecovery() {
        Self.play { script in
            Self.reconnect(script, 0, Self.server("b"))
            script.advance(by: Self.quarantine - .seconds(1))
            script.acquire("early")
            #expect(script.asked[1] == 0)
            script.advance(by: .seconds(1))
            script.acquire("late")
            #expect(script.asked[1] == 1)
        }
    }

    @Test("Names that have swapped their servers are aliases until both servers are forgotten")
    func swappedServers() {
        let start = Instant(nanoseconds: 0)
        func names(_ first: String, _ second: String, after seconds: Int64) -> ServerNames {
            var names = ServerNames()
            names.recordConnection(to: first, at: start, remembering: Self.quarantine)
            names.recordConnection(to: second, at: start + .seconds(seconds), remembering: Self.quarantine)
            return names
        }
        let (one, other) = (names("a", "b", after: 10), names("b", "a", after: 5))
        #expect(one.shared(with: other, at: start + .seconds(10)) == start + .seconds(10) + Self.quarantine)
        #expect(other.shared(with: one, at: start + .seconds(10)) == start + .seconds(10) + Self.quarantine)
    }
}
