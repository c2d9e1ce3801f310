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
        "A request gives up at the end of its own wait, and sets no key", arguments: [0, 1_000] as [Int64],
        [Workload.request, .job])
    func held(wait: Int64, workload: Workload) {
        play { script in
            reclaim(in: script)
            let lock = script.acquire(wait: .milliseconds(wait), workload: workload)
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
            let lock = script.acquire(workload: .job)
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
            script.acquire(wait: .seconds(60), workload: .job)
            let lock = script.acquire(workload: .job)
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
