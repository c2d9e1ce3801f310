import RedlockAdmin
import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Minimum holds, and answers of one node that must not decide alone.
@Suite(.throttled(.computation))
struct KeptKeyTests {
    private static let hour = Nanoseconds.seconds(3_600)

    private func hold(_ script: Script, atLeast: Nanoseconds = hour, beginsWork: Bool = true) -> SessionID {
        let lock = script.acquire(minimumHold: atLeast)
        script.reply(0..<script.nodeCount, .granted)
        if beginsWork { script.keepMinimumHold(lock) }
        _ = script.takeAnswers()
        return lock
    }

    private func refusal(_ script: Script) -> Refusal.Reason? {
        if case .refused(_, let refusal)? = script.takeAnswers().last { refusal.reason } else { nil }
    }

    @Test("A release applies the minimum hold only if the work has begun", arguments: [true, false])
    func minimumHold(begins: Bool) {
        play { script in
            let lock = hold(script, beginsWork: begins)
            script.release(lock)
            #expect(
                script.operations(0).last
                    == (begins ? .verb(.release(keeping: .lock(milliseconds: 3_600_000))) : .verb(.release())))
        }
    }

    @Test("A minimum hold is retried with its remaining time on nodes that return an error")
    func repeated() {
        play { script in
            let lock = hold(script)
            script.release(lock)
            script.reply(0, .granted)
            script.reply(1, .error("OOM"))
            script.reply(2, .refused())
            script.advance(by: .milliseconds(100))
            let again: [Command.Operation] =
                [.verb(.release(keeping: .lock(milliseconds: 3_599_900)))]
            #expect((0..<3).map { script.unanswered($0).map(\.operation) } == [[], again, []])
            #expect(script.takeAnswers() == [])
            for _ in again { script.reply(1, .granted) }
            #expect(script.takeAnswers() == [.released(lock)] && !script.isMinimumHoldLost)
        }
    }

    @Test("Setting a minimum hold is abandoned after one TTL, and queued once for each unreachable node")
    func givenUp() {
        play { script in
            let lock = hold(script)
            for node in 0..<3 { script.disconnect(node) }
            script.release(lock)
            script.advance(by: .milliseconds(9_999))
            #expect(script.takeAnswers() == [])
            script.advance(by: .milliseconds(1))
            #expect(script.takeAnswers() == [.released(lock)] && script.isMinimumHoldLost)
            #expect((0..<3).map(script.engine.nodes.owedReleases) == [1, 1, 1])
        }
    }

    @Test("A delayed release does not lengthen the minimum hold, and an elapsed hold is not reported lost")
    func late() {
        let command = Command(
            .verb(.release(keeping: .lock(milliseconds: 1_500))), key: [1], ownerID: OwnerID(number: 1))
        #expect(
            [1, 2].map { command.delayed(by: .seconds($0)).operation } == [
                .verb(.release(keeping: .lock(milliseconds: 500))), .verb(.release()),
            ])
        play { script in
            let lock = hold(script, atLeast: .seconds(1))
            script.keepMinimumHold(lock)
            script.release(lock)
            script.advance(by: .seconds(1))
            #expect(script.takeAnswers() == [.released(lock)] && !script.isMinimumHoldLost)
        }
    }

    @Test("A minimum hold is given up at once if another client has a quorum")
    func taken() {
        play { script in
            script.release(hold(script))
            script.reply(0..<3, .refused())
            #expect(script.isMinimumHoldLost)
        }
    }

    @Test("A minimum hold that cannot be kept still waits for the vote that shows a loss")
    func takenOnEvenNumber() {
        play(nodes: 4) { script in
            let lock = hold(script)
            script.release(lock)
            script.reply(0..<4, .refused())
            #expect(script.foundGone == [lock])
        }
    }

    @Test(
        "A lease that nobody refers to is released only if it is lost, or if its minimum hold outlasts its keys",
        arguments: [(1, false, false), (3_600, false, true), (1, true, true)] as [(Int64, Bool, Bool)])
    func dropped(seconds: Int64, isLost: Bool, isReleased: Bool) {
        play { script in
            let lock = hold(script, atLeast: .seconds(seconds))
            if isLost { script.advance(by: .seconds(9)) }
            script.handle(.drop(lock))
            #expect(script.sent(0).last?.isRelease == isReleased)
        }
    }

    /// A letter for each node: a long lock with one of two owner IDs, a short one, a foreign key, no key, or `-` for no
    /// answer.
    private func keys(_ letters: String) -> [KeyReport?] {
        let values: [Character: StoredValue] = [
            "1": .lock(OwnerID(number: 1), label: ""), "2": .lock(OwnerID(number: 2), label: ""),
            "f": .other([1]),
        ]
        return letters.map {
            $0 == "-"
                ? nil : KeyReport(value: values[$0 == "s" ? "1" : $0], remaining: $0 == "s" ? .seconds(1) : Self.hour)
        }
    }

    @Test("Carry-over copies only long-lived locks that may block clients of the old node list")
    func carryOver() {
        for (letters, state) in [
            ("11...", "needed"), ("1-...", "unconfirmed"), ("111ss", "needed"),
            ("s1-11", "complete"),
            ("s1-..", "unconfirmed"),
            ("121.1", "complete"), ("1....", "nothing"),
            ("ff-..", "nothing"), ("--...", "unknown"),
        ] {
            let found = CarryOver([1], keys(letters), lists: [NodeSet(first: 4), NodeSet(4)], quarantine: .seconds(60))
            #expect("\(found)".hasPrefix(state), "\(letters)")
        }
        let endless = KeyReport(value: keys("1")[0]?.value, remaining: .forever)
        #expect(CarryOver([1], [endless], lists: [], quarantine: .seconds(60)) == .nothing)
        let lease = KeyReport(value: endless.value, remaining: .seconds(60))
        #expect(CarryOver([1], [lease], lists: [], quarantine: .seconds(60)) == .nothing)
    }

    @Test("A reservation on one node does not reserve a lock")
    func oneReservation() {
        let reserved = KeyReport(value: .reserved)
        #expect(LockReport([reserved] + keys("..")).state == .free)
        #expect(LockReport([reserved, reserved] + keys(".")).state == .reserved)
    }

    @Test("Breaking a lock fails if the owner ID prefix is ambiguous")
    func ambiguousDigits() {
        #expect(throws: Break.AmbiguousOwnerID.self) { try Break([1], keys("12."), lists: [], digits: "00") }
    }

    @Test("A node cannot offer a permit that does not exist")
    func permitBeyond() {
        play { script in
            script.acquire(wait: .seconds(1), mode: .permit(0, of: 2))
            script.reply(0, .refused(.permitTaken(free: [false, false, true]), milliseconds: 5))
            script.reply(1...2, .refused(.permitTaken(free: [false, false, true]), milliseconds: 5))
            script.answerReleases(0...2)
            script.advance(by: .seconds(1))
            #expect(script.asked[1] > 1 && !script.sent(1).contains { $0.mode == .permit(2, of: 2) })
        }
    }

    @Test("A release at the end of the minimum hold deletes the key, and does not report the hold as lost")
    func minimumHoldOver() {
        play(nodes: 1) { script in
            let lock = script.acquire(minimumHold: .seconds(1))
            script.serve(0)
            script.keepMinimumHold(lock)
            script.advance(by: .seconds(1))
            script.release(lock)
            #expect(script.operations(0).last == .verb(.release()))
            script.serve(0)
            #expect(!script.isMinimumHoldLost)
        }
    }

    @Test("A minimum hold that is delivered after a reconnect expires at the same time as on the other nodes")
    func owed() {
        play { script in
            let lock = hold(script)
            script.disconnect(2)
            script.release(lock)
            script.reply(0..<2, .granted)
            script.advance(by: .milliseconds(700))
            script.connected(2)
            #expect(script.operations(2).last == .verb(.release(keeping: .lock(milliseconds: 3_599_300))))
            #expect(script.sent(2).last?.scriptMode == .source)
        }
    }
}
