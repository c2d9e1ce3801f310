import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("When a holder suspects a failover", .throttled(.computation))
struct SuspicionTests {
    typealias Replicas = ServerInfo.Replicas

    private func play(replicas: Replicas?, store: Capabilities = .redis, _ body: (Script) -> Void) {
        RedlockCoreTests.play(nodes: 1, stores: [store], connected: false) { script in
            script[server: 0].replicas = replicas
            script.connected(0)
            script.acquire(ttl: .seconds(3_600), autoRenew: true)
            script.run(for: .seconds(1))
            body(script)
        }
    }

    /// Lets 4 s pass. A client that suspects a failover dials at least twice in that time.
    private func suspects(_ script: Script) -> Bool {
        let before = script.primaryChecks
        script.run(for: .seconds(4))
        return script.primaryChecks - before >= 2
    }

    @Test(
        "A holder dials every 16 s unless a listed replica is missing",
        arguments: [nil, Replicas(following: 0), Replicas(following: 2)], [Capabilities.redis, .postgreSQL, .mariaDB])
    func noReason(replicas: Replicas?, store: Capabilities) {
        play(replicas: replicas, store: store) { script in
            script.run(for: .seconds(160))
            #expect(script.primaryChecks == 10)
        }
    }

    @Test(
        "A replica that lags, leaves or is hidden is a reason for two minutes",
        arguments: [Replicas(following: 1, lagging: 1), Replicas(following: 1), nil])
    func twoMinutes(later: Replicas?) {
        play(replicas: Replicas(following: 2)) { script in
            script[server: 0].replicas = later
            script.run(for: .seconds(116))
            #expect(suspects(script))
            script.run(for: .seconds(4))
            #expect(!suspects(script))
        }
    }

    @Test("A replica that already lags when the client connects is a reason, also after it has left")
    func laggingAtStart() {
        play(replicas: .lagging) { script in
            script[server: 0].replicas = Replicas(following: 0)
            #expect(suspects(script))
        }
    }

    @Test("The suspicion ends when the replica follows again, even if another one was given up before")
    func followsAgain() {
        play(replicas: Replicas(following: 2)) { script in
            script[server: 0].replicas = Replicas(following: 1)
            script.run(for: .seconds(130))
            script[server: 0].replicas = .lagging
            #expect(suspects(script))
            script[server: 0].replicas = Replicas(following: 1)
            script.run(for: .seconds(1))
            #expect(!suspects(script))
        }
    }

    @Test("Each replica that leaves gets two minutes of its own")
    func secondReplica() {
        play(replicas: Replicas(following: 2)) { script in
            for following in [1, 0] {
                script[server: 0].replicas = Replicas(following: following)
                script.run(for: .seconds(110))
            }
            #expect(suspects(script))
        }
    }

    @Test("Time alone does not end the suspicion: a client whose dials fail may be cut off with an old primary")
    func failingDials() {
        play(replicas: Replicas(following: 1)) { script in
            script[server: 0].replicas = Replicas(following: 0)
            script.refusesPrimaryChecks = true
            script.run(for: .seconds(300))
            let lock = script.acquire("other")
            script.run(for: .seconds(10))
            #expect(script.refusal(of: lock)?.reason == .unavailable)
        }
    }

    @Test("A replica that is gone after a restart of the server is a reason for two minutes too")
    func restart() {
        play(replicas: Replicas(following: 1)) { script in
            script.replace(
                0, by: Script.Server(name: "restarted", replicas: Replicas(following: 0), uptime: .seconds(1)))
            #expect(suspects(script))
            script.run(for: .seconds(120))
            #expect(!suspects(script))
        }
    }

    @Test(
        "The replicas of an earlier server are no reason to suspect its successor",
        arguments: [nil, Nanoseconds.seconds(60)])
    func successor(uptime: Nanoseconds?) {
        play(replicas: Replicas(following: 1)) { script in
            script.disconnect(0)
            script[server: 0] = Script.Server(
                name: "replica", isPromoted: true, replicas: Replicas(following: 0), uptime: uptime)
            script.run(for: .seconds(2))
            #expect(!suspects(script))
        }
    }
}
