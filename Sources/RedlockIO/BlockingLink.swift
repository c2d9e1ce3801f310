package import RedlockCore
internal import RedlockPlatform

/// One link to one node, on a loop of its own, for a thread that waits for each event.
package final class BlockingLink: @unchecked Sendable {
    private static let id = ConnectionID(number: 1)

    private let loop: EventLoop
    /// Used on the event loop only.
    private let links: any NodeLinks
    private let events = Monitor<[LinkEvent]>([])

    /// Starts to open the link to node 0.
    ///
    /// - Parameter isListener: Whether it is the link for subscriptions.
    package init(isListener: Bool = false, _ makeLinks: (EventLoop) -> any NodeLinks) throws(EventLoop.SystemError) {
        loop = try EventLoop()
        links = makeLinks(loop)
        try loop.start(
            onTimer: { [links] in links.handleTimer() },
            onIteration: { [links, loop] in
                links.flush()
                if let deadline = links.deadline { loop.wake(at: deadline) }
            })
        loop.perform {
            let keep: (LinkEvent) -> Void = { event in self.events.update { $0.append(event) } }
            // As for a client, the link for subscriptions follows the one for commands.
            self.links.connect(0, id: Self.id) { event in
                guard case .connected = event else { return keep(event) }
                self.links.select(0, id: Self.id)
                if isListener { self.links.listen(0, keep) } else { keep(event) }
            }
        }
    }

    /// Waits for the next event; nil if the deadline comes first, in nanoseconds of ``BootClock``.
    package func next(until deadline: Int64) -> LinkEvent? {
        events.wait(atMost: max(deadline - BootClock.nanoseconds, 0)) { $0.isEmpty ? nil : $0.removeFirst() }
    }

    /// Sends the commands in one loop iteration.
    package func send(_ commands: [Command]) {
        loop.perform { for command in commands { self.links.send(command, to: NodeSet(0)) } }
    }

    /// Reads the links on the event loop. Do not call it after ``end()``.
    package func inspect<Value: Sendable>(_ body: @escaping @Sendable (any NodeLinks) -> Value?) -> Value? {
        let result = Monitor<Value??>(nil)
        loop.perform { result.update { $0 = body(self.links) } }
        return result.wait(atMost: Nanoseconds.seconds(10).count) { $0 } ?? nil
    }

    package func subscribe(to key: [UInt8]) { loop.perform { self.links.subscribe(true, to: key, at: 0) } }

    package func end() {
        loop.perform {
            self.links.disconnect(0, id: Self.id, discardUnsent: true)
            self.links.stopListening(0)
            self.links.close()
            self.loop.stop()
        }
    }
}
