public import Redlock
import Synchronization
import Tracing

extension Redlock {
    /// Does the same as `withLock`, in two spans, and measures both.
    ///
    /// `redlock.wait` lasts until the lock is acquired or refused, and `redlock.hold` while `body` runs. Spans that `body`
    /// starts are children of `redlock.hold`.
    ///
    /// - Parameters:
    ///   - resource: The name to lock.
    ///   - ttl: How long the lock outlives a client that dies. Default 10 s.
    ///   - wait: How long to wait for the lock. Default zero: one attempt.
    ///   - metrics: Where the durations go.
    ///   - isolation: The actor that `body` runs on. Default: the caller's.
    ///   - body: The work that needs the lock.
    /// - Returns: The value that `body` returned.
    /// - Throws: The same as `withLock`.
    public func withTracedLock<Value>(
        _ resource: some ResourceConvertible, ttl: Duration = .seconds(10), waitingUpTo wait: Duration = .zero,
        metrics: LockMetrics, isolation: isolated (any Actor)? = #isolation,
        _ body: nonisolated(nonsending) (Lease) async throws -> Value
    ) async throws -> Value {
        let resource = resource.lockResource
        let waiting = WaitingSpan(for: resource, metrics)
        do {
            return try await withLock(resource, ttl: ttl, waitingUpTo: wait) { lease in
                waiting.end(nil)
                return try await withSpan("redlock.hold") { span in
                    // Without the capture, this closure leaves the caller's actor, and so does `body`.
                    _ = isolation
                    span.attributes["redlock.resource"] = "\(resource)"
                    if let token = lease.fencingToken { span.attributes["redlock.fencing_token"] = token }
                    let start = ContinuousClock.now
                    defer { metrics.held(ContinuousClock.now - start) }
                    return try await body(lease)
                }
            }
        } catch {
            waiting.end(error)
            throw error
        }
    }
}

/// The span from the request for a lock to its first answer.
private final class WaitingSpan: Sendable {
    private let span: any Span
    private let start = ContinuousClock.now
    private let metrics: LockMetrics
    private let hasEnded = Mutex(false)

    init(for resource: Resource, _ metrics: LockMetrics) {
        self.metrics = metrics
        span = startSpan("redlock.wait", ofKind: .client)
        span.attributes["redlock.resource"] = "\(resource)"
    }

    /// Ends the span. Only the first call counts: an error after the lock was acquired is not about the wait.
    func end(_ error: (any Error)?) {
        let isFirst = hasEnded.withLock { hasEnded in
            defer { hasEnded = true }
            return !hasEnded
        }
        guard isFirst else { return }
        var outcome = "acquired"
        if let error {
            outcome = (error as? RedlockError)?.code.rawValue ?? "cancelled"
            span.recordError(error)
            span.setStatus(SpanStatus(code: .error, message: outcome))
        }
        span.attributes["redlock.outcome"] = outcome
        span.end()
        metrics.waited(ContinuousClock.now - start, outcome: outcome)
    }
}
