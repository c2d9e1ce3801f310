internal import RedlockPlatform

extension Redlock {
    /// The events of a client, for logs and metrics. The sequence ends after ``Redlock/shutdown()``. Iterate over it
    /// once.
    ///
    /// A slow reader never delays a lock. If the buffer is full, the oldest event is dropped and counted.
    public struct Events: AsyncSequence, Sendable {
        fileprivate let stream: AsyncStream<Event>
        fileprivate let dropped: Locked<Int>
        fileprivate let observers: Observers

        /// The number of events dropped so far because they were not read in time.
        public var droppedCount: Int { dropped.withLock { $0 } }

        /// Returns the iterator. From now on, the client writes nothing to standard error.
        public func makeAsyncIterator() -> AsyncStream<Event>.Iterator {
            observers.stopWarningLog()
            return stream.makeAsyncIterator()
        }
    }

    /// Returns a stream of the client's events. If you call this method before the first lock request, the stream
    /// begins with the events so far (at most the first 256). Otherwise the stream has only new events.
    ///
    /// The client writes warnings and errors to standard error until you begin to read a stream.
    ///
    /// ```swift
    /// for await event in redlock.events() where event.severity >= .info { print(event) }
    /// ```
    ///
    /// The stream ends when the client has shut down. In a `Service` of swift-service-lifecycle, call
    /// `gracefulShutdown()` after the loop, as [the guide](<doc:Locking#In-a-service>) does.
    ///
    /// - Parameter limit: The maximum number of unread events to buffer; at least 1. Default 4,096.
    public func events(bufferingNewest limit: Int = 4_096) -> Events {
        let (stream, continuation) = AsyncStream<Event>.makeStream(bufferingPolicy: .bufferingNewest(max(limit, 1)))
        let dropped = Locked(0)
        let observers = driver.observers
        let incidents = Locked(Incidents())
        let id = observers.add { [clock = driver.clock] in
            var event = $0
            let end = incidents.withLock { $0.record(&event, at: clock.now()) }
            for case let next? in [end, event.published] {
                if case .dropped = continuation.yield(next) { dropped.withLock { $0 += 1 } }
            }
        } ending: {
            continuation.finish()
        }
        continuation.onTermination = { _ in observers.remove(id) }
        return Events(stream: stream, dropped: dropped, observers: observers)
    }

    /// Adds an observer of all events, including the unpublished kinds. It replaces the log on standard error. It runs
    /// on the event loop, and so must not block.
    package func observe(_ observer: @escaping @Sendable (Event) -> Void) {
        driver.observers.stopWarningLog()
        _ = driver.observers.add(observer)
    }
}
