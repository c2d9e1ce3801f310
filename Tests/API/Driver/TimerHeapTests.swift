import RedlockCore
import RedlockTestSupport
import Testing

@testable import Redlock

@Suite("The timer heap", .throttled(.tasks))
struct TimerHeapTests {
    @Test("The heap returns due items earliest first, and skips removed items")
    func order() {
        let pauses = [5, 3, 9, 1, 7].map { Sleep(until: Instant(nanoseconds: $0)) }
        var heap = TimerHeap<Sleep>()
        for pause in pauses.dropLast() { heap.add(pause, at: pause.end) }
        heap.remove(pauses[1])
        // This item gets the place of the removed one, which a second removal must leave alone.
        heap.add(pauses[4], at: pauses[4].end)
        heap.remove(pauses[1])
        #expect(heap.count == 4 && heap.nextTime == pauses[3].end)
        var ends: [Int64] = []
        while let pause = heap.take(dueAt: Instant(nanoseconds: 7)) { ends.append(pause.end.nanoseconds) }
        #expect(ends == [1, 5, 7])
        #expect(heap.count == 1 && heap.nextTime == pauses[2].end)
    }
}
