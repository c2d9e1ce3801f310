import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct EngineCheckTests {
    @Test("The invariant check detects an engine component with stale state")
    func disagreement() {
        play(nodes: 1) { script in
            func found(_ change: (inout Engine) -> Void) -> Invariant? {
                var engine = script.engine
                change(&engine)
                return engine.check()
            }
            let empty = script.engine
            #expect(found { $0.nodeEvents.append((0, .listening)) } == .events)
            script.acquire(wait: .seconds(60))
            script.refuse(0)
            let dialling = script.engine
            script.listening(0)
            #expect(found { $0.nodes = empty.nodes } == .demand)
            #expect(found { $0.nodes = dialling.nodes } == .subscriptions)
        }
    }
}
