import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("The part of a trace that is drawn", .throttled(.computation))
struct TraceWindowTests {
    @Test("A long trace is cut on both sides of the focus, and its keys keep their clients")
    func window() {
        let limit = Int64(TraceWindow.sideLimit)
        var window = TraceWindow(around: 2 * limit)
        window.add(TraceRecord(.attempt, at: 0, client: 3, attempt: 7))
        for time in 0..<4 * limit {
            window.add(TraceRecord(.key, at: time, attempt: 7))
            window.add(TraceRecord(.send, at: time))
        }
        let records = window.records
        #expect(window.isCut && records.first?.kind == .attempt && records.first?.client == 3)
        #expect(records.dropFirst().map(\.at).elementsEqual(limit..<3 * limit))
    }

    @Test("A short run is drawn as from its whole trace", arguments: ["textbook", "swift-redlock"])
    func shortRun(lock: String) throws {
        let text = "nodes 3\nlock \(lock)\nduration 20s\nat 2s pause holder for 4s\nat 9s flush node all"
        let schedule = try RunDescription(text: text).schedule()
        var simulation = Simulation(schedule, tracing: true)
        let whole = RunReport(schedule, outcome: simulation.run(), trace: simulation.trace, command: "")
        var streamed: [TraceRecord] = []
        #expect(RunReport(drawing: schedule, command: "") { streamed.append($0) }.html == whole.html)
        #expect(streamed == whole.trace)
    }
}
