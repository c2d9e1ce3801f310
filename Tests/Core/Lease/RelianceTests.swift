import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite("A lease whose TTL is longer than the quarantine covers", .throttled(.computation))
struct RelianceTests {
    /// Acquires a lock without automatic renewal, on a node that keeps its key.
    @discardableResult
    private func hold(_ script: Script, seconds: Int64 = 600) -> SessionID {
        defer { script.run() }
        return script.acquire(ttl: .seconds(seconds))
    }

    @Test(
        "A lease is valid for as long as the quarantine covers, unless that is below 8 s",
        arguments: [(36, 30_693), (66, 60_396), (12, 6_930), (8, 2_970), (7, nil)] as [(Int64, Int64?)])
    func limit(seconds: Int64, milliseconds: Int64?) {
        let reliance = QuarantineLength(.seconds(seconds)).reliance
        #expect(milliseconds.map { reliance.count / 1_000_000 == $0 } ?? (reliance == .forever))
    }

    @Test("The quarantine that is named for a TTL covers it")
    func covered() {
        for milliseconds in stride(from: Int64(10), through: 600_000, by: 70) {
            #expect(.milliseconds(milliseconds) <= QuarantineLength.covering(.milliseconds(milliseconds)).reliance)
        }
        #expect(QuarantineLength.standard.full == .seconds(36))
    }

    @Test(
        "A holder that is cut off is told a tenth before the end of what the quarantine covers",
        arguments: [(36, 27_314), (12, 6_166)] as [(Int64, Int64)], [false, true])
    func cutOff(times: (quarantine: Int64, notice: Int64), autoRenew: Bool) {
        play(nodes: 1, { $0.quarantineLength = .init(.seconds(times.quarantine)) }) { script in
            _ = script.hold(ttl: .seconds(600), autoRenew: autoRenew)
            #expect(script.sent(0).first?.verb == .acquire(milliseconds: 600_000))
            script.advance(by: .milliseconds(times.notice))
            #expect(script.losses.isEmpty)
            script.advance(by: .milliseconds(1))
            #expect(script.losses == [.notExtended])
        }
    }

    @Test("Under the shortest safe quarantine, renewals and their retries are in time", arguments: [false, true])
    func frequentRenewals(autoRenew: Bool) {
        play(nodes: 1, { $0.quarantineLength = .init(.seconds(8)) }) { script in
            script.acquire(ttl: .seconds(600), autoRenew: autoRenew)
            script.run()
            script.advance(by: .seconds(1))
            for _ in 1...4 {
                script.reply(0, .error("BUSY"))
                script.advance(by: .milliseconds(300))
            }
            script.run(for: .seconds(100))
            #expect(script.losses.isEmpty)
        }
    }

    @Test(
        "Without automatic renewal, a lease lasts for its TTL while its keys are confirmed, and they are not prolonged")
    func confirmed() {
        play(nodes: 1) { script in
            hold(script)
            script.run(for: .seconds(590))
            #expect(script.losses.isEmpty && script.sent(0).count(where: \.isExtension) == 114)
            script.run(for: .seconds(10))
            #expect(script.losses == [.notExtended] && !script.hasKey(0))
        }
    }

    @Test("A failed confirmation is retried")
    func retry() {
        play(nodes: 1) { script in
            hold(script)
            script.advance(by: .seconds(5))
            script.reply(0, .error("BUSY"))
            script.run(for: .seconds(100))
            #expect(script.losses.isEmpty)
        }
    }

    @Test("An extension beyond the TTL counts only for the time that the quarantine covers")
    func extended() {
        play(nodes: 1) { script in
            let lock = hold(script, seconds: 10)
            script.extend(lock, ttl: .seconds(600))
            script.run()
            #expect(script.machine(of: lock).lease.validUntil < script.now + .seconds(31))
            script.run(for: .seconds(500))
            #expect(script.losses.isEmpty)
        }
    }

    @Test("Short extensions do not put off the confirmation of a long key")
    func shortExtensions() {
        play(nodes: 1) { script in
            let lock = hold(script)
            for _ in 1...40 {
                script.extend(lock, ttl: .seconds(1))
                script.run(for: .seconds(2))
            }
            #expect(script.losses.isEmpty)
        }
    }

    @Test("Contact with a new server prolongs the lease only once the key is back there", arguments: [false, true])
    func newServer(isRestored: Bool) {
        play(nodes: 1) { script in
            let lock = hold(script)
            let end = script.machine(of: lock).lease.validUntil
            script.pause(for: .seconds(20))
            let noticedAt = isRestored ? 1_700_000_020_000 : 1_699_999_980_000
            script.replace(0, by: Script.Server(name: "b", marker: "b 2 lost-data \(noticedAt)"))
            #expect(script.hasKey(0) == isRestored && script.losses.isEmpty == isRestored)
            #expect((script.machine(of: lock).lease.validUntil > end) == isRestored)
        }
    }
}
