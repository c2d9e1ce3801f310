public import Logging
public import Redlock

/// Writes the lock's events to a log.
///
/// An observer must not block, because no lock is extended while it runs. Most log handlers write to standard error, which
/// blocks if nobody reads it. So the observer puts events into a queue, and a task writes them. If the log is slow, the
/// queue drops the oldest events.
///
/// ```swift
/// let log = LockLog(logger)
/// configuration.observe(log.observe)
/// ```
public struct LockLog: Sendable {
    private let queue: AsyncStream<Redlock.Event>.Continuation
    private let writer: Task<Void, Never>

    /// - Parameter limit: How many events may wait to be written.
    public init(_ logger: Logger, limit: Int = 1_000) {
        let (events, queue) = AsyncStream.makeStream(of: Redlock.Event.self, bufferingPolicy: .bufferingNewest(limit))
        self.queue = queue
        writer = Task {
            for await event in events {
                logger.log(level: event.level, "redlock \(event.kind.rawValue)", metadata: event.metadata)
            }
        }
    }

    /// The observer for `Redlock.Configuration.observe(_:)`.
    public func observe(_ event: Redlock.Event) {
        queue.yield(event)
    }

    /// Returns when all events are written. Later events are ignored.
    public func finish() async {
        queue.finish()
        await writer.value
    }
}

extension Redlock.Event {
    var level: Logger.Level {
        switch kind {
        case .lost, .noProgress: .error
        // Contention, work that is done and callers that leave are what a lock is for. Nobody has to act.
        case .refused where [.heldByAnother, .alreadyDone, .cancelled, .shutDown].contains(code): .debug
        case .refused, .notExtended, .atRisk, .nodeDisconnected, .nodeStalled, .nodeQuarantined, .nodeUnverified,
            .sameServer, .nodeEvicts, .maximumTTLDiffers:
            .warning
        case .nodeConnected, .nodeAnswers, .nodeQuarantineEnded: .info
        case .vote, .attempt, .retry: .trace
        default: .debug
        }
    }

    /// One line for each field. A field that an event does not have is nil, and is left out.
    var metadata: Logger.Metadata {
        var metadata = Logger.Metadata()
        metadata["resource"] = resource.map { "\($0)" }
        metadata["node"] = node.map { "\($0)" }
        metadata["attempt"] = attempt > 0 ? "\(attempt)" : nil
        metadata["fencing_token"] = fencingToken.map { "\($0)" }
        metadata["remaining"] = remaining.map { "\($0)" }
        metadata["pause"] = pause.map { "\($0)" }
        metadata["code"] = code.map { "\($0.rawValue)" }
        metadata["reason"] = reason.isEmpty ? nil : "\(reason)"
        metadata["votes"] = votes.isEmpty ? nil : .array(votes.map { "\($0)" })
        return metadata
    }
}
