import RedlockTestSupport
import Testing

@testable import RedlockCore

/// Leases that pass from one process to another.
@Suite(.throttled(.computation))
struct AdoptionTests {
    private func serve(_ script: Script) { for node in 0..<script.nodeCount { script.serve(node) } }

    /// A lease whose keys are on all nodes.
    private func held(_ script: Script) -> SessionID {
        let lock = script.acquire()
        serve(script)
        return lock
    }

    /// A lease that is detached, and its owner ID.
    private func detached(_ script: Script) throws -> OwnerID {
        let lock = held(script)
        let ownerID = try #require(script.engine.ownerID(of: lock))
        let sent = script.sent(0).count
        script.detach(lock)
        serve(script)
        #expect(script.sent(0).count == sent, "no release")
        #expect((0..<script.nodeCount).allSatisfy { script.hasKey($0) })
        return ownerID
    }

    private func isGranted(_ lock: SessionID, _ script: Script) -> Bool {
        script.told.contains { if case .granted(lock, _) = $0 { true } else { false } }
    }

    private func refusal(of lock: SessionID, _ script: Script) -> Refusal? {
        for case .refused(lock, let refusal) in script.told { return refusal }
        return nil
    }

    @Test("a detached lease keeps its keys, and is adopted once a quorum has extended them")
    func handOn() throws {
        try play { script in
            let ownerID = try detached(script)
            script.advance(by: .seconds(9))
            let lock = script.adopt(ownerID, fencingToken: 42)
            #expect(script.unanswered(0).map(\.operation) == [.verb(.extend(milliseconds: 10_000))])
            #expect(script.unanswered(0).first?.scriptMode == .source, "its script is rarely loaded")
            script.serve(0)
            #expect(!isGranted(lock, script))
            script.serve(1)
            guard case .granted(lock, let grant) = script.told.last else { return script.complain("not granted") }
            #expect(grant.fencingToken == 42)
            #expect(grant.validUntil == script.now + .milliseconds(9_898))
            script.serve(2)
            script.extend(lock)
            serve(script)
            script.release(lock)
            #expect(script.unanswered(0).map(\.isForeign) == [true])
            serve(script)
            #expect(!script.hasKey(0))
        }
    }

    @Test("An adopted lease is also released on a node that was stalled at the adoption")
    func stalledNode() throws {
        try play { script in
            let ownerID = try detached(script)
            script.adminRequest(.trialWrite)
            for node in 1...2 { script.serve(node) }
            script.advance(by: .seconds(1))
            let lock = script.adopt(ownerID)
            script.run()
            #expect(isGranted(lock, script))
            script.release(lock)
            script.run()
            #expect((0..<3).allSatisfy { !script.hasKey($0) })
        }
    }

    @Test("adoption fails if the lease has expired or another client holds the lock, and changes no key")
    func tooLate() throws {
        try play { script in
            let ownerID = try detached(script)
            script.advance(by: .seconds(11))
            let late = script.adopt(ownerID)
            serve(script)
            #expect(refusal(of: late, script)?.reason == .heldByAnother)
            #expect((0..<3).allSatisfy { !script.hasKey($0) })
            let successor = held(script)
            let later = script.adopt(ownerID)
            serve(script)
            #expect(refusal(of: later, script)?.reason == .heldByAnother)
            #expect((0..<3).allSatisfy { script.hasKey($0) })
            script.release(successor)
            serve(script)
        }
    }

    @Test("an adoption that too few nodes answer leaves the keys, and can be tried again")
    func tryAgain() throws {
        try play { script in
            let ownerID = try detached(script)
            let first = script.adopt(ownerID)
            script.serve(0)
            script.advance(by: script.policy.lateReplyTimeout)
            #expect(refusal(of: first, script)?.reason == .unavailable)
            for node in 1..<3 { script.serve(node) }
            #expect((0..<3).allSatisfy { script.hasKey($0) })
            #expect(!script.operations(0).contains(.verb(.release())))
            let second = script.adopt(ownerID)
            serve(script)
            #expect(isGranted(second, script))
            script.release(second)
            serve(script)
        }
    }

    @Test("An adopter that gives up hands its keys back for the next")
    func handedBack() throws {
        try play { script in
            let ownerID = try detached(script)
            let rival = script.adopt(ownerID)
            script.serve(1)
            script.cancel(rival)
            let lock = script.adopt(ownerID)
            script.run(for: .seconds(1))
            #expect(script.operations(1).contains(.verb(.release(keeping: .ticket))) && isGranted(lock, script))
            script.release(lock)
            script.run()
        }
    }

    @Test("A dropped adopter does not hand its keys back, because its work may be running")
    func dropped() throws {
        try play { script in
            let ownerID = try detached(script)
            let first = script.adopt(ownerID)
            serve(script)
            script.handle(.drop(first))
            let second = script.adopt(ownerID)
            serve(script)
            #expect(refusal(of: second, script)?.reason == .heldByAnother)
        }
    }

    @Test("an adoption does not queue behind requests that wait for the same lock")
    func noQueue() throws {
        try play { script in
            let ownerID = try detached(script)
            let waiting = script.acquire(wait: .seconds(60))
            serve(script)
            let lock = script.adopt(ownerID)
            serve(script)
            #expect(isGranted(lock, script))
            #expect(!isGranted(waiting, script))
            script.release(lock)
            serve(script)
            script.cancel(waiting)
            serve(script)
        }
    }

    @Test("only a lease that is held can be detached")
    func notHeld() {
        play { script in
            let lock = held(script)
            script.release(lock)
            for _ in 1...2 {
                guard case .answer(.detached(lock, wasHeld: false))? = script.handle(.detach(lock)).first else {
                    return script.complain("no answer")
                }
                serve(script)
            }
            #expect(script.told.contains(.released(lock)))
        }
    }

    @Test("a shutdown refuses an adoption, and releases nothing")
    func shutdown() throws {
        try play { script in
            let ownerID = try detached(script)
            let lock = script.adopt(ownerID)
            script.shutdown()
            #expect([lock, script.adopt(ownerID)].map { refusal(of: $0, script)?.reason } == [.shutDown, .shutDown])
            #expect(!script.operations(0).contains(.verb(.release())))
        }
    }

    @Test("an extension that is under way is refused when its lease is detached")
    func detachedDuringExtension() {
        play { script in
            let lock = held(script)
            script.extend(lock)
            script.detach(lock)
            let reasons = script.told.compactMap {
                if case .notExtended(_, let refusal, _) = $0 { refusal.reason } else { nil }
            }
            #expect(reasons == [.released])
        }
    }
}
