import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// "Held" takes precedence over "quarantined".
@Suite(.throttled(.computation))
struct HolderLookupTests {
    /// All nodes have just restarted.
    private func play(nodes: Int = 1, script: (Script) -> Void) {
        QuarantineTests.play(nodes: nodes) { stage in
            for node in 0..<nodes { stage[server: node].name = "restarted-\(node)" }
            stage.run()
            script(stage)
        }
    }

    /// Sets a key as a holder in another process would.
    private func reclaim(_ key: String = "resource", on node: Int = 0, owner: UInt64 = 1, in script: Script) {
        let command = Command(
            .verb(.repair(milliseconds: 30_000)), key: [UInt8](key.utf8), ownerID: OwnerID(number: owner))
        _ = script.execute(command, on: node)
    }

    @Test(
        "A request gives up at the end of its own wait, and sets no key", arguments: [0, 1_000] as [Int64])
    func held(wait: Int64) {
        play { script in
            reclaim(in: script)
            let lock = script.acquire(wait: .milliseconds(wait))
            if wait > 0 {
                script.run(for: .milliseconds(wait - 1))
                #expect(script.takeAnswers() == [])
            }
            script.run(for: .milliseconds(1))
            #expect(script.refusal(of: lock)?.reason == .heldByAnother)
            #expect(!script.sent(0).contains { $0.isAcquire })
        }
    }

    @Test("A holder that reclaims its key after the first lookup is found too")
    func lateReclaim() {
        play { script in
            let lock = script.acquire(isJob: true)
            script.run(for: .milliseconds(500))
            reclaim(in: script)
            script.run(for: .seconds(3))
            #expect(script.refusal(of: lock)?.reason == .heldByAnother)
        }
    }

    @Test("A lock is held only if a quorum has the same holder", arguments: [[1], [1, 2], [1, 1]] as [[UInt64]])
    func quorum(owners: [UInt64]) {
        play(nodes: 3) { script in
            for (node, owner) in owners.enumerated() { reclaim(on: node, owner: owner, in: script) }
            let lock = script.acquire()
            script.run(for: .seconds(1))
            #expect(script.refusal(of: lock)?.reason == (owners == [1, 1] ? .heldByAnother : nil))
        }
    }

    @Test("While only a quarantine is in its way, a request looks for a holder once a second")
    func rate() {
        play { script in
            script.acquire(isJob: true)
            script.run(for: .milliseconds(5_500))
            #expect(script.operations(0).count { $0 == .ask(.key) } == 6)
        }
    }

    @Test("The answers to different lookups do not add up to a quorum")
    func earlierLookup() {
        play(nodes: 3) { script in
            reclaim(on: 0, in: script)
            let lock = script.acquire(isJob: true)
            script.run()
            script.expireKeys(on: 0)
            reclaim(on: 1, in: script)
            script.run(for: .seconds(2))
            #expect(script.refusal(of: lock) == nil)
        }
    }

    /// Node 0 is in quarantine, and a request's first attempt has got this answer from the other nodes.
    private func playMinority(answer: Answer, script: (Script, SessionID) -> Void) {
        RedlockCoreTests.play { stage in
            stage.replace(0)
            let lock = stage.acquire(wait: .seconds(1))
            stage.reply(1...2, answer)
            script(stage, lock)
        }
    }

    @Test("A request that a holder has refused looks nothing up")
    func refusedByHolder() {
        playMinority(answer: .refused()) { script, _ in #expect(!script.operations(0).contains(.ask(.key))) }
    }

    @Test("Keys on nodes that are not quarantined show no holder, because they may be those of a failed attempt")
    func withoutQuarantinedNode() {
        playMinority(answer: .error("BUSY")) { script, lock in
            for node in 1...2 { reclaim(on: node, in: script) }
            script.pause(for: .seconds(1))
            for node in 0...2 { script.serve(node) }
            #expect(script.refusal(of: lock) == nil)
        }
    }

    @Test("An answer to a lookup does not take away a lock that was granted meanwhile")
    func afterGrant() {
        playMinority(answer: .error("BUSY")) { script, lock in
            for node in 0...1 { reclaim(on: node, in: script) }
            for node in 1...2 { script.serve(node) }
            script.expireKeys(on: 1)
            script.advance(by: .milliseconds(200))
            for node in 1...2 { script.serve(node) }
            script.pause(for: .seconds(1))
            script.serve(0)
            #expect(script.wasGranted(lock) && script.refusal(of: lock) == nil)
        }
    }

    @Test("A request for several names gives up if any of them is held", arguments: ["a", "b", "other"])
    func several(held: String) {
        play { script in
            reclaim(held, in: script)
            let lock = script.acquire(names: ["a", "b"])
            script.run()
            #expect(script.refusal(of: lock)?.reason == (held == "other" ? nil : .heldByAnother))
        }
    }

    @Test(
        "A request is refused only if the current holders conflict with its lock mode",
        arguments: [
            (.exclusive, .share, 1, true), (.shared, .whole, 1, true), (.shared, .share, 9, false),
            (.shared, .permit(of: 2), 1, true), (.permit(0, of: 2), .whole, 1, true),
            (.permit(0, of: 2), .permit(of: 2), 1, false), (.permit(0, of: 2), .permit(of: 2), 2, true),
        ] as [(Mode, Want, Int, Bool)])
    func modes(mode: Mode, held: Want, holders: Int, isRefused: Bool) {
        play { script in
            let owner = OwnerID(number: 1)
            var report = KeyReport(remaining: .seconds(30))
            report.value = held == .whole ? .lock(owner, label: "") : .sharedHolders(held, [.init(ownerID: owner)])
            report.holderCount = holders
            let lock = script.acquire(mode: mode)
            script.reply(0, .key(report))
            #expect(script.refusal(of: lock)?.reason == (isRefused ? .heldByAnother : nil))
        }
    }

    @Test("A request that is queued behind a waiter of its process gives up too")
    func queued() {
        play { script in
            reclaim(in: script)
            script.acquire(wait: .seconds(60), isJob: true)
            let lock = script.acquire(isJob: true)
            script.run(for: .seconds(2))
            #expect(script.refusal(of: lock)?.reason == .heldByAnother)
        }
    }

    @Test("A quarantine does not lengthen the wait for a holder in the same process")
    func sameProcess() {
        QuarantineTests.play { script in
            script.acquire(autoRenew: true)
            script.run()
            let before = script.acquire(wait: .seconds(1))
            script.replace(0)
            #expect(script.refusal(of: script.acquire())?.reason == .heldByAnother)
            script.run(for: .seconds(1))
            #expect(script.refusal(of: before)?.reason == .heldByAnother)
        }
    }
}
