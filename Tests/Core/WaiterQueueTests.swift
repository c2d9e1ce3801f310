import RedlockSimulation
import Testing

@testable import RedlockCore

@Suite("The queue of waiters") struct WaiterQueueTests {
    private func waiter(_ index: Int) -> Waiter {
        Waiter(index: index)
    }

    private func entries(_ queue: WaiterQueue) -> [Int] {
        var entries: [Int] = []
        queue.forEach { entries.append(queue[$0].index) }
        return entries
    }

    @Test("behaves like an array for random joins and departures", arguments: 0..<20)
    func agrees(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        var queue = WaiterQueue()
        var model: [(index: Int, link: WaiterQueue.Index)] = []
        for index in 0..<300 {
            if model.isEmpty || random.next() % 5 < 3 {
                model.append((index, queue.append(waiter(index))))
            } else {
                let left = model.remove(at: Int(random.next() % UInt64(model.count)))
                #expect(queue.remove(left.link).index == left.index)
            }
            #expect(entries(queue) == model.map(\.index))
            #expect(queue.first == model.first?.link)
            #expect(queue.isEmpty == model.isEmpty)
        }
    }

    @Test("uses no more space than the largest number of simultaneous waiters needs")
    func capacity() {
        var queue = WaiterQueue()
        let first = queue.append(waiter(0))
        for index in 1..<1_000 {
            let index = queue.append(waiter(index))
            #expect(index == 1)
            _ = queue.remove(index)
        }
        _ = queue.remove(first)
        #expect(queue.isEmpty)
    }
}
