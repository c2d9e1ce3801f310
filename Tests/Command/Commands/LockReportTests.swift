import RedlockTestSupport
import Testing

@testable import RedlockAdmin
@testable import RedlockCore

/// What the answers of all nodes say together.
@Suite(.throttled(.computation))
struct LockReportTests {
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
                    let ownerID = OwnerID(number: UInt64(sign.asciiValue!))
                    // Labels are no part of a holder's identity.
                    return KeyReport(value: .lock(ownerID, label: "label \(index)"), remaining: remaining)
                }
            })
    }

    @Test(
        "a lock's state depends on which owner has a quorum, or could have one",
        arguments: [
            ("aaaaa", .held), ("aaa--", .held), ("aaa??", .held), ("aaabb", .held), ("FFF--", .held), ("a", .held),
            ("-----", .free), ("---??", .free), ("-", .free),
            ("aa---", .leftover), ("ab---", .leftover), ("F----", .leftover),
            ("aabb-", .split), ("abc--", .split), ("abcde", .split), ("aabb", .split), ("aa--", .split),
            ("?????", .unclear), ("--???", .unclear), ("aa??-", .unclear), ("a-???", .unclear), ("aab?b", .unclear),
            ("--??", .unclear), ("?", .unclear),
        ] as [(String, LockStatus.State)])
    func states(nodes: String, state: LockStatus.State) {
        #expect(report(nodes).state == state)
    }

    @Test("a lock is held until a quorum of its keys is gone")
    func heldFor() {
        #expect(report("aaaaa", seconds: [1, 2, 3, 4, 5]).remaining == .seconds(3))
        #expect(report("aaa--", seconds: [3, 2, 4]).remaining == .seconds(2))
        #expect(report("aaabb", seconds: [1, 2, 3, 9, 9]).remaining == .seconds(1))
        #expect(report("aa-", seconds: [7, 7]).remaining == .seconds(7))
    }

    @Test("split votes last until a quorum of nodes is free, and a leftover until its last key is gone")
    func blockedFor() {
        #expect(report("abcde", seconds: [5, 4, 3, 2, 1]).remaining == .seconds(3))
        #expect(report("aabb-", seconds: [5, 4, 3, 2]).remaining == .seconds(3))
        #expect(report("aa---", seconds: [5, 4]).remaining == .seconds(5))
    }

    private func readers(_ labels: [String] = ["r"], waiting: [Want] = [], count: Int = 0) -> KeyReport {
        var key = KeyReport(value: .sharedHolders(.share, labels.map { .init(ownerID: OwnerID(number: 1), label: $0) }))
        key.waiters = waiting.enumerated().map {
            WaitQueue.Waiter(order: WaitQueue.Order(arrival: .seconds(Int64($0))), want: $1)
        }
        key.holderCount = count
        return key
    }

    @Test("a waiting writer blocks new readers if the nodes where it is not queued are less than a quorum")
    func waitingWriter() {
        let (free, writer, reader) = (readers(), readers(waiting: [.whole]), readers(waiting: [.share]))
        let cases = [[writer, writer, free], [writer, free, free], [reader, reader, reader], [free, nil, nil]]
        #expect(cases.map { LockReport($0).hasWaitingWriter } == [true, false, false, false])
        #expect(!report("aaa").hasWaitingWriter)
        var withoutReaders = writer
        withoutReaders.value = nil
        #expect(LockReport([free, writer, withoutReaders]).hasWaitingWriter)
    }

    @Test("a node's holder count is used only if its list is truncated, and the waiter list is capped")
    func cutLists() {
        let counts = [0, 1].map { LockReport([readers(count: Limits.reportedHolders + $0)]).holderCount }
        #expect(counts == [1, Limits.reportedHolders + 1])
        let long = readers(waiting: Array(repeating: .share, count: Limits.reportedWaiters + 1))
        #expect(LockReport([long]).waiters.count == Limits.reportedWaiters)
    }

    @Test("each node has one vote on a holder's label, and a tie between clients goes to the first")
    func ties() {
        let report = LockReport([readers(["x", "x", "x"]), readers(["y"]), readers(["y"])])
        #expect(report.value?.owner?.label == "y")
        #expect(Array(self.report("aabb-").nodes) == [0, 1])
    }

    @Test("break needs a unique owner ID prefix, or a full owner ID if the holder list is truncated")
    func breaking() throws {
        func made(_ keys: [KeyReport], _ digits: String) throws -> Break? {
            try Break([1], keys, lists: [], digits: digits)
        }
        let two = [1, 2].map { KeyReport(value: .lock(OwnerID(number: $0), label: "holder \($0)")) }
        #expect(throws: Break.AmbiguousOwnerID.self) { try made(two, "0") }
        #expect(try made(two, "\(OwnerID(number: 2))")?.label == "holder 2")
        let unlisted = try [0, 1].map {
            try made([readers(count: Limits.reportedHolders + $0)], "\(OwnerID(number: 9))")
        }
        #expect(unlisted.map { $0 != nil } == [false, true])
    }

    @Test("a key without an expiry lasts forever")
    func forever() {
        let key = KeyReport(value: .other([1]), remaining: .forever)
        #expect(LockReport([key, key, key]).remaining == .forever)
        #expect(LockReport([key, key, key]).state == .held)
    }

    @Test("the client with most keys is named, and the nodes that have them")
    func owner() {
        let report = report("-abb?")
        #expect(report.value == .lock(OwnerID(number: 98), label: "label 2"))
        #expect(Array(report.nodes) == [2, 3])
    }
}
