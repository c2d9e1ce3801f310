import Redlock
import RedlockPlatform
import RedlockTestSupport
import RedlockTesting
import Testing

/// The library on nodes in memory, with the machine's clock and with one that the test moves.
@Suite("Nodes in memory", .throttled(.tasks))
struct InMemoryTests {
    private func make(
        _ count: Int = 5, keepsKeys: Bool = true, _ adjust: (inout Redlock.Configuration) -> Void = { _ in }
    ) throws -> (ManualClock, InMemoryNodes, Redlock) {
        let clock = ManualClock()
        let nodes = InMemoryNodes(count, clock: clock, keepsKeys: keepsKeys)
        var configuration = Redlock.Configuration()
        adjust(&configuration)
        return (clock, nodes, try Redlock(nodes: nodes, configuration: configuration))
    }

    @Test("All nodes have the key before the grant, so a test can take it away at once")
    func keysBeforeGrant() async throws {
        let nodes = InMemoryNodes(5)
        let keys = Locked(0)
        var configuration = Redlock.Configuration()
        configuration.observe { event in
            if event.kind == .acquired { keys.withLock { $0 = nodes.keys(of: "a").count { $0 != nil } } }
        }
        try await Redlock.withClient(nodes: nodes, configuration: configuration) {
            try await $0.withLock("a", waitingUpTo: .zero) { _ in }
        }
        #expect(keys.withLock { $0 } == 5)
    }

    @Test("a lock is held while the body runs, and free afterwards")
    func holds() async throws {
        let nodes = InMemoryNodes(5)
        let redlock = try Redlock(nodes: nodes)
        let answer = try await redlock.withLock("invoice:42", ttl: .seconds(10), waitingUpTo: .zero) { lease in
            #expect(lease.isValid)
            #expect(nodes.isHeld("invoice:42"))
            return 42
        }
        #expect(answer == 42)
        await nodes.wait { !$0.hasKey("invoice:42") }
        await redlock.shutdown()
    }

    @Test("a second instance is refused, waits for the release, and gets the lock")
    func contends() async throws {
        let nodes = InMemoryNodes(3)
        let one = try Redlock(nodes: nodes)
        let two = try Redlock(nodes: nodes)
        let lease = try await one.acquire("job", ttl: .seconds(60), waitingUpTo: .zero, autoRenew: true)
        #expect(try await two.tryAcquire("job", ttl: .seconds(10), autoRenew: false) == nil)
        async let second = two.acquire("job", ttl: .seconds(10), waitingUpTo: .seconds(60), autoRenew: false)
        await nodes.wait { $0.waiters(for: "job") > 0 }
        await lease.release()
        #expect(try await second.isValid)
        await one.shutdown()
        try await second.release()
        await two.shutdown()
    }

    @Test("a lease that is not renewed is lost on the manual clock before its keys expire")
    func expires() async throws {
        let (clock, nodes, redlock) = try make()
        let lease = try await redlock.acquire("invoice:42", ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
        await clock.advance(by: .seconds(8))
        #expect(lease.isValid)
        await clock.advance(by: .seconds(1))
        #expect(!lease.isValid)
        #expect(lease.loss?.code == .lost)
        #expect(nodes.isHeld("invoice:42"), "the loss is reported before the keys expire")
        await clock.advance(by: .seconds(1) + .milliseconds(1))
        #expect(!nodes.hasKey("invoice:42"))
        await lease.release()
        await redlock.shutdown()
    }

    @Test("a lease that is renewed outlives its TTL, and is lost when a majority stops")
    func autoRenew() async throws {
        let (clock, nodes, redlock) = try make()
        let lease = try await redlock.acquire("invoice:42", ttl: .seconds(10), waitingUpTo: .zero, autoRenew: true)
        await clock.advance(by: .seconds(300))
        #expect(lease.isValid)
        for node in nodes.prefix(3) { node.stop() }
        await clock.advance(by: .seconds(10))
        #expect(lease.loss?.code == .lost)
        await lease.release()
        await redlock.shutdown()
    }

    @Test("a lease stays valid while a minority of nodes stops, hangs or returns errors")
    func minority() async throws {
        let (clock, nodes, redlock) = try make()
        nodes[0].stop()
        nodes[1].hang()
        let lease = try await redlock.acquire("a", ttl: .seconds(10), waitingUpTo: .zero, autoRenew: true)
        await clock.advance(by: .seconds(60))
        #expect(lease.isValid)
        nodes[0].start()
        nodes[1].resume()
        nodes[2].refuse(with: "OOM command not allowed when used memory > 'maxmemory'.")
        await clock.advance(by: .seconds(60))
        #expect(lease.isValid)
        nodes[2].accept()
        await lease.release()
        await redlock.shutdown()
    }

    @Test("the reply delay of an in-memory node follows the manual clock")
    func delay() async throws {
        let (clock, nodes, redlock) = try make { $0.nodeTimeout = .seconds(1) }
        for node in nodes { node.delay(by: .milliseconds(30)) }
        let task = Task {
            try await redlock.acquire("a", ttl: .seconds(10), waitingUpTo: .seconds(5), autoRenew: false)
        }
        // Connecting takes one delay, and the command another.
        while !nodes.isHeld("a") {
            await clock.advance(by: .milliseconds(10))
            await Task.yield()
        }
        let lease = try await task.value
        #expect(lease.remaining <= .milliseconds(9_898 - 30))
        let end = immediateTask { await lease.release() }
        while nodes.hasKey("a") { await clock.advance(by: .milliseconds(10)) }
        #expect(await end.value)
        await redlock.shutdown()
    }

    @Test("a lease on nodes whose clocks jump is lost")
    func clockJump() async throws {
        let (clock, nodes, redlock) = try make(3)
        let lease = try await redlock.acquire("a", ttl: .seconds(10), waitingUpTo: .zero, autoRenew: true)
        await clock.advance(by: .seconds(5))
        for node in nodes.prefix(2) { node.setClock(ahead: .seconds(3_600)) }
        await clock.advance(by: .seconds(5))
        #expect(lease.loss?.code == .lost)
        await lease.release()
        await redlock.shutdown()
    }

    @Test("if a majority returns errors, the lock is unavailable and the votes include the errors")
    func refuses() async throws {
        let (_, nodes, redlock) = try make(3)
        for node in nodes.prefix(2) { node.refuse(with: "OOM command not allowed") }
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("a", ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
        }
        #expect(error?.code == .unavailable)
        #expect(error?.votes.filter { $0.detail?.contains("OOM") == true }.count == 2)
        await redlock.shutdown()
    }

    @Test("fencing tokens rise from holder to holder, even if nodes know a higher number")
    func fencing() async throws {
        let (_, nodes, one) = try make(3) { $0.fencing = true }
        var configuration = Redlock.Configuration()
        configuration.fencing = true
        let other = try Redlock(nodes: nodes, configuration: configuration)
        var last: Int64 = 0
        for redlock in [one, other, one] {
            let lease = try await redlock.acquire("a", ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
            let token = try #require(lease.fencingTokenIfAny)
            #expect(token > last)
            last = token
            await lease.release()
            for node in nodes { node.setFencingCounter(of: "a", to: last + 100) }
        }
        await one.shutdown()
        await other.shutdown()
    }

    @Test("one node can be occupied, and freed, without the others")
    func oneNode() async throws {
        let nodes = InMemoryNodes(3)
        let token = nodes[0].holdAsAnotherClient("a", for: .seconds(60))
        #expect(nodes.keys(of: "a").map { $0?.ownerID } == [token, nil, nil])
        nodes.holdAsAnotherClient("a", for: .seconds(60))
        nodes[2].deleteKey("a")
        #expect(nodes.keys(of: "a").map { $0 == nil } == [false, false, true])
        #expect(nodes.holder(of: "a") == nil)
    }

    @Test("in-memory nodes report another client's keys, and a node that forgets loses its key")
    func keys() async throws {
        let nodes = InMemoryNodes(3)
        nodes.holdAsAnotherClient("a", for: .seconds(60))
        #expect(nodes.keys(of: "a").allSatisfy { $0.map { $0.remaining > .seconds(50) } ?? false })
        #expect(nodes.holder(of: "a") == nodes.keys(of: "a")[0]?.ownerID)
        nodes[0].deleteAllKeys()
        #expect(nodes.keys(of: "a").map { $0 == nil } == [true, false, false])
        #expect(nodes.isHeld("a"))
        nodes[1].deleteAllKeys()
        #expect(!nodes.isHeld("a") && nodes.hasKey("a"))
    }
}
