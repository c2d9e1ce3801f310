import NodeModel
import Testing

@testable import RedlockCore

/// Nodes that may have lost locks.
struct QuarantineTests {
    static let length = Nanoseconds.seconds(60)

    static func facts(
        _ runID: String, up uptime: Nanoseconds, _ durability: NodeFacts.Durability = .no, isReplica: Bool = false,
        lineage: NodeFacts.Lineage? = nil
    ) -> Greeting {
        .server(
            NodeFacts(runID: runID, uptime: uptime, durability: durability, isReplica: isReplica, lineage: lineage))
    }

    static func play(
        nodes: Int = 1, _ change: (inout Parameters) -> Void = { _ in }, script: (Script) throws -> Void
    ) rethrows {
        try RedlockCoreTests.play(
            nodes: nodes, connected: false,
            {
                $0.quarantine = length
                $0.longestTTL = length
                change(&$0)
            }, script: script)
    }

    /// The connection is lost, and made again about five seconds later.
    static func reconnect(_ script: Script, _ greeting: Greeting) {
        script.disconnect(0)
        script.advance(by: .seconds(5))
        while script.connection(0) == nil { script.advance(by: .milliseconds(1)) }
        script.connected(0, greeting)
    }

    /// Requests a lock, and returns why node 0 has no vote; nil if node 0 was asked.
    static func refusal(_ script: Script) -> Quarantine? {
        _ = script.news()
        func asked() -> Int { script.operations(0).count { $0 != .ask(.identity) } }
        let before = asked()
        let lock = script.acquire()
        // While it loads, the server cannot say which server it is.
        while script.unanswered(0).first?.operation == .ask(.identity) { script.reply(0, .failed(.other, "LOADING")) }
        if asked() > before {
            script.reply(0, .granted)
            script.release(lock)
            script.serve(0)
            _ = script.news()
            return nil
        }
        guard case .refused(_, let refusal)? = script.news().first,
            case .failed(.quarantined(let quarantine, _)) = refusal.votes[0]
        else {
            script.complain("neither asked nor in quarantine")
            return nil
        }
        #expect(refusal.reason == .unavailable)
        return quarantine
    }

    // MARK: Three nodes

    /// A lease of ten seconds on nodes that have been up for a long time.
    private static func hold(_ script: Script) -> LockID {
        for node in 0..<3 { script.connected(node, facts("\(node)", up: .seconds(5_000))) }
        return script.hold(ttl: .seconds(10))
    }

    /// The node's connection is lost, and the next one reaches a server that started a second ago.
    private static func replace(_ node: Int, _ script: Script) {
        script.disconnect(node)
        script.advance(by: .seconds(1))
        script.connected(node, facts("new \(node)", up: .seconds(1)))
    }

    private static func letGo(_ lock: LockID, _ script: Script) {
        script.release(lock)
        for node in 0..<3 { script.serve(node) }
    }

    // MARK: Which nodes vote

    @Test("A quarantine that ends no later than the known one is no news")
    func noNews() {
        var memory = NodeMemory()
        let now = Instant(nanoseconds: 0)
        let quarantine = Quarantine(.started, since: now, until: now + Self.length)
        let (first, second) = (
            memory.extendQuarantine(quarantine, at: now), memory.extendQuarantine(quarantine, at: now)
        )
        #expect(first && !second)
    }

    @Test("A recently started node is barred until the longest ttl has passed since its start")
    func recentStart() throws {
        try Self.play { script in
            script.connected(0, Self.facts("a", up: .seconds(18)))
            let quarantine = try #require(Self.refusal(script))
            #expect(quarantine.reason == .started)
            // Uptimes are whole seconds, and the clock may be fast by the drift. The bound takes the safe side of both.
            let left = quarantine.until - script.now
            #expect(left >= .seconds(60 - 17) && left <= .milliseconds(60_000 - 17_000 + 172))
            script.advance(by: left - Nanoseconds(1))
            #expect(Self.refusal(script) != nil)
            script.advance(by: Nanoseconds(1))
            #expect(Self.refusal(script) == nil)
        }
    }

    @Test("A node with a longer uptime votes at once")
    func longUptime() {
        Self.play { script in
            script.connected(0, Self.facts("a", up: .seconds(62)))
            #expect(Self.refusal(script) == nil)
        }
    }

    @Test(
        "A durable node that was just started is quarantined like any other",
        arguments: [Nanoseconds.zero, .seconds(1)])
    func durableNode(uptime: Nanoseconds) throws {
        try Self.play { script in
            script.connected(0, Self.facts("a", up: uptime, .everyWrite))
            let quarantine = try #require(Self.refusal(script))
            #expect(quarantine.reason == .started)
            #expect(quarantine.until == script.now + Self.length)
        }
    }

    @Test(
        "A durable node that was just started votes at once if the configuration trusts durable nodes",
        arguments: [Nanoseconds.zero, .seconds(1)])
    func trustedDurableNode(uptime: Nanoseconds) {
        Self.play({ $0.trustsDurableNodes = true }) { script in
            script.connected(0, Self.facts("a", up: uptime, .everyWrite))
            #expect(Self.refusal(script) == nil)
        }
    }

    @Test("Trust in durable nodes does not cover a node that is not durable")
    func trustedOnlyIfDurable() {
        Self.play({ $0.trustsDurableNodes = true }) { script in
            script.connected(0, Self.facts("a", up: .seconds(1)))
            #expect(Self.refusal(script)?.reason == .started)
        }
    }

    @Test("The quarantine at first sight is the one that a client begins", arguments: [18, 62] as [Int64])
    func firstSight(uptime: Int64) {
        Self.play { script in
            let greeting = Self.facts("a", up: .seconds(uptime))
            script.connected(0, greeting)
            let parameters = script.engine.policy.parameters
            let expected = Quarantine.atFirstSight(of: greeting, dialledAt: script.now, at: script.now, parameters)
            #expect(Self.refusal(script) == expected)
        }
    }

    @Test("A node with an unknown fsync policy does not count as durable")
    func unknownPolicy() {
        Self.play { script in
            script.connected(0, Self.facts("a", up: .zero, .unknown("denied")))
            #expect(Self.refusal(script) != nil)
        }
    }

    @Test("A restart that the client observed is timed by the client's clock")
    func observedRestart() throws {
        try Self.play { script in
            script.connected(0, Self.facts("a", up: .seconds(5_000)))
            // Its clock was set forward by an hour after the start.
            Self.reconnect(script, Self.facts("b", up: .seconds(3_600)))
            let seen = script.now
            let quarantine = try #require(Self.refusal(script))
            #expect(quarantine.until == seen + Self.length)
            // If the next connection reports it again, the quarantine does not get longer.
            Self.reconnect(script, Self.facts("b", up: .seconds(3_605)))
            #expect(Self.refusal(script)?.until == seen + Self.length)
        }
    }

    @Test("Another server at the same address is barred, even if it is durable")
    func otherServer() {
        Self.play { script in
            script.connected(0, Self.facts("a", up: .seconds(5_000), .everyWrite))
            script.advance(by: .seconds(100))
            script.acquire(ttl: .seconds(10))
            script.reply(0, .refused())
            // Its uptime shows that it was already running while the other server answered.
            Self.reconnect(script, Self.facts("b", up: .seconds(50), .everyWrite))
            #expect(Self.refusal(script)?.reason == .replaced)
        }
    }

    @Test("A greeting alone shows that the known server still ran when another one had started")
    func aliveByGreeting() {
        Self.play({ $0.trustsDurableNodes = true }) { script in
            script.connected(0, Self.facts("a", up: .seconds(5_000), .everyWrite))
            script.advance(by: .seconds(100))
            Self.reconnect(script, Self.facts("a", up: .seconds(5_105), .everyWrite))
            Self.reconnect(script, Self.facts("b", up: .seconds(50), .everyWrite))
            #expect(Self.refusal(script)?.reason == .replaced)
        }
    }

    @Test(
        "After a greeting that names no server, the next server is judged by its uptime, whatever its run ID is",
        arguments: [Greeting.unknown("INFO: NOPERM"), .malformed("nonsense")], [1, 5_000] as [Int64])
    func afterNamelessGreeting(greeting: Greeting, uptime: Int64) {
        Self.play { script in
            script.connected(0, Self.facts("a", up: .seconds(5_000)))
            Self.reconnect(script, greeting)
            script.advance(by: Self.length)
            Self.reconnect(script, Self.facts("a", up: .seconds(uptime)))
            #expect(Self.refusal(script)?.reason == (uptime == 1 ? .started : nil))
        }
    }

    @Test("An answer that is read late does not show that the server still ran when the next one started")
    func lateAnswerBeforeRestart() {
        Self.play(nodes: 1, { $0.trustsDurableNodes = true }) { script in
            script.connected(0, Self.facts("a", up: .seconds(5_000), .everyWrite))
            script.acquire()
            script.pause(for: .seconds(5))
            script.reply(0, .granted)
            Self.reconnect(script, Self.facts("b", up: .seconds(9), .everyWrite))
            #expect(script.barred == [])
        }
    }

    @Test("A restarted durable node votes at once if the client trusts durable nodes")
    func trustedRestart() {
        Self.play({ $0.trustsDurableNodes = true }) { script in
            script.connected(0, Self.facts("a", up: .seconds(5_000), .everyWrite))
            Self.reconnect(script, Self.facts("b", up: .seconds(1), .everyWrite))
            #expect(Self.refusal(script) == nil)
        }
    }

    @Test("A node that became durable with its restart is quarantined", arguments: [false, true])
    func newlyDurableNode(isTrusted: Bool) {
        Self.play({ $0.trustsDurableNodes = isTrusted }) { script in
            script.connected(0, Self.facts("a", up: .seconds(5_000), .no))
            Self.reconnect(script, Self.facts("b", up: .seconds(1), .everyWrite))
            #expect(Self.refusal(script) != nil)
        }
    }

    @Test("A promoted replica counts as another server")
    func promotedReplica() {
        Self.play { script in
            script.connected(0, Self.facts("a", up: .seconds(5_000), .everyWrite, isReplica: true))
            while script.connection(0) == nil { script.advance(by: .milliseconds(1)) }
            script.connected(0, Self.facts("a", up: .seconds(5_005), .everyWrite))
            #expect(Self.refusal(script)?.reason == .replaced)
        }
    }

    @Test(
        "a node that cannot grant locks is reported, not asked, and dialled again",
        arguments: [
            (facts("a", up: .seconds(5), isReplica: true), "it is a replica; writes go to its primary"),
            (
                facts("a", up: .seconds(5_000), .everyWrite, isReplica: true),
                "it is a replica; writes go to its primary"
            ),
            (Greeting.unfit("it has no table"), "it has no table"),
        ])
    func unfit(greeting: Greeting, reason: String) {
        Self.play { script in
            let lock = script.acquire()
            script.connected(0, greeting)
            let refusal = Refusal(reason: .unavailable, attempts: 1, votes: [.failed(.unreachable(reason))])
            #expect(script.news() == [.refused(lock, refusal)])
            for _ in 1...3 {
                while script.connection(0) == nil { script.advance(to: script.nextDeadline) }
                script.connected(0, greeting)
            }
            #expect(script.sent(0).isEmpty)
            let told = script.reports.compactMap { report -> String? in
                switch report {
                case .disconnected(0, let reason, _): reason
                case .quarantined, .connected: "\(report)"
                default: nil
                }
            }
            #expect(told == [reason], "once, and no quarantine")
        }
    }

    @Test("A reconnect to the same server does not bar the node")
    func sameServer() {
        Self.play { script in
            script.connected(0, Self.facts("a", up: .seconds(5_000)))
            Self.reconnect(script, Self.facts("a", up: .seconds(5_005)))
            #expect(Self.refusal(script) == nil)
        }
    }

    @Test("A malformed greeting bars the node for the longest ttl")
    func malformedGreeting() throws {
        try Self.play { script in
            script.connected(0, .malformed("INFO lacks run_id"))
            let quarantine = try #require(Self.refusal(script))
            #expect(quarantine.reason == .malformed("INFO lacks run_id"))
            #expect(quarantine.until == script.now + Self.length)
        }
    }

    @Test("A node that denies INFO is barred after each connection, and this is reported once")
    func deniedInfo() throws {
        try Self.play { script in
            script.connected(0, .unknown("INFO: NOPERM"))
            for _ in 1...3 {
                let quarantine = try #require(Self.refusal(script))
                #expect(quarantine.reason == .unknown("INFO: NOPERM"))
                #expect(quarantine.until == script.now + Self.length)
                script.advance(by: Self.length)
                #expect(Self.refusal(script) == nil)
                Self.reconnect(script, .unknown("INFO: NOPERM"))
            }
            let told = script.reports.count { if case .unverified(0, "INFO: NOPERM") = $0 { true } else { false } }
            #expect(told == 1)
        }
    }

    @Test("Without quarantine, every node votes")
    func quarantineOff() {
        RedlockCoreTests.play(nodes: 1, connected: false) { script in
            script.connected(0, .malformed("nonsense"))
            #expect(Self.refusal(script) == nil)
            Self.reconnect(script, Self.facts("b", up: .zero))
            #expect(Self.refusal(script) == nil)
        }
    }

    @Test("Without quarantine, facts that are unknown about a server are not reported")
    func nothingToVerify() {
        RedlockCoreTests.play(nodes: 1, connected: false) { script in
            script.connected(0, .unknown("INFO: NOPERM"))
            #expect(script.unverified == [])
        }
    }

    @Test("The begin and the end of a quarantine are reported")
    func reports() {
        Self.play { script in
            script.connected(0, Self.facts("a", up: .seconds(10)))
            script.advance(by: .seconds(61))
            var said: [String] = []
            for report in script.reports {
                if case .quarantined(node: 0, _) = report { said.append("begins") }
                if case .quarantineOver(node: 0) = report { said.append("ends") }
            }
            #expect(said == ["begins", "ends"])
        }
    }

    // MARK: Commands in flight

    @Test("A waiting acquire is not sent to a barred node")
    func waitingAcquire() {
        Self.play(nodes: 3) { script in
            script.connected(0, Self.facts("a", up: .seconds(5_000)))
            script.connected(1, Self.facts("b", up: .seconds(5_000)))
            let lock = script.acquire()
            script.connected(2, Self.facts("c", up: .seconds(1)))
            #expect(script.sent(2).isEmpty)
            script.reply([0, 1], .granted)
            #expect(script.news().count == 1)
            script.release(lock)
            #expect(script.operations(2) == [.verb(.release())])
            for node in 0..<3 { script.serve(node) }
        }
    }

    @Test("Extensions are sent to a barred node, but its votes do not count")
    func extensions() {
        Self.play(nodes: 3) { script in
            let lock = Self.hold(script)
            Self.replace(2, script)
            script.extend(lock)
            #expect(script.operations(2).last == .verb(.extend(milliseconds: 10_000)))
            script.reply(2, .granted)
            script.reply(0, .granted)
            #expect(script.news() == [])
            script.reply(1, .error("LOADING"))
            guard case .notExtended(_, let refusal, _)? = script.news().first else {
                return script.complain("the extension was won with a node in quarantine")
            }
            guard case .failed(.quarantined) = refusal.votes[2] else { return script.complain("no quarantine") }
            script.release(lock)
            #expect(script.operations(2).last == .verb(.release()))
            for node in 0..<3 { script.serve(node) }
        }
    }

    /// By then all locks that the node forgot have expired, and our key has been there since the extension.
    @Test("A reply to an extension counts if it arrives after the quarantine")
    func answerAfterEnd() {
        Self.play(
            nodes: 3,
            {
                $0.nodeTimeout = .seconds(3); $0.silenceTimeout = .seconds(30); $0.quarantine = .seconds(3)
            }
        ) { script in
            let lock = Self.hold(script)
            Self.replace(2, script)
            script.advance(by: .seconds(1))
            #expect(script.engine.quarantine(of: 2, at: script.now) != nil)
            script.extend(lock)
            script.reply(1, .error("LOADING"))
            script.advance(by: .milliseconds(2_500))
            #expect(script.engine.quarantine(of: 2, at: script.now) == nil)
            script.reply([0, 2], .granted)
            guard case .extended? = script.news().first else { return script.complain("not extended") }
            Self.letGo(lock, script)
        }
    }

    @Test("A barred node's reply that the key is gone counts")
    func missingKey() {
        Self.play(nodes: 3) { script in
            let lock = Self.hold(script)
            for node in [1, 2] { Self.replace(node, script) }
            script.extend(lock)
            script.reply([1, 2], .missing)
            guard case .lost(_, let loss)? = script.news().dropLast().last else { return script.complain("not lost") }
            #expect(loss.reason == .taken)
            #expect(loss.votes[1...] == [.missing, .missing])
            Self.letGo(lock, script)
        }
    }

    @Test("A waiting extension is sent to a barred node, but its vote does not count")
    func waitingExtension() {
        Self.play(nodes: 3) { script in
            let lock = Self.hold(script)
            script.disconnect(2)
            script.advance(by: .milliseconds(20))
            script.extend(lock)
            script.connected(2, Self.facts("new", up: .seconds(1)))
            #expect(script.operations(2).last == .verb(.extend(milliseconds: 10_000)))
            script.reply([2, 0], .granted)
            #expect(script.news() == [])
            script.reply(1, .granted)
            #expect(script.news().count == 1)
            Self.letGo(lock, script)
        }
    }

    @Test("A lease stays valid when one of its nodes restarts")
    func heldLease() {
        Self.play(nodes: 3) { script in
            let lock = Self.hold(script)
            Self.replace(2, script)
            // The quarantine keeps other clients out for a ttl, so the key needs no guard.
            #expect(script.news() == [])
            Self.letGo(lock, script)
        }
    }

    @Test("A node that is barred after a restart gets no repair")
    func noRepair() {
        Self.play(nodes: 3) { script in
            let lock = Self.hold(script)
            Self.replace(2, script)
            script.extend(lock)
            script.reply(0..<2, .granted)
            script.reply(2, .missing)
            script.advance(by: .seconds(3))
            #expect(script.sent(2).last?.isExtension == true)
        }
    }

    @Test("A replica that restarts as a primary is another server, although it keeps every write")
    func promotedByRestart() {
        Self.play { script in
            var memory = NodeMemory()
            memory.metUnfit(Self.facts("a", up: .seconds(5_000), isReplica: true), dialledAt: script.now)
            script.pause(for: .seconds(5))
            _ = memory.met(Self.facts("b", up: .zero, .everyWrite), dialledAt: script.now, at: script.moment)
            #expect(memory.quarantine(at: script.now)?.reason == .replaced)
        }
    }

    @Test("A server that refused a write as a replica is barred once for that")
    func hiddenReplica() {
        Self.play { script in
            var memory = NodeMemory()
            memory.answeredAsReplica()
            _ = memory.met(.unknown("INFO is denied"), dialledAt: script.now, at: script.moment)
            #expect(memory.quarantine(at: script.now) != nil)
            script.pause(for: Self.length)
            _ = memory.met(Self.facts("a", up: .seconds(5_000)), dialledAt: script.now, at: script.moment)
            #expect(memory.quarantine(at: script.now) == nil)
        }
    }

    @Test("An extension that was sent during a quarantine counts if it is answered after it")
    func answeredAfterQuarantine() throws {
        try Self.play(nodes: 3) { script in
            for node in 0..<3 { script.connected(node, Self.facts("\(node)", up: .seconds(node == 0 ? 60 : 5_000))) }
            let lock = script.acquire()
            script.reply(1..<3, .granted)
            let end = try #require(script.engine.quarantine(of: 0, at: script.now)).until
            script.advance(to: end - .milliseconds(10))
            script.extend(lock)
            script.pause(until: end)
            script.reply(0..<2, .granted)
            guard case .extended? = script.news().last else { return script.complain("not extended") }
        }
    }
}

extension Script {
    /// The node of each quarantine that was reported.
    var barred: [Int] { reports.compactMap { if case .quarantined(let node, _) = $0 { node } else { nil } } }

    /// The reason of each report that a fact about a node is unknown.
    var unverified: [String] { reports.compactMap { if case .unverified(_, let why) = $0 { why } else { nil } } }
}
