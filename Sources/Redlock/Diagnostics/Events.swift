extension Redlock {
    /// The events of a client, for logs and metrics. The sequence ends after ``Redlock/shutdown()``. Iterate over it
    /// once.
    ///
    /// A slow reader never delays a lock. If the buffer is full, the oldest event is dropped and counted.
    public struct Events: AsyncSequence, Sendable {
        /// The iterator of the events.
        public struct AsyncIterator: AsyncIteratorProtocol {
            fileprivate let subscription: Subscription

            /// Returns the next event; nil after the last event of a client that has shut down, or of a cancelled task.
            public mutating func next(isolation actor: isolated (any Actor)?) async -> Event? {
                await subscription.buffer.next(isolation: actor)
            }

            /// Returns the next event; nil after the last event of a client that has shut down, or of a cancelled task.
            public mutating func next() async -> Event? { await next(isolation: nil) }
        }

        /// Fills a buffer for as long as somebody could read it.
        fileprivate final class Subscription: Sendable {
            let buffer: EventBuffer
            let observers: Observers

            init(_ buffer: EventBuffer, to observers: Observers) {
                self.buffer = buffer
                self.observers = observers
                observers.add(buffer)
            }

            deinit { observers.remove(buffer) }
        }

        fileprivate let subscription: Subscription

        /// The number of events dropped so far because they were not read in time.
        public var droppedCount: Int { subscription.buffer.droppedCount }

        /// Returns the iterator. From now on, the client writes nothing to standard error.
        public func makeAsyncIterator() -> AsyncIterator {
            subscription.observers.stopWarningLog()
            return AsyncIterator(subscription: subscription)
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
        let buffer = EventBuffer(limit: max(limit, 1), clock: driver.clock)
        return Events(subscription: Events.Subscription(buffer, to: driver.observers))
    }

    /// Adds an observer of all events, including the unpublished kinds. It replaces the log on standard error. It runs
    /// on the event loop, and so must not block.
    package func observe(_ observer: @escaping @Sendable (Event) -> Void) {
        driver.observers.stopWarningLog()
        driver.observers.add(observer)
    }
}
