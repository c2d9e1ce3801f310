import Redlock
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("The renewal, loss and release of a lease", .timeLimit(.minutes(1)), .throttled(.tasks))
struct LeaseTests {
    private let clock = ManualClock()
    private let nodes: InMemoryNodes
    private let redlock: Redlock

    init() throws {
        nodes = InMemoryNodes(3, clock: clock)
        redlock = try Redlock(nodes: nodes)
    }

    @Test("a lease that is dropped lasts for its TTL and no longer, and an event says so")
    func dropped() async throws {
        let events = redlock.events()
        #expect(try await redlock.tryAcquire("r") != nil)
        #expect(await events.first { $0.kind == .releaseFailed }?.resource == "r")
        await clock.advance(by: .seconds(29))
        #expect(nodes.isHeld("r"))
        await clock.advance(by: .seconds(2))
        #expect(!nodes.hasKey("r"))
        #expect(try await redlock.withLock("r", waitingUpTo: .zero) { _ in true })
    }

    @Test("withLock throws if the release finds the lock gone")
    func goneInBody() async throws {
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.withLock("r", waitingUpTo: .zero) { _ in
                await nodes.wait { !$0.keys(of: "r").contains(nil) }
                nodes.deleteKey("r")
            }
        }
        #expect(error?.code == .lost)
    }

    @Test("release says whether a quorum still had the lock", arguments: [0, 1, 2, 3])
    func goneAtRelease(from count: Int) async throws {
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        await nodes.wait { !$0.keys(of: "r").contains(nil) }
        for node in nodes.prefix(count) { node.deleteKey("r") }
        #expect(await lease.release() == (count < 2))
        #expect(await lease.release() == (count < 2))
        #expect(lease.loss?.code == (count < 2 ? nil : .lost) && !lease.isValid && lease.remaining == .zero)
    }

    @Test("no time remains after a loss, and the release says that the lock was lost")
    func lost() async throws {
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        nodes.deleteKey("r")
        await clock.advance(by: .seconds(6))
        #expect(await lease.waitForLoss()?.code == .lost)
        #expect(lease.remaining == .zero && !lease.isValid)
        #expect(await !lease.release())
    }

    @Test("a node that expires keys early is reported, and the holder keeps its key", arguments: [false, true])
    func earlyExpiry(byClock: Bool) async throws {
        let events = redlock.events()
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        await nodes.wait { !$0.keys(of: "r").contains(nil) }
        if byClock { nodes[0].setClock(ahead: .milliseconds(500)) } else { nodes[0].deleteKey("r") }
        await clock.advance(by: .seconds(9))
        let event = await events.first { $0.kind == .nodeMisconfigured }
        #expect(event?.node == nodes[0].name)
        #expect(event?.reason?.hasPrefix(byClock ? "the node's clock gained" : "the node lost a lock") == true)
        #expect(!nodes.keys(of: "r").contains(nil))
        #expect(await lease.release())
    }

    @Test("a lease is renewed unless its caller says otherwise", arguments: [false, true])
    func renewal(isByDefault: Bool) async throws {
        let lease =
            try await isByDefault
            ? redlock.acquire("r", waitingUpTo: .zero) : redlock.acquire("r", waitingUpTo: .zero, autoRenew: false)
        await clock.advance(by: .seconds(30))
        #expect(lease.isValid == isByDefault)
        #expect(await lease.release() == isByDefault)
    }

    @Test("an extension cannot be longer than 24 hours")
    func longExtension() async throws {
        let lease = try await redlock.acquire("r", waitingUpTo: .zero, autoRenew: false)
        let error = await #expect(throws: RedlockError.self) { try await lease.extend(ttl: .seconds(86_401)) }
        #expect(error?.code == .invalidArgument)
        try await lease.extend(ttl: .seconds(86_400))
        #expect(lease.remaining > .seconds(14))
        await lease.release()
    }

    @Test("extensions by a short TTL do not keep a lease from being renewed")
    func shortExtensions() async throws {
        let lease = try await redlock.acquire("r", waitingUpTo: .zero)
        for _ in 1...6 {
            await clock.advance(by: .seconds(3))
            try await lease.extend(ttl: .seconds(1))
        }
        #expect(await lease.release())
    }
}
