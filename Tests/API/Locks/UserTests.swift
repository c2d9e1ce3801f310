import Redlock
import RedlockTestSupport
import RedlockTesting
import Testing

/// A service that locks, as small as it can be: what the guide "Testing code that locks" tests.
actor Payments {
    let redlock: Redlock
    private(set) var paid: [String] = []

    init(redlock: Redlock) {
        self.redlock = redlock
    }

    /// False if another process works on the invoice.
    func pay(_ invoice: String, work: @Sendable () async throws -> Void = {}) async throws -> Bool {
        try await redlock.withLockIfAvailable("invoice:\(invoice)") { _ in
            try await work()
            paid.append(invoice)
            return true
        } ?? false
    }
}

/// The tests of the guide "Testing code that locks", which show how a service that locks is tested.
@Suite("Tests of a service that locks", .throttled(.tasks))
struct UnitTests {
    @Test("an invoice is paid under the lock")
    func pays() async throws {
        let nodes = InMemoryNodes(5)
        let payments = Payments(redlock: try Redlock(nodes: nodes))
        let isPaid = try await payments.pay("42") { #expect(nodes.isHeld("invoice:42")) }
        #expect(isPaid)
        await payments.redlock.shutdown()
    }

    @Test("an invoice that another process works on is left alone")
    func contention() async throws {
        let nodes = InMemoryNodes(5)
        nodes.holdAsAnotherClient("invoice:42", for: .seconds(60))
        let payments = Payments(redlock: try Redlock(nodes: nodes))
        #expect(try await payments.pay("42") == false)
        #expect(try await payments.pay("43") == true)
        await payments.redlock.shutdown()
    }

    @Test("two processes take turns")
    func turns() async throws {
        let nodes = InMemoryNodes(5)
        let one = try Redlock(nodes: nodes)
        let other = try Redlock(nodes: nodes)
        let lease = try await one.acquire("invoice:42", ttl: .seconds(10), waitingUpTo: .zero)
        async let next = other.acquire("invoice:42", ttl: .seconds(10), waitingUpTo: .seconds(60))
        await nodes.wait { $0.waiters(for: "invoice:42") > 0 }
        await lease.release()
        let second = try await next
        #expect(second.isValid)
        await second.release()
        await one.shutdown()
        await other.shutdown()
    }

    @Test("work is cancelled when the lock is lost in the middle of it")
    func loss() async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(5, clock: clock)
        let payments = Payments(redlock: try Redlock(nodes: nodes))
        let payment = Task {
            try await payments.pay("42") {
                // Hangs until it is cancelled.
                while true { try await Task.sleep(for: .seconds(3_600)) }
            }
        }
        await nodes.wait { $0.isHeld("invoice:42") }
        for node in nodes.prefix(3) { node.stop() }
        await clock.advance(by: .seconds(30))
        let error = await #expect(throws: RedlockError.self) { try await payment.value }
        #expect(error?.code == .lost)
        #expect(await payments.paid.isEmpty)
        await payments.redlock.shutdown()
    }

    @Test("somebody deletes the key: the next extension tells the holder")
    func takenAway() async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(5, clock: clock)
        let redlock = try Redlock(nodes: nodes)
        let lease = try await redlock.acquire("job", ttl: .seconds(10), waitingUpTo: .zero, autoRenew: true)
        nodes.deleteKey("job")
        await clock.advance(by: .seconds(6))
        #expect(lease.loss?.code == .lost)
        await lease.release()
        await redlock.shutdown()
    }

    @Test("in an outage nobody gets the lock, and afterwards somebody does")
    func outage() async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(5, clock: clock)
        let payments = Payments(redlock: try Redlock(nodes: nodes))
        for node in nodes.prefix(3) { node.stop() }
        // In the first 10 s, a call would wait for the nodes to come back.
        await clock.advance(by: .seconds(11))
        let error = await #expect(throws: RedlockError.self) { try await payments.pay("42") }
        #expect(error?.code == .unavailable)
        for node in nodes { node.start() }
        // As on Redis, a restart begins a quarantine.
        await clock.advance(by: .seconds(40))
        #expect(try await payments.pay("42"))
        await payments.redlock.shutdown()
    }

    @Test("a client is connected at once, so a call waits for nodes that were stopped in the next line")
    func connectedAtOnce() async throws {
        for _ in 0..<50 {
            let clock = ManualClock()
            let nodes = InMemoryNodes(1, clock: clock, durable: true)
            let redlock = try Redlock(nodes: nodes)
            nodes[0].stop()
            let call = immediateTask { try await redlock.withLock("r", waitingUpTo: .zero) { _ in } }
            await clock.advance(by: .seconds(1))
            nodes[0].start()
            await clock.advance(by: .seconds(6))
            try await call.value
        }
    }

    @Test("the nodes add the client's key prefix to a name, also to one that was held before the client existed")
    func keyPrefix() async throws {
        let nodes = InMemoryNodes(3)
        nodes.holdAsAnotherClient("early", for: .seconds(60))
        let redlock = try Redlock(nodes: nodes, configuration: .init(keyPrefix: "lock:"))
        _ = try Redlock(nodes: nodes, configuration: .init(keyPrefix: "other:"))
        nodes.holdAsAnotherClient("late", for: .seconds(60))
        for name in ["early", "late"] {
            #expect(try await redlock.withLockIfAvailable(name) { _ in true } == nil)
            nodes.deleteKey(name)
            #expect(try await redlock.withLockIfAvailable(name) { _ in nodes.isHeld(name) } == true)
        }
    }

    @Test("a full semaphore says so")
    func fullSemaphore() async throws {
        let redlock = try Redlock(nodes: InMemoryNodes(1))
        let lease = try await redlock.acquire("r", .permit(of: 1), waitingUpTo: .zero)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("r", .permit(of: 1), waitingUpTo: .zero)
        }
        #expect(error?.message == "lock 'r' has no free permit (of 1)")
        await lease.release()
    }

    @Test("a caller that is cancelled while it waits throws, and leaves no key behind")
    func cancellation() async throws {
        let nodes = InMemoryNodes(5)
        nodes.holdAsAnotherClient("job", for: .seconds(60))
        let redlock = try Redlock(nodes: nodes)
        let task = Task {
            try await redlock.withLock("job", ttl: .seconds(10), waitingUpTo: .seconds(60)) { _ in }
        }
        await nodes.wait { $0.waiters(for: "job") > 0 }
        task.cancel()
        await #expect(throws: CancellationError.self) { try await task.value }
        nodes.deleteKey("job")
        await redlock.shutdown()
        #expect(!nodes.hasKey("job"))
    }

    @Test("Waiters are served in order")
    func order() async throws {
        let clock = ManualClock()
        let nodes = InMemoryNodes(3, clock: clock)
        let holder = try Redlock(nodes: nodes)
        let others = [try Redlock(nodes: nodes), try Redlock(nodes: nodes)]
        let lease = try await holder.acquire("job", ttl: .seconds(10), waitingUpTo: .zero)
        var requests: [Task<Lease, any Error>] = []
        for other in others {
            requests.append(Task { try await other.acquire("job", ttl: .seconds(10), waitingUpTo: .seconds(60)) })
            await nodes.wait { [count = requests.count] in $0.queueLength(of: "job") == count }
            await clock.advance(by: .milliseconds(1))
        }
        await lease.release()
        // This would hang if the second came first.
        for request in requests { await (try await request.value).release() }
        for redlock in others + [holder] { await redlock.shutdown() }
    }

    @Test("a job runs once a day, and again when the nodes have forgotten its run")
    func slots() async throws {
        let clock = ManualClock()
        let redlock = try Redlock(nodes: InMemoryNodes(3, clock: clock))
        func report(for slot: String) async throws -> Bool {
            try await redlock.once("report", run: slot, waitingUpTo: .zero, rememberedFor: .seconds(60)) { _ in } != nil
        }
        #expect(try await report(for: "today"))
        #expect(try await !report(for: "today"))
        #expect(try await report(for: "tomorrow"))
        await clock.advance(by: .seconds(61))
        #expect(try await report(for: "today"))  // The nodes have forgotten it.
        await redlock.shutdown()
    }

    @Test("in-memory nodes give a unit test a valid lease")
    func lease() async throws {
        let nodes = InMemoryNodes(1)
        let redlock = try Redlock(nodes: nodes)
        let lease = try await redlock.acquire("job", ttl: .seconds(10), waitingUpTo: .zero)
        #expect(lease.isValid)
        await lease.release()
        await redlock.shutdown()
    }

    @Test("a shutdown releases nothing that is held, and tells the holder to stop")
    func shutdown() async throws {
        let nodes = InMemoryNodes(5)
        let redlock = try Redlock(nodes: nodes)
        let lease = try await redlock.acquire("job", ttl: .seconds(10), waitingUpTo: .zero)
        async let loss = lease.waitForLoss()
        async let end: Void = redlock.shutdown()
        #expect(await loss?.code == .shutDown)
        await lease.release()
        await end
        #expect(!nodes.hasKey("job"))
    }
}
