import RedlockTestSupport
import Testing

@testable import RedlockCore

/// What holders and new requests do when a node's clock gains.
@Suite(.throttled(.computation))
struct ClockCorrectionTests {
    /// What a clock may gain in the second between two readings.
    private static let allowance = Nanoseconds.microseconds(10_102)

    private func play(nodes: Int = 1, _ change: (inout Settings) -> Void = { _ in }, script: (Script) -> Void) {
        QuarantineTests.play(nodes: nodes, change) {
            $0.run()
            script($0)
        }
    }

    private func hold(_ script: Script, autoRenew: Bool = true) {
        script.acquire(ttl: .seconds(30), autoRenew: autoRenew)
        script.run()
    }

    /// Sets the clock of node 0, and runs until its next reading.
    private func gain(_ time: Nanoseconds, _ script: Script) {
        script.setClock(0, by: time + Self.allowance)
        script.run(for: .seconds(1))
    }

    private func renewals(_ script: Script) -> Int {
        script.told.count { if case .extended = $0 { true } else { false } }
    }

    @Test("A holder renews at once, and the renewal counts even in quarantine", arguments: [500, 20_000] as [Int64])
    func renewal(milliseconds: Int64) {
        play { script in
            hold(script)
            gain(.milliseconds(milliseconds), script)
            #expect(renewals(script) == 1)
            script.run(for: .seconds(40))
            #expect(script.losses == [])
        }
    }

    @Test(
        "No extra renewal follows a backward step, or a gain within the drift of an auto-renewed lease",
        arguments: [(302, true, 0), (303, true, 1), (3, false, 1), (-5_000, false, 0)] as [(Int64, Bool, Int)])
    func withinDrift(milliseconds: Int64, autoRenew: Bool, expected: Int) {
        play { script in
            hold(script, autoRenew: autoRenew)
            gain(.milliseconds(milliseconds), script)
            #expect(script.sent(0).count { $0.isExtension } == expected)
        }
    }

    @Test("Gains of up to 3 s between two readings delay no request, whatever their sum")
    func correction() {
        play { script in
            hold(script)
            for _ in 1...3 { gain(.seconds(3), script) }
            #expect(script.isGranted() && script.inQuarantine == [])
        }
    }

    @Test("A gain of more than 3 s begins the ordinary quarantine, and is not stored in the data-loss marker")
    func jump() {
        play { script in
            hold(script)
            let marker = script[server: 0].marker
            gain(.milliseconds(3_001), script)
            #expect(script.engine.quarantine(of: 0, at: script.now)?.reason == .clockJumped(by: .milliseconds(3_001)))
            #expect(script.quarantineLeft == .seconds(36))
            #expect(!script.isGranted())
            script.run(for: .seconds(36))
            #expect(script.isGranted() && script.inQuarantine == [0] && script[server: 0].marker == marker)
        }
    }

    @Test("The quarantine after a jump follows the setting", arguments: [false, true])
    func setting(isOn: Bool) {
        play {
            $0.quarantines = isOn
            $0.quarantineLength = .init(.seconds(90))
        } script: { script in
            hold(script)
            gain(.seconds(5), script)
            #expect(script.quarantineLeft == .seconds(isOn ? 90 : 0))
        }
    }

    @Test("An idle client notices a jump before it counts the next grant, and releases that key")
    func idleClient() {
        play { script in
            gain(.seconds(5), script)
            let lock = script.acquire()
            script.run()
            #expect(!script.wasGranted(lock) && !script.hasKey(0))
            script.run(for: .seconds(36))
            #expect(script.wasGranted(lock))
        }
    }

    @Test(
        "A large clock jump discards a node's grant to a pending attempt, but a small correction does not",
        arguments: [1, 30] as [Int64])
    func withdrawnGrant(seconds: Int64) {
        play(nodes: 3, { $0.nodeTimeout = .seconds(2) }) { script in
            hold(script)
            let lock = script.acquire("open")
            script.serve(0)
            script.setClock(0, by: .seconds(seconds))
            script.advance(by: .seconds(1))
            for node in 0...1 { script.serve(node) }
            #expect(script.wasGranted(lock) == (seconds == 1))
            script.serve(2)
            #expect(script.wasGranted(lock))
        }
    }

    @Test("A clock jump also discards a grant with a higher fencing counter, so the token is not raised")
    func withdrawnNumber() {
        play(nodes: 5, { $0.nodeTimeout = .seconds(2) }) { script in
            hold(script)
            script.setCounter(9_000, on: 0, key: "fenced")
            script.acquire("fenced", wallClock: 1_000)
            for node in 0..<2 { script.serve(node) }
            script.setClock(0, by: .seconds(30))
            script.advance(by: .seconds(1))
            for node in 0..<3 { script.serve(node) }
            #expect(script.number(on: 1, key: "fenced") == 1_000)
        }
    }

    @Test("A key that a jump has expired is not reclaimed, and the lease is lost")
    func noReclaim() {
        play { script in
            hold(script)
            script.expireKeys(on: 0)
            gain(.seconds(40), script)
            #expect(script.losses.count == 1 && !script.sent(0).contains { $0.isRepair })
        }
    }

    @Test("A key that a jump has expired is repaired during the quarantine if a quorum still has it")
    func repair() {
        play(nodes: 3) { script in
            hold(script)
            script.expireKeys(on: 0)
            gain(.seconds(40), script)
            script.run(for: .seconds(2))
            #expect(script.losses == [] && script.hasKey(0))
        }
    }

    @Test("A clock that keeps gaining is reported once a minute, and hides no report of another node")
    func reports() {
        play(nodes: 3) { script in
            hold(script)
            gain(.milliseconds(50), script)
            script.setClock(1, by: .seconds(1))
            for _ in 1...59 { gain(.milliseconds(50), script) }
            #expect(script.earlyExpiries == [0, 1])
            gain(.milliseconds(50), script)
            #expect(script.earlyExpiries == [0, 1, 0])
        }
    }
}

extension Script {
    /// The node of each report of a clock's gain or a vanished key.
    var earlyExpiries: [Int] {
        reports.compactMap { report in
            switch report {
            case .clockGained(let node, _), .keyVanished(let node, _): node
            default: nil
            }
        }
    }

    var losses: [Loss.Reason] { told.compactMap { if case .lost(_, let loss) = $0 { loss.reason } else { nil } } }
}
