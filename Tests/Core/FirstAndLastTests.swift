import Testing

@testable import RedlockCore

/// The beginning and the end of a process that lives for one lock.
struct FirstAndLastTests {
    @Test(
        "The first attempt waits for the first connection, and the node timeout begins then", arguments: [false, true])
    func firstConnection(answers: Bool) {
        play(nodes: 1, connected: false) { script in
            let lock = script.acquire()
            script.advance(by: .milliseconds(900))
            script.connected(0)
            script.advance(by: .milliseconds(100) - Nanoseconds(1))
            #expect(script.news().isEmpty)
            if answers { script.serve(0) } else { script.advance(by: Nanoseconds(1)) }
            switch script.news().first {
            case .granted(lock, let grant) where answers:
                #expect(grant.validUntil < script.now + .seconds(9), "the validity counts from before the connection")
                script.release(lock)
                script.serve(0)
            case .refused(lock, let refusal) where !answers: #expect(refusal.votes == [.failed(.timedOut)])
            case let other: Issue.record("\(String(describing: other))")
            }
        }
    }

    @Test("The first attempt ends with the connect timeout, and no attempt waits for a later dial")
    func laterConnections() {
        play(nodes: 1, connected: false) { script in
            script.acquire()
            script.advance(by: .seconds(1) - Nanoseconds(1))
            #expect(script.news().isEmpty)
            script.advance(by: Nanoseconds(1))
            #expect(script.news().count == 1 && script.dials(0) == 2)
            #expect(script.refusal(of: script.acquire())?.reason == .unavailable)
        }
    }

    @Test(
        "A shutdown waits for a late release only if the link holds it back, and then on one more connection",
        arguments: [false, true], [false, true])
    func lateRelease(isPipelined: Bool, answers: Bool) {
        play(nodes: 1) {
            $0.unpipelined = isPipelined ? NodeSet() : NodeSet(0)
        } script: { script in
            script.acquire()
            script.advance(by: .milliseconds(100))
            script.shutdown()
            script.advance(by: .milliseconds(100))
            #expect(script.isClosed == isPipelined)
            guard !isPipelined else { return }
            while script.dials(0) == 1 { script.advance(to: script.nextDeadline) }
            script.connected(0)
            #expect(script.unanswered(0).map(\.isRelease) == [true] && !script.isClosed)
            if answers { script.serve(0) } else { script.advance(by: Parameters(nodes: 1).silenceTimeout) }
            #expect(script.isClosed)
        }
    }

    @Test("A shutdown ends although two nodes identify and hang, again and again, and never at the same time")
    func hangsInTurn() {
        play(nodes: 2) {
            $0.unpipelined = NodeSet(first: 2)
        } script: { script in
            script.acquire()
            script.advance(by: .milliseconds(500))
            script.disconnect(0)
            script.shutdown()
            let end = script.now + .seconds(5)
            while !script.isClosed, script.now < end {
                script.advance(to: script.nextDeadline)
                for node in 0..<2 where script.connection(node) != nil && !script.isUp(node) { script.connected(node) }
            }
            #expect(script.isClosed)
        }
    }

    @Test("A shutdown does not wait for a late minority")
    func lateMinority() {
        play(nodes: 3) {
            $0.unpipelined = NodeSet(0)
        } script: { script in
            let lock = script.acquire()
            for node in 1...2 { script.serve(node) }
            script.release(lock)
            for node in 1...2 { script.serve(node) }
            script.shutdown()
            script.advance(by: .milliseconds(100))
            #expect(script.isClosed)
        }
    }

    @Test("A first request beyond the in-flight limit waits for the first connection too")
    func beyondInFlightLimit() {
        play(nodes: 1, connected: false) {
            $0.inFlightLimit = 1...1
        } script: { script in
            let locks = ["a", "b"].map { script.acquire($0) }
            script.advance(by: .milliseconds(900))
            script.connected(0)
            for _ in locks { script.serve(0) }
            #expect(script.news().count { if case .granted = $0 { true } else { false } } == 2)
        }
    }

    @Test(
        "A shutdown does not wait for a node that it never reached, or that refuses the next dial",
        arguments: [false, true])
    func unreachable(wasConnected: Bool) {
        play(nodes: 1, connected: wasConnected) {
            $0.unpipelined = NodeSet(0)
        } script: { script in
            script.acquire()
            script.disconnect(0)
            script.shutdown()
            #expect(script.isClosed != wasConnected)
            guard wasConnected else { return }
            script.advance(by: Limits.firstReconnectDelay)
            script.disconnect(0)
            #expect(script.isClosed)
        }
    }

    @Test("A release that is unanswered at the end is sent again with its script")
    func releaseInFull() {
        play(nodes: 1) { script in
            script.acquire()
            script.advance(by: .milliseconds(100))
            script.shutdown()
            script.advance(by: .milliseconds(100))
            #expect(script.sent(0).filter(\.isRelease).map(\.scriptMode) == [.digest, .source])
        }
    }

    @Test("The node timeout is for each round trip of the slowest store")
    func stores() {
        var parameters = Parameters(nodes: 4)
        parameters.adapt(to: [.redis, .mariaDB, .postgreSQL, .etcd])
        #expect(parameters.nodeTimeout == .milliseconds(400))
        #expect(parameters.unpipelined == NodeSet(1).union(NodeSet(3)))
    }
}
