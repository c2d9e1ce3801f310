import RedlockTestSupport
import Testing

@testable import RedlockCore

/// How a release reaches the server that takes over.
@Suite(.throttled(.computation))
struct RecentWriteTests {
    /// Plays a script to a holder, on a primary with one replica.
    private func play(script: (Script, SessionID) -> Void) {
        QuarantineTests.play { stage in
            stage[server: 0].replicas = .init(following: 1)
            let lock = stage.acquire(ttl: .seconds(30))
            stage.run(for: .milliseconds(100))
            script(stage, lock)
        }
    }

    @Test(
        "A release that the old server confirmed or refused is sent to the new one",
        arguments: [Answer.released, .failed(.replica, "READONLY"), .failed(.other, "TRYAGAIN")])
    func repeated(answer: Answer) {
        play { script, lock in
            script.release(lock)
            script.reply(0, answer)
            #expect(script.hasKey(0))
            script[server: 0] = Script.Server(name: "replica")
            script.run(for: .seconds(2))
            #expect(!script.hasKey(0))
        }
    }

    @Test(
        "If a replica is missing, a shutdown waits up to 3 s for a possible failover", arguments: [false, true])
    func lingers(failsOver: Bool) {
        play { script, lock in
            script[server: 0].replicas = .lagging
            script.release(lock)
            script.reply(0, .released)
            script.shutdown()
            script.run(for: .milliseconds(500))
            #expect(!script.isClosed)
            if failsOver { script[server: 0] = Script.Server(name: "replica") }
            script.run(for: .milliseconds(2_500))
            #expect(script.isClosed && script.hasKey(0) == !failsOver)
        }
    }

    @Test("If the replica is still connected, a shutdown does not wait for a failover", arguments: [false, true])
    func prompt(isReleasedFirst: Bool) {
        play { script, lock in
            if isReleasedFirst { script.release(lock) }
            script.run()
            script.shutdown()
            script.run(for: Nanoseconds(1))
            script.release(lock)
            script.run(for: Nanoseconds(1))
            #expect(script.isClosed)
        }
    }

    @Test("A shutdown delivers a recent release to a successor that it has yet to connect to")
    func disconnected() {
        play { script, lock in
            script.release(lock)
            script.reply(0, .released)
            script.disconnect(0)
            script[server: 0] = Script.Server(name: "replica")
            script.shutdown()
            script.run(for: .seconds(1))
            #expect(!script.hasKey(0))
        }
    }

    @Test("With the quarantine off, a shutdown does not wait for the replica")
    func quarantineOff() {
        QuarantineTests.play({ $0.quarantines = false }) { script in
            script[server: 0].replicas = .init(following: 1)
            #expect(script.isGranted())
            script.shutdown()
            #expect(script.isClosed)
        }
    }

    @Test("The outcome of a run reaches the new server, before the release")
    func outcome() {
        play { script, lock in
            let write = Command(
                .write(VersionedValue(version: 3, text: "done"), milliseconds: nil), key: [1], ownerID: .anonymous)
            _ = script.adminRequest(.send([write]))
            script.reply(0, .granted)
            script.release(lock)
            script.reply(0, .released)
            let before = script.sent(0).count
            script[server: 0] = Script.Server(name: "replica")
            script.run(for: .seconds(2))
            let repeated = script.sent(0).dropFirst(before).filter { $0.isRelease || $0.operation == write.operation }
            #expect(repeated.map(\.isRelease) == [false, true])
            #expect(repeated.last?.scriptMode == .loaded)
        }
    }

    @Test("A record that was written long before the loss of data is not sent again", arguments: [false, true])
    func oldMarker(isHolding: Bool) {
        play { script, lock in
            if !isHolding { script.release(lock) }
            let value = VersionedValue(version: 3, text: "failed")
            let write = Command(.write(value, milliseconds: nil), key: [1], ownerID: .anonymous)
            _ = script.adminRequest(.send([write]))
            script.run(for: Outbox.longestReplicationLag + .seconds(1))
            // Only a holder notices a loss on its open connection.
            if isHolding { script[server: 0].marker = nil } else { script.replace(0) }
            script.run(for: .seconds(2))
            #expect(script.sent(0).count { $0.operation == write.operation } == 1)
        }
    }

    @Test("A release does not age while its node hangs")
    func hang() {
        play { script, lock in
            script.release(lock)
            script.reply(0, .released)
            script.run(for: Outbox.longestReplicationLag - .seconds(1))
            script.adminRequest(.read([[1]]))
            script.advance(by: .seconds(3))
            script.disconnect(0)
            script[server: 0] = Script.Server(name: "replica")
            script.run(for: .seconds(1))
            #expect(!script.hasKey(0))
        }
    }
}
