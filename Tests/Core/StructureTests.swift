import RedlockHost
import Testing

@testable import RedlockCore

/// The three parts of the engine: what they may name, and what they must agree on.
@Suite struct StructureTests {
    /// The words of the code in a folder of the core, without comments.
    @Test("The check notices a part that has missed a change")
    func disagreement() {
        play(nodes: 1) { script in
            func found(_ change: (inout Engine, inout Batch) -> Void) -> Invariant? {
                var engine = script.engine
                var batch = Batch(context: Context(now: script.now, policy: engine.policy))
                change(&engine, &batch)
                return engine.check()
            }
            let empty = script.engine
            let lock = script.hold()
            #expect(found { $0.nodes.stopListening(0, &$1) } == .news)
            let key = ResourceKey(bytes: script.engine.requests.locks[0].request.key)
            #expect(found { _ = $0.waiting.join(5, key, deadline: $1.now, at: $1.context) } == .turns)
            #expect(found { engine, _ in engine.requests.beginWork(lock) } == .changes)
            #expect(found { $0.requests.deadlines.set(0, to: $1.now) } == .deadline)
            #expect(found { engine, _ in engine.waiting = empty.waiting } == .standing)
            #expect(found { engine, _ in engine.requests = empty.requests } == .contenders)
            #expect(
                found { engine, _ in engine.requests.lostLeases.insert(0, engine.requests.locks[0].request) }
                    == .lostList)

            let queued = script.acquire(wait: .seconds(60))
            #expect(found { engine, _ in engine.waiting.leave(0) } == .head)
            script.cancel(queued)
            script.advance(by: .seconds(10))
            #expect(found { engine, _ in engine.requests.lostLeases = LostLeases() } == .lostList)

            script.acquire("other", wait: .seconds(60))
            script.refuse(0)
            let dialling = script.engine
            script.listening(0)
            #expect(found { engine, _ in engine.nodes = empty.nodes } == .demand)
            #expect(found { engine, _ in engine.nodes = dialling.nodes } == .subscriptions)
        }
    }

    @Test("The table of requests follows up changes in their order, and knows no other places")
    func lockTable() throws {
        var table = LockTable()
        #expect(table.index(of: LockID(generation: 0, index: 0)) == nil)
        for _ in 0..<2 {
            let lock = table.newLock()
            table.begin(try #require(lock), .none)
        }
        let context = Context(now: Instant(nanoseconds: 0), policy: Policy(Parameters(nodes: 1)))
        var entries: [Int] = []
        while let (index, _) = table.nextChange(at: context) { entries.append(index) }
        #expect(entries == [0, 1])
    }
}
