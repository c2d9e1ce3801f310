import RedlockCore
import RedlockIO

@testable import RedlockTesting

/// Links to nodes in memory that show each command to a test, which may delay or drop it.
final class InterceptedLinks: NodeLinks {
    private let links: any NodeLinks
    private let shouldSend: (Command) -> Bool

    init(to nodes: InMemoryNodes, loop: EventLoop, shouldSend: @escaping (Command) -> Bool) {
        links = InMemoryLinks(to: nodes, loop: loop, label: "")
        self.shouldSend = shouldSend
    }

    func send(_ command: Command, to nodes: NodeSet) { if shouldSend(command) { links.send(command, to: nodes) } }

    func connect(_ node: Int, id: ConnectionID, _ handler: @escaping (LinkEvent) -> Void) {
        links.connect(node, id: id, handler)
    }
    func select(_ node: Int, id: ConnectionID) { links.select(node, id: id) }
    func disconnect(_ node: Int, id: ConnectionID, discardUnsent: Bool) {
        links.disconnect(node, id: id, discardUnsent: discardUnsent)
    }
    func listen(_ node: Int, _ handler: @escaping (LinkEvent) -> Void) { links.listen(node, handler) }
    func stopListening(_ node: Int) { links.stopListening(node) }
    func subscribe(_ isWanted: Bool, to key: [UInt8], at node: Int) { links.subscribe(isWanted, to: key, at: node) }
    func flush() { links.flush() }
    func close() { links.close() }
}
