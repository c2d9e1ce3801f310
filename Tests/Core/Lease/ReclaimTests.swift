import RedlockNodeModel
import RedlockTestSupport
import Testing

@testable import RedlockCore

/// How a holder keeps its lock on nodes that have lost data, and how it leaves a deposed primary.
@Suite(.throttled(.computation))
struct ReclaimTests {
    /// Plays a script to the holder of a lease of 10 s that renews itself.
    ///
    /// - Parameter replicas: How many follow; nil for one that lags.
    private func play(
        nodes: Int = 1, replicas: Int? = nil,
        script: (Script, SessionID) throws -> Void
    ) rethrows {
        try QuarantineTests.play(nodes: nodes) { stage in
            for node in 0..<nodes { stage[server: node].replicas = replicas.map { .init(following: $0) } ?? .lagging }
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
                script.run(for: .seconds(2))
                #expect(!script.isGranted(), "new locks wait")
            }
            #expect(!script.hasLoss)
        }
    }

    @Test("A holder notices on its open connection that all keys were deleted, and reclaims")
    func flush() {
        play { script, _ in
            script.expireKeys(on: 0)
            script[server: 0].marker = nil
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

    @Test("A node that never confirmed the key is repaired only 3 s after a data loss")
    func neverHadIt() {
        QuarantineTests.play(nodes: 3) { script in
            script.run()
            script.acquire(ttl: .seconds(3_600), autoRenew: true)
            script.refuse(2)
            script.run()
            script.replace(2)
            script.run(for: .milliseconds(2_999))
            #expect(!script.hasKey(2))
            script.run(for: .seconds(3))
            #expect(script.hasKey(2) && !script.hasLoss)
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

    @Test("A lease that has lapsed during its renewal is not reclaimed, although its key would still exist")
    func lapsedDuringRenewal() {
        QuarantineTests.play { script in
            let lock = script.acquire(maximumHold: .seconds(5))
            script.run(for: .milliseconds(4_200))
            script.expireKeys(on: 0)
            script[server: 0].marker = nil
            script.extend(lock)
            script.pause(for: .seconds(1))
            script.serve(0)
            #expect(!script.hasKey(0))
        }
    }

    @Test(
        "A node that has missed renewals is reclaimed only if the key that it confirmed last would still exist",
        arguments: [(5, true), (10, false)] as [(Int64, Bool)])
    func missedRenewals(seconds: Int64, isReclaimed: Bool) {
        play(nodes: 3, replicas: 0) { script, _ in
            script.run(for: .seconds(20))
            script[server: 2].isReplica = true
            script.disconnect(2)
            script.run(for: .seconds(seconds))
            script.expireKeys(on: 2)
            script[server: 2] = Script.Server(name: "restarted")
            script.run(for: .seconds(2))
            #expect(script.hasKey(2) == isReclaimed && !script.hasLoss)
        }
    }

    @Test("A renewal that finds its key after a failover needs no reclaim")
    func survivingKey() {
        play(replicas: 0) { script, lock in
            script.run(for: .milliseconds(200))
            script[server: 0].isPromoted = true
            script.extend(lock)
            script.run()
            #expect(!script.hasLoss && !script.sent(0).contains(where: \.isRepair))
        }
    }

    @Test("A reclaim that succeeds is not repeated", arguments: [0, 600] as [Int64])
    func once(delay: Int64) {
        play(replicas: 0) { script, _ in
            script.expireKeys(on: 0)
            script.revealLoss()
            script.advance(by: .milliseconds(delay))
            script.run(for: .seconds(1))
            #expect(script.sent(0).count { $0.isRepair || $0.isExtension } == 1)
        }
    }

    @Test(
        "A lease that does not renew itself is reclaimed for the time that it has left", arguments: [false, true])
    func plainLease(failsOnce: Bool) {
        QuarantineTests.play { script in
            script.acquire()
            script.run(for: .seconds(3))
            script.expireKeys(on: 0)
            script.revealLoss()
            if failsOnce { script.reply(0, .error("BUSY")) }
            script.run(for: .seconds(5))
            #expect(script.hasKey(0))
            script.run(for: .seconds(1))
            #expect(!script.hasKey(0))
        }
    }

    @Test("A late holder keeps its lock only with a quorum of other nodes", arguments: [false, true])
    func lateOnOneNode(hasQuorum: Bool) {
        play(nodes: 3) { script, _ in
            script[server: 2].isReplica = !hasQuorum
            if !hasQuorum { script.replace(2, by: Script.Server(name: "c", marker: "c 2 empty 0")) }
            script.replace(0, by: Script.Server(name: "b", marker: "b 2 empty 0"))
            #expect(script.hasLoss == !hasQuorum)
            script.run(for: .seconds(5))
            #expect(script.hasKey(0) == hasQuorum)
        }
    }

    @Test("A holder that is too late for a node which it needs is told at once")
    func neededNode() {
        QuarantineTests.play(nodes: 3) { script in
            script[server: 2].isReplica = true
            script.acquire()
            script.run()
            script.replace(0, by: Script.Server(name: "b", marker: "b 2 empty 0"))
            #expect(script.losses == [.notReclaimed])
        }
    }

    @Test("The first command of a reclaim sets the key, and needs no script on the server")
    func firstCommand() {
        play { script, _ in
            script.expireKeys(on: 0)
            script.revealLoss()
            let first = script.unanswered(0).first
            #expect(first?.verb == .repair(milliseconds: 10_000) && first?.scriptMode == .source)
        }
    }

    @Test(
        "A reclaim that is answered after the quarantine counts only if the key had survived", arguments: [false, true])
    func lateAnswer(hasSurvived: Bool) {
        QuarantineTests.play({ $0.quarantineLength = .init(.seconds(3)) }) { script in
            script.acquire(autoRenew: true)
            script.run(for: .seconds(1))
            if !hasSurvived { script.expireKeys(on: 0) }
            script.revealLoss()
            script.pause(for: .seconds(3))
            script.serve(0)
            #expect(script.hasLoss == !hasSurvived)
        }
    }

    @Test("A reclaim waits until its server is confirmed")
    func unconfirmedReclaim() {
        play { script, _ in
            _ = refuseDials(script, for: .milliseconds(1_200))
            script.expireKeys(on: 0)
            script.revealLoss()
            #expect(!script.awaitsVote(of: 0))
            script.run(for: .seconds(2))
            #expect(script.hasKey(0) && !script.hasLoss)
        }
    }

    @Test(
        "A reclaim that the previous holder's key blocks is retried for 3 s",
        arguments: [false, true])
    func previousKey(isReleased: Bool) {
        play { script, _ in
            script.expireKeys(on: 0)
            let acquire = Verb.acquire(milliseconds: isReleased ? 2_500 : 30_000)
            _ = script.execute(Command(.verb(acquire), key: Array("resource".utf8), ownerID: OwnerID(number: 7)), on: 0)
            script[server: 0] = Script.Server(name: "replica")
            script.disconnect(0)
            script.run(for: .milliseconds(2_800))
            #expect(script.hasKey(0) && !script.hasLoss)
            script.run(for: .milliseconds(500))
            #expect(script.hasLoss == !isReleased)
        }
    }

    @Test("A replica may have another clock than its primary")
    func otherClock() {
        QuarantineTests.play { script in
            script.acquire(autoRenew: true)
            script.run(for: .seconds(2))
            script.setClock(0, by: .seconds(5))
            script.replace(0)
            script.run(for: .seconds(20))
            #expect(!script.hasLoss)
        }
    }

    @Test("A holder with the default TTL survives an outage of 20 s that begins just before a renewal")
    func outage() {
        QuarantineTests.play { script in
            script.acquire(ttl: .seconds(30), autoRenew: true)
            script.run(for: .milliseconds(9_999))
            script[server: 0].isReplica = true
            script.disconnect(0)
            script.run(for: .seconds(20))
            script.expireKeys(on: 0)
            script[server: 0] = Script.Server(name: "replica")
            script.run(for: .seconds(10))
            #expect(script.hasKey(0) && !script.hasLoss)
        }
    }

    // MARK: Confirmation

    /// Lets time pass while the open connection works, and new ones are refused. Returns the number of dials.
    private func refuseDials(_ script: Script, for time: Nanoseconds) -> Int {
        let end = script.now + time
        var dials = 0
        while script.now < end {
            script.advance(to: min(script.nextDeadline, end))
            script.serve(0)
            guard script.isConfirming(0) else { continue }
            script.refusePrimaryCheck(0)
            dials += 1
        }
        return dials
    }

    @Test(
        "While all replicas are connected, failover checks are rare, and a failed check is harmless", arguments: [0, 2])
    func evidence(replicas: Int) {
        play(replicas: replicas) { script, lock in
            #expect(refuseDials(script, for: .seconds(60)) == 3 && !script.hasLoss)
            script.release(lock)
            script.run(for: .seconds(60))
            let next = script.acquire()
            script.serve(0)
            #expect(!script.wasGranted(next), "after an idle time, the dial comes first")
            script.refusePrimaryCheck(0)
            script.run(for: .milliseconds(1))
            #expect(script.wasGranted(next) && script.dials(0) == 1)
        }
    }

    @Test("A holder opens a new connection when its server hangs, and retries at once after a timeout")
    func hangs() {
        play(replicas: 1) { script, _ in
            script.advance(by: .milliseconds(1_500))
            #expect(script.isConfirming(0))
            for _ in 1...200 {
                script.advance(by: .milliseconds(73))
                #expect(script.connection(0) != nil || script.dials(0) == 1)
            }
        }
    }

    @Test("While a replica lags, a holder checks for a failover after 1.5 s, and an idle client does not")
    func interval() {
        play { script, lock in
            let start = script.now - .seconds(1)
            script.run(for: .milliseconds(499))
            script.advance(to: start + .milliseconds(1_500))
            #expect(script.isConfirming(0))
            script.release(lock)
            script.run()
            script.advance(by: .seconds(60))
            #expect(!script.isConfirming(0))
        }
    }

    @Test("After an idle period, an acquire is sent only once a new connection has reached the same server")
    func idle() {
        play { script, lock in
            script.release(lock)
            script.run(for: .seconds(6))
            script.acquire()
            script.serve(0)
            #expect(!script.hasKey(0))
            script.answerPrimaryCheck(0)
            script.serve(0)
            #expect(script.hasKey(0))
        }
    }

    @Test("If the address points to a new server, the holder marks the old one deposed and reclaims its lock")
    func moves() {
        play { script, _ in
            while !script.isConfirming(0) {
                script.serve(0)
                script.advance(to: script.nextDeadline)
            }
            let old = script[server: 0].marker
            script.expireKeys(on: 0)
            script[server: 0] = Script.Server(name: "replica", isPromoted: true, marker: old)
            script.answerPrimaryCheck(0)
            #expect(script.operations(0).contains(.replaceMarker(DataLossMarker.deposed.description, insteadOf: old)))
            script.run(for: .seconds(1))
            #expect(script.hasKey(0) && script.dials(0) == 1 && !script.hasLoss)
        }
    }

    @Test("Renewals on an open connection stop counting if no new connection can be made")
    func unconfirmed() {
        play { script, _ in
            let confirmedAt = script.now - .seconds(1)
            while !script.hasLoss {
                script.advance(to: script.nextDeadline)
                if script.isConfirming(0) { script.refusePrimaryCheck(0) }
                script.serve(0)
                guard script.now < confirmedAt + .seconds(15) else { return script.complain("the lease goes on") }
            }
        }
    }

    @Test("A failed primary check leaves the open connection alone")
    func failedConfirmation() {
        play { script, lock in
            script.release(lock)
            script.run(for: .seconds(6))
            let connection = script.connection(0)
            script.acquire()
            script.serve(0)
            script.refusePrimaryCheck(0)
            #expect(script.connection(0) == connection)
        }
    }

    // MARK: Slow nodes

    @Test("A holder begins its reclaim at once, although the node is stalled")
    func stalledNode() {
        play(replicas: 0) { script, _ in
            script.expireKeys(on: 0)
            script[server: 0].marker = nil
            script.advance(by: .seconds(1))
            script.stall(0)
            for check in script.unanswered(0).prefix(2) { script.reply(0, script.execute(check, on: 0)) }
            script.advance(by: .milliseconds(1))
            #expect(script.awaitsVote(of: 0))
        }
    }

    @Test("After a late answer, the connected replicas still confirm the server")
    func evidenceOutlastsTimeout() {
        play(replicas: 1) { script, lock in
            script.run(for: .seconds(3))
            script.stall(0)
            script.serve(0)
            script.extend(lock)
            #expect(script.awaitsVote(of: 0))
        }
    }
}

extension Script {
    /// Deletes the data-loss marker of node 0, and answers the next checks, but no vote.
    fileprivate func revealLoss() {
        self[server: 0].marker = nil
        advance(by: .seconds(1))
        while let check = unanswered(0).first, check.verb == nil { reply(0, execute(check, on: 0)) }
    }

    /// Leaves a write unanswered for longer than the node timeout.
    fileprivate func stall(_ node: Int) {
        var write = AdminRequest.trialWrite
        write.nodes = NodeSet(node)
        adminRequest(write)
        advance(by: policy.nodeTimeout)
    }

    fileprivate func awaitsVote(of node: Int) -> Bool { unanswered(node).contains { $0.verb != nil } }

    fileprivate var hasLoss: Bool { told.contains { if case .lost = $0 { true } else { false } } }
}
