import RedlockTestSupport
import Testing

@testable import RedlockCore

// Before Swift 6.3, an exit test cannot be given a value.
#if compiler(>=6.3)
@Suite(.throttled(.computation))
struct PreconditionTests {
    @Test("A misuse of the core ends the process, with its message", arguments: misuses.keys.sorted())
    func fails(message: String) async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent]) {
            [message = message as String] in
            PreconditionTests.misuses[message]?(Parts())
        }
        let errors = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(errors.contains(message))
    }

    /// By a part of the message.
    fileprivate static var misuses: [String: (Parts) -> Void] {
        var all: [String: (Parts) -> Void] = [:]
        all["vote from an unknown node"] = { $0.tally.record(.granted, of: 1) }
        all["the proposed fencing token is out of range"] = { _ in _ = Fencing(proposing: 0) }
        all["the in-flight limit must be positive"] = { _ in _ = InFlightLimit(0...1) }
        all["the batch's start time is in the future"] = {
            $0.inFlight.restartTimeouts(since: .distantFuture, at: $0.batch.now, policy: $0.policy)
        }
        all["the subscription connection is already in use"] = {
            for _ in 1...2 {
                $0.listener.dial(&$0.batch)
            }
        }
        all["the node is not connected"] = { _ = $0.node.connection }
        all["cannot unsubscribe without a connection"] = {
            $0.nodes.unsubscribe(from: [], on: NodeSet(0), isLast: true, into: &$0.batch)
        }
        all["node events must be handled before the next vote"] = {
            $0.batch.post(.listening, of: 0)
            $0.nodes.update(0, isWanted: { _ in true }, in: &$0.batch) { _, _ in }
        }
        all["duplicate local queue for a resource"] = { _ = $0.queues.add(LocalQueue(key: $0.key)) }
        all["the request is not in the queue"] = { _ in
            var queue = WaiterQueue()
            for index in 0...1 { queue.append(index) }
            for _ in 1...2 { queue.remove(0) }
        }
        all["the request has already joined"] = {
            for _ in 1...2 { _ = $0.waiting.join(0, key: $0.key, wanting: .whole) }
        }
        all["cannot remove a local queue that is in use"] = { $0.queues.remove(0) }
        all["the placeholder generator must not be used"] = { _ = $0.batch.context.random() }
        all["the queue is empty"] = { _ = $0.deque.removeFirst() }
        all["has no element 0"] = { _ = $0.deque[0] }
        all["has no element 1"] = { $0.deque[1] = 0 }
        all["nodes, not 0"] = { _ in _ = Engine(Policy(nodes: 0)) }
        all["a node set holds at most"] = { _ in _ = NodeSet(first: 16) }
        all["the fencing token exceeds the limit"] = { $0.counters.remember(.max, of: [1]) }
        all["two node lists"] = { _ in _ = Quorum(nodes: 1, lists: [NodeSet(0), NodeSet(0), NodeSet(0)]) }
        all["cannot become"] = { $0.session.machine.lose(.expired) }
        all["no owner ID before its first attempt"] = { _ = $0.session.command(.release()) }
        all["cannot release a lock that is still being acquired"] = {
            var effects = Effects(nodes: $0.nodes, batch: Batch(context: Context(now: $0.batch.now, policy: $0.policy)))
            $0.session.release(effects: &effects)
        }
        all["cannot extend a lock that is not held"] = {
            $0.session.machine.renew(ttl: .seconds(1), for: [], at: $0.batch.context)
        }
        return all
    }
}

/// One value of each type in a valid state, for one node.
private final class Parts {
    let policy = Policy(nodes: 1)
    let key = ResourceKey(bytes: [1])
    var tally = Tally(nodes: 1)
    var counters = FencingCounters()
    var session = LockSession(
        SessionID(generation: 0, index: 0),
        request: AcquireRequest(key: [1], ttl: .seconds(1), deadline: .distantFuture),
        at: Instant(nanoseconds: 0))
    var nodes = Nodes([Node(0, policy: Policy(nodes: 1))])
    var waiting = LocalQueues()
    var node = Node(0, policy: Policy(nodes: 1))
    var inFlight = CommandsInFlight()
    var listener = Listener(node: 0)
    var deque = Deque<Int>()
    /// Has one local queue, with a head.
    var queues = LocalQueueTable()
    var batch: Batch

    init() {
        batch = Batch(context: Context(now: Instant(nanoseconds: 0), policy: policy))
        _ = queues.add(LocalQueue(key: key, head: 0))
    }
}
#endif
