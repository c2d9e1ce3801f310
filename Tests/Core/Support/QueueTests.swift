import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct DequeTests {
    @Test("A deque behaves like an array under random operations", arguments: 1...5 as ClosedRange<UInt64>)
    func matchesArray(seed: UInt64) {
        var generator = SplitMix64(seed: seed)
        var deque = Deque<Int>()
        var model: [Int] = []
        // The queue grows beyond the capacity that it keeps when empty, shrinks to nothing, and grows again. Its
        // elements move when it becomes empty and when half of it is read.
        for phase in 0..<8 {
            let appends = phase.isMultiple(of: 2) ? 3 : 1
            for step in 0..<1_600 {
                if Int.random(in: 0..<4, using: &generator) < appends {
                    deque.append(step)
                    model.append(step)
                } else {
                    let popped = deque.popFirst()
                    #expect(popped == (model.isEmpty ? nil : model.removeFirst()))
                }
                #expect(deque.count == model.count)
                #expect(deque.isEmpty == model.isEmpty)
                #expect(deque.first == model.first)
                if let index = model.indices.randomElement(using: &generator) {
                    #expect(deque[index] == model[index])
                }
            }
        }
    }

    @Test("A removed element is released")
    func releasedElement() {
        final class Thing {}
        var deque = Deque<Thing>()
        weak var first: Thing?
        do {
            let thing = Thing()
            first = thing
            deque.append(thing)
        }
        deque.append(Thing())
        #expect(first != nil)
        _ = deque.popFirst()
        #expect(first == nil)
    }
}

@Suite(.throttled(.computation))
struct DeadlineQueueTests {
    @Test(
        "A deadline queue matches a dictionary model under random operations", arguments: 1...5 as ClosedRange<UInt64>)
    func matchesDictionary(seed: UInt64) {
        var generator = SplitMix64(seed: seed)
        var queue = DeadlineQueue()
        var model: [Int: Instant] = [:]
        for _ in 0..<5_000 {
            let index = Int.random(in: 0..<50, using: &generator)
            // Only a few different instants, so that some are equal.
            let deadline =
                Int.random(in: 0..<4, using: &generator) == 0
                ? Instant.distantFuture : Instant(nanoseconds: Int64.random(in: -20...20, using: &generator))
            queue.set(index, to: deadline)
            model[index] = deadline == .distantFuture ? nil : deadline
            let first = model.min { ($0.value, $0.key) < ($1.value, $1.key) }
            #expect(queue.first?.deadline == first?.value)
            #expect(queue.first?.index == first?.key)
        }
    }

    @Test("Deadlines that were moved anywhere in a deep heap come out in order")
    func movedDeadlines() {
        var (queue, random) = (DeadlineQueue(), SplitMix64(seed: 1))
        for _ in 0..<10 {
            for step in 0..<300 { queue.set(step % 100, to: Instant(nanoseconds: Int64(random.next() % 1_000))) }
            var order: [Instant] = []
            while let (deadline, index) = queue.first {
                order.append(deadline)
                queue.set(index, to: .distantFuture)
            }
            #expect(order == order.sorted())
        }
    }
}
