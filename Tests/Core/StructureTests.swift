import Testing

@testable import RedlockCore

@Suite struct StructureTests {
    @Test("The check notices a part of the engine that has missed a change")
    func disagreement() {
        play(nodes: 1) { script in
            func found(_ change: (inout Engine, inout Batch) -> Void) -> Invariant? {
                var engine = script.engine
                var batch = Batch(context: script.context)
                change(&engine, &batch)
                return engine.check()
            }
            let empty = script.engine
            #expect(found { $0.nodes.stopListening(0, into: &$1) } == .events)
            script.acquire(wait: .seconds(60))
            script.refuse(0)
            let dialling = script.engine
            script.listening(0)
            #expect(found { engine, _ in engine.nodes = empty.nodes } == .demand)
            #expect(found { engine, _ in engine.nodes = dialling.nodes } == .subscriptions)
        }
    }

    @Test("Requests are followed up in the order of their first change, and no more are served than the limit")
    func lockTable() {
        var table = LockTable()
        #expect(table.capacity == Limits.locks && table.index(of: LockID(generation: 0, index: 0)) == nil)
        table.capacity = 3
        let request = AcquireRequest(key: [1], ttl: .seconds(1), deadline: .distantFuture)
        for _ in 0...3 {
            if let lock = table.newLock() { _ = table.begin(lock, request: request, at: Instant(nanoseconds: 0)) }
        }
        var order: [Int] = []
        while let index = table.nextChange() {
            order.append(index)
            table.settle(index, policy: Policy(Parameters(nodes: 1)))
        }
        #expect(order == [0, 1, 2])
    }
}
