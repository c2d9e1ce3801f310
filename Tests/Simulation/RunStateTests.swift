import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite(.throttled(.computation))
struct RunStateTests {
    @Test("The counts of waiters follow the callers, however a wait ends")
    func waiterCounts() {
        var run = RunState(HistoryStory(workersPerClient: 3).schedule, evidence: .everything)
        for caller in 0..<6 { run.apply(.asked(caller: caller, HistoryRecord.Request(resource: caller % 2))) }
        #expect(run.waiterCounts == [0: 3, 1: 3])
        let end = HistoryStory.instant(100)
        // A request for several names is granted under another resource than it asked for.
        run.apply(.granted(caller: 0, resource: 1, attempt: -1, validUntil: end, fencingToken: nil, attempts: 1))
        #expect(run.waiterCounts == [0: 2, 1: 3])
        run.apply(.released(caller: 0))
        run.apply(.refused(caller: 1, attempts: 1))
        #expect(run.waiterCounts == [0: 2, 1: 2])
        run.apply(.clientEnded(1, HistoryRecord.crashed))
        #expect(run.waiterCounts == [0: 1])
    }
}
