import InMemoryLogging
import InMemoryTracing
import Logging
import MetricsTestKit
import Redlock
import RedlockTesting
import Testing
import Tracing

@testable import RedlockAdapters

@Suite("Adapters")
struct AdapterTests {
    private static let tracer: InMemoryTracer = {
        let tracer = InMemoryTracer()
        InstrumentationSystem.bootstrap(tracer)
        return tracer
    }()

    /// The spans about a resource, in the order of their ends.
    private static func spans(about resource: String) -> [FinishedInMemorySpan] {
        tracer.finishedSpans.filter { $0.attributes["redlock.resource"]?.toSpanAttribute() == .string(resource) }
    }

    @Test("a lock has a span for the wait and one for the hold, with the caller's span as parent")
    func spans() async throws {
        _ = Self.tracer
        let redlock = try Redlock(nodes: InMemoryNodes(3))
        let metrics = TestMetrics()
        let parent = try await withSpan("request") { span in
            try await redlock.withTracedLock("traced", ttl: .seconds(10), metrics: LockMetrics(factory: metrics)) { _ in
                withSpan("work") { _ in }
            }
            return (span as? InMemorySpan)?.spanID
        }
        let spans = Self.spans(about: "traced")
        #expect(spans.map(\.operationName) == ["redlock.wait", "redlock.hold"])
        #expect(spans.allSatisfy { $0.parentSpanID == parent && $0.errors.isEmpty })
        let work = Self.tracer.finishedSpans.first { $0.operationName == "work" }
        #expect(work?.parentSpanID == spans.last?.spanID)
        #expect(try metrics.expectTimer("redlock.wait.duration.seconds", [("outcome", "acquired")]).values.count == 1)
        #expect(try metrics.expectTimer("redlock.hold.duration.seconds").values.count == 1)
        await redlock.shutdown()
    }

    @Test("the body of a traced lock runs on the caller's actor")
    @MainActor
    func isolation() async throws {
        nonisolated(nonsending) func lock(_ redlock: Redlock) async throws {
            try await redlock.withTracedLock("isolated", metrics: LockMetrics(factory: TestMetrics())) { _ in
                await Task.yield()
                MainActor.preconditionIsolated()
            }
        }
        try await Redlock.withClient(nodes: InMemoryNodes(1)) { try await lock($0) }
    }

    @Test("a lock that is refused has a span with the error, and none for the hold")
    func refusal() async throws {
        _ = Self.tracer
        let nodes = InMemoryNodes(3)
        nodes.occupy("taken", for: .seconds(60))
        let redlock = try Redlock(nodes: nodes)
        let metrics = TestMetrics()
        await #expect(throws: RedlockError.self) {
            try await redlock.withTracedLock("taken", ttl: .seconds(10), metrics: LockMetrics(factory: metrics)) { _ in
            }
        }
        let spans = Self.spans(about: "taken")
        #expect(spans.map(\.operationName) == ["redlock.wait"])
        #expect(spans.first?.status?.code == .error)
        #expect(spans.first?.errors.count == 1)
        let wait = try metrics.expectTimer("redlock.wait.duration.seconds", [("outcome", "heldByAnother")])
        #expect(wait.values.count == 1)
        await redlock.shutdown()
    }

    @Test("events are counted by kind, and votes by node")
    func metrics() async throws {
        let metrics = TestMetrics()
        var configuration = Redlock.Configuration()
        configuration.observe(LockMetrics(factory: metrics).observe)
        let redlock = try Redlock(nodes: InMemoryNodes(3), configuration: configuration)
        try await redlock.withLock("counted", ttl: .seconds(10)) { _ in }
        await redlock.shutdown()
        #expect(try metrics.expectCounter("redlock.events.total", [("kind", "acquired")]).totalValue == 1)
        #expect(try metrics.expectCounter("redlock.events.total", [("kind", "lost")]).totalValue == 0)
        let vote = [("node", "memory-1"), ("vote", "granted")]
        #expect(try metrics.expectCounter("redlock.votes.total", vote).totalValue == 1)
    }

    @Test("a refusal is a warning if nodes are missing, and not if another client holds the lock")
    func levels() {
        var event = Redlock.Event(kind: .refused)
        event.code = .heldByAnother
        #expect(event.level == .debug && event.metadata["code"] == "heldByAnother")
        event.code = .unavailable
        #expect(event.level == .warning)
    }

    @Test("events are in the log, with the fields that they have")
    func log() async throws {
        let handler = InMemoryLogHandler()
        var logger = Logger(label: "test") { _ in handler }
        logger.logLevel = .trace
        let log = LockLog(logger)
        var event = Redlock.Event(kind: .lost)
        event.resource = "invoice:42"
        event.reason = "the keys are gone"
        log.observe(event)
        await log.finish()
        #expect(
            handler.entries == [
                .init(
                    level: .error, message: "redlock lost",
                    metadata: ["resource": "invoice:42", "reason": "the keys are gone"])
            ])
    }
}
