import Testing

@testable import RedlockCore

/// What the answers of all nodes say together.
@Suite struct LockReportTests {
    /// `a` to `z`: the key of a holder; `-`: no key; `?`: no answer; `F`: another client's key.
    private func report(_ nodes: String, seconds: [Int64] = []) -> LockReport {
        LockReport(
            nodes.enumerated().map { index, sign -> KeyReport? in
                let remaining = index < seconds.count ? Nanoseconds.seconds(seconds[index]) : .seconds(10)
                switch sign {
                case "?": return nil
                case "-": return KeyReport()
                case "F": return KeyReport(value: .other([UInt8]("foreign".utf8)), remaining: remaining)
                default:
                    let token = Token(number: UInt64(sign.asciiValue!))
                    // Labels are no part of a holder's identity.
                    return KeyReport(value: .lock(token, label: "label \(index)"), remaining: remaining)
                }
            })
    }

    @Test(
        "the state follows from who has a quorum, or may have one",
        arguments: [
            ("aaaaa", .held), ("aaa--", .held), ("aaa??", .held), ("aaabb", .held), ("FFF--", .held), ("a", .held),
            ("-----", .free), ("---??", .free), ("-", .free),
            ("aa---", .leftover), ("ab---", .leftover), ("F----", .leftover),
            ("aabb-", .split), ("abc--", .split), ("abcde", .split), ("aabb", .split), ("aa--", .split),
            ("?????", .unclear), ("--???", .unclear), ("aa??-", .unclear), ("a-???", .unclear), ("aab?b", .unclear),
            ("--??", .unclear), ("?", .unclear),
        ] as [(String, LockReport.State)])
    func states(nodes: String, state: LockReport.State) {
        #expect(report(nodes).state == state)
    }

    @Test("a lock is held until a quorum of its keys is gone")
    func heldFor() {
        #expect(report("aaaaa", seconds: [1, 2, 3, 4, 5]).remaining == .seconds(3))
        #expect(report("aaa--", seconds: [3, 2, 4]).remaining == .seconds(2))
        #expect(report("aa-", seconds: [7, 7]).remaining == .seconds(7))
    }

    @Test("split votes last until a quorum of nodes is free, and a leftover until its last key is gone")
    func blockedFor() {
        #expect(report("abcde", seconds: [5, 4, 3, 2, 1]).remaining == .seconds(3))
        #expect(report("aabb-", seconds: [5, 4, 3, 2]).remaining == .seconds(3))
        #expect(report("aa---", seconds: [5, 4]).remaining == .seconds(5))
    }

    @Test("a key without an expiry lasts for ever")
    func forever() {
        let key = KeyReport(value: .other([1]), remaining: .forever)
        #expect(LockReport([key, key, key]).remaining == .forever)
        #expect(LockReport([key, key, key]).state == .held)
    }

    @Test("the client with most keys is named, and the nodes that have them")
    func owner() {
        let report = report("-abb?")
        #expect(report.value == .lock(Token(number: 98), label: "label 2"))
        #expect(Array(report.nodes) == [2, 3])
    }
}
