import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Dials that take longer than the connect timeout of 2 s.
@Suite(.throttled(.computation))
struct SlowDialTests {
    private func play(on stores: [Capabilities] = [.postgreSQL], script: (Script) -> Void) {
        RedlockCoreTests.play(nodes: stores.count, stores: stores, connected: false, checks: .scripted, script: script)
    }

    private func disconnectAndRedial(_ script: Script) {
        script.run(for: .seconds(1))
        script.disconnect(0)
        script.advance(by: ReconnectBackoff.firstDelay)
    }

    @Test("The first dial of a process gets 10 s on SQL and etcd, and the connect timeout on Redis, also in one list")
    func firstDial() {
        play(on: [.redis, .etcd, .postgreSQL, .mariaDB]) { script in
            script.advance(by: .seconds(2))
            #expect((0..<4).map(script.dials) == [2, 1, 1, 1])
            script.advance(by: .milliseconds(7_999))
            #expect((1..<4).map(script.dials) == [1, 1, 1])
            script.advance(by: .milliseconds(1))
            #expect((1..<4).map(script.dials) == [2, 2, 2])
        }
    }

    @Test("After a connection to a SQL server has ended, a fresh dial begins every 2 s, and the oldest stays open")
    func redial() {
        play { script in
            disconnectAndRedial(script)
            script.advance(by: .milliseconds(1_900))
            #expect(script.openDials(0).map(\.number) == [2])
            script.advance(by: .seconds(7))
            #expect(script.openDials(0).map(\.number) == [2, 4, 5, 6])
        }
    }

    @Test("A holder dials a silent SQL server every 2 s", arguments: [Capabilities.postgreSQL, .mariaDB])
    func silentServer(store: Capabilities) {
        play(on: [store]) { script in
            script.acquire(ttl: .seconds(30))
            script.run(for: .seconds(1))
            script.advance(by: .seconds(7))
            #expect(script.openDials(0).count == 3)
        }
    }

    @Test("A slow login to a SQL server that answers its probes is not repeated")
    func slowRegularDial() {
        play { script in
            script.acquire(ttl: .seconds(30))
            script.run(for: .seconds(15))
            for _ in 1...90 {
                script.advance(by: .milliseconds(100))
                script.serve(0)
            }
            #expect(script.openDials(0).count == 1)
        }
    }

    @Test("A request that waits for a slow login to a SQL server survives the rejection of a fresh dial")
    func rejectedFreshDial() {
        play { script in
            disconnectAndRedial(script)
            let lock = script.acquire()
            script.advance(by: .seconds(2))
            script.refuse(script.openDials(0)[1], of: 0, kind: .denied)
            #expect(script.takeAnswers() == [] && script.openDials(0).count == 1)
            script.handle(.connected(node: 0, script.openDials(0)[0], script.handshake(of: 0)))
            script.run(for: .seconds(1))
            #expect(script.wasGranted(lock))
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
            script.handle(.connected(node: 0, script.openDials(0)[0], script.handshake(of: 0)))
            script.run(for: .seconds(1))
            #expect(script.wasGranted(lock))
        }
    }
}
