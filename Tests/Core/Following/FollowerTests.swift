import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("A follower", .throttled(.computation))
struct FollowerTests {
    private static let free = Answer.key(KeyReport())

    /// The key of a term. It is marked as that of an announcer, and has no announcement without a token.
    private static func key(_ term: UInt64, token: Int64?, for time: Nanoseconds = .seconds(30)) -> Answer {
        let announcement = token.map { Announcement(fencingToken: $0, encodedText: "dXJs").stored } ?? ""
        return .key(
            KeyReport(stored: "\(OwnerID(number: term).withAnnouncerMark) web\(announcement)".utf8, remaining: time))
    }

    /// Lets time pass, while the nodes that have an answer give it to each read.
    private func serve(_ script: Script, _ answers: [Answer?], milliseconds: Int = 0) {
        for step in 0...milliseconds / 10 {
            if step > 0 { script.advance(by: .milliseconds(10)) }
            for (node, answer) in answers.enumerated() {
                while let answer, !script.unanswered(node).isEmpty { script.reply(node, answer) }
            }
        }
    }

    private func shown(_ script: Script) -> [String] {
        script.leaderships.map { $0.leadership.leader?.announcement.map { "\($0.fencingToken)" } ?? "\($0.leadership)" }
    }

    private func reads(_ script: Script) -> Int { script.sent(0).count { $0.operation == .ask(.holder) } }

    @Test(
        "A read decides as soon as the other nodes cannot change its result",
        arguments: [
            ([key(1, token: 5), key(1, token: nil), nil], ["5"]),
            ([key(1, token: nil), key(1, token: nil), nil], ["noLeader"]),
            ([free, free, nil], ["noLeader"]),
            ([key(1, token: 5), free, nil], []),
            ([key(1, token: 5), key(2, token: 6), free], ["noLeader"]),
            ([key(1, token: 5), free, .failed(.other, "LOADING")], ["unknown"]),
        ] as [([Answer?], [String])])
    func decision(answers: [Answer?], expected: [String]) {
        play(nodes: 3) { script in
            script.follow()
            serve(script, answers)
            #expect(shown(script) == expected)
        }
    }

    @Test("It only reads, as often as a standby renews its entry, and again when the leader's keys expire")
    func pace() {
        play(nodes: 1) { script in
            script.follow()
            serve(script, [Self.key(1, token: 5)], milliseconds: 14_900)
            #expect(reads(script) == 10)
            #expect(script.sent(0).allSatisfy { $0.verb == nil && $0.operation != .keepPlace })
            serve(script, [Self.key(1, token: 5, for: .milliseconds(200))], milliseconds: 100)
            serve(script, [Self.free], milliseconds: 210)
            #expect(shown(script) == ["5", "noLeader"])
        }
    }

    @Test("A notification during an undecided read causes another read, and no `unknown`")
    func handover() {
        play(nodes: 3) { script in
            script.follow()
            script.listening(0)
            script.disconnect(2)
            serve(script, [Self.key(1, token: 5), Self.key(1, token: 5)], milliseconds: 10)
            script.tell(0, .leaderChanged)
            script.reply(1, Self.key(1, token: 5))
            script.tell(0, .leaderChanged)
            serve(script, [Self.free, Self.free])
            #expect(shown(script) == ["5", "noLeader"])
        }
    }

    @Test("Silent nodes give `unknown` after 3 s, or one node timeout after the leader's keys could have expired")
    func silence() {
        for (ttl, limit) in [(30_000, 4_500), (1_000, 1_520)] {
            play(nodes: 1) { script in
                script.follow()
                serve(script, [Self.key(1, token: 5, for: .milliseconds(Int64(ttl)))])
                serve(script, [], milliseconds: limit - 100)
                #expect(shown(script) == ["5"])
                serve(script, [], milliseconds: 100)
                #expect(shown(script) == ["5", "unknown"])
            }
        }
    }

    @Test("A lower token is hidden for twice the time that its key has left, and then shown")
    func olderTerm() {
        play(nodes: 1) { script in
            script.follow()
            serve(script, [Self.key(2, token: 6)])
            serve(script, [Self.key(1, token: 5, for: .seconds(10))], milliseconds: 21_000)
            #expect(shown(script) == ["6", "unknown"])
            serve(script, [Self.key(1, token: 5, for: .seconds(10))], milliseconds: 2_000)
            #expect(shown(script) == ["6", "unknown", "5"])
        }
    }

    @Test("An outage begins that wait again, because the restart of a node may have renewed the older key")
    func olderTermAfterOutage() {
        play(nodes: 1) { script in
            script.follow()
            serve(script, [Self.key(2, token: 6)])
            for answer in [Self.key(1, token: 5, for: .seconds(5)), .failed(.other, "LOADING"), Self.key(1, token: 5)] {
                serve(script, [answer], milliseconds: 8_000)
            }
            #expect(shown(script) == ["6", "unknown"])
        }
    }

    @Test("Further calls do not replace the read that a slow node is about to answer")
    func slowNode() {
        play(nodes: 1) { script in
            for caller: UInt64 in 1...7 {
                script.readLeader(as: caller)
                script.advance(by: .milliseconds(100))
            }
            script.reply(0, Self.key(1, token: 5))
            #expect(shown(script) == ["5"])
            serve(script, [Self.key(1, token: 5)])
        }
    }

    @Test("Of terms without a token, the last 16 are not shown again")
    func termsWithoutTokens() {
        var order = TermOrder()
        func admits(_ term: Int) -> Bool {
            let leader = Leadership.Leader(ownerID: OwnerID(number: UInt64(term)), label: "")
            return order.admit(leader, expiry: Instant(nanoseconds: 1), at: Instant(nanoseconds: 0))
        }
        #expect((0...Limits.rememberedTerms).filter(admits).count == 17)
        #expect([Limits.rememberedTerms, 1, 0].map(admits) == [true, false, true])
    }

    @Test("A single call gets a read that was sent after it, and calls that arrive meanwhile share the next")
    func singleCalls() {
        play(nodes: 1) { script in
            for caller: UInt64 in 1...3 { script.readLeader(as: caller) }
            script.reply(0, Self.free)
            script.reply(0, Self.key(2, token: 6))
            #expect(script.leaderships.map(\.callers) == [[1], [2, 3]])
            #expect(!script.isBeingListenedTo(0))
            for (caller, pause) in [(4, Limits.followerLinger / 2), (5, Limits.followerLinger)]
                as [(UInt64, Nanoseconds)]
            {
                script.advance(by: pause)
                script.readLeader(as: caller)
                serve(script, [Self.key(1, token: 5)])
            }
            #expect(shown(script) == ["noLeader", "6", "unknown", "5"])
            #expect(reads(script) == 4)
        }
    }

    @Test("After the last follower, the reads and the subscription end; a shutdown answers the open calls")
    func end() {
        play(nodes: 1) { script in
            script.follow()
            script.listening(0)
            serve(script, [Self.free])
            script.unfollow()
            let before = reads(script)
            script.advance(by: Limits.listenerLinger)
            #expect(reads(script) == before && script.unsubscriptions(0) == 1 && !script.isBeingListenedTo(0))
            script.readLeader(as: 1)
            script.shutdown()
            script.readLeader(as: 2)
            #expect(script.leaderships.suffix(2).map(\.callers) == [[1], [2]])
        }
    }

    @Test(
        "Another program's text after the label is no announcement",
        arguments: ["\t", "\t5", "\t0:", "\tx:dXJs", "\t5:a:b", "\t5:" + String(repeating: "a", count: 1_369)])
    func malformed(end: String) {
        let report = KeyReport(stored: "\(OwnerID(number: 1)) web\(end)".utf8, remaining: .zero)
        #expect(report.announcement == nil && report.value?.owner?.label.hasPrefix("web\t") == true)
    }
}
