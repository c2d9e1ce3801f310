import RedlockNodeModel
import RedlockSimulation
import Testing

@testable import RedlockCore

/// Keys that disappear before they expire, because a clock went forward and back between two probes.
struct LostKeyTests {
    private static func play(
        nodes: Int = 5, lossMargin: Nanoseconds? = nil, watchesClocks: Bool = true, script: (Script) throws -> Void
    ) rethrows {
        try RedlockCoreTests.play(
            nodes: nodes,
            {
                $0.watchesClocks = watchesClocks; $0.lossMargin = lossMargin
            }
        ) { stage in
            for node in 0..<nodes { stage.serve(node) }
            try script(stage)
        }
    }

    private static func hold(_ script: Script, _ nodes: [Int], key: String = "resource") -> LockID {
        let lock = script.acquire(key, ttl: .seconds(10))
        for node in 0..<script.nodeCount {
            if nodes.contains(node) { script.serve(node) } else { script.reply(node, .error("ERR busy")) }
        }
        _ = script.news()
        return lock
    }

    /// The clock goes forward by an hour and back again, so no look shows it.
    private static func strobe(_ script: Script, _ node: Int) { script.expireKeys(on: node) }

    private static func quarantine(_ script: Script, of node: Int) -> Quarantine? {
        script.engine.quarantine(of: node, at: script.now)
    }

    /// Lets this many tenths of a second pass, in which all nodes serve.
    private static func serve(_ script: Script, tenths: Int) {
        for _ in 0..<tenths {
            for node in 0..<script.nodeCount { script.serve(node) }
            script.advance(by: .milliseconds(100))
        }
    }

    /// The node reports its clock if it was asked for that, and then gives this answer.
    private static func reply(_ script: Script, _ node: Int, _ answer: Answer) {
        if let command = script.unanswered(node).first, command.operation == .ask(.clock) {
            script.reply(node, script.execute(command, on: node))
        }
        script.reply(node, answer)
    }

    @Test("A node that is quarantined for a lost key is reported")
    func reported() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            Self.strobe(script, 0)
            script.extend(lock)
            for node in 0..<5 { script.serve(node) }
            #expect(script.reports.count { if case .quarantined(node: 0, _) = $0 { true } else { false } } == 1)
        }
    }

    @Test("A node that has lost the key of an attempt when its number is raised is quarantined")
    func raise() {
        Self.play(nodes: 3) { script in
            for node in 0..<3 { script.setCounter(9_000, on: node) }
            script.acquire(wallClock: 1_000)
            for node in 0..<3 { script.reply(node, script.execute(script.unanswered(node)[0], on: node)) }
            Self.strobe(script, 0)
            script.serve(0)
            guard case .keyGone = Self.quarantine(script, of: 0)?.reason else {
                return script.complain("not quarantined")
            }
        }
    }

    @Test("If clocks are not watched, a key that is gone quarantines no node")
    func unwatched() {
        Self.play(nodes: 3, watchesClocks: false) { script in
            let lock = script.acquire(wallClock: 1_000)
            script.reply(0..<3, .tooLow(9_000))
            script.reply(0, .missing)
            script.reply(1..<3, .granted)
            script.extend(lock)
            script.reply(0..<2, .missing)
            script.reply(2, .granted)
            #expect(script.inQuarantine == [])
        }
    }

    @Test("A node that is quarantined for a lost key gets the key again, once for each loss, and is reported once")
    func repairedWhileInQuarantine() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            for losses in 1...2 {
                Self.strobe(script, 0)
                script.extend(lock)
                Self.serve(script, tenths: 30)
                let sent = script.sent(0).count(where: \.isRepair)
                let reported = script.reports.count { if case .repaired(lock, node: 0) = $0 { true } else { false } }
                #expect(script.hasKey(0) && sent == losses && reported == losses)
            }
            #expect(script.inQuarantine == [0])
        }
    }

    @Test("A node that lost the keys of two leases at the same moment is reported once")
    func twoLostKeys() {
        Self.play { script in
            let locks = ["first", "second"].map { Self.hold(script, [0, 1, 2, 3, 4], key: $0) }
            Self.strobe(script, 0)
            for lock in locks { script.extend(lock) }
            Self.serve(script, tenths: 1)
            #expect(script.inQuarantine == [0])
        }
    }

    @Test("A clock jump is reported once, however many samples show it")
    func jumpReported() {
        Self.play(nodes: 3) { script in
            _ = Self.hold(script, [0, 1, 2])
            script.setClock(0, by: .seconds(3_600))
            for _ in 0..<60 {
                script.advance(by: .milliseconds(50))
                for node in 0..<3 { script.serve(node) }
            }
            #expect(script.reports.count { if case .quarantined(node: 0, _) = $0 { true } else { false } } == 1)
        }
    }

    @Test("If a needed node lost the key, its reply to the extension ends the lease")
    func neededNode() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2])
            Self.strobe(script, 0)
            script.advance(by: .milliseconds(500))
            script.extend(lock)
            script.serve(0)
            guard case .lost(lock, let loss)? = script.news().dropLast().last else {
                return script.complain("not lost")
            }
            #expect(loss.reason == .keyGone)
            script.release(lock)
        }
    }

    @Test("If another node still has the key, the node that lost it is quarantined for the recovery time")
    func inQuarantine() throws {
        try Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            Self.strobe(script, 0)
            script.advance(by: .milliseconds(500))
            script.extend(lock)
            script.serve(0)
            #expect(Self.quarantine(script, of: 0) == nil)
            script.serve(1)
            let quarantine = try #require(Self.quarantine(script, of: 0))
            #expect(quarantine.until == script.now + .seconds(60))
            // The drift of 10 s is 102 ms.
            #expect(quarantine.reason == .keyGone(early: .milliseconds(9_398)))
            for node in 2...4 { script.serve(node) }
            script.cancel(script.acquire("other"))
            #expect(!script.unanswered(0).contains { $0.isAcquire })
            script.release(lock)
        }
    }

    @Test("A reply that arrives after the extension succeeded also reveals the lost key")
    func lateAnswer() throws {
        try Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            Self.strobe(script, 0)
            script.advance(by: .milliseconds(500))
            script.extend(lock)
            for node in 1...4 { script.serve(node) }
            script.advance(by: .milliseconds(10))
            script.serve(0)
            let quarantine = try #require(Self.quarantine(script, of: 0))
            #expect(quarantine.reason == .keyGone(early: .milliseconds(9_388)))
            script.release(lock)
        }
    }

    @Test("A reply that arrives after the extension failed also reveals the lost key")
    func answerAfterFailure() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            // The second extension begins before all nodes have granted the first.
            for _ in 1...2 { script.extend(lock) }
            script.reply(0...4, .granted)
            script.reply(0, .missing)
            script.reply(1...3, .error("ERR busy"))
            guard case .notExtended? = script.news().last else { return script.complain("not failed") }
            #expect(Self.quarantine(script, of: 0) == nil)
            script.reply(4, .granted)
            #expect(Self.quarantine(script, of: 0) != nil)
        }
    }

    @Test("A reply to an earlier extension does not count as a lost key")
    func outdatedAnswer() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            // In this round node 0 reports that it has the key. It loses the key before the next round.
            script.extend(lock)
            for node in 0...4 { script.serve(node) }
            script.extend(lock)
            for node in 1...4 { script.serve(node) }
            script.serve(0)
            for node in 0...4 { #expect(Self.quarantine(script, of: node) == nil) }
            script.release(lock)
        }
    }

    @Test("A node that lost the key is no longer a confirmed node, even if other nodes are silent")
    func noGuard() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2])
            Self.strobe(script, 0)
            script.advance(by: .milliseconds(500))
            // Nodes 1 and 2 are silent, so only the answer of node 0 shows that no quorum is left.
            script.extend(lock)
            script.serve(0)
            guard case .lost(lock, let loss)? = script.news().dropLast().last else {
                return script.complain("not lost")
            }
            #expect(loss.reason == .keyGone)
            #expect(Self.quarantine(script, of: 0) == nil, "no other node has the key, as far as is known")
            script.release(lock)
        }
    }

    @Test("A lost key also ends leases of other resources that need the node")
    func otherResource() {
        Self.play { script in
            let first = Self.hold(script, [0, 1, 2, 3, 4], key: "first")
            let second = Self.hold(script, [0, 1, 2], key: "second")
            Self.strobe(script, 0)
            script.extend(first)
            script.serve(1)
            script.serve(0)
            guard case .lost(second, let loss)? = script.news().last else { return script.complain("not lost") }
            #expect(loss.reason == .keyGone)
            for node in 2...4 { script.serve(node) }
            script.release(first)
            script.release(second)
        }
    }

    @Test("A key that is missing on all nodes was deleted, and quarantines no node")
    func deletedEverywhere() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            for node in 0...4 { Self.strobe(script, node) }
            script.extend(lock)
            for node in 0...4 { script.serve(node) }
            guard case .lost(lock, let loss)? = script.news().dropLast().last else {
                return script.complain("not lost")
            }
            #expect(loss.reason == .taken)
            for node in 0...4 { #expect(Self.quarantine(script, of: node) == nil) }
            script.release(lock)
        }
    }

    @Test("A missing key that may have expired does not bar the node")
    func mayHaveExpired() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            script.extend(lock, ttl: .seconds(10))
            for node in [0, 1, 2, 3] { script.serve(node) }
            // Node 4 misses every extension, until its key has run out.
            script.disconnect(4)
            for _ in 1...2 {
                script.pause(for: .seconds(5))
                script.extend(lock)
                for node in [0, 1, 2, 3] { script.serve(node) }
            }
            script.timer()
            script.connected(4)
            script.extend(lock)
            for node in 0...4 { script.serve(node) }
            #expect(Self.quarantine(script, of: 4) == nil)
            script.release(lock)
        }
    }

    @Test("A key that is missing after a restart does not count as a clock jump")
    func restarted() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            script.disconnect(0)
            script.advance(by: .milliseconds(50))
            let facts = NodeFacts("another", mayHaveLostData: true)
            script.connected(0, .server(facts))
            Self.strobe(script, 0)
            script.extend(lock)
            for node in 0...4 { script.serve(node) }
            if case .keyGone? = Self.quarantine(script, of: 0)?.reason { script.complain("a restart is no jump") }
            script.release(lock)
        }
    }

    @Test("A release also reveals a lost key, and ends other leases that need the node")
    func release() {
        Self.play { script in
            let first = Self.hold(script, [0, 1, 2, 3, 4], key: "first")
            let second = Self.hold(script, [0, 1, 2], key: "second")
            Self.strobe(script, 0)
            script.release(first)
            script.serve(0)
            #expect(Self.quarantine(script, of: 0) == nil)
            script.serve(1)
            #expect(Self.quarantine(script, of: 0) != nil)
            #expect(script.news().contains { if case .lost(second, _) = $0 { true } else { false } })
            script.release(second)
        }
    }

    @Test("An ordinary release quarantines no node")
    func ordinaryRelease() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            script.release(lock)
            for node in 0...4 { script.serve(node) }
            for node in 0...4 { #expect(Self.quarantine(script, of: node) == nil) }
        }
    }

    @Test("An extension is not sent again after its release, where it would find no key")
    func extensionAfterRelease() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            script.extend(lock)
            script.release(lock)
            while !script.unanswered(0)[0].isExtension {
                script.reply(0, script.execute(script.unanswered(0)[0], on: 0))
            }
            script.reply(0, .error("NOSCRIPT No matching script"))
            #expect(script.unanswered(0).map(\.operation) == [.verb(.release())])
            for node in 0..<5 { script.serve(node) }
            #expect(Self.quarantine(script, of: 0) == nil)
        }
    }

    // MARK: Looks

    @Test("A clock reading precedes every extension")
    func clockReading() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            for _ in 1...3 {
                script.advance(by: .milliseconds(200))
                script.extend(lock)
                #expect(script.operations(0).suffix(2) == [.ask(.clock), .verb(.extend(milliseconds: 10_000))])
                for node in 0...4 { script.serve(node) }
            }
            script.release(lock)
        }
    }

    @Test("Extensions that are sent together share a clock reading")
    func sharedReading() {
        Self.play { script in
            let first = Self.hold(script, [0, 1, 2, 3, 4], key: "first")
            let second = Self.hold(script, [0, 1, 2, 3, 4], key: "second")
            script.advance(by: .milliseconds(200))
            script.extend(first)
            script.extend(second)
            #expect(
                script.operations(0).suffix(3)
                    == [.ask(.clock), .verb(.extend(milliseconds: 10_000)), .verb(.extend(milliseconds: 10_000))])
            for node in 0...4 { script.serve(node) }
            script.release(first)
            script.release(second)
        }
    }

    // MARK: Uptimes

    @Test(
        "A raise that finds no key quarantines no node if no other node has the key, or if it may have expired",
        arguments: [(1, 0), (3, 9_898)])
    func raiseWithoutEvidence(nodes: Int, age: Int) {
        Self.play(nodes: nodes) { script in
            script.acquire(wallClock: 1_000)
            script.reply(0..<nodes, .tooLow(9_000))
            script.pause(for: .milliseconds(Int64(age)))
            script.reply(0, .missing)
            #expect(script.inQuarantine == [])
        }
    }

    @Test("After an extension by another TTL, the drift of that TTL counts")
    func driftOfExtension() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            script.extend(lock, ttl: .seconds(60))
            for node in 0..<5 { script.serve(node) }
            Self.strobe(script, 0)
            script.extend(lock)
            for node in 0..<5 { script.serve(node) }
            #expect(Self.quarantine(script, of: 0)?.reason == .keyGone(early: .milliseconds(59_398)))
        }
    }

    @Test("A lease that was asked for before the nodes were connected also reveals a lost key")
    func firstLease() {
        RedlockCoreTests.play(connected: false, { $0.watchesClocks = true }) { script in
            let lock = script.acquire()
            script.advance(by: .milliseconds(10))
            for node in 0..<3 { script.connected(node) }
            Self.serve(script, tenths: 1)
            Self.strobe(script, 0)
            script.extend(lock)
            Self.serve(script, tenths: 1)
            #expect(script.inQuarantine == [0])
        }
    }

    @Test("A node that restarts between its grant and the raise is not quarantined for a lost key")
    func restartBeforeRaise() {
        Self.play(nodes: 3) { script in
            script.acquire(wallClock: 1_000)
            script.reply(0, .tooLow(9_000))
            script.disconnect(0)
            while script.connection(0) == nil { script.advance(to: script.nextDeadline) }
            script.connected(0, .server(NodeFacts("new", mayHaveLostData: true)))
            script.reply(1, .tooLow(9_000))
            Self.reply(script, 0, .missing)
            #expect(script.inQuarantine == [])
        }
    }

    @Test("A key that is missing after a restart quarantines no node if the lease was extended before, either")
    func restartAfterExtension() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            script.extend(lock)
            Self.serve(script, tenths: 1)
            script.disconnect(0)
            script.advance(by: .milliseconds(50))
            script.connected(0, .server(NodeFacts("another", mayHaveLostData: true)))
            Self.strobe(script, 0)
            script.extend(lock)
            Self.serve(script, tenths: 1)
            #expect(script.inQuarantine == [])
        }
    }

    @Test("A key that is gone at a second raise bars its node too, from then on")
    func secondRaise() {
        Self.play(nodes: 3) { script in
            script.acquire(wallClock: 1_000)
            for number: Int64 in [9_000, 19_000] { script.reply(0..<3, .tooLow(number)) }
            script.reply(0, .missing)
            let expected = Quarantine(
                .keyGone(early: .milliseconds(9_898)), since: script.now, until: script.now + .seconds(60))
            #expect(Self.quarantine(script, of: 0) == expected)
        }
    }

    @Test(
        "A key that is gone at a raise bars its node although a gain of the client's clock has made the attempt older")
    func raiseAfterGain() {
        Self.play(nodes: 3) { script in
            script.wallLead = .seconds(1_700_000_000)
            script.acquire(wallClock: 1_000)
            script.reply(0..<3, .tooLow(9_000))
            script.wallLead = .seconds(1_700_000_002)
            script.reply(0, .missing)
            #expect(script.inQuarantine == [0])
        }
    }
}
