import RedlockTestSupport
import Testing

@testable import RedlockCore

/// What the engine keeps after requests have ended. A service runs for months.
@Suite(.throttled(.computation))
struct MemoryTests {
    @Test("Resources that were used once leave nothing behind")
    func names() {
        play(nodes: 1) { script in
            let kept = (0..<3).map { round in
                let lost = script.acquire("lost \(round)", ttl: .seconds(1))
                script.serve(0)
                script.advance(by: .seconds(1))
                script.release(lost)
                script.cancel(script.acquire("permit \(round)", mode: .permit(0, of: 2)))
                script.cancel(script.acquire("cancelled \(round)"))
                script.disconnect(0)
                script.run(for: .seconds(60))
                script.serve(0)
                let waiter = script.acquire(wait: .seconds(60), names: ["one \(round)", "other \(round)"])
                script.refuse(0)
                script.cancel(waiter)
                script.serve(0)
                script.advance(by: Limits.localQueueLinger)
                script.serve(0)
                return Heap(of: script.engine).entries
            }
            #expect(kept[2] == kept[1])
        }
    }

    @Test("A lease keeps nothing of its earlier renewals")
    func renewals() {
        play { script in
            let lock = script.acquire(autoRenew: true)
            script.run(for: .seconds(100))
            #expect(Heap(of: script.session(of: lock).keys).largestBuffer < 10)
        }
    }

    @Test("A lease that is detached before its acquire has reached a node leaves nothing behind")
    func unsentAcquire() {
        play(connected: false, checks: .scripted) { script in
            for node in 0...1 { script.connected(node) }
            script[server: 2].replicas = .lagging
            let before = Heap(of: script.engine.nodes).entries
            let lock = script.acquire()
            for node in 0...1 { script.serve(node) }
            script.detach(lock)
            script.disconnect(2)
            script.run(for: .seconds(10))
            #expect(script.isGranted() && Heap(of: script.engine.nodes).entries == before)
        }
    }

    @Test("An uncontended request allocates no local queue")
    func alone() {
        play(nodes: 1) { script in
            let lock = script.hold()
            #expect(Heap(of: script.engine.sessions.localQueues).queues == 0)
            script.release(lock)
            #expect(Heap(of: script.engine.sessions.localQueues).queues == 0)
        }
    }

    @Test("An emptied queue keeps its buffer, unless that is large", arguments: [0, 1])
    func buffers(above: Int) {
        var deque = Deque<Int>()
        var queue = LocalQueue(key: ResourceKey(bytes: []))
        let indices = 0..<Limits.keptElements + above
        for index in indices {
            deque.append(index)
            queue.enqueue(index)
        }
        for _ in indices { queue.dequeue(deque.removeFirst()) }
        // An array takes all of the block that malloc gives it, which may be a little larger than requested.
        let kept: Int = min(Heap(of: deque).largestBuffer, Limits.keptElements)
        #expect(kept == (above == 0 ? Limits.keptElements : 0))
        if above > 0 { #expect(Heap(of: queue).largestBuffer < Limits.keptElements) }
    }
}

/// What a value keeps on the heap, found by reflection.
private struct Heap {
    /// The entries of all dictionaries and sets.
    private(set) var entries = 0
    /// The largest capacity of a collection, in elements.
    private(set) var largestBuffer = 0
    private(set) var queues = 0

    init(of value: Any) { visit(value) }

    private mutating func visit(_ value: Any) {
        let mirror = Mirror(reflecting: value)
        if mirror.displayStyle == .dictionary || mirror.displayStyle == .set { entries += mirror.children.count }
        if let array = value as? any Buffer { largestBuffer = max(largestBuffer, array.capacity) }
        if value is LocalQueue { queues += 1 }
        for child in mirror.children { visit(child.value) }
    }
}

private protocol Buffer { var capacity: Int { get } }
extension Array: Buffer {}
extension Dictionary: Buffer {}
extension Set: Buffer {}
