import RedlockCore
import RedlockTestSupport
import Testing

@testable import Redlock

@Suite("Agenda", .throttled(.tasks))
struct AgendaTests {
    @Test("the agenda returns due items earliest first, and skips removed items")
    func order() {
        let pauses = [5, 3, 9, 1, 7].map { Pause(until: Instant(nanoseconds: $0)) }
        var agenda = Agenda<Pause>()
        for pause in pauses.dropLast() { agenda.add(pause, at: pause.end) }
        agenda.remove(pauses[1])
        // This item gets the place of the removed one, which a second removal must leave alone.
        agenda.add(pauses[4], at: pauses[4].end)
        agenda.remove(pauses[1])
        #expect(agenda.count == 4 && agenda.nextTime == pauses[3].end)
        var ends: [Int64] = []
        while let pause = agenda.take(dueAt: Instant(nanoseconds: 7)) { ends.append(pause.end.nanoseconds) }
        #expect(ends == [1, 5, 7])
        #expect(agenda.count == 1 && agenda.nextTime == pauses[2].end)
    }
}
