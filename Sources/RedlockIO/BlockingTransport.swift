package import RedlockCore
internal import RedlockPlatform

/// A blocking wrapper around one connection to one node. The connection runs on its own event loop, and the calling
/// thread waits for each event.
package final class BlockingTransport: @unchecked Sendable {
    private static let id = ConnectionID(number: 1)

    private let loop: EventLoop
    /// The wrapped transport, which may be accessed only on the event loop.
    private let transport: any Transport
    private let events = Monitor<[ConnectionEvent]>([])

    /// Starts the event loop, and begins connecting to the transport's first node.
    ///
    /// - Parameter isListener: Whether to open a subscription connection, and report its events instead of those of the
    ///   command connection.
    package init(isListener: Bool = false, _ makeTransport: (EventLoop) -> any Transport) throws(EventLoop.SystemError)
    {
        loop = try EventLoop()
        transport = makeTransport(loop)
        try loop.start(
            onTimer: { [transport] in transport.handleTimer() },
            onIteration: { [transport, loop] in
                transport.flush()
                if let deadline = transport.deadline { loop.wake(at: deadline) }
            })
        loop.perform {
            let keep: (ConnectionEvent) -> Void = { event in
                // The outcome of the handshake follows.
                if case .handshakeError = event { return }
                self.events.update { $0.append(event) }
            }
            // Open the command connection first and then the subscription connection, as a normal client does.
            self.transport.connect(0, id: Self.id) { event in
                guard case .connected = event else { return keep(event) }
                self.transport.select(0, id: Self.id)
                if isListener { self.transport.listen(0, keep) } else { keep(event) }
            }
        }
    }

    /// Waits for the next event. Returns nil if the deadline, in nanoseconds of ``BootClock``, passes first.
    package func next(until deadline: Int64) -> ConnectionEvent? {
        events.wait(atMost: max(deadline - BootClock.nanoseconds, 0)) { $0.isEmpty ? nil : $0.removeFirst() }
    }

    /// Sends the commands in one loop iteration.
    package func send(_ commands: [Command]) {
        loop.perform { for command in commands { self.transport.send(command, to: NodeSet(0)) } }
    }

    /// Runs `body` with the transport on the event loop, and waits up to 10 s for the result. Must not be called after
    /// ``end()``.
    package func inspect<Value: Sendable>(_ body: @escaping @Sendable (any Transport) -> Value?) -> Value? {
        let result = Monitor<Value??>(nil)
        loop.perform { result.update { $0 = body(self.transport) } }
        return result.wait(atMost: Nanoseconds.seconds(10).count) { $0 } ?? nil
    }

    package func subscribe(to key: [UInt8], topic: Channel.Topic) {
        loop.perform { self.transport.subscribe(true, to: key, topic: topic, at: 0) }
    }

    package func end() {
        loop.perform {
            self.transport.disconnect(0, id: Self.id, discardUnsent: true)
            self.transport.stopListening(0)
            self.transport.close()
            self.loop.stop()
        }
    }
}
