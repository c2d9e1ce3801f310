import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct ExtensionTests {
    @Test("A quorum extends the lease, counted from the start of the extension", arguments: 1...7)
    func quorum(nodes: Int) throws {
        let quorum = try #require(quorums[nodes])
        play(nodes: nodes) { script in
            let lock = script.hold()
            script.advance(by: .seconds(4))
            let start = script.now
            let caller = script.extend(lock)
            script.advance(by: .milliseconds(5))
            script.reply(0..<quorum - 1, .granted)
            #expect(script.takeAnswers() == [])
            script.reply(quorum - 1, .granted)
            #expect(script.takeAnswers() == [.extended(lock, until: start + .milliseconds(9_898), [caller])])
        }
    }

    @Test("Less than a quorum does not extend the lease", arguments: 1...7)
    func minorityExtension(nodes: Int) throws {
        let quorum = try #require(quorums[nodes])
        play(nodes: nodes) { script in
            let lock = script.hold()
            let end = script.now + .milliseconds(9_898)
            script.advance(by: .seconds(4))
            let caller = script.extend(lock)
            script.reply(0..<quorum - 1, .granted)
            script.reply(quorum - 1..<nodes, .error("OOM"))
            let votes: [Vote] = .counts((.granted, quorum - 1), (.error("OOM"), nodes - quorum + 1))
            // The extension is decided as soon as the quorum is out of reach; it does not wait for the other errors.
            let decided: [Vote] = .counts(
                (.granted, quorum - 1), (.error("OOM"), vetoes[nodes]!),
                (.pending, nodes - quorum + 1 - vetoes[nodes]!))
            #expect(votes.count == nodes)
            #expect(
                script.takeAnswers() == [
                    .notExtended(lock, ExtensionRefusal(reason: .notExtended, votes: decided), [caller])
                ])
            // The old end still holds. The loss is reported a tenth of the TTL before it, with all answers up to then.
            script.advance(to: end - .seconds(1) - Nanoseconds(1))
            #expect(script.takeAnswers() == [])
            script.advance(by: Nanoseconds(1))
            #expect(script.takeAnswers() == [.lost(lock, Loss(reason: .notExtended, validUntil: end, votes: votes))])
        }
    }

    @Test("A loss includes votes that arrived after the extension had failed")
    func votesAfterFailure() {
        play(nodes: 3) { script in
            let lock = script.hold()
            let end = script.now + .milliseconds(9_898)
            script.disconnect(0, "refused")
            script.disconnect(1, "refused")
            let caller = script.extend(lock)
            let away = Vote.failed(.unreachable("refused"))
            // Two nodes are unreachable, so the result is known before the third can answer.
            let refusal = ExtensionRefusal(reason: .notExtended, votes: [away, away, .pending])
            #expect(script.takeAnswers() == [.notExtended(lock, refusal, [caller])])
            script.reply(2, .granted)
            script.advance(to: end - .seconds(1))
            let loss = Loss(reason: .notExtended, validUntil: end, votes: [away, away, .granted])
            #expect(script.takeAnswers() == [.lost(lock, loss)])
        }
    }

    @Test("A loss includes votes that arrived after the grant")
    func votesAfterGrant() {
        play(nodes: 3) { script in
            let lock = script.acquire()
            let end = script.now + .milliseconds(9_898)
            script.reply(0...1, .granted)
            script.reply(2, .refused())
            _ = script.takeAnswers()
            script.advance(to: end - .seconds(1))
            let loss = Loss(
                reason: .notExtended, validUntil: end, votes: [.granted, .granted, .heldByAnother])
            #expect(script.takeAnswers() == [.lost(lock, loss)])
        }
    }

    @Test("A loss does not include votes on an earlier extension")
    func votesOfEarlierRound() {
        play(nodes: 3) { script in
            let lock = script.hold()
            let end = script.now + .milliseconds(9_898)
            for _ in 1...2 {
                script.extend(lock)
                script.reply(0...1, .error("BUSY"))
            }
            script.advance(by: script.policy.nodeTimeout)
            // This answers the first extension; the answer to the second never comes.
            script.reply(2, .granted)
            _ = script.takeAnswers()
            script.advance(to: end - .seconds(1))
            let loss = Loss(
                reason: .notExtended, validUntil: end,
                votes: [.error("BUSY"), .error("BUSY"), .timedOut])
            #expect(script.takeAnswers() == [.lost(lock, loss)])
        }
    }

    @Test("An extension is sent to every node, also to nodes that did not grant")
    func allNodes() {
        play(nodes: 3) { script in
            let lock = script.acquire()
            script.reply(0...1, .granted)
            script.reply(2, .refused())
            script.extend(lock, ttl: .seconds(20))
            for node in 0..<3 {
                let command = script.sent(node).last
                #expect(command?.operation == .verb(.extend(milliseconds: 20_000)))
                #expect(command?.ownerID == script.sent(node)[0].ownerID)
                #expect(command?.scriptMode == .digest)
            }
        }
    }

    @Test("A quorum at the end of the old validity is too late")
    func tooLate() {
        play(nodes: 1) { script in
            let lock = script.hold()
            let end = script.now + .milliseconds(9_898)
            script.pause(for: .milliseconds(9_850))
            let caller = script.extend(lock)
            script.pause(until: end)
            script.reply(0, .granted)
            // The first probe was due after 1 s.
            let pause = Nanoseconds.milliseconds(8_850)
            let refusal = ExtensionRefusal(reason: .expired, votes: [.granted], pause: pause)
            #expect(script.takeAnswers() == [.notExtended(lock, refusal, [caller])])
            script.timer()
            #expect(
                script.takeAnswers() == [
                    .lost(lock, Loss(reason: .expired, validUntil: end, votes: [.granted], pause: pause))
                ])
        }
    }

    @Test("A quorum just before the end of the old validity extends the lease")
    func lastContext() {
        play(nodes: 1) { script in
            let lock = script.hold()
            let end = script.now + .milliseconds(9_898)
            script.pause(for: .milliseconds(9_850))
            let start = script.now
            let caller = script.extend(lock)
            script.pause(until: end - Nanoseconds(1))
            script.reply(0, .granted)
            #expect(script.takeAnswers() == [.extended(lock, until: start + .milliseconds(9_898), [caller])])
        }
    }

    @Test("No command is sent to extend an expired lease")
    func expiredLease() {
        play(nodes: 1) { script in
            let lock = script.hold()
            // The process was stopped, so the timer that would report the loss has not fired.
            script.pause(for: .milliseconds(9_898))
            let caller = script.extend(lock)
            var refusal = ExtensionRefusal(reason: .expired, votes: [.pending])
            refusal.pause = .milliseconds(9_898) - script.policy.probeInterval
            #expect(script.takeAnswers() == [.notExtended(lock, refusal, [caller])])
            #expect(script.unanswered(0) == [])
        }
    }

    @Test("An extension by a shorter TTL does not shorten the lease")
    func shorterTTL() {
        play(nodes: 1) { script in
            let lock = script.hold(ttl: .seconds(10))
            let end = script.now + .milliseconds(9_898)
            let caller = script.extend(lock, ttl: .seconds(1))
            script.reply(0, .granted)
            #expect(script.takeAnswers() == [.extended(lock, until: end, [caller])])
        }
    }

    @Test("An extension by a longer TTL lengthens the lease")
    func longerTTL() {
        play(nodes: 1) { script in
            let lock = script.hold(ttl: .seconds(10))
            let caller = script.extend(lock, ttl: .seconds(30))
            script.reply(0, .granted)
            #expect(script.takeAnswers() == [.extended(lock, until: script.now + .milliseconds(29_698), [caller])])
        }
    }

    @Test("A vote on one extension does not count for the next")
    func earlierVote() {
        play(nodes: 3) { script in
            let lock = script.hold()
            let first = script.extend(lock)
            script.reply(0...1, .error("BUSY"))
            #expect(
                script.takeAnswers() == [
                    .notExtended(
                        lock,
                        ExtensionRefusal(reason: .notExtended, votes: [.error("BUSY"), .error("BUSY"), .pending]),
                        [first])
                ])
            let second = script.extend(lock)
            script.reply(0, .granted)
            script.reply(2, .granted)
            #expect(script.takeAnswers() == [], "that was node 2's answer in the first round")
            script.reply(2, .granted)
            #expect(script.takeAnswers() == [.extended(lock, until: script.now + .milliseconds(9_898), [second])])
        }
    }
}

// MARK: - Concurrent extensions

extension ExtensionTests {
    @Test("Extensions that are requested during another share the next one")
    func sharedRound() {
        play(nodes: 3) { script in
            let lock = script.hold()
            let before = script.broadcasts
            let first = script.extend(lock, ttl: .seconds(10))
            let second = script.extend(lock, ttl: .seconds(12))
            let third = script.extend(lock, ttl: .seconds(30))
            let fourth = script.extend(lock, ttl: .seconds(20))
            #expect(script.broadcasts == before + 1)
            let start = script.now
            script.advance(by: .milliseconds(10))
            script.reply(0...1, .granted)
            #expect(script.takeAnswers() == [.extended(lock, until: start + .milliseconds(9_898), [first])])
            #expect(script.broadcasts == before + 2)
            #expect(script.sent(0).last?.operation == .verb(.extend(milliseconds: 30_000)), "the longest of them")
            let again = script.now
            script.reply(0...1, .granted)
            #expect(
                script.takeAnswers() == [
                    .extended(lock, until: again + .milliseconds(29_698), [second, third, fourth])
                ])
        }
    }

    @Test("Waiting extensions are sent even if the one before them failed")
    func afterFailure() {
        play(nodes: 1) { script in
            let lock = script.hold()
            let first = script.extend(lock)
            let second = script.extend(lock)
            script.reply(0, .error("OOM"))
            #expect(
                script.takeAnswers() == [
                    .notExtended(lock, ExtensionRefusal(reason: .notExtended, votes: [.error("OOM")]), [first])
                ])
            script.reply(0, .granted)
            #expect(script.takeAnswers() == [.extended(lock, until: script.now + .milliseconds(9_898), [second])])
        }
    }

    @Test("A waiting extension is not sent if the lease has lapsed meanwhile")
    func afterLapse() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.extend(lock)
            let second = script.extend(lock)
            script.pause(for: .milliseconds(9_898))
            script.reply(0, .granted)
            #expect(script.unanswered(0) == [])
            script.timer()
            guard case .notExtended(lock, let refusal, [second])? = script.told.last else {
                return script.complain("not refused")
            }
            #expect(refusal.reason == .expired)
        }
    }

    @Test("A release ends all open extensions")
    func release() {
        play(nodes: 1) { script in
            let lock = script.hold()
            let first = script.extend(lock)
            let second = script.extend(lock)
            script.release(lock)
            let refusal = ExtensionRefusal(reason: .released, votes: [.granted])
            #expect(script.takeAnswers() == [.notExtended(lock, refusal, [first, second])])
            // The nodes extend and then delete; nothing counts the extension.
            script.serve(0)
            #expect(script.takeAnswers() == [.released(lock)])
        }
    }

    @Test("A loss ends all open extensions")
    func lossEndsExtensions() {
        play(nodes: 3) { script in
            let lock = script.hold()
            let end = script.now + .milliseconds(9_898)
            script.advance(to: end - .milliseconds(1_050))
            let first = script.extend(lock)
            let second = script.extend(lock)
            script.advance(by: .milliseconds(50))
            #expect(
                script.takeAnswers() == [
                    .lost(
                        lock, Loss(reason: .notExtended, validUntil: end, votes: [.granted, .granted, .granted])),
                    .notExtended(
                        lock, ExtensionRefusal(reason: .lost, votes: [.granted, .granted, .granted]), [first, second]),
                ])
        }
    }

    @Test("A lost lease cannot be extended")
    func afterLoss() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.advance(by: .milliseconds(8_898))
            _ = script.takeAnswers()
            let caller = script.extend(lock)
            #expect(
                script.takeAnswers() == [
                    .notExtended(lock, ExtensionRefusal(reason: .lost, votes: [.granted]), [caller])
                ])
        }
    }

    @Test("An expired lease cannot be extended")
    func afterExpiry() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.pause(for: .seconds(11))
            script.timer()
            _ = script.takeAnswers()
            let caller = script.extend(lock)
            var refusal = ExtensionRefusal(reason: .expired, votes: [.pending])
            refusal.pause = .seconds(11) - script.policy.probeInterval
            #expect(script.takeAnswers() == [.notExtended(lock, refusal, [caller])])
        }
    }

    @Test("A released lease cannot be extended")
    func afterRelease() {
        play(nodes: 1) { script in
            let lock = script.hold()
            script.release(lock)
            let early = script.extend(lock)
            #expect(
                script.takeAnswers() == [
                    .notExtended(lock, ExtensionRefusal(reason: .released, votes: [.granted]), [early])
                ])
            script.serve(0)
            _ = script.takeAnswers()
            let late = script.extend(lock)
            #expect(
                script.takeAnswers() == [.notExtended(lock, ExtensionRefusal(reason: .released, votes: []), [late])])
        }
    }
}

// MARK: - Automatic extension

extension ExtensionTests {
    @Test("A renewed lease is extended after each third of its TTL")
    func selfExtension() {
        play(nodes: 3) { script in
            let lock = script.hold(ttl: .seconds(9), autoRenew: true)
            for _ in 1...5 {
                script.advance(by: .seconds(3) - Nanoseconds(1))
                #expect(script.unanswered(0) == [])
                script.advance(by: Nanoseconds(1))
                #expect(script.unanswered(0).map(\.operation) == [.verb(.extend(milliseconds: 9_000))])
                for node in 0..<3 { script.reply(node, .granted) }
                #expect(script.takeAnswers() == [.extended(lock, until: script.now + .milliseconds(8_908), [])])
            }
        }
    }

    @Test("A lease does not extend itself by default")
    func noSelfExtension() {
        play(nodes: 1) { script in
            let lock = script.hold(ttl: .seconds(9))
            script.advance(by: .seconds(8))
            #expect(script.operations(0) == [.verb(.acquire(milliseconds: 9_000))])
            _ = lock
        }
    }

    @Test("A failed extension is retried sooner than the next regular one", arguments: 1...20 as ClosedRange<UInt64>)
    func retriedExtension(seed: UInt64) {
        play(nodes: 1, seed: seed) { script in
            _ = script.hold(ttl: .seconds(8), autoRenew: true)
            script.advance(by: .milliseconds(2_667))
            script.reply(0, .error("OOM"))
            let failed = script.now
            #expect(script.unanswered(0) == [])
            // A twentieth of the TTL, plus a random part of at most the same length.
            let again = script.engine.sessions.deadline
            #expect(again - failed >= .milliseconds(400))
            #expect(again - failed <= .milliseconds(800))
            script.advance(to: again)
            #expect(script.unanswered(0).map(\.operation) == [.verb(.extend(milliseconds: 8_000))])
        }
    }

    @Test(
        "Retries do not shift the regular renewals, so leases that shared a batch stay together",
        arguments: [[6], [12], [6, 11]] as [[Int64]])
    func scheduleAfterRetries(endsOfOutages: [Int64]) {
        play(nodes: 1) { script in
            let start = script.now
            _ = script.hold(ttl: .seconds(30), autoRenew: true)
            for end in endsOfOutages {
                repeat {
                    script.advance(to: script.engine.sessions.deadline)
                    script.reply(0, script.now < start + .seconds(end) ? .error("NOREPLICAS") : .granted)
                } while script.now < start + .seconds(end)
                #expect(script.engine.sessions.deadline == start + .seconds((end / 5 + 1) * 5))
            }
        }
    }

    @Test("A failed self-extension is repeated several times before the lease is lost")
    func repeatedTries() {
        play(nodes: 1) { script in
            let lock = script.hold(ttl: .seconds(10), autoRenew: true)
            let end = script.now + .milliseconds(9_898)
            while script.now < end {
                if !script.unanswered(0).isEmpty { script.reply(0, .error("MISCONF")) }
                script.advance(to: min(script.nextDeadline, end))
            }
            guard case .lost(lock, let loss) = script.told.last else {
                Issue.record("not lost")
                return
            }
            #expect(loss.reason == .notExtended)
            #expect(loss.votes == [.error("MISCONF")])
            #expect(script.operations(0).count { $0 != .verb(.release()) } >= 7)
        }
    }

    @Test("A failed manual extension is not repeated")
    func manualFailure() {
        play(nodes: 1) { script in
            let lock = script.hold(ttl: .seconds(10))
            script.extend(lock)
            script.reply(0, .error("OOM"))
            script.advance(by: .seconds(8))
            #expect(script.operations(0).count == 2)
        }
    }

    @Test("A manual extension postpones the next self-extension")
    func manualExtension() {
        play(nodes: 1) { script in
            let lock = script.hold(ttl: .seconds(9), autoRenew: true)
            script.advance(by: .seconds(2))
            script.extend(lock, ttl: .seconds(9))
            script.reply(0, .granted)
            script.advance(by: .seconds(3) - Nanoseconds(1))
            #expect(script.unanswered(0) == [])
            script.advance(by: Nanoseconds(1))
            #expect(script.unanswered(0).count == 1)
        }
    }

    @Test("The maximum hold limits the first validity")
    func maximumHoldAtGrant() {
        play(nodes: 1) { script in
            let start = script.now
            let lock = script.acquire(ttl: .seconds(10), maximumHold: .seconds(4))
            script.reply(0, .granted)
            let grant = Grant(validUntil: start + .seconds(4), attempts: 1, votes: [.granted])
            #expect(script.takeAnswers() == [.granted(lock, grant)])
        }
    }

    @Test("The maximum hold limits extensions, and then ends the lease")
    func maximumHold() {
        play(nodes: 1) { script in
            let start = script.now
            let lock = script.hold(ttl: .seconds(9), autoRenew: true, maximumHold: .seconds(14))
            script.advance(by: .seconds(3))
            script.reply(0, .granted)
            #expect(script.takeAnswers() == [.extended(lock, until: start + .milliseconds(11_908), [])])
            script.advance(by: .seconds(3))
            script.reply(0, .granted)
            #expect(script.takeAnswers() == [.extended(lock, until: start + .seconds(14), [])])
            // No extension goes beyond that end, whether automatic or requested by the caller.
            script.advance(by: .seconds(6))
            #expect(script.unanswered(0) == [])
            let caller = script.extend(lock)
            script.reply(0, .granted)
            #expect(script.takeAnswers() == [.extended(lock, until: start + .seconds(14), [caller])])
            script.advance(by: .milliseconds(1_100))
            let loss = Loss(reason: .maximumHold, validUntil: start + .seconds(14), votes: [.granted])
            #expect(script.takeAnswers() == [.lost(lock, loss)])
        }
    }

    @Test("A lease is renewed a third of the TTL after the last round began, however late that was won")
    func slowRounds() {
        play(nodes: 1) { script in
            script.acquire(ttl: .seconds(9), autoRenew: true)
            for extensions in 1...2 {
                let start = script.now
                script.advance(by: .milliseconds(50))
                script.reply(0, .granted)
                script.advance(to: start + .seconds(3))
                #expect(script.sent(0).count(where: \.isExtension) == extensions)
            }
        }
    }
}
