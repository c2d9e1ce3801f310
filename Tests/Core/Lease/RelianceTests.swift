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
        "A lease is valid for as long as the quarantine covers, unless the user has chosen a shorter quarantine",
        arguments: [
            (10, nil, 30), (45, nil, 45), (60, nil, 60), (3_600, nil, 60), (3_600, 66, 60), (3_600, 127, 120),
            (30, 36, 30), (3_600, 65, nil), (30, 3, nil),
        ] as [(Int64, Int64?, Int64?)])
    func limit(ttl: Int64, fixed: Int64?, seconds: Int64?) {
        let length: QuarantineLength = fixed.map { .fixed(.seconds($0)) } ?? .automatic
        #expect(length.reliance(onTTL: .seconds(ttl)) == seconds.map { .seconds($0) } ?? .forever)
    }

    @Test("No TTL of up to 60 s is cut short, and its quarantine outlasts the limit")
    func covered() {
        for milliseconds in stride(from: Int64(10), through: 60_000, by: 70) {
            let ttl = Nanoseconds.milliseconds(milliseconds)
            let limit = QuarantineLength.automatic.reliance(onTTL: ttl)
            #expect(ttl <= limit && QuarantineLength.needed(toOutlast: limit) <= QuarantineLength.automatic.forTTL(ttl))
        }
    }

    @Test(
        "A holder that is cut off is told 6 s before its 60 s end, unless the quarantine is off",
        arguments: [false, true], [false, true])
    func cutOff(autoRenew: Bool, quarantines: Bool) {
        play(nodes: 1, { $0.quarantines = quarantines }) { script in
            _ = script.hold(ttl: .seconds(600), autoRenew: autoRenew)
            #expect(script.sent(0).first?.verb == .acquire(milliseconds: 600_000))
            script.advance(by: .milliseconds(53_397))
            #expect(script.losses.isEmpty)
            script.advance(by: .milliseconds(1))
            #expect(script.losses == (quarantines ? [.notExtended] : []))
        }
    }

    @Test(
        "Without automatic renewal, a lease lasts for its TTL while its keys are confirmed, and they are not prolonged")
    func confirmed() {
        play(nodes: 1) { script in
            hold(script)
            script.run(for: .seconds(590))
            #expect(script.losses.isEmpty && script.sent(0).count(where: \.isExtension) == 108)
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

    @Test("An extension beyond the TTL counts only for the 30 s that the rivals' quarantine covers")
    func extended() {
        play(nodes: 1) { script in
            let lock = hold(script, seconds: 10)
            script.extend(lock, ttl: .seconds(600))
            script.run()
            #expect(script.machine(of: lock).lease.validUntil == script.now + .milliseconds(29_698))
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
            script.pause(for: .seconds(40))
            let noticedAt = isRestored ? 1_700_000_040_000 : 1_700_000_002_000
            script.replace(0, by: Script.Server(name: "b", marker: "b 2 lost-data \(noticedAt)"))
            #expect(script.hasKey(0) == isRestored && script.losses.isEmpty == isRestored)
            #expect((script.machine(of: lock).lease.validUntil > end) == isRestored)
        }
    }
}
