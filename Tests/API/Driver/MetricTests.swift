import Redlock
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("Events as logs and metrics", .throttled(.tasks))
struct MetricTests {
    @Test("A lock and a refusal update the documented metrics")
    func metrics() async throws {
        let nodes = InMemoryNodes(1)
        let redlock = try Redlock(nodes: nodes)
        let events = redlock.events()
        try await redlock.acquire("a", waitingUpTo: .seconds(60)).release()
        _ = nodes.holdAsAnotherClient("b", for: .seconds(600))
        #expect(try await redlock.tryAcquire("b") == nil)
        await redlock.shutdown()
        var updates: Set<String> = []
        for await event in events {
            #expect(event.severity.name == "\(event.severity)")
            for metric in event.metrics {
                let dimensions = metric.dimensions.map { " \($0)=\($1)" }.joined()
                updates.insert("\(metric.duration == nil ? "count" : "time") \(metric.label)\(dimensions)")
            }
        }
        let expected = [
            "count redlock.events.total kind=acquired", "count redlock.votes.total node=memory-1 vote=granted",
            "time redlock.wait.duration.seconds outcome=acquired",
            "time redlock.wait.duration.seconds outcome=heldByAnother", "time redlock.hold.duration.seconds",
        ]
        #expect(updates.isSuperset(of: expected), "\(updates)")
    }
}
