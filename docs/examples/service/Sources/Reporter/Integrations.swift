// Connects Redlock to swift-service-lifecycle, swift-log, swift-metrics and swift-distributed-tracing. Copy this file.

import Logging
import Metrics
import Redlock
import ServiceLifecycle
import Tracing

extension Redlock: @retroactive Service {
    /// Shuts the client down at a graceful shutdown.
    public func run() async throws { await run(until: gracefulShutdown) }
}

/// Turns the lock's events into a log and into metrics. List it before the client, so that it logs the shutdown too.
struct Telemetry: Service {
    let events: Redlock.Events
    let logger: Logger

    func run() async throws {
        for await event in events {
            logger.log(level: Logger.Level(rawValue: event.severity.name) ?? .info, "\(event)")
            for metric in event.metrics {
                if let duration = metric.duration {
                    Timer(label: metric.label, dimensions: metric.dimensions).record(duration: duration)
                } else {
                    Counter(label: metric.label, dimensions: metric.dimensions).increment()
                }
            }
        }
        // The events end with the client. A service must not return before its own turn to shut down.
        try await gracefulShutdown()
    }
}

extension Redlock {
    /// `withLock` in a span, which has one child for the wait and one for the body.
    func withTracedLock<Value>(
        _ name: String, waitingUpTo limit: Duration, _ body: (Lease) async throws -> Value
    ) async throws -> Value {
        try await withSpan("lock") { span in
            span.attributes["redlock.resource"] = name
            var wait: (any Span)? = startSpan("lock wait")
            defer { wait?.end() }
            return try await withLock(name, waitingUpTo: limit) { lease in
                wait.take()?.end()
                return try await withSpan("lock body") { _ in try await body(lease) }
            }
        }
    }
}
