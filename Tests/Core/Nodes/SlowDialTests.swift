import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Dials that take longer than the connect timeout of 2 s.
@Suite(.throttled(.computation))
struct SlowDialTests {
    private func play(on stores: [Capabilities] = [.postgreSQL], script: (Script) -> Void) {
        RedlockCoreTests.play(nodes: stores.count, stores: stores, connected: false, checks: .scripted, script: script)
    }

    private func handshake(_ script: Script, lookupTime: Nanoseconds) -> Handshake? {
        guard case .server(var serverInfo) = script.handshake(of: 0) else { return nil }
        serverInfo.replicas = .lagging
        serverInfo.lookupTime = lookupTime
        return .server(serverInfo)
    }

    @Test("A dial gets 10 s on SQL, and the connect timeout on Redis and etcd, also in one list")
    func timeouts() {
        play(on: [.redis, .etcd, .postgreSQL, .mariaDB]) { script in
            script.advance(by: .seconds(2))
            #expect((0..<4).map(script.dials) == [2, 2, 1, 1])
            script.advance(by: .milliseconds(7_999))
            #expect((2..<4).map(script.dials) == [1, 1])
            script.advance(by: .milliseconds(1))
            #expect((2..<4).map(script.dials) == [2, 2])
        }
    }

    @Test("A new connection's identity check is dated from the end of the DNS lookup", arguments: [0, 5] as [Int64])
    func lookupTime(seconds: Int64) {
        play { script in
            script.advance(by: .seconds(5))
            script.connected(0, handshake(script, lookupTime: .seconds(seconds)))
            let lock = script.acquire()
            script.serve(0)
            #expect(script.wasGranted(lock) == (seconds == 5))
        }
    }

    @Test(
        "A request without a wait survives a 5 s delay in the first connection or in a failover check",
        arguments: [false, true])
    func request(isPrimaryCheck: Bool) {
        play { script in
            if isPrimaryCheck { script.run(for: .seconds(30)) }
            let lock = script.acquire()
            for _ in 1...100 {
                script.serve(0)
                script.advance(by: .milliseconds(50))
            }
            #expect(script.takeAnswers() == [])
            let handshake = handshake(script, lookupTime: .seconds(5))
            if isPrimaryCheck { script.answerPrimaryCheck(0, handshake) } else { script.connected(0, handshake) }
            script.run(for: .seconds(1))
            #expect(script.wasGranted(lock))
        }
    }
}
