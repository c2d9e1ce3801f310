import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct FencingTests {
    private func token(_ told: [Script.Told]) -> Int64? {
        guard told.count == 1, case .granted(_, let grant) = told[0] else { return nil }
        return grant.fencingToken
    }

    private func refusal(_ told: [Script.Told]) -> Refusal? {
        guard told.count == 1, case .refused(_, let refusal) = told[0] else { return nil }
        return refusal
    }

    // MARK: Later raises

    /// Four of five nodes grant, and report a higher number again and again. The last raise is not answered yet.
    private func raise(times: Int64, _ script: Script) {
        script.acquire(wallClock: 1_000)
        for round in 1...times { script.reply(0..<4, .tooLow(round * 10_000)) }
    }

    @Test("After NOSCRIPT, a second token raise is resent with the script's source")
    func secondRaiseResent() {
        play(nodes: 5) { script in
            raise(times: 2, script)
            script.reply(0, .error("NOSCRIPT"))
            #expect(
                script.unanswered(0).map(\.scriptMode) == [.source]
                    && script.unanswered(0).last?.verb == .raise(to: 20_001))
        }
    }

    @Test("Nodes confirm each other's fencing counters during a second token raise too")
    func confirmedInSecondRaise() {
        play(nodes: 5) { script in
            raise(times: 2, script)
            script.reply(0..<3, .tooLow(Limits.fencingProposal + 7))
            #expect(script.sent(0).last?.verb == .raise(to: Limits.fencingProposal + 8))
        }
    }

    @Test("A node that failed a token raise is not sent the next raise")
    func failedRaise() {
        play(nodes: 5) { script in
            raise(times: 1, script)
            script.reply(3, .error("OOM"))
            script.reply(0..<3, .tooLow(20_000))
            #expect([0, 3].map { script.sent($0).last?.verb } == [.raise(to: 20_001), .raise(to: 10_001)])
        }
    }

    @Test("The last allowed token raise does not fail while a quorum can still accept it")
    func lastRaise() {
        play(nodes: 5) { script in
            raise(times: Int64(Limits.fencingRaises), script)
            script.reply(0..<2, .granted)
            script.reply(2, .tooLow(90_000))
            script.reply(3, .granted)
            #expect(token(script.takeAnswers()) == Int64(Limits.fencingRaises) * 10_000 + 1)
        }
    }

    // MARK: One round trip

    @Test("A late node whose counter already equals the raised token is not sent the raise")
    func lateAndEqual() {
        play(nodes: 5) { script in
            for node in 0..<3 { script.setCounter(7_000, on: node) }
            script.setCounter(7_001, on: 3)
            script.acquire(wallClock: 1_000)
            for node in 0..<4 { script.reply(node, script.execute(script.unanswered(node)[0], on: node)) }
            #expect(script.operations(0).last == .verb(.raise(to: 7_001)))
            #expect(!script.operations(3).contains(.verb(.raise(to: 7_001))))
        }
    }

    @Test("A node that refuses after the token was raised is not sent the raise")
    func lateRefusal() {
        play { script in
            script.acquire(wallClock: 1_000)
            script.reply(0...1, .tooLow(7_000))
            script.refuse(2)
            #expect(script.sent(2).count == 1)
        }
    }

    @Test("An acquire proposes the wall-clock time as its fencing token, without an extra command")
    func proposal() {
        play(nodes: 3) { script in
            script.acquire(wallClock: 5_000)
            #expect(script.operations(0) == [.verb(.acquire(milliseconds: 10_000, .fenced(proposedToken: 5_000)))])
            script.reply(0...1, .granted)
            #expect(token(script.takeAnswers()) == 5_000)
            script.reply(2, .granted)
            for node in 0..<3 { #expect(script.sent(node).count == 1) }
        }
    }

    /// Three nodes grant, and have a higher number. When the client offers a number above it, node 2 no longer has the
    /// key, or reports a number that no clock explains.
    @Test(
        "A node that reports a lost key or a bad counter during a token raise is repaired",
        arguments: [
            (Answer.missing, false), (.missing, true), (.refused(milliseconds: 5_000), false),
            (.tooLow(Limits.highestFencingToken - 1), false),
        ])
    func missingKeyAtRaise(gone: Answer, isAfterGrant: Bool) {
        play(nodes: 3) { script in
            let lock = script.acquire(wallClock: 5_000)
            script.reply(0...2, .tooLow(7_000))
            #expect(script.operations(2).last == .verb(.raise(to: 7_001)))
            for node in isAfterGrant ? [0, 1, 2] : [2, 0, 1] { script.reply(node, node == 2 ? gone : .granted) }
            #expect(token(script.takeAnswers()) == 7_001)
            script.advance(by: .seconds(1))
            let isRepaired = script.operations(2).contains { if case .verb(.repair) = $0 { true } else { false } }
            #expect(isRepaired, "what guards a lease is not repaired")
            script.release(lock)
        }
    }

    /// Node 2 accepts the offered number. Before the others do, the holder of another resource finds that node 2's
    /// clock was set forward.
    @Test("A node that is quarantined during a token raise does not count as having the key")
    func quarantinedOwner() {
        play(
            nodes: 3,
            checks: .scripted,
            {
                $0.nodeTimeout = .seconds(3)
            }
        ) { script in
            for node in 0..<3 { script.serve(node) }
            let other = script.acquire("other", ttl: .seconds(50))
            for node in 0..<3 { script.serve(node) }
            for node in 0..<3 { script.setCounter(7_000, on: node) }
            let lock = script.acquire(wallClock: 5_000)
            for node in 0..<3 { script.reply(node, script.execute(script.unanswered(node)[0], on: node)) }
            #expect(script.operations(2).last == .verb(.raise(to: 7_001)))
            _ = script.takeAnswers()
            script.setClock(2, by: .seconds(30))
            script.advance(by: .milliseconds(1_100))
            script.serve(2)
            #expect(script.engine.quarantine(of: 2, at: script.now) != nil)
            for node in 0..<2 { script.serve(node) }
            #expect(script.wasGranted(lock) && script.machine(of: lock).attempt.fencing?.token == 7_001)
            #expect(script.session(of: lock).keys.key(on: 2) == nil)
            script.release(lock)
            script.release(other)
        }
    }

    @Test("Without fencing, plain commands are sent and there is no token")
    func fencingOff() {
        play(nodes: 3) { script in
            let lock = script.acquire()
            #expect(script.operations(0) == [.verb(.acquire(milliseconds: 10_000))])
            script.reply(0...1, .granted)
            let told = script.takeAnswers()
            #expect(told.count == 1 && token(told) == nil)
            script.release(lock)
        }
    }

    @Test("A retry proposes its own time as the fencing token")
    func retry() throws {
        try play(nodes: 1) { script in
            script.acquire(wait: .seconds(1), wallClock: 5_000)
            script.advance(by: .milliseconds(1))
            script.reply(0, .refused(milliseconds: 200))
            script.reply(0, .missing)
            script.advance(by: .milliseconds(250))
            let numbers = script.operations(0).compactMap {
                if case .verb(.acquire(_, .fenced(let number))) = $0 { number } else { nil }
            }
            try #require(numbers.count == 2)
            #expect(numbers[1] - 5_000 == 1_000)
        }
    }

    @Test(
        "The proposed fencing token stays in range, however wrong the wall clock is",
        arguments: [
            (.min, 1), (-1, 1), (0, 1), (Limits.fencingProposal, Limits.fencingProposal),
            (Limits.fencingProposal + 1, Limits.fencingProposal), (.max, Limits.fencingProposal),
        ] as [(Int64, Int64)])
    func wrongWallClock(wallClock: Int64, number: Int64) {
        play(nodes: 1) { script in
            script.acquire(wallClock: wallClock)
            #expect(script.operations(0) == [.verb(.acquire(milliseconds: 10_000, .fenced(proposedToken: number)))])
        }
    }

    @Test("A client never proposes the same fencing token twice for a resource")
    func seenNumbers() {
        play(nodes: 1) { script in
            for expected in 7_000...7_003 as ClosedRange<Int64> {
                let lock = script.acquire(wallClock: 7_000)
                #expect(
                    script.operations(0).last == .verb(.acquire(milliseconds: 10_000, .fenced(proposedToken: expected)))
                )
                script.serve(0)
                #expect(token(script.takeAnswers()) == expected)
                script.release(lock)
                script.serve(0)
                _ = script.takeAnswers()
            }
            script.acquire("other", wallClock: 7_000)
            #expect(script.operations(0).last == .verb(.acquire(milliseconds: 10_000, .fenced(proposedToken: 7_000))))
        }
    }

    // MARK: Raises

    @Test("A fencing token that was too low is raised on the nodes that granted")
    func raise() {
        play(nodes: 5) { script in
            script.acquire(wallClock: 5_000)
            script.reply(0, .granted)
            script.reply(1, .tooLow(9_000))
            script.reply(2, .refused(milliseconds: 100))
            #expect(script.takeAnswers() == [])
            script.reply(3, .tooLow(8_000))
            for node in [0, 1, 3] { #expect(script.operations(node).last == .verb(.raise(to: 9_001))) }
            for node in [2, 4] { #expect(script.sent(node).count == 1) }
            #expect(Set((0..<5).map { script.sent($0)[0].ownerID }) == Set(script.sent(1).map(\.ownerID)))
            script.reply(0, .granted)
            script.reply(1, .granted)
            #expect(script.takeAnswers() == [])
            script.reply(3, .granted)
            #expect(token(script.takeAnswers()) == 9_001)
            // The answer comes too late for a number, but the node is still a spare node.
            script.reply(4, .granted)
            #expect(script.sent(4).count == 1)
        }
    }

    @Test("The next attempt proposes a token above the raised token")
    func knownRaise() {
        play(nodes: 1) { script in
            script.setCounter(9_000, on: 0)
            let lock = script.acquire(wallClock: 5_000)
            script.serve(0)
            #expect(token(script.takeAnswers()) == 9_001)
            script.release(lock)
            script.serve(0)
            _ = script.takeAnswers()
            script.acquire(wallClock: 5_000)
            script.serve(0)
            #expect(token(script.takeAnswers()) == 9_002)
            #expect(script.operations(0).filter { if case .verb(.raise) = $0 { true } else { false } }.count == 1)
        }
    }

    /// Nodes 0, 1, 3 and 4 accepted the first number, node 2 only the second: no number has a quorum yet.
    @Test("Nodes that accepted different fencing tokens do not add up to a quorum")
    func mixedAcceptances() {
        play(nodes: 5) { script in
            script.acquire(wallClock: 5_000)
            script.reply(0...1, .granted)
            script.reply(2, .tooLow(9_000))
            script.reply(2, .granted)
            script.reply(3...4, .granted)
            #expect(script.takeAnswers() == [])
            // The nodes that granted late are also offered the higher number.
            for node in 0..<5 { #expect(script.operations(node).last == .verb(.raise(to: 9_001))) }
            script.reply(3, .granted)
            #expect(script.takeAnswers() == [])
            script.reply(4, .granted)
            #expect(token(script.takeAnswers()) == 9_001)
            script.reply(0...1, .granted)
        }
    }

    @Test("A node whose counter already equals the proposed token has not accepted that token")
    func equalNumber() {
        play(nodes: 3) { script in
            script.acquire(wallClock: 5_000)
            script.reply(0, .granted)
            script.reply(1, .tooLow(5_000))
            #expect(script.takeAnswers() == [])
            #expect(script.operations(1).last == .verb(.raise(to: 5_001)))
        }
    }

    @Test("A late grant with a higher fencing counter causes a second token raise")
    func secondRaise() {
        play(nodes: 3) { script in
            script.acquire(wallClock: 5_000)
            script.reply(0...1, .tooLow(9_000))
            script.reply(2, .tooLow(9_500))
            #expect(script.operations(2) == [.verb(.acquire(milliseconds: 10_000, .fenced(proposedToken: 5_000)))])
            script.reply(0, .granted)
            // A quorum has the key, but one of its nodes has not accepted the number.
            for node in 0..<3 { #expect(script.operations(node).last == .verb(.raise(to: 9_501))) }
            script.reply(1, .granted)
            #expect(script.takeAnswers() == [])
            script.reply(0...1, .granted)
            #expect(token(script.takeAnswers()) == 9_501)
        }
    }

    @Test("The number of raises is limited")
    func raiseLimit() {
        play(nodes: 3) { script in
            script.acquire(attempts: 1, wallClock: 5_000)
            var rounds: UInt32 = 0
            var highest: Int64 = 9_000
            while case .verb(.acquire(_, .fenced))? = script.unanswered(0).first?.operation {
                script.reply(0...2, .tooLow(highest))
            }
            while case .verb(.raise)? = script.unanswered(0).first?.operation, rounds < 100 {
                rounds += 1
                highest += 1_000
                script.reply(0...2, .tooLow(highest))
            }
            #expect(rounds == Limits.fencingRaises)
            let votes = refusal(script.takeAnswers())?.votes
            #expect(votes?.prefix(2) == [.fencingTokenTooLow(highest), .fencingTokenTooLow(highest)])
            for node in 0..<3 { #expect(script.sent(node).last?.isRelease == true) }
        }
    }

    @Test("A fencing counter at the maximum value fails the node's vote")
    func highestNumber() {
        play(nodes: 1) { script in
            script.acquire(wallClock: 5_000)
            script.reply(0, .tooLow(Limits.highestFencingToken))
            #expect(refusal(script.takeAnswers())?.votes == [.failed(.implausibleCounter(Limits.highestFencingToken))])
            script.acquire("other", wallClock: 5_000)
            script.reply(0, .granted)
            script.reply(0, .tooLow(Limits.highestFencingToken - 1))
            script.reply(0, .granted)
            #expect(token(script.takeAnswers()) == Limits.highestFencingToken)
        }
    }

    @Test("The highest token is not raised, even if a node calls it too low")
    func highestToken() {
        play(nodes: 1) { script in
            script.acquire(attempts: 1, wallClock: 5_000)
            for _ in 1...2 { script.reply(0, .tooLow(Limits.highestFencingToken - 1)) }
            #expect(
                script.operations(0).suffix(2) == [.verb(.raise(to: Limits.highestFencingToken)), .verb(.release())])
        }
    }

    // MARK: Impossible numbers

    @Test(
        "A counter too large to be a timestamp fails the vote if only a minority reports it",
        arguments: [
            (Int64(1 << 53) - 2), Limits.highestFencingToken, Limits.highestFencingToken - 1,
            Limits.fencingProposal + 1,
        ])
    func implausibleCounter(number: Int64) {
        play(nodes: 5) { script in
            let lock = script.acquire(wallClock: 5_000)
            script.reply(0...1, .tooLow(number))
            script.reply(2...3, .granted)
            #expect(script.takeAnswers() == [])
            script.reply(4, .granted)
            #expect(token(script.takeAnswers()) == 5_000)
            for node in 0..<5 { #expect(script.sent(node).count == 1) }
            script.release(lock)
            for node in 0..<5 { script.serve(node) }
            _ = script.takeAnswers()
            script.acquire(wallClock: 5_000)
            #expect(script.operations(2).last == .verb(.acquire(milliseconds: 10_000, .fenced(proposedToken: 5_001))))
        }
    }

    @Test(
        "If a majority reports implausible counters, the lock is unavailable, and the votes name the nodes"
    )
    func implausibleMajority() {
        play(nodes: 3) { script in
            script.acquire(wallClock: 5_000)
            script.reply(0, .tooLow(Limits.highestFencingToken))
            script.reply(1, .tooLow(Limits.fencingProposal + 1))
            let expected: [Vote] = [
                .failed(.implausibleCounter(Limits.highestFencingToken)),
                .failed(.implausibleCounter(Limits.fencingProposal + 1)), .pending,
            ]
            #expect(refusal(script.takeAnswers()) == Refusal(reason: .unavailable, attempts: 1, votes: expected))
        }
    }

    /// A single clock far in the future must not make the resource unusable: the numbers continue in steps of one.
    @Test("A counter too large to be a timestamp is accepted if more nodes confirm it than may fail")
    func confirmedNumber() {
        play(nodes: 5) { script in
            let number = Limits.fencingProposal + 7
            script.acquire(wallClock: 5_000)
            script.reply(0, .tooLow(number))
            script.reply(1, .tooLow(number - Limits.fencingCountersMissed))
            #expect(script.takeAnswers() == [])
            script.reply(2, .tooLow(number))
            // Nodes 1 and 2 confirm the number of node 0; no node confirms a number above that of node 1.
            for node in 0...2 { #expect(script.operations(node).last == .verb(.raise(to: number + 1))) }
            script.reply(0...2, .granted)
            #expect(token(script.takeAnswers()) == number + 1)
        }
    }

    @Test("A very large counter is accepted when a later reply with a slightly lower counter confirms it")
    func confirmedLater() {
        play(nodes: 3) { script in
            let number = Limits.fencingProposal + 7
            script.acquire(wallClock: 5_000)
            script.reply(0, .tooLow(number))
            script.reply(1, .tooLow(number - 1))
            for node in 0...1 { #expect(script.operations(node).last == .verb(.raise(to: number + 1))) }
        }
    }

    @Test("A very large counter needs no confirmation within `fencingCountersMissed` of the proposed token")
    func nearProposal() {
        let proposed = Limits.fencingProposal + 7
        let highest = proposed + Limits.fencingCountersMissed
        #expect(Rules.isPlausible(number: highest, proposed: proposed, isConfirmed: false))
        #expect(!Rules.isPlausible(number: highest + 1, proposed: proposed, isConfirmed: false))
    }

    @Test(
        "A late reply to an earlier attempt raises the next token only if its counter could be a timestamp",
        arguments: [0, 1] as [Int64])
    func lateNumber(excess: Int64) {
        play(nodes: 3, { $0.nodeTimeout = .seconds(1) }) { script in
            func awaitAttempt(_ number: Int) {
                while script.asked[0] < number { script.advance(to: script.nextDeadline) }
            }
            script.acquire(wait: .seconds(5), wallClock: 5_000)
            script.refuse(0...1)
            script.answerReleases(0...1)
            awaitAttempt(2)
            script.reply(2, .tooLow(Limits.fencingProposal + excess))
            script.refuse(0...1, for: 1)
            script.answerReleases(0...1)
            awaitAttempt(3)
            let above = Verb.acquire(milliseconds: 10_000, .fenced(proposedToken: Limits.fencingProposal + excess + 1))
            #expect((script.sent(0).last?.verb == above) == (excess == 0))
        }
    }

    @Test("A counter far above a confirmed counter is still implausible if only one node reports it")
    func unconfirmedNumber() {
        play(nodes: 5) { script in
            let number = Limits.fencingProposal + 7
            script.acquire(wallClock: 5_000)
            script.reply(4, .tooLow(Limits.highestFencingToken - 1))
            script.reply(0...1, .tooLow(number))
            #expect(script.takeAnswers() == [])
            script.reply(2, .tooLow(number))
            for node in 0...2 { #expect(script.operations(node).last == .verb(.raise(to: number + 1))) }
            #expect(script.operations(4).count == 1)
            script.reply(0...2, .granted)
            #expect(token(script.takeAnswers()) == number + 1)
        }
    }

    @Test("A client that has accepted a very large counter also accepts the values just above it")
    func nextNumber() {
        play(nodes: 3) { script in
            let number = Limits.fencingProposal + 7
            let lock = script.acquire(wallClock: 5_000)
            script.reply(0...1, .tooLow(number))
            script.reply(0...1, .granted)
            #expect(token(script.takeAnswers()) == number + 1)
            script.reply(2, .granted)
            script.release(lock)
            for node in [0, 1, 2, 0, 1, 2] { script.serve(node) }
            _ = script.takeAnswers()
            script.acquire(wallClock: 5_000)
            #expect(
                script.operations(0).last == .verb(.acquire(milliseconds: 10_000, .fenced(proposedToken: number + 2))))
            #expect(script.unanswered(0).count == 1 && script.unanswered(1).count == 1)
            script.reply(0, .tooLow(number + 4))
            script.reply(1, .granted)
            #expect(script.operations(0).last == .verb(.raise(to: number + 5)))
        }
    }

    // MARK: Failures of a raise

    @Test(
        "If no quorum accepts a raised token, the lock is refused and released on every node",
        arguments: [
            (Answer.missing, Vote.missing, Refusal.Reason.unavailable),
            (.refused(milliseconds: 90), .heldByAnother, .unavailable),
            (.error("OOM"), .error("OOM"), .unavailable),
        ])
    func failedRaise(
        reply: Answer, vote: Vote, reason: Refusal.Reason
    ) {
        play(nodes: 3) { script in
            script.acquire(attempts: 1, wallClock: 5_000)
            script.reply(0...1, .tooLow(9_000))
            script.reply(0...1, reply)
            script.reply(2, .failed(.other, "late"))
            let refusal = refusal(script.takeAnswers())
            #expect(refusal?.reason == reason && refusal?.votes.prefix(2) == [vote, vote])
            for node in 0..<3 { #expect(script.sent(node).last?.isRelease == true) }
        }
    }

    @Test("A raise is awaited until the late-reply timeout of its attempt ends")
    func nodeTimeout() {
        play(nodes: 1) { script in
            script.acquire(attempts: 1, wallClock: 5_000)
            script.advance(by: .milliseconds(60))
            script.reply(0, .tooLow(9_000))
            script.advance(by: script.policy.longestAttempt - .milliseconds(61))
            #expect(script.takeAnswers() == [])
            script.advance(by: .milliseconds(1))
            #expect(refusal(script.takeAnswers()) == Refusal(reason: .unavailable, attempts: 1, votes: [.timedOut]))
            #expect(script.sent(0).last?.isRelease == true)
        }
    }

    @Test("A raise that succeeds after the end of validity is too late")
    func raiseTooLate() {
        play(nodes: 1) { script in
            script.acquire(ttl: .milliseconds(50), wallClock: 5_000)
            script.reply(0, .tooLow(9_000))
            script.pause(for: .microseconds(47_500))
            script.reply(0, .granted)
            #expect(refusal(script.takeAnswers())?.reason == .expired)
            #expect(script.sent(0).last?.isRelease == true)
        }
    }

    @Test("A request that is cancelled during a raise is released on all nodes")
    func cancelledRaise() {
        play(nodes: 3) { script in
            let lock = script.acquire(wallClock: 5_000)
            script.reply(0...1, .tooLow(9_000))
            script.cancel(lock)
            #expect(refusal(script.takeAnswers())?.reason == .cancelled)
            for node in 0..<3 { #expect(script.sent(node).last?.isRelease == true) }
            // The answer to the raise no longer matters.
            script.reply(0...1, .granted)
            #expect(script.takeAnswers() == [])
        }
    }

    @Test("A reply to an earlier attempt's raise does not count for the current attempt")
    func earlierRaise() {
        play(nodes: 1) { script in
            script.acquire(ttl: .seconds(10), wait: .seconds(5), wallClock: 5_000)
            script.reply(0, .tooLow(9_000))
            #expect(script.unanswered(0).map(\.operation) == [.verb(.raise(to: 9_001))])
            script.advance(by: script.policy.lateReplyTimeout)
            #expect(script.unanswered(0).map(\.operation) == [.verb(.raise(to: 9_001)), .verb(.release())])
            // The next attempt starts and fails before the node answers anything.
            script.advance(by: .milliseconds(250))
            script.reply(0, .granted)
            #expect(script.takeAnswers() == [])
            script.reply(0, .granted)
            for _ in 0..<300 where script.unanswered(0).isEmpty { script.advance(by: .milliseconds(10)) }
            guard case .verb(.acquire(_, .fenced(let number)))? = script.unanswered(0).first?.operation else {
                return script.complain("no other attempt")
            }
            #expect(number > 9_001)
            script.serve(0)
            #expect(token(script.takeAnswers()) == number)
        }
    }

    @Test("A raise fails on a node without a connection")
    func disconnectedNode() {
        play(nodes: 2) { script in
            script.acquire(attempts: 1, wallClock: 5_000)
            script.reply(0, .tooLow(9_000))
            let gone = script.connection(0)
            #expect(gone != nil)
            script.disconnect(0)
            script.reply(1, .granted)
            let refusal = refusal(script.takeAnswers())
            #expect(refusal?.reason == .unavailable)
            #expect(refusal?.votes.first == .failed(.unreachable("reset")))
        }
    }

    // MARK: Scripts

    @Test("If a node does not know the script, it gets the source")
    func unknownScript() {
        play(nodes: 1) { script in
            script.acquire(wallClock: 5_000)
            script.reply(0, .error("NOSCRIPT No matching script"))
            #expect(script.unanswered(0).map(\.scriptMode) == [.source])
            script.reply(0, .tooLow(9_000))
            script.reply(0, .error("NOSCRIPT No matching script"))
            #expect(script.unanswered(0).map(\.scriptMode) == [.source])
            script.reply(0, .granted)
            #expect(token(script.takeAnswers()) == 9_001)
        }
    }

    /// It would set the key after its own release.
    @Test("The source of the script is not sent for a cancelled acquire")
    func cancelledAcquire() {
        play(nodes: 1) { script in
            let lock = script.acquire(wallClock: 5_000)
            script.cancel(lock)
            script.reply(0, .error("NOSCRIPT No matching script"))
            #expect(script.unanswered(0).map(\.operation) == [.verb(.release())])
            script.serve(0)
            #expect(!script.hasKey(0))
        }
    }

    /// The other nodes hold the lease, so the release of this node's key comes later.
    @Test("The source of the script is sent even if the other nodes have granted the lock")
    func wonAcquire() {
        play(nodes: 3) { script in
            script.acquire(wallClock: 5_000)
            script.reply(0...1, .granted)
            script.reply(2, .error("NOSCRIPT No matching script"))
            #expect(script.unanswered(2).map(\.scriptMode) == [.source])
        }
    }

    // MARK: Numbers that a client remembers

    @Test("The client's cache of fencing counters is bounded, and keeps the newest entries")
    func rememberedNumbers() {
        var numbers = FencingCounters()
        func key(_ number: Int) -> [UInt8] { [UInt8](String(number).utf8) }
        let count = Limits.fencingCountersRemembered * 2
        for number in 0..<count {
            numbers.remember(Int64(number) + 1, of: key(number))
            if numbers.count > Limits.fencingCountersRemembered { Issue.record("\(numbers.count) numbers") }
        }
        for number in (count - Limits.fencingCountersRemembered / 2)..<count
        where numbers.highest(of: key(number)) != Int64(number) + 1 {
            Issue.record("\(number) is forgotten")
        }
        #expect(numbers.highest(of: key(0)) == 0)
    }

    @Test("A lower fencing counter does not replace a higher one")
    func lowerNumber() {
        var numbers = FencingCounters()
        numbers.remember(9, of: [1])
        numbers.remember(5, of: [1])
        #expect(numbers.highest(of: [1]) == 9)
        #expect(numbers.highest(of: [2]) == 0)
    }

    /// The part of a key that decides its slot in a Redis Cluster, as the specification of Redis Cluster has it.
    private static func hashed(_ key: [UInt8]) -> [UInt8] {
        guard let open = key.firstIndex(of: UInt8(ascii: "{")),
            let close = key[(open + 1)...].firstIndex(of: UInt8(ascii: "}")), close > open + 1
        else { return key }
        return [UInt8](key[(open + 1)..<close])
    }

    @Test(
        "The fencing counter's key is in the same cluster slot as the lock's key",
        arguments: [
            ("invoice:42", "{invoice:42}:fencing"), ("a{b}c", "a{b}c:fencing"), ("{b}", "{b}:fencing"),
            ("a{b", "{a{b}:fencing"),
        ])
    func counterKey(key: String, number: String) {
        let key = [UInt8](key.utf8)
        #expect(Command.counterKey(of: key) == [UInt8](number.utf8))
        #expect(Self.hashed(Command.counterKey(of: key)) == Self.hashed(key))
    }

    @Test(
        "A key with a closing brace but no hash tag gets a counter key without added braces",
        arguments: ["a}", "a{}b", "}{"])
    func counterKeyWithBraces(key: String) {
        #expect(Command.counterKey(of: [UInt8](key.utf8)) == [UInt8]("\(key):fencing".utf8))
    }

    @Test("A double represents every fencing token exactly")
    func largestNumber() {
        #expect(Command.lowWaterMarkKey == "redlock:fencing-low-water-mark")
        // A double keeps every digit of such a number.
        #expect(Limits.highestFencingToken < 1 << 53 && Limits.fencingProposal < Limits.highestFencingToken)
    }

    @Test("Updating a cached fencing counter evicts no other entry")
    func rememberedAgain() {
        var numbers = FencingCounters()
        func key(_ number: Int) -> [UInt8] { [UInt8](String(number).utf8) }
        for number in 0..<Limits.fencingCountersRemembered { numbers.remember(1, of: key(number)) }
        numbers.remember(2, of: key(Limits.fencingCountersRemembered - 1))
        #expect(numbers.count == Limits.fencingCountersRemembered && numbers.highest(of: key(0)) == 1)
    }

    @Test("A reading of the wall clock advances with the boot clock")
    func laterReading() {
        let reading = WallClockReading(microseconds: 5, at: Instant(nanoseconds: 0))
        #expect(reading.microseconds(at: reading.at + .seconds(1)) == 1_000_005)
    }

    @Test("A late reply with a very large counter does not discard the votes for the raised token")
    func lateConfirmation() {
        play(nodes: 5) { script in
            let number = Limits.fencingProposal + 7
            script.acquire(wallClock: 5_000)
            script.reply(0..<3, .tooLow(number))
            script.reply(0, .granted)
            script.reply(3, .tooLow(number))
            script.reply(1..<3, .granted)
            #expect(token(script.takeAnswers()) == number + 1)
        }
    }

    @Test("The largest timestamp is a plausible fencing counter")
    func lastNumbers() {
        #expect(Rules.isPlausible(number: Limits.fencingProposal, proposed: 0, isConfirmed: false))
    }
}
