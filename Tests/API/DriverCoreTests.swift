import RedlockCore
import Testing

@testable import Redlock

@Suite struct DriverCoreTests {
    /// Adds acquires that are each refused at once, because no node was dialled.
    private func addAcquires(_ count: Int, to core: inout DriverCore, _ clock: MonotonicClock) {
        for number in 0..<count {
            core.add(
                .acquire(
                    core.engine.newLock()!,
                    AcquireRequest(key: [UInt8]("\(number)".utf8), ttl: .seconds(10), deadline: clock.now())))
        }
    }

    /// The capacity of the directives array that an event gets.
    private func room(_ core: inout DriverCore, _ clock: MonotonicClock) -> Int {
        var directives: [Directive] = []
        core.add(.timer())
        #expect(core.begin(clock, into: &directives))
        defer { #expect(!core.handleRemaining(clock, into: &directives)) }
        return directives.capacity
    }

    @Test("A late write moves the deadline of its commands")
    func lateWrite() {
        let clock = MonotonicClock()
        var core = DriverCore(Parameters(nodes: 1))
        var directives: [Directive] = []
        core.add(.start)
        core.add(.connected(node: 0, ConnectionID(number: 1), .server(NodeFacts())))
        addAcquires(1, to: &core, clock)
        #expect(core.begin(clock, into: &directives))
        let (deadline, decided) = (core.engine.nextDeadline, clock.now())
        while clock.now() - decided < Limits.lateWrite {}
        core.recordWrite(clock)
        #expect(core.engine.nextDeadline >= deadline + Limits.lateWrite)
    }

    @Test("Small buffers are kept, and large ones are released")
    func keptCapacity() {
        let clock = MonotonicClock()
        var core = DriverCore(Parameters(nodes: 1))
        for (count, isKept) in [(100, true), (Limits.keptElements + 1, false)] {
            var directives: [Directive] = []
            addAcquires(count, to: &core, clock)
            #expect(core.begin(clock, into: &directives))
            #expect(directives.count >= count)
            #expect(!core.handleRemaining(clock, into: &directives))
            #expect(directives.isEmpty)
            #expect((room(&core, clock) >= 100) == isKept)
            // Events use two arrays in turn.
            let rooms = (0..<2).map { _ in
                _ = room(&core, clock)
                return core.waiting.capacity
            }
            #expect((rooms.max()! >= 100) == isKept)
        }
    }

    @Test("An input that a directive causes waits for the other directives of the batch")
    func nestedInput() {
        let clock = MonotonicClock()
        var core = DriverCore(Parameters(nodes: 1))
        var directives: [Directive] = []
        addAcquires(1, to: &core, clock)
        #expect(core.begin(clock, into: &directives))
        var none: [Directive] = []
        addAcquires(1, to: &core, clock)
        #expect(!core.begin(clock, into: &none))
        #expect(none.isEmpty)
        #expect(core.handleRemaining(clock, into: &directives))
        #expect(!directives.isEmpty)
        #expect(!core.handleRemaining(clock, into: &directives))
        #expect(!core.begin(clock, into: &directives), "there is nothing left")
    }
}
