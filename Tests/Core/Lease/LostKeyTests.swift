import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Keys that disappear before they expire, because a clock went forward and back between two probes.
@Suite(.throttled(.computation))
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

    private static func hold(_ script: Script, _ nodes: [Int], key: String = "resource") -> SessionID {
        let lock = script.acquire(key, ttl: .seconds(10))
        for node in 0..<script.nodeCount {
            if nodes.contains(node) { script.serve(node) } else { script.reply(node, .error("ERR busy")) }
        }
        _ = script.takeAnswers()
        return lock
    }

    /// The clock goes forward by an hour and back again, so no look shows it.
    private static func strobe(_ script: Script, _ node: Int) { script.expireKeys(on: node) }

    /// Lets this many tenths of a second pass, in which all nodes serve.
    private static func serve(_ script: Script, tenths: Int) {
        for _ in 0..<tenths {
            for node in 0..<script.nodeCount { script.serve(node) }
            script.advance(by: .milliseconds(100))
        }
    }

    /// How long the key that was reported as vanished should still have lasted.
    private static func reportedTimeLeft(_ script: Script) -> Nanoseconds? {
        for case .keyVanished(_, let early) in script.reports { return early }
        return nil
    }

    @Test("If clocks are not watched, a key that is gone is not reported")
    func unwatched() {
        Self.play(nodes: 3, watchesClocks: false) { script in
            let lock = script.acquire(wallClock: 1_000)
            script.reply(0..<3, .tooLow(9_000))
            script.reply(0, .missing)
            script.reply(1..<3, .granted)
            script.extend(lock)
            script.reply(0..<2, .missing)
            script.reply(2, .granted)
            #expect(script.earlyExpiries == [])
        }
    }

    @Test("A key that a quorum still has is repaired each time it vanishes, and its node is reported once")
    func repaired() {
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
            #expect(script.earlyExpiries == [0] && script.inQuarantine == [] && script.losses == [])
        }
    }

    @Test("A node that lost the keys of two leases at the same moment is reported once")
    func twoLeases() {
        Self.play { script in
            let locks = ["first", "second"].map { Self.hold(script, [0, 1, 2, 3, 4], key: $0) }
            Self.strobe(script, 0)
            for lock in locks { script.extend(lock) }
            Self.serve(script, tenths: 1)
            #expect(script.earlyExpiries == [0])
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
            guard case .lost(lock, let loss)? = script.takeAnswers().dropLast().last else {
                return script.complain("not lost")
            }
            #expect(loss.reason == .keyGone)
            script.release(lock)
        }
    }

    @Test("A reply that arrives after the extension succeeded also reveals the lost key")
    func lateAnswer() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            Self.strobe(script, 0)
            script.advance(by: .milliseconds(500))
            script.extend(lock)
            for node in 1...4 { script.serve(node) }
            script.advance(by: .milliseconds(10))
            script.serve(0)
            #expect(Self.reportedTimeLeft(script) == .milliseconds(9_388))
            script.release(lock)
        }
    }

    @Test("A lease whose key is missing on all nodes is lost with the reason `taken`")
    func deletedEverywhere() {
        Self.play { script in
            let lock = Self.hold(script, [0, 1, 2, 3, 4])
            for node in 0...4 { Self.strobe(script, node) }
            script.extend(lock)
            for node in 0...4 { script.serve(node) }
            guard case .lost(lock, let loss)? = script.takeAnswers().dropLast().last else {
                return script.complain("not lost")
            }
            #expect(loss.reason == .taken)
            script.release(lock)
        }
    }

    @Test("A missing key that may have expired is not reported")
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
            #expect(script.earlyExpiries == [])
            script.release(lock)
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
            #expect(Self.reportedTimeLeft(script) == .milliseconds(59_398))
        }
    }

    @Test("A lease that was asked for before the nodes were connected also reveals a lost key")
    func firstLease() {
        RedlockCoreTests.play(connected: false, checks: .scripted) { script in
            let lock = script.acquire()
            script.advance(by: .milliseconds(10))
            for node in 0..<3 { script.connected(node) }
            Self.serve(script, tenths: 1)
            Self.strobe(script, 0)
            script.extend(lock)
            Self.serve(script, tenths: 1)
            #expect(script.earlyExpiries == [0])
        }
    }
}
