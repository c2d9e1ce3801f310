import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockAdmin

@Suite("Findings about fencing counters", .throttled(.computation))
struct CounterFindingTests {
    private static let (low, high) = (StoredCounter.number(5), StoredCounter.number(Limits.fencingProposal + 1))

    /// The findings for nodes with these numbers of one resource, and these low-water marks. Nil is a node of another store.
    private func findings(_ numbers: [StoredCounter?], lowWaterMarks: [StoredCounter]? = nil, lists: [NodeSet]? = nil)
        -> [Finding]
    {
        var expected = Expectations()
        expected.resources = [[UInt8]("r".utf8)]
        let reports = numbers.indices.map { index in
            var server = ServerReport()
            if let number = numbers[index] {
                (server.counters, server.lowWaterMark) = ([number], lowWaterMarks?[index] ?? .missing)
            }
            return NodeReport(node: "\(index)", host: nil, outcome: .success(server))
        }
        return SetFindings.counters(reports, expected: expected, lists: lists ?? [NodeSet(first: numbers.count)])
    }

    @Test(
        "A fencing counter too large to be a timestamp is reported unless other nodes confirm it",
        arguments: [
            ([high, low, low], ["0"]), ([high, high, low], []), ([.malformed("word"), high, low], ["0", "1"]),
            ([.number(Limits.highestFencingToken), high, low, low], ["0", "1"]), ([high], []),
        ] as [([StoredCounter], [String])])
    func witnesses(numbers: [StoredCounter], bad: [String]) {
        #expect(findings(numbers).flatMap(\.nodes) == bad)
    }

    @Test("Nodes of other stores count as possibly confirming a fencing counter")
    func otherStores() {
        #expect(findings([Self.high, nil, Self.low]).isEmpty)
        #expect(findings([Self.high, nil, Self.low, Self.low, Self.low]).flatMap(\.nodes) == ["0"])
    }

    @Test("Nodes of different lists do not confirm each other's fencing counters")
    func twoLists() {
        let (list, old) = ([Self.high, Self.low, Self.low], NodeSet(first: 3))
        #expect(
            findings(list + list, lists: [old, NodeSet(first: 6).subtracting(old)]).flatMap(\.nodes) == ["0", "3"])
    }

    @Test("A very large low-water mark is valid if other nodes confirm it, and then confirms a counter")
    func lowWaterMarks() {
        let (high, missing) = (Self.high, StoredCounter.missing)
        #expect(findings([high, missing, missing], lowWaterMarks: [high, high, high]).isEmpty)
        #expect(
            findings([missing, missing, missing], lowWaterMarks: [high, missing, missing]).map(\.code) == [
                .badLowWaterMark
            ])
    }

    @Test("A low-water mark that replaces a missing counter must be confirmed for that resource")
    func lowWaterMarkAmongNumbers() {
        let (high, missing) = (Self.high, StoredCounter.missing)
        let found = findings([Self.low, missing, Self.low], lowWaterMarks: [high, high, missing])
        #expect(found.map(\.code) == [.badLowWaterMark] && found.flatMap(\.nodes) == ["1"])
    }

    @Test("The doctor advises granting a permission only after NOPERM")
    func refusals() {
        let changes = findings([.refused("NOPERM"), .refused("LOADING"), Self.low]).map(\.change)
        #expect(changes.map { $0.hasPrefix("Grant") } == [true, false])
    }
}
