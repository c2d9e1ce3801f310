import RedlockNodeModel
import Testing

@testable import RedlockCore

/// How a holder keeps its lock on nodes that have lost data, and how it leaves a deposed primary.
struct ReclaimTests {
    /// Plays a script to the holder of a lease of 10 s that renews itself.
    private func play(nodes: Int = 1, script: (Script, LockID) throws -> Void) rethrows {
        try QuarantineTests.play(nodes: nodes, { $0.confirmed = NodeSet(first: nodes) }) { stage in
            let lock = stage.acquire(autoRenew: true)
            stage.run(for: .seconds(1))
            try script(stage, lock)
        }
    }

    @Test(
        "The holder sets its key again as soon as it has reconnected, however often and on however many nodes",
        arguments: [1, 3])
    func restarts(nodes: Int) {
        play(nodes: nodes) { script, _ in
            for _ in 1...3 {
                for node in 0..<nodes {
                    script.replace(node)
                    #expect(script.hasKey(node))
                }
                script.run(for: .seconds(12))
                #expect(!script.isGranted(), "new locks wait")
            }
            #expect(!script.hasLoss)
        }
    }

    @Test("A holder notices on its open connection that all keys were deleted, and reclaims")
    func flush() {
        play { script, _ in
            script.expireKeys(on: 0)
            script[server: 0].record = nil
            script.run(for: .seconds(1))
            #expect(script.hasKey(0))
            script.run(for: .seconds(30))
            #expect(!script.hasLoss)
        }
    }

    @Test(
        "A key that was deleted on purpose is not reclaimed, in a quarantine or outside of one",
        arguments: [false, true])
    func broken(isInQuarantine: Bool) {
        play { script, _ in
            if isInQuarantine { script.replace(0) }
            script.run(for: .milliseconds(1))
            script.expireKeys(on: 0)
            script.run(for: .seconds(5))
            #expect(script.hasLoss && !script.hasKey(0))
        }
    }

    @Test("A node that never confirmed the key gets none in its quarantine")
    func neverHadIt() {
        QuarantineTests.play(nodes: 3) { script in
            script.run()
            script.acquire(autoRenew: true)
            script.refuse(2)
            script.run()
            script.replace(2)
            script.run(for: .seconds(15))
            #expect(!script.hasKey(2) && !script.hasLoss)
        }
    }

    @Test("A lease that has lapsed is not reclaimed")
    func lapsed() {
        play { script, _ in
            script.pause(for: .seconds(10))
            script.replace(0)
            #expect(script.hasLoss && !script.hasKey(0))
        }
    }

    @Test("A lease that does not renew itself is reclaimed for the time that it has left")
    func plainLease() {
        QuarantineTests.play { script in
            script.acquire()
            script.run(for: .seconds(4))
            script.replace(0)
            script.run(for: .seconds(5))
            #expect(script.hasKey(0))
            script.run(for: .seconds(1))
            #expect(!script.hasKey(0))
        }
    }

    // MARK: Confirmation

    @Test("A holder dials at half of a confirmation's lifetime; an idle client does not dial")
    func interval() {
        play { script, lock in
            let start = script.now - .seconds(1)
            script.run(for: .milliseconds(1_499))
            script.advance(to: start + .milliseconds(2_500))
            #expect(script.isConfirming(0))
            script.release(lock)
            script.run()
            script.advance(by: .seconds(60))
            #expect(!script.isConfirming(0))
        }
    }

    @Test("After an idle time, a lock is asked for only when a new connection has reached the same server")
    func idle() {
        play { script, lock in
            script.release(lock)
            script.run(for: .seconds(6))
            script.acquire()
            script.serve(0)
            #expect(!script.hasKey(0))
            script.answerConfirmation(0)
            script.serve(0)
            #expect(script.hasKey(0))
        }
    }

    @Test("If the address leads elsewhere, the holder marks the old server as deposed, moves and reclaims")
    func moves() {
        play { script, _ in
            while !script.isConfirming(0) {
                script.serve(0)
                script.advance(to: script.nextDeadline)
            }
            let old = script[server: 0].record
            script.expireKeys(on: 0)
            script[server: 0] = Script.Server(name: "replica", startedAt: nil, record: old)
            script.answerConfirmation(0)
            #expect(
                script.operations(0).last == .replaceRecord("deposed", insteadOf: old) && script.connection(0) == nil)
            script.run(for: .seconds(1))
            #expect(script.hasKey(0) && script.dials(0) == 2 && !script.hasLoss)
        }
    }

    @Test("Renewals on an open connection stop counting if no new connection can be made")
    func unconfirmed() {
        play { script, _ in
            let confirmedAt = script.now - .seconds(1)
            while !script.hasLoss {
                script.advance(to: script.nextDeadline)
                if script.isConfirming(0) { script.refuseConfirmation(0) }
                script.serve(0)
                guard script.now < confirmedAt + .seconds(15) else { return script.complain("the lease goes on") }
            }
        }
    }
}

extension Script {
    fileprivate var hasLoss: Bool { told.contains { if case .lost = $0 { true } else { false } } }
}
