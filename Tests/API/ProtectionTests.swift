import Redlock
import RedlockTesting
import Testing

@Suite("Work is never unprotected in silence", .timeLimit(.minutes(1)))
struct ProtectionTests {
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
        #expect(try await redlock.tryLock("r") != nil)
        #expect(await events.first { $0.kind == .dropped }?.resource == "r")
        await clock.advance(by: .seconds(9))
        #expect(nodes.isHeld("r"))
        await clock.advance(by: .seconds(2))
        #expect(!nodes.hasKey("r"))
        #expect(try await redlock.withLock("r") { _ in true })
    }

    @Test("withLock throws if the release finds the lock gone")
    func goneInBody() async throws {
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.withLock("r") { _ in
                await nodes.wait { !$0.keys(of: "r").contains(nil) }
                nodes.takeAway("r")
            }
        }
        #expect(error?.code == .lost)
    }

    @Test("release says whether a quorum still had the lock", arguments: [0, 1, 2, 3])
    func goneAtRelease(from count: Int) async throws {
        let lease = try await redlock.acquire("r")
        await nodes.wait { !$0.keys(of: "r").contains(nil) }
        for node in nodes.prefix(count) { node.takeAway("r") }
        #expect(await lease.release() == (count < 2))
        #expect(await lease.release() == (count < 2))
        #expect(lease.loss?.code == (count < 2 ? nil : .lost) && !lease.isValid && lease.remaining == .zero)
    }

    @Test("no time remains after a loss, and the release says that the lock was lost")
    func lost() async throws {
        let lease = try await redlock.acquire("r")
        nodes.takeAway("r")
        await clock.advance(by: .seconds(4))
        #expect(await lease.waitForLoss()?.code == .lost)
        #expect(lease.remaining == .zero && !lease.isValid)
        #expect(await !lease.release())
    }

    @Test("a lease is renewed unless its caller says otherwise", arguments: [false, true])
    func renewal(isByDefault: Bool) async throws {
        let lease = try await isByDefault ? redlock.acquire("r") : redlock.acquire("r", autoRenew: false)
        await clock.advance(by: .seconds(30))
        #expect(lease.isValid == isByDefault)
        #expect(await lease.release() == isByDefault)
    }

    @Test("an extension cannot outlast the maximum TTL, on which the quarantine relies")
    func longExtension() async throws {
        let lease = try await redlock.acquire("r", autoRenew: false)
        let error = await #expect(throws: RedlockError.self) { try await lease.extend(ttl: .milliseconds(15_001)) }
        #expect(error?.code == .invalidArgument)
        try await lease.extend(ttl: .seconds(15))
        #expect(lease.remaining > .seconds(14))
        await lease.release()
    }
}
