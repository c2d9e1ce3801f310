import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct EngineCheckTests {
    @Test("The invariant check detects an engine component with stale state")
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
}
