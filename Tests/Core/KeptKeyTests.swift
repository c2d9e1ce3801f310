import RedlockAdmin
import RedlockNodeModel
import Testing

@testable import RedlockCore

/// Completion records and minimum holds, and answers of one node that must not decide alone.
@Suite struct KeptKeyTests {
    private static let hour = Nanoseconds.seconds(3_600)

    private func hold(_ script: Script, _ mode: Mode = .once, atLeast: Nanoseconds? = nil) -> LockID {
        let lock = script.acquire(mode: mode, minimumHold: atLeast)
        script.reply(0..<script.nodeCount, .granted)
        _ = script.news()
        return lock
    }

    private func refusal(_ script: Script) -> Refusal.Reason? {
        if case .refused(_, let refusal)? = script.news().last { refusal.reason } else { nil }
    }

    @Test("Only work that succeeded leaves a completion record", arguments: [WorkEnd.succeeded, .failed, .interrupted])
    func completionRecord(end: WorkEnd) {
        play { script in
            script.finish(hold(script), end, remembered: Self.hour)
            #expect(
                script.operations(0).last
                    == (end == .succeeded
                        ? .verb(.release(keeping: .completionRecord(milliseconds: 3_600_000))) : .verb(.release())))
        }
    }

    @Test("Only work that began leaves a minimum hold", arguments: [true, false])
    func minimumHold(begins: Bool) {
        play { script in
            let lock = hold(script, .exclusive, atLeast: Self.hour)
            if begins { script.beginWork(lock) }
            script.release(lock)
            #expect(
                script.operations(0).last
                    == (begins ? .verb(.release(keeping: .lock(milliseconds: 3_600_000))) : .verb(.release())))
        }
    }

    @Test(
        "Nodes that fail are asked again, and keep the lock until they take the completion record",
        arguments: [KeptKey.completionRecord(milliseconds: 0), .lock(milliseconds: 0)])
    func repeated(keptKey: KeptKey) {
        play { script in
            let lock = hold(script, atLeast: Self.hour)
            script.beginWork(lock)
            script.finish(lock, keptKey.isCompletionRecord ? .succeeded : .failed, remembered: Self.hour)
            script.reply(0, .granted)
            script.reply(1, .error("OOM"))
            script.reply(2, .refused())
            script.advance(by: .milliseconds(100))
            let again: [Command.Operation] =
                (keptKey.isCompletionRecord ? [.verb(.extend(milliseconds: 9_900))] : []) + [
                    .verb(.release(keeping: keptKey.lasting(3_599_900)))
                ]
            #expect((0..<3).map { script.unanswered($0).map(\.operation) } == [[], again, again])
            #expect(script.news() == [])
            for _ in again { script.reply(1, .granted) }
            #expect(script.news() == [.released(lock)] && script.remembered == [true])
        }
    }

    @Test("A completion record is given up after one TTL, and each node that is away is owed it once")
    func givenUp() {
        play { script in
            let lock = hold(script)
            for node in 0..<3 { script.disconnect(node) }
            script.finish(lock, .succeeded, remembered: Self.hour)
            script.advance(by: .milliseconds(9_999))
            #expect(script.news() == [])
            script.advance(by: .milliseconds(1))
            #expect(script.news() == [.released(lock)] && script.remembered == [false])
            #expect((0..<3).map(script.engine.nodes.owedReleases) == [1, 1, 1])
        }
    }

    @Test(
        "While a completion record is repeated, a lost lease is not extended, and no lease beyond its maximum hold",
        arguments: [true, false])
    func notExtended(isLost: Bool) {
        play { script in
            let lock = script.acquire(maximumHold: .seconds(5), mode: .once)
            script.reply(0..<3, .granted)
            if isLost { script.shutdown() }
            script.finish(lock, .succeeded, remembered: Self.hour)
            script.reply(0..<3, .error("OOM"))
            script.advance(by: .milliseconds(100))
            #expect(
                script.unanswered(0).filter(\.isExtension).map(\.operation)
                    == (isLost ? [] : [.verb(.extend(milliseconds: 4_900))]))
            script.advance(by: .seconds(10))
        }
    }

    @Test("What a release leaves does not last longer because it is late, and is not missed when it is over")
    func late() {
        let command = Command(
            .verb(.release(keeping: .lock(milliseconds: 1_500))), key: [1], ownerID: OwnerID(number: 1))
        #expect(
            [1, 2].map { command.delayed(by: .seconds($0)).operation } == [
                .verb(.release(keeping: .lock(milliseconds: 500))), .verb(.release()),
            ])
        play { script in
            let lock = hold(script, .exclusive, atLeast: .seconds(1))
            script.beginWork(lock)
            script.release(lock)
            script.advance(by: .seconds(1))
            #expect(script.news() == [.released(lock)] && script.remembered == [])
        }
    }

    @Test("A completion record is given up at once if another client has a quorum")
    func taken() {
        play { script in
            script.finish(hold(script), .succeeded, remembered: Self.hour)
            script.reply(0..<3, .refused())
            #expect(script.remembered == [false])
        }
    }

    @Test(
        "One node cannot end a request",
        arguments: [Mode.once, .shared, .permit(0, of: 2)],
        [Answer.refused(.done, milliseconds: 9), .error("PERMITS it has 7")])
    func onePermanentRefusal(mode: Mode, reply: Answer) {
        play { script in
            let lock = script.acquire(mode: mode)
            script.reply(0, reply)
            script.reply(1...2, .granted)
            #expect(script.isGranted(lock))
        }
    }

    @Test(
        "A run is done if more nodes than may fail say so, and the others get the longest completion record, within its limit"
    )
    func done() {
        play(nodes: 5) { script in
            script.disconnect(0)
            script.acquire(mode: .once)
            script.reply(1, .refused(.done, milliseconds: .max))
            script.reply(2, .refused(.done, milliseconds: 5_000))
            #expect(script.news() == [], "the quorum is out of reach, but the reason is not known")
            script.reply(3, .refused(.done, milliseconds: 6_000))
            #expect(refusal(script) == .alreadyDone)
            #expect(
                script.operations(4).last == .verb(.release(keeping: .completionRecord(milliseconds: 367 * 86_400_000)))
            )
        }
    }

    @Test(
        "If the node that could confirm a completion record is away, the run counts as done, and no node gets the completion record"
    )
    func unconfirmed() {
        play { script in
            script.disconnect(0)
            script.acquire(mode: .once)
            script.reply(1, .refused(.done, milliseconds: 5_000))
            script.reply(2, .granted)
            #expect(refusal(script) == .alreadyDone)
            #expect(script.operations(2).last == .verb(.release()))
        }
    }

    @Test("One completion record is not believed beside a node that fails for a moment, or while no quorum answers")
    func outage() {
        play { script in
            script.acquire(mode: .once)
            script.reply(0, .refused(.done, milliseconds: 5_000))
            script.reply(1, .error("BUSY"))
            script.reply(2, .granted)
            #expect(refusal(script) == .unavailable)
        }
        play(connected: false) { script in
            script.connected(0)
            script.acquire(mode: .once)
            script.reply(0, .refused(.done, milliseconds: 5_000))
            script.disconnect(1)
            script.disconnect(2)
            #expect(refusal(script) == .unavailable)
        }
    }

    @Test("The number of permits in an error is that of most nodes")
    func otherPermits() {
        play { script in
            script.acquire(mode: .permit(0, of: 3))
            script.reply(0, .refused(.otherPermits(77)))
            script.reply(1...2, .refused(.otherPermits(2)))
            #expect(refusal(script) == .otherPermits(2))
        }
    }

    /// A letter for each node: a completion record with one of two owner IDs, a short one, a long lock, a foreign key, no key, or `-` for no answer.
    private func keys(_ letters: String) -> [KeyReport?] {
        let values: [Character: StoredValue] = [
            "1": .done(OwnerID(number: 1), label: ""), "2": .done(OwnerID(number: 2), label: ""),
            "l": .lock(OwnerID(number: 1), label: ""), "f": .other([1]),
        ]
        return letters.map {
            $0 == "-"
                ? nil : KeyReport(value: values[$0 == "s" ? "1" : $0], remaining: $0 == "s" ? .seconds(1) : Self.hour)
        }
    }

    @Test("What keeps clients of the old list out is carried over, and nothing else")
    func carryOver() {
        for (letters, state) in [
            ("11...", "needed"), ("ll...", "needed"), ("1-...", "unconfirmed"), ("111ss", "needed"),
            ("s1-11", "complete"),
            ("s1-..", "unconfirmed"),
            ("121.2", "complete"), ("1....", "nothing"),
            ("ff-..", "nothing"), ("--...", "unknown"),
        ] {
            let found = CarryOver([1], keys(letters), lists: [NodeSet(first: 4), NodeSet(4)], recovery: .seconds(60))
            #expect("\(found)".hasPrefix(state), "\(letters)")
        }
        #expect(LockReport(keys("11..")).state == .held)
        let endless = KeyReport(value: keys("l")[0]?.value, remaining: .forever)
        #expect(CarryOver([1], [endless], lists: [], recovery: .seconds(60)) == .nothing)
        let lease = KeyReport(value: endless.value, remaining: .seconds(60))
        #expect(CarryOver([1], [lease], lists: [], recovery: .seconds(60)) == .nothing)
    }

    @Test("A reservation on one node does not reserve a lock")
    func oneReservation() {
        let reserved = KeyReport(value: .reserved)
        #expect(LockReport([reserved] + keys("..")).state == .free)
        #expect(LockReport([reserved, reserved] + keys(".")).state == .reserved)
    }

    @Test("The owner ID of a run deletes all of its completion records, and an old owner ID only its own")
    func oldCompletionRecord() throws {
        #expect(throws: Break.AmbiguousToken.self) { try Break([1], keys("l2."), lists: [], digits: "00") }
        for (number, count) in [(1, 1), (2, 2)] {
            let digits = OwnerID(number: UInt64(number)).description
            #expect(try Break([1], keys("122"), lists: [], digits: digits)?.commands.count == count)
        }
    }

    @Test("A node cannot offer a permit that does not exist")
    func permitBeyond() {
        play { script in
            script.acquire(wait: .seconds(1), mode: .permit(0, of: 2))
            script.reply(0, .refused(.permitTaken(free: [false, false, true]), milliseconds: 5))
            script.reply(1...2, .refused(.permitTaken(free: [false, false, true]), milliseconds: 5))
            script.reply(0...2, .missing)
            script.advance(by: .seconds(1))
            #expect(script.sent(1).count > 2 && !script.sent(1).contains { $0.mode == .permit(2, of: 2) })
        }
    }

    @Test("A release at the end of the minimum hold leaves nothing, and reports nothing as remembered")
    func minimumHoldOver() {
        play(nodes: 1) { script in
            let lock = script.acquire(minimumHold: .seconds(1))
            script.serve(0)
            script.beginWork(lock)
            script.advance(by: .seconds(1))
            script.release(lock)
            #expect(script.operations(0).last == .verb(.release()))
            script.serve(0)
            #expect(script.remembered == [])
        }
    }

    @Test("A permit that this process has released is tried first by one request")
    func releasedPermit() {
        play(nodes: 1) { script in
            let lock = script.acquire(mode: .permit(0, of: 256))
            script.reply(0, .granted)
            let permit = script.machine(of: lock).request.mode
            script.release(lock)
            script.reply(0, .granted)
            let modes = (0..<2).map { _ in
                let next = script.acquire(mode: .permit(0, of: 256))
                script.reply(0, .granted)
                return script.machine(of: next).request.mode
            }
            #expect(modes[0] == permit && modes[1] != permit)
        }
    }

    @Test("The holder learns that a minimum hold was given up before its end")
    func minimumHoldGivenUp() {
        play { script in
            let lock = hold(script, .exclusive, atLeast: Self.hour)
            script.beginWork(lock)
            for node in 0..<3 { script.disconnect(node) }
            script.release(lock)
            script.advance(by: .seconds(10))
            #expect(script.remembered == [false])
        }
    }

    @Test("An earlier refusal of a completion record does not count while the node is asked again")
    func askedAgain() {
        play { script in
            script.finish(hold(script), .succeeded, remembered: Self.hour)
            for (node, answer) in [Answer.granted, .refused(), .error("OOM")].enumerated() {
                script.reply(node, answer)
            }
            script.advance(by: .milliseconds(100))
            script.reply([2, 2], .refused())
            script.reply([1, 1], .granted)
            #expect(script.remembered == [true])
        }
    }

    @Test("A completion record that is owed to a node ends together with the others")
    func owedCompletionRecord() {
        play { script in
            let lock = hold(script)
            script.disconnect(2)
            script.finish(lock, .succeeded, remembered: Self.hour)
            script.reply(0..<2, .granted)
            script.advance(by: .milliseconds(700))
            script.connected(2)
            #expect(script.operations(2).last == .verb(.release(keeping: .completionRecord(milliseconds: 3_599_300))))
        }
    }

    @Test(
        "A completion record also goes to a node that the lease never asked, and a minimum hold does not",
        arguments: [true, false])
    func neverAsked(isCompletionRecord: Bool) {
        play { script in
            script.disconnect(2)
            let lock = script.acquire(
                mode: isCompletionRecord ? .once : .exclusive, minimumHold: isCompletionRecord ? nil : Self.hour)
            script.reply(0..<2, .granted)
            script.beginWork(lock)
            if isCompletionRecord {
                script.finish(lock, .succeeded, remembered: Self.hour)
            } else {
                script.release(lock)
            }
            #expect(script.engine.nodes.owedReleases(of: 2) == (isCompletionRecord ? 1 : 0))
        }
    }

}
