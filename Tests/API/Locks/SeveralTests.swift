import Redlock
import RedlockAdmin
import RedlockTestSupport
import RedlockTesting
import Testing

@Suite("Several resources at once", .throttled(.tasks))
struct SeveralTests {
    @Test("a list of names is the same resource in any order, and a list of one name equals that name")
    func order() {
        #expect(["a", "b", "c"] as Resource == ["c", "a", "b"])
        #expect(["a"] as Resource == "a")
        #expect(Resource(all: ["b", "a"] as [Resource]).all == ["a", "b"])
        #expect("\(["b", "a"] as Resource)" == "a, b")
        // A name that looks like a list of names is still one name.
        #expect(Resource(bytes: (["a", "b"] as Resource).bytes) != ["a", "b"])
    }

    @Test("the keys of a multi-resource lock have one owner ID, and the release deletes them all")
    func held() async throws {
        let nodes = InMemoryNodes(3)
        let redlock = try Redlock(nodes: nodes)
        try await redlock.withLock(["a", "b", "c"], ttl: .seconds(10), waitingUpTo: .zero) { lease in
            #expect(lease.resource.all == ["a", "b", "c"])
            #expect(nodes.isHeld("a") && nodes.holder(of: "a") == nodes.holder(of: "b"))
            #expect(nodes.holder(of: "b") == nodes.holder(of: "c"))
            try await lease.extend()
        }
        await nodes.wait { !$0.hasKey("a") && !$0.hasKey("b") && !$0.hasKey("c") }
        await redlock.shutdown()
    }

    @Test("a multi-resource lock is refused if one resource is held; the error names it, and no key is left")
    func refused() async throws {
        let nodes = InMemoryNodes(3)
        let (one, two) = (try Redlock(nodes: nodes), try Redlock(nodes: nodes))
        let lease = try await one.acquire("b", ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
        for redlock in [one, two] {
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.acquire(["a", "b", "c"], ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
            }
            #expect(error?.code == .heldByAnother)
            #expect(error?.message.contains("'b'") == true, "\(String(describing: error))")
            #expect(!nodes.hasKey("a") && !nodes.hasKey("c"))
        }
        await lease.release()
        await one.shutdown()
        await two.shutdown()
    }

    @Test(
        "a multi-resource lock is granted once all its resources are released, by any process", .timeLimit(.minutes(1)))
    func waits() async throws {
        let nodes = InMemoryNodes(3)
        var configuration = Redlock.Configuration()
        // So long that only a release can wake the waiter.
        configuration.fallbackDelay = .seconds(3_000)
        let (one, two) = (
            try Redlock(nodes: nodes, configuration: configuration),
            try Redlock(nodes: nodes, configuration: configuration)
        )
        let (a, b) = (
            try await one.acquire("a", ttl: .seconds(3_000), waitingUpTo: .zero, autoRenew: false),
            try await two.acquire("b", ttl: .seconds(3_000), waitingUpTo: .zero, autoRenew: false)
        )
        let task = Task {
            try await one.acquire(["b", "a"], ttl: .seconds(3_000), waitingUpTo: .seconds(3_000), autoRenew: false)
        }
        await nodes.wait { $0.waiters(for: "a") == 1 && $0.waiters(for: "b") == 1 }
        await a.release()
        await b.release()
        let lease = try await task.value
        #expect(nodes.isHeld("a") && nodes.isHeld("b"))
        // A waiter for one resource is notified when all are released.
        let next = Task {
            try await two.acquire("b", ttl: .seconds(3_000), waitingUpTo: .seconds(3_000), autoRenew: false)
        }
        await nodes.wait { $0.waiters(for: "b") == 2 }
        await lease.release()
        await (try await next.value).release()
        await one.shutdown()
        await two.shutdown()
    }

    @Test("a multi-resource lock is lost if one of its keys is deleted")
    func lost() async throws {
        let nodes = InMemoryNodes(3)
        let redlock = try Redlock(nodes: nodes)
        let lease = try await redlock.acquire(["a", "b"], ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
        await nodes.wait { $0.keys(of: "b").allSatisfy { $0 != nil } }
        nodes.deleteKey("b")
        let error = await #expect(throws: RedlockError.self) { try await lease.extend() }
        #expect(error?.code == .lost)
        await lease.release()
        await redlock.shutdown()
    }

    @Test("a multi-resource lock gets one fencing token, higher than the last token of each resource")
    func fencing() async throws {
        let nodes = InMemoryNodes(3)
        var configuration = Redlock.Configuration()
        configuration.fencing = true
        let redlock = try Redlock(nodes: nodes, configuration: configuration)
        // Ahead of the clock, so that the first number that is offered is too low.
        for node in nodes { node.setFencingCounter(of: "b", to: 4_000_000_000_000_000) }
        let lease = try await redlock.acquire(["a", "b"], ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
        #expect(lease.fencingTokenIfAny == 4_000_000_000_000_001)
        await lease.release()
        let next = try await redlock.acquire("a", ttl: .seconds(10), waitingUpTo: .seconds(10), autoRenew: false)
        #expect(try #require(next.fencingTokenIfAny) > 4_000_000_000_000_001)
        await next.release()
        await redlock.shutdown()
    }

    @Test("a nested request that overlaps a multi-resource lock is refused, unless it reenters a subset")
    func nested() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(3))
        try await redlock.withLock(["a", "b"], ttl: .seconds(10), waitingUpTo: .zero) { outer in
            for name in ["a", ["b", "c"]] as [Resource] {
                let error = await #expect(throws: RedlockError.self) {
                    try await redlock.acquire(name, ttl: .seconds(10), waitingUpTo: .seconds(3_600), autoRenew: false)
                }
                #expect(error?.code == .alreadyHeld)
            }
            try await redlock.withLock("b", ttl: .seconds(10), waitingUpTo: .zero, reentrant: true) {
                #expect($0 === outer)
            }
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock(["b", "c"], ttl: .seconds(10), waitingUpTo: .zero, reentrant: true) { _ in }
            }
            #expect(error?.code == .alreadyHeld)
        }
        await redlock.shutdown()
    }

    @Test("an invalid use of a multi-resource lock is refused with a message that states the limit")
    func limits() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1))
        let names = (0..<33).map { Resource("\($0)") }
        let most = try await redlock.acquire(
            Resource(all: names.prefix(32)), ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
        await most.release()
        func message(_ body: () async throws -> Void) async -> String {
            do { try await body() } catch let error as RedlockError where error.code == .invalidArgument {
                return error.message
            } catch { return "\(error)" }
            return "no error"
        }
        #expect(
            await message {
                _ = try await redlock.acquire(
                    Resource(all: names), ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
            }
                == "33 resources were given; expected 1 to 32")
        #expect(
            await message {
                _ = try await redlock.acquire([String](), ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
            }
                == "0 resources were given; expected 1 to 32")
        #expect(
            await message {
                _ = try await redlock.acquire(["a", "b", "a"], ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
            }
                == "'a' is listed twice; remove the duplicate")
        let plainOnly = "several resources"
        #expect(
            await message {
                try await redlock.withLock(["a", "b"], .shared, ttl: .seconds(10), waitingUpTo: .zero) { _ in }
            }.hasPrefix(plainOnly))
        #expect(
            await message {
                try await redlock.once(["a", "b"], run: "1", ttl: .seconds(10), waitingUpTo: .zero) { _ in
                }
            }.hasSuffix("got several"))
        #expect(
            await message { _ = try await redlock.status(of: Resource(all: names)) }
                == "expected one resource, but got several")
        let lease = try await redlock.acquire(["a", "b"], ttl: .seconds(10), waitingUpTo: .zero, autoRenew: false)
        #expect(await message { _ = try await lease.detach() }.hasPrefix("only an exclusive lock on one resource"))
        await lease.release()
        await redlock.shutdown()
    }
}
