import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("Several names at once", .throttled(.computation))
struct NameListTests {
    @Test(
        "A list of names survives encoding and decoding, whatever bytes the names contain",
        arguments: [1, 2, 255, 256, 1_024])
    func names(length: Int) {
        let names = (0..<32).map { [UInt8](repeating: UInt8($0), count: length) }
        #expect(NameList.names(in: NameList.joined(names)) == names)
    }

    @Test("A truncated name list decodes to the names before the cut")
    func cutOff() {
        let key = NameList.joined([[1, 2], [3, 4]])
        for count in 0..<key.count {
            #expect(NameList.names(in: Array(key.prefix(count))) == (count < 4 ? [] : [[1, 2]]))
        }
    }

    @Test("A multi-resource lock needs one command per node, and a quorum of votes")
    func roundTrip() {
        play(nodes: 3) { script in
            let lock = script.acquire(names: ["a", "b", "c"])
            for node in 0..<3 {
                #expect(script.sent(node).map(\.names) == [["a", "b", "c"].map { [UInt8]($0.utf8) }])
            }
            script.reply(0...1, .granted)
            guard case .granted(lock, _)? = script.takeAnswers().last else { return script.complain("not granted") }
            script.release(lock)
            #expect(script.operations(0) == [.verb(.acquire(milliseconds: 10_000, .contended)), .verb(.release())])
        }
    }

    @Test("A refusal says which name was taken")
    func taken() {
        play(nodes: 3) { script in
            let lock = script.acquire(names: ["a", "b", "c"])
            script.reply(0...1, .refused(.name(2), milliseconds: 5_000))
            guard case .refused(lock, let refusal)? = script.takeAnswers().last else {
                return script.complain("not refused")
            }
            #expect(refusal.reason == .heldByAnother && refusal.takenName == 2)
        }
    }

    @Test("A multi-resource waiter subscribes to all its names, and retries when one is released")
    func waits() {
        play(nodes: 3) {
            $0.fallbackDelay = .seconds(3_000)
            $0.retryDelay = .seconds(1_000)
            $0.nodeTimeout = .seconds(10)
        } script: { script in
            script.acquire(wait: .seconds(100_000), names: ["a", "b"])
            func refuse() {
                script.reply(0..<3, .refused(.name(1), milliseconds: 60_000))
                script.answerReleases(0..<3)
            }
            refuse()
            for node in 0..<3 { script.listening(node) }
            #expect(script.subscriptions(0) == ["a", "b"])
            func attempts() -> Int { script.operations(0).count { $0 != .verb(.release()) } }
            for _ in 1...2 { refuse() }
            let before = attempts()
            script.tell(0, key: "b")
            #expect(attempts() == before + 1)
        }
    }

    @Test("An empty name survives at the end of a list")
    func emptyLast() { #expect(NameList.names(in: NameList.joined([[1], []])) == [[1], []]) }
}
