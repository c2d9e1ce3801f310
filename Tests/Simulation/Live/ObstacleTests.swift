import RedlockSimulation
import RedlockTestSupport
import Testing

@testable import RedlockLive

@Suite("What cannot be done to real processes", .throttled(.computation))
struct ObstacleTests {
    @Test(
        "a schedule with an impossible fault is refused, and the error names the fault",
        arguments: [
            (Fault.Kind.freeze, ""), (.garbleInfo, "no-run-id"), (.restore, ""), (.evict, "noeviction"),
        ])
    func refused(kind: Fault.Kind, text: String) {
        var schedule = FaultSchedule(seed: 1)
        var fault = Fault(kind, at: 0, nodes: [0], clients: [0]).with(amount: 1)
        fault.text = text
        schedule.faults = [fault]
        #expect(schedule.obstacle?.contains(fault.sentence) == true)
        #expect(schedule.withoutImpossibleFaults.faults.isEmpty)
    }

    @Test("a fault that takes all memory can run on a real server")
    func allMemory() {
        var schedule = FaultSchedule(seed: 1)
        var fault = Fault(.evict, at: 0, nodes: [0]).with(amount: 1_000)
        fault.text = Fault.EvictionPolicy.volatileLRU.rawValue
        schedule.faults = [fault]
        #expect(schedule.obstacle == nil)
        #expect(schedule.withoutImpossibleFaults == schedule)
    }

    @Test("requests of one client with different limits are refused, and with equal limits accepted")
    func limits() {
        var schedule = FaultSchedule(seed: 1)
        for (worker, attempts) in [(0, 2), (1, 0), (0, 2)] {
            var step = FaultSchedule.Step(.acquire, at: 0, worker: worker)
            step.maximumAttempts = attempts
            schedule.script.append(step)
        }
        #expect(schedule.obstacle == nil)
        schedule.script[2].maximumAttempts = 3
        #expect(schedule.obstacle != nil)
        schedule.script = []
        schedule.options.maximumHolds = 1
        #expect(schedule.obstacle != nil)
    }
}
