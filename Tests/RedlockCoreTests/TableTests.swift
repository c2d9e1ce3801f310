import Testing

@testable import RedlockCore

/// The tables of requests and of contentions.
@Suite struct TableTests {
    private var moment: Moment { Moment(now: Instant(nanoseconds: 0), policy: Policy(Parameters(nodes: 1))) }

    @Test(
        "Requests are followed up in the order of their first change, and no more are served than the limit",
        arguments: [2, 3])
    func requests(count: Int) {
        var table = LockTable()
        #expect(table.capacity == Limits.locks)
        table.capacity = count
        for _ in 0...count { if let lock = table.newLock() { table.begin(lock, .none) } }
        var order: [Int] = []
        while let (place, _) = table.nextChange(at: moment) { order.append(place) }
        #expect(order == Array(0..<count))
    }

    @Test("The name of a contention is not that of the next one in its place")
    func names() {
        var table = ContentionTable()
        let first = table.add(Contention(key: ResourceKey(bytes: [1])))
        table.remove(first.index)
        let second = table.add(Contention(key: ResourceKey(bytes: [1])))
        #expect(table.index(of: first) == nil && table.index(of: second) == first.index)
    }

    /// Adds a contention with a watch for these names.
    private func watch(_ names: [UInt8], in table: inout ContentionTable) -> Int {
        let index = table.add(Contention(key: ResourceKey(bytes: NameList.joined(names.map { [$0] }), isList: true)))
            .index
        var now = moment
        var steps: [Contention.Step] = []
        table.apply(
            .listen, to: index, .init(roundTrip: .zero, mayWatch: true, isShuttingDown: false), at: &now, into: &steps)
        return index
    }

    @Test("Rivals for a name are other subscribers, and other contentions of this process that watch it")
    func rivals() {
        var table = ContentionTable()
        let single = table.add(Contention(key: ResourceKey(bytes: [1]))).index
        let list = watch([1, 2], in: &table)
        #expect([2, 3].map { table.hasRivals(list, $0, isOurs: true) } == [false, true])
        #expect(table.hasRivals(single, 0, isOurs: false))
        table.remove(watch([1, 3], in: &table))
        #expect(table.lists(with: ResourceKey(bytes: [1])) == [list])
    }
}
