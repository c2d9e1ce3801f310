import Testing

@testable import RedlockCore

/// The tables of requests and of contentions.
@Suite struct TableTests {
    private var context: Context { Context(now: Instant(nanoseconds: 0), policy: Policy(Parameters(nodes: 1))) }

    @Test(
        "Requests are followed up in the order of their first change, and no more are served than the limit",
        arguments: [2, 3])
    func requests(count: Int) {
        var table = LockTable()
        #expect(table.capacity == Limits.locks)
        table.capacity = count
        for _ in 0...count { if let lock = table.newLock() { table.begin(lock, .none) } }
        var order: [Int] = []
        while let (index, _) = table.nextChange(at: context) { order.append(index) }
        #expect(order == Array(0..<count))
    }

}
