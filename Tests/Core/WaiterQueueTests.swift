import RedlockSimulation
import Testing

@testable import RedlockCore

@Suite("The queue of waiters") struct WaiterQueueTests {
    private func waiter(_ place: Int) -> Waiter {
        Waiter(place: place)
    }

    private func places(_ queue: WaiterQueue) -> [Int] {
        var places: [Int] = []
        queue.forEach { places.append(queue[$0].place) }
        return places
    }

    @Test("behaves like an array for random joins and departures", arguments: 0..<20)
    func agrees(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        var queue = WaiterQueue()
        var model: [(place: Int, index: WaiterQueue.Index)] = []
        for place in 0..<300 {
            if model.isEmpty || random.next() % 5 < 3 {
                model.append((place, queue.append(waiter(place))))
            } else {
                let leaving = model.remove(at: Int(random.next() % UInt64(model.count)))
                #expect(queue.remove(leaving.index).place == leaving.place)
            }
            #expect(places(queue) == model.map(\.place))
            #expect(queue.ends?.oldest == model.first?.index && queue.ends?.newest == model.last?.index)
            #expect(queue.isEmpty == model.isEmpty)
        }
    }

    @Test("uses no more space than the largest number of simultaneous waiters needs")
    func room() {
        var queue = WaiterQueue()
        let first = queue.append(waiter(0))
        for place in 1..<1_000 {
            let place = queue.append(waiter(place))
            #expect(place == 1)
            _ = queue.remove(place)
        }
        _ = queue.remove(first)
        #expect(queue.isEmpty)
    }
}
