import RedlockCore
import RedlockIO

@testable import RedlockTesting

/// A transport to in-memory nodes that first passes each command to a test, which may delay or drop the command.
final class InterceptedTransport: Transport {
    private let transport: any Transport
    private let onFlush: () -> Void
    private let shouldSend: (Command) -> Bool

    init(
        to nodes: InMemoryNodes, loop: EventLoop, onFlush: @escaping () -> Void = {},
        shouldSend: @escaping (Command) -> Bool
    ) {
        self.onFlush = onFlush
        transport = InMemoryTransport(to: nodes, loop: loop, label: "")
        self.shouldSend = shouldSend
    }

    func send(_ command: Command, to nodes: NodeSet) { if shouldSend(command) { transport.send(command, to: nodes) } }

    func connect(_ node: Int, id: ConnectionID, _ handler: @escaping (ConnectionEvent) -> Void) {
        transport.connect(node, id: id, handler)
    }
    func select(_ node: Int, id: ConnectionID) { transport.select(node, id: id) }
    func disconnect(_ node: Int, id: ConnectionID, discardUnsent: Bool) {
        transport.disconnect(node, id: id, discardUnsent: discardUnsent)
    }
    func listen(_ node: Int, _ handler: @escaping (ConnectionEvent) -> Void) { transport.listen(node, handler) }
    func stopListening(_ node: Int) { transport.stopListening(node) }
    func subscribe(_ isWanted: Bool, to key: [UInt8], topic: Channel.Topic, at node: Int) {
        transport.subscribe(isWanted, to: key, topic: topic, at: node)
    }
    func flush() {
        transport.flush()
        onFlush()
    }
    func close() { transport.close() }
}
