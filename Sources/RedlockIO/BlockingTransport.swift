package import RedlockCore
internal import RedlockPlatform

/// One link to one node, on a loop of its own, for a thread that waits for each event.
package final class BlockingTransport: @unchecked Sendable {
    private static let id = ConnectionID(number: 1)

    private let loop: EventLoop
    /// Used on the event loop only.
    private let transport: any Transport
    private let events = Monitor<[ConnectionEvent]>([])

    /// Starts to open the link to node 0.
    ///
    /// - Parameter isListener: Whether it is the link for subscriptions.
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
            let keep: (ConnectionEvent) -> Void = { event in self.events.update { $0.append(event) } }
            // As for a client, the link for subscriptions follows the one for commands.
            self.transport.connect(0, id: Self.id) { event in
                guard case .connected = event else { return keep(event) }
                self.transport.select(0, id: Self.id)
                if isListener { self.transport.listen(0, keep) } else { keep(event) }
            }
        }
    }

    /// Waits for the next event; nil if the deadline comes first, in nanoseconds of ``BootClock``.
    package func next(until deadline: Int64) -> ConnectionEvent? {
        events.wait(atMost: max(deadline - BootClock.nanoseconds, 0)) { $0.isEmpty ? nil : $0.removeFirst() }
    }

    /// Sends the commands in one loop iteration.
    package func send(_ commands: [Command]) {
        loop.perform { for command in commands { self.transport.send(command, to: NodeSet(0)) } }
    }

    /// Reads the links on the event loop. Do not call it after ``end()``.
    package func inspect<Value: Sendable>(_ body: @escaping @Sendable (any Transport) -> Value?) -> Value? {
        let result = Monitor<Value??>(nil)
        loop.perform { result.update { $0 = body(self.transport) } }
        return result.wait(atMost: Nanoseconds.seconds(10).count) { $0 } ?? nil
    }

    package func subscribe(to key: [UInt8]) { loop.perform { self.transport.subscribe(true, to: key, at: 0) } }

    package func end() {
        loop.perform {
            self.transport.disconnect(0, id: Self.id, discardUnsent: true)
            self.transport.stopListening(0)
            self.transport.close()
            self.loop.stop()
        }
    }
}
