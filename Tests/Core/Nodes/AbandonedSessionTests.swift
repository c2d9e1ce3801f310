import RedlockTestSupport
import Testing

@testable import RedlockCore

/// A server that answers every dial, but no command, like a SQL server that waits for its synchronous standby.
@Suite("A server that holds commits back", .throttled(.computation))
struct AbandonedSessionTests {
    private func play(on store: Capabilities = .postgreSQL, script: (Script) -> Void) {
        RedlockCoreTests.play(nodes: 1, stores: [store], Settings.coverLongTTLs, script: script)
    }

    /// Keeps a command unanswered for this time. Returns how often the connection was replaced, and the start of each
    /// dial.
    @discardableResult
    private func stall(_ script: Script, for time: Nanoseconds) -> (replacements: Int, dials: [Instant]) {
        let end = script.now + time
        var replacements = 0
        var dials: [Instant] = []
        while script.now < end {
            if script.unanswered(0).isEmpty { script.adminRequest(.read([[1]])) }
            let before = script.connection(0)
            script.advance(by: .milliseconds(100))
            if let dial = script.openDials(0).last {
                dials.append(script.now)
                script.handle(.connected(node: 0, dial, script.handshake(of: 0)))
            }
            if script.connection(0) != before { replacements += 1 }
        }
        return (replacements, dials)
    }

    @Test(
        "A SQL connection is replaced once, and then every five minutes",
        arguments: [Capabilities.postgreSQL, .mariaDB])
    func once(store: Capabilities) {
        play(on: store) { script in
            #expect(stall(script, for: .seconds(300)).replacements == 1)
            #expect(stall(script, for: .seconds(700)).replacements == 3)
            #expect(script.reports.contains { "\($0)".contains("synchronous standby") })
        }
    }

    @Test(
        "Redis and etcd keep nothing of a closed connection, so each silent one is replaced",
        arguments: [Capabilities.redis, .etcd])
    func otherStores(store: Capabilities) {
        play(on: store) { script in
            #expect(stall(script, for: .seconds(60)).replacements > 2)
            #expect(!script.reports.contains { "\($0)".contains("synchronous standby") })
        }
    }

    enum Recovery: CaseIterable {
        case read, release, grant, renewal
    }

    @Test("Only a grant or a renewal allows another replacement", arguments: Recovery.allCases)
    func again(after recovery: Recovery) {
        play { script in
            let lease = script.hold(ttl: .seconds(3_000))
            script.run(for: .seconds(1))
            #expect(stall(script, for: .seconds(10)).replacements == 1)
            script.run()
            switch recovery {
            case .read: script.adminRequest(.read([[1]]))
            case .release: script.adminRequest(.release(key: [1], ownerID: OwnerID(number: 1)))
            case .grant: script.acquire("other")
            case .renewal: script.extend(lease, ttl: .seconds(3_000))
            }
            script.reply(0..<min(script.unanswered(0).count, 1), .granted)
            let expected = [.grant, .renewal].contains(recovery) ? 1 : 0
            #expect(stall(script, for: .seconds(40)).replacements == expected)
        }
    }

    @Test("A dial that finds another server replaces the connection that was kept")
    func successor() {
        play { script in
            stall(script, for: .seconds(60))
            script[server: 0] = Script.Server(name: "successor")
            #expect(stall(script, for: .seconds(17)).replacements == 1)
        }
    }

    @Test("A holder dials every 1.5 s throughout a stall; other processes slow down to 16 s", arguments: [false, true])
    func dials(isHolding: Bool) {
        play { script in
            if isHolding { _ = script.hold(ttl: .seconds(3_000)) }
            stall(script, for: .seconds(60))
            let dials = stall(script, for: .seconds(48)).dials.count
            #expect((isHolding ? 30...32 : 3...3).contains(dials))
        }
    }
}
