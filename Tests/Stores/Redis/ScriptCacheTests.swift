import RedlockCore
import RedlockIO
import RedlockTestSupport
import Testing

@testable import RedlockRedis

@Suite(.throttled(.computation))
struct ScriptCacheTests {
    @Test("A script's source is sent to a node once, and again after NOSCRIPT or a reconnect")
    func source() {
        var cache = ScriptCache()
        func send(_ mode: Mode = .exclusive, to node: Int = 0) -> Command.ScriptMode {
            var command = Command(
                .verb(.acquire(milliseconds: 1, .contended)), key: [1], ownerID: OwnerID(number: 1), mode: mode)
            command.scriptMode = .loaded
            return cache.prepare(command, for: NodeSet(node)).scriptMode
        }
        let first = [send(), send(), send(.shared), send(to: 1)]
        #expect(first == [.source, .digest, .source, .source])
        cache.observe(.answers([.granted]), of: 1)
        for isReconnect in [false, true] {
            if isReconnect { cache.forget(0) } else { cache.observe(.answers([.failed(.unknownScript, "")]), of: 0) }
            let later = [send(), send(), send(to: 1)]
            #expect(later == [.source, .digest, .digest])
        }
    }

    @Test("Acquires and releases, exclusive and shared, each load their own script")
    func scripts() {
        var cache = ScriptCache()
        for verb in [Verb.acquire(milliseconds: 1, .contended), .release()] {
            for mode in [Mode.exclusive, .shared] {
                var command = Command(.verb(verb), key: [1], ownerID: OwnerID(number: 1), mode: mode)
                command.scriptMode = .loaded
                #expect(cache.prepare(command, for: NodeSet(0)).scriptMode == .source)
            }
        }
    }
}
