import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct RepairTests {
    /// Node 4 is unreachable when the lock is acquired; the other four of five grant.
    private func holdWithoutNode4(_ script: Script, autoRenew: Bool = false) -> SessionID {
        for node in 0..<4 { script.connected(node) }
        script.disconnect(4, "refused")
        let lock = script.acquire(autoRenew: autoRenew)
        script.reply(0..<4, .granted)
        script.advance(by: .milliseconds(20))
        _ = script.takeAnswers()
        return lock
    }

    private func repairs(_ script: Script, _ node: Int) -> [Int64] {
        script.sent(node).compactMap {
            if case .verb(.repair(let milliseconds)) = $0.operation { milliseconds } else { nil }
        }
    }

    @Test("A node that comes back gets the key for the remaining time")
    func returningNode() {
        play(nodes: 5, connected: false) { script in
            let start = script.now
            let lock = holdWithoutNode4(script)
            script.connected(4)
            #expect(script.sent(4) == [], "not at once")
            // A tenth of the TTL is longer than the first repair delay plus its jitter.
            script.advance(to: start + .milliseconds(1_000))
            #expect(script.sent(4).count == 1)
            #expect(script.sent(4)[0].ownerID == script.sent(0)[0].ownerID)
            #expect(script.sent(4)[0].scriptMode == .source)
            let left = repairs(script, 4)[0]
            #expect((9_000...9_750).contains(left), "the ttl, less the fortieth to twentieth that has passed")
            script.reply(4, .granted)
            script.advance(by: .seconds(8))
            #expect(script.sent(4).count == 1, "once is enough")
            _ = lock
        }
    }

    @Test("A repaired key expires between the end of validity and the expiry of the other keys")
    func repairedExpiry() {
        for seed in 1...50 as ClosedRange<UInt64> {
            play(nodes: 5, seed: seed, connected: false) { script in
                let start = script.now
                _ = holdWithoutNode4(script)
                script.connected(4)
                while repairs(script, 4).isEmpty { script.advance(to: script.nextDeadline) }
                let end = script.now + .milliseconds(repairs(script, 4)[0])
                #expect(end <= start + .seconds(10))
                // On the fastest clock that the drift allows, the key lives at least until the lease ends.
                let left = Nanoseconds.milliseconds(repairs(script, 4)[0])
                #expect(script.now + (left - left / 100) >= start + .milliseconds(9_898))
            }
        }
    }

    @Test("If all nodes granted, there is no repair")
    func allGranted() {
        play(nodes: 5) { script in
            _ = script.hold()
            script.advance(by: .seconds(8))
            for node in 0..<5 { #expect(script.operations(node) == [.verb(.acquire(milliseconds: 10_000))]) }
        }
    }

    @Test("A node that grants late is not repaired")
    func lateGrant() {
        play(nodes: 5) { script in
            _ = script.acquire()
            script.reply(0..<3, .granted)
            script.advance(by: .milliseconds(90))
            script.reply(3..<5, .granted)
            script.advance(by: .seconds(8))
            for node in 0..<5 { #expect(script.operations(node).count == 1) }
        }
    }

    @Test("The repair of a node where another client has the key is repeated, up to a limit")
    func heldByAnother() {
        play(nodes: 5, Settings.coverLongTTLs) { script in
            let start = script.now
            _ = script.acquire(ttl: .seconds(100))
            script.reply(0..<4, .granted)
            script.reply(4, .refused())
            while script.now < start + .seconds(90) {
                script.advance(to: min(script.nextDeadline, start + .seconds(90)))
                if !script.unanswered(4).isEmpty { script.reply(4, .refused()) }
            }
            let repairs = repairs(script, 4)
            #expect((5...Limits.repairsPerRound).contains(repairs.count))
            for (one, next) in zip(repairs, repairs.dropFirst()) { #expect(one - next >= 750) }
        }
    }

    @Test("The number of repairs after one extension is limited")
    func limit() {
        play(nodes: 3) { script in
            let start = script.now
            // The keys live for a long time, and the repair delays follow from the TTL of the request.
            let lock = script.acquire(ttl: .seconds(1))
            script.reply(0..<3, .granted)
            script.extend(lock, ttl: .seconds(1_000))
            script.reply(0..<2, .granted)
            script.reply(2, .error("LOADING"))
            while script.now < start + .seconds(900) {
                script.advance(to: min(script.nextDeadline, start + .seconds(900)))
                if !script.unanswered(2).isEmpty { script.reply(2, .error("LOADING")) }
            }
            #expect(repairs(script, 2).count == Limits.repairsPerRound)
        }
    }

    @Test("Nodes that lost the key are repaired after the extension succeeds")
    func missingOnMinority() {
        play(nodes: 5) { script in
            let lock = script.hold()
            script.advance(by: .seconds(2))
            let start = script.now
            script.extend(lock)
            script.reply(0..<2, .missing)
            script.reply(2..<4, .granted)
            script.advance(by: .milliseconds(50))
            #expect(repairs(script, 0) == [], "not before it is won")
            script.reply(4, .granted)
            #expect(script.takeAnswers().count == 1)
            script.advance(by: .seconds(1))
            for node in 0..<2 {
                #expect(repairs(script, node).count == 1)
                script.reply(node, .granted)
            }
            let left = repairs(script, 0)[0]
            #expect(script.now + .milliseconds(left) >= start + .seconds(9), "counted from the extension")
            for node in 2..<5 { #expect(repairs(script, node) == []) }
        }
    }

    @Test("An extension that is sent late still shows which node needs a repair")
    func waitingExtension() {
        play(nodes: 3, connected: false) { script in
            for node in 0..<2 { script.connected(node) }
            let lock = script.acquire()
            script.reply(0..<2, .granted)
            script.extend(lock)
            script.reply(0..<2, .granted)
            script.connected(2)
            script.reply(2, .granted)
            #expect(script.unanswered(2).map(\.operation) == [.verb(.extend(milliseconds: 10_000))])
            script.reply(2, .missing)
            script.advance(by: .seconds(1))
            #expect(repairs(script, 2).count == 1)
        }
    }

    @Test("There is no repair during an extension, nor after a failed one")
    func failedExtension() {
        play(nodes: 5, { $0.nodeTimeout = .seconds(5) }) { script in
            let lock = script.acquire(ttl: .seconds(100))
            script.reply(0..<3, .granted)
            script.reply(3..<5, .refused())
            script.extend(lock, ttl: .seconds(100))
            script.reply(3..<5, .missing)
            script.reply(0, .granted)
            // Two nodes are silent. The extension stays undecided until they time out, and then fails.
            script.advance(by: .seconds(80))
            for node in 0..<5 { #expect(repairs(script, node) == []) }
            #expect(script.told.contains { if case .notExtended = $0 { true } else { false } })
        }
    }

    @Test("Repairs resume once an extension has succeeded again")
    func afterFailedExtension() {
        play { script in
            let lock = script.hold()
            for answer in [Answer.error("BUSY"), .granted] {
                script.extend(lock)
                script.reply(0...1, answer)
                script.reply(2, .missing)
            }
            script.advance(by: .seconds(1))
            #expect(repairs(script, 2).count == 1)
        }
    }

    @Test("A node that is still down at its first repair gets a later one")
    func secondTry() {
        play(nodes: 5, connected: false) { script in
            _ = holdWithoutNode4(script)
            script.advance(by: .seconds(1))
            script.connected(4)
            script.advance(by: .seconds(2))
            #expect(repairs(script, 4).count == 1)
        }
    }

    @Test("A late vote does not postpone the repair of another node")
    func notPostponed() {
        play(nodes: 5) { script in
            script.acquire()
            script.reply(0..<3, .granted)
            script.refuse(3)
            script.advance(by: .milliseconds(749))
            script.reply(4, .granted)
            script.advance(by: .milliseconds(251))
            #expect(repairs(script, 3).count == 1)
        }
    }

    @Test("After an extension by a shorter TTL, a repaired key still lasts as long as the lease")
    func shorterExtension() {
        play { script in
            script.extend(script.hold(), ttl: .seconds(2))
            script.reply(0...1, .granted)
            script.reply(2, .missing)
            script.advance(by: .seconds(1))
            #expect(repairs(script, 2).map { $0 > 9_000 } == [true])
        }
    }

    @Test("A repair does not wait for a primary check")
    func unconfirmedServer() {
        play({ $0.quarantineLength = .covering(.seconds(60)) }) { script in
            script[server: 2].replicas = .lagging
            script.refusesPrimaryChecks = true
            script.disconnect(2)
            script.acquire(ttl: .seconds(60))
            script.reply(0...1, .granted)
            script.awaitDial(2)
            script.connected(2)
            for _ in 1...10 {
                script.advance(by: .milliseconds(400))
                if !script.unanswered(2).isEmpty { script.refuse(2) }
            }
            script.run(for: .seconds(4))
            #expect(script.hasKey(2))
        }
    }

    @Test("A repair does not count as a vote for an extension")
    func noVote() {
        play(nodes: 5) { script in
            let lock = script.acquire()
            script.reply(0..<3, .granted)
            script.reply(3..<5, .refused())
            while script.unanswered(3).isEmpty { script.advance(to: script.nextDeadline) }
            // The repair is in flight when the extension begins.
            let caller = script.extend(lock)
            script.reply(0, .granted)
            script.reply(3..<5, .granted)
            #expect(!script.told.contains { if case .extended = $0 { true } else { false } })
            script.reply(1..<3, .error("READONLY"))
            // The answers to the extension itself count: these nodes have the key, and extended it.
            script.reply(3..<5, .granted)
            #expect(script.told.contains { if case .extended(lock, _, [caller]) = $0 { true } else { false } })
        }
    }

    @Test("A repaired node keeps the lease alive when other nodes fail")
    func spareNode() {
        play(nodes: 5) { script in
            let lock = script.acquire()
            script.reply(0..<3, .granted)
            script.reply(3..<5, .refused())
            script.advance(by: .seconds(1))
            script.reply(3..<5, .granted)
            for node in 0..<2 { script.disconnect(node) }
            let caller = script.extend(lock)
            script.reply(2..<5, .granted)
            #expect(script.told.contains { if case .extended(lock, _, [caller]) = $0 { true } else { false } })
        }
    }

    @Test("A short lease is repaired within the node timeout, and again only after it")
    func shortLease() {
        play { script in
            script.acquire(ttl: .milliseconds(400))
            script.reply(0..<2, .granted)
            script.reply(2, .refused())
            script.advance(by: .milliseconds(20))
            #expect(repairs(script, 2).count == 1)
            script.reply(2, .refused())
            script.advance(by: .milliseconds(80))
            #expect(repairs(script, 2).count == 1)
        }
    }

    @Test("A repair that is answered after the next extension was won is not reported")
    func overtakenRepair() {
        play { script in
            let lock = script.acquire()
            script.reply(0..<2, .granted)
            script.reply(2, .refused())
            while script.unanswered(2).isEmpty { script.advance(to: script.nextDeadline) }
            script.extend(lock)
            script.reply(0..<2, .granted)
            script.reply(2, .granted)
            #expect(!script.reports.contains { if case .repaired = $0 { true } else { false } })
        }
    }

    @Test("After an extension, no node is repaired until all have answered it")
    func extensionEndsPlan() {
        play(nodes: 5, connected: false) { script in
            let start = script.now
            let lock = holdWithoutNode4(script)
            script.connected(4)
            let planned = script.nextDeadline
            #expect(planned < start + .seconds(1))
            script.advance(to: planned - .milliseconds(1))
            script.extend(lock)
            script.reply(0..<3, .granted)
            script.advance(by: .milliseconds(2))
            #expect(repairs(script, 3) == [] && repairs(script, 4) == [])
        }
    }

    @Test("A node is repaired only after its vote in the last round, whatever it said before", arguments: 0...2)
    func pendingVote(extensions: Int) {
        play(nodes: 3, { $0.nodeTimeout = .seconds(5) }) { script in
            let lock = script.acquire()
            script.reply(0..<2, .granted)
            for _ in 0..<extensions {
                script.reply(2, .granted)
                script.extend(lock)
                script.reply(0..<2, .granted)
            }
            script.advance(by: .seconds(1))
            #expect(repairs(script, 2) == [])
            script.reply(2, .refused())
            script.advance(by: .milliseconds(500))
            #expect(repairs(script, 2).count == 1)
        }
    }

    @Test("A node counts as having the key until it reports the key missing")
    func unheardNode() {
        play { script in
            let lock = script.hold()
            script.extend(lock)
            script.reply(0..<2, .granted)
            #expect(script.session(of: lock).keys.key(on: 2) != nil)
            script.reply(2, .error("LOADING"))
            #expect(script.session(of: lock).keys.key(on: 2) != nil)
            script.extend(lock)
            script.reply(2, .missing)
            #expect(script.session(of: lock).keys.key(on: 2) == nil)
        }
    }

    @Test("Only a repair that sets the key is reported", arguments: [Answer.granted, .refused()])
    func reported(answer: Answer) {
        play(nodes: 5, connected: false) { script in
            _ = holdWithoutNode4(script)
            script.connected(4)
            while repairs(script, 4).isEmpty { script.advance(to: script.nextDeadline) }
            script.reply(4, answer)
            #expect(script.reports.contains { if case .repaired = $0 { true } else { false } } == (answer == .granted))
        }
    }

    @Test(
        "No release is queued for a node that was sent neither the acquire nor a repair",
        arguments: [Answer.granted, .refused()])
    func neverRepaired(fourth: Answer) {
        play(nodes: 5) { script in
            script.disconnect(4)
            let lock = script.acquire()
            script.reply(0..<3, .granted)
            script.reply(3, fourth)
            script.advance(by: .seconds(1))
            script.release(lock)
            #expect(script.engine.nodes.owedReleases(of: 4) == 0)
        }
    }
}

// MARK: - The end of a repair

extension RepairTests {
    @Test("A node that has the key only by repair also gets the release")
    func releasedAfterRepair() {
        play(nodes: 5, connected: false) { script in
            let lock = holdWithoutNode4(script)
            script.connected(4)
            script.advance(by: .seconds(1))
            // The repair is in flight, and the release follows on the same connection.
            script.release(lock)
            #expect(script.operations(4).last == .verb(.release()))
            #expect(repairs(script, 4).count == 1)
        }
    }

    @Test("If the reply to a repair is lost, the release follows on the next connection")
    func lostReply() {
        play(nodes: 5, connected: false) { script in
            let lock = holdWithoutNode4(script)
            script.connected(4)
            script.advance(by: .seconds(1))
            script.disconnect(4)
            script.release(lock)
            script.reply(0..<4, .granted)
            script.advance(by: .seconds(1))
            script.connected(4)
            #expect(script.unanswered(4).map(\.operation) == [.verb(.release())])
        }
    }

    @Test("There is no repair after the release")
    func afterRelease() {
        play(nodes: 5) { script in
            let lock = script.acquire()
            script.reply(0..<3, .granted)
            script.reply(3..<5, .refused())
            script.release(lock)
            script.advance(by: .milliseconds(90))
            script.reply(0..<5, .missing)
            script.advance(by: .seconds(20))
            for node in 0..<5 { #expect(repairs(script, node) == []) }
        }
    }

    @Test("There is no repair after a loss")
    func afterLoss() {
        play(nodes: 3) { script in
            let lock = script.acquire()
            script.reply(0..<2, .granted)
            script.reply(2, .refused())
            script.pause(for: .milliseconds(8_898))
            script.timer()
            #expect(script.told.contains { if case .lost(lock, _) = $0 { true } else { false } })
            script.advance(by: .seconds(1))
            #expect(repairs(script, 2) == [])
        }
    }

    @Test("A node with many open commands gets no repair")
    func busyNode() {
        func patiently(_ settings: inout Settings) {
            Settings.coverLongTTLs(&settings)
            settings.nodeTimeout = .seconds(20)
            settings.inFlightLimit = Limits.inFlightLimit.upperBound...Limits.inFlightLimit.upperBound
        }
        play(nodes: 3, patiently) { script in
            _ = script.acquire(ttl: .seconds(100))
            script.reply(0..<2, .granted)
            script.reply(2, .refused())
            for number in 0..<Limits.commandsBeforeRepairs {
                script.cancel(script.acquire("other \(number)", ttl: .seconds(200)))
            }
            script.advance(by: .seconds(6))
            #expect(repairs(script, 2) == [])
            for node in 0..<3 { script.serve(node) }
            script.advance(by: .seconds(20))
            #expect(repairs(script, 2).count == 1)
        }
    }

    @Test("Nodes that were repaired one after the other all get the release")
    func releaseAfterTwoRepairs() {
        play(nodes: 5) { script in
            for node in 3..<5 { script.disconnect(node) }
            let lock = script.acquire()
            script.reply(0..<3, .granted)
            for node in 3..<5 {
                while script.connection(node) == nil { script.advance(to: script.nextDeadline) }
                script.connected(node)
                while repairs(script, node).isEmpty { script.advance(to: script.nextDeadline) }
                script.serve(node)
            }
            script.release(lock)
            #expect((3..<5).allSatisfy { script.sent($0).last?.isRelease == true })
        }
    }

    @Test("A node that granted needs no repair, even if it fails to raise its fencing counter")
    func guardWithoutRaise() {
        play(nodes: 5) { script in
            script.acquire(wallClock: 1_000)
            script.reply(0..<5, .tooLow(9_000))
            script.reply(3, .error("OOM"))
            script.reply(0..<3, .granted)
            script.reply(4, .error("OOM"))
            script.advance(by: .seconds(3))
            #expect(repairs(script, 3) + repairs(script, 4) == [])
        }
    }

    @Test("After a slow extension, a repaired key still expires no later than the others")
    func repairAfterSlowExtension() {
        play { script in
            script.extend(script.hold())
            let end = script.now + .seconds(10)
            script.advance(by: .milliseconds(50))
            script.reply(2, .missing)
            script.reply(0..<2, .granted)
            for _ in 0..<5 where repairs(script, 2).isEmpty { script.advance(to: script.nextDeadline) }
            #expect(repairs(script, 2).map { script.now + .milliseconds($0) <= end } == [true])
        }
    }

    @Test("A node that confirmed only an earlier extension is repaired, because its key expires sooner")
    func grantOfEarlierRound() {
        play { script in
            let lock = script.hold()
            for _ in 1...2 {
                script.extend(lock)
                script.reply(0..<2, .granted)
            }
            script.reply(2, .granted)
            script.reply(2, .error("OOM"))
            script.advance(by: .seconds(1))
            #expect(repairs(script, 2).count == 1)
        }
    }
}
