import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("The queue of waiters", .throttled(.computation))
struct WaiterQueueTests {
    @Test("behaves like an array for random joins and departures", arguments: 0..<20)
    func agrees(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        var queue = WaiterQueue()
        var model: [Int] = []
        for index in 0..<300 {
            if model.isEmpty || random.next() % 5 < 3 {
                model.append(index)
                queue.append(index)
            } else {
                queue.remove(model.remove(at: Int(random.next() % UInt64(model.count))))
            }
            #expect(Array(queue.all) == model)
            #expect(queue.first == model.first)
            #expect(queue.count == model.count)
            #expect(queue.isEmpty == model.isEmpty)
        }
    }
}
