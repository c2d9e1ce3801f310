import Redlock
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Loss", .timeLimit(.minutes(1)), .throttled(.servers))
struct LossTests {
    @Test(
        "If a majority dies, the body is cancelled before the validity ends, and the error has the votes",
        arguments: Store.all)
    func bodyIsCancelledAhead(on store: Store) async throws {
        let nodes = try await startNodes(on: store, hasOwnTime: true)
        let redlock = try nodes.client()
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.withLock("resource", ttl: .seconds(4), waitingUpTo: .seconds(60)) { lease in
                for node in nodes[..<3] { node.kill() }
                let end = lease.validUntil
                do {
                    try await nodes.whileTimePasses { try await Task.sleep(for: .seconds(600)) }
                } catch {
                    // The task is cancelled a tenth of the TTL before the end. How much of that is left here depends on
                    // the machine.
                    #expect(lease.validUntil == end)
                    #expect(!lease.isValid)
                    #expect(lease.loss?.code == .lost)
                    throw error
                }
            }
        }
        #expect(error?.code == .lost)
        // A busy machine may pause this process. The error then says so, and leaves out the votes from before the
        // pause.
        let message = error?.message ?? ""
        let unreachable = error?.votes.count { $0.kind == .unreachable }
        #expect(unreachable == 3 || message.contains("this process did not run"), "\(message)")
        await redlock.shutdown()
    }

    @Test("The loss is reported ahead of the end by the configured margin", arguments: [Store.memory])
    func margin(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store, hasOwnTime: true)
        let (redlock, events) = try nodes.observed { $0.lossMargin = .seconds(4) }
        let lease = try await redlock.acquire("resource", ttl: .seconds(8), waitingUpTo: .zero, autoRenew: false)
        await nodes.passTime(until: events) { $0.kind == .lost }
        let loss = await lease.waitForLoss()
        #expect(loss?.code == .lost)
        let told = events.events.first { $0.kind == .lost }
        #expect(told?.expiresIn ?? .zero > .milliseconds(3_900))
        #expect(told?.expiresIn ?? .zero <= .seconds(4))
        let error = await #expect(throws: RedlockError.self) { try await lease.extend() }
        #expect([.lost, .expired].contains(error?.code))
        await lease.release()
        await redlock.shutdown()
    }

    @Test(
        "If a quorum has lost the key, the next extension reports the loss, long before the end",
        arguments: Store.all)
    func taken(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store, hasOwnTime: true)
        let redlock = try nodes.client()
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.withLock("resource", ttl: .seconds(60), waitingUpTo: .zero) { lease in
                try await nodes.takeAway("resource")
                // On real servers, the lease would extend itself only after 20 s.
                if store != .memory { _ = try? await lease.extend() }
                try await nodes.whileTimePasses { try await Task.sleep(for: .seconds(600)) }
            }
        }
        #expect(error?.code == .lost)
        #expect(error?.votes.count { $0.kind == .missing } ?? 0 >= 2)
        await redlock.shutdown()
    }

    @Test("An extension that fails leaves the lease unchanged, and deletes nothing", arguments: Store.available)
    func failedExtension(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let redlock = try nodes.client()
        let lease = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        let end = lease.validUntil
        try await nodes.waitUntilAllHave("resource")
        for node in nodes[..<2] { node.kill() }
        let error = await #expect(throws: RedlockError.self) { try await lease.extend() }
        #expect(error?.code == .notExtended)
        #expect(lease.validUntil == end)
        #expect(lease.isValid)
        #expect(lease.loss == nil)
        #expect(nodes.values(of: "resource")[2] != nil)
        await lease.release()
        await redlock.shutdown()
    }

    @Test("A lease is lost when it reaches its maximum hold", arguments: [Store.memory])
    func maximumHold(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store, hasOwnTime: true)
        let (redlock, _) = try nodes.observed { $0.maximumHold = .seconds(15) }
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.withLock("resource", ttl: .seconds(20), waitingUpTo: .zero) { _ in
                try await nodes.whileTimePasses { try await Task.sleep(for: .seconds(600)) }
            }
        }
        // On a very slow machine the lease expires before the body begins.
        #expect(error?.code == .lost || error?.code == .expired)
        #expect(error?.message.contains("maximumHold") == true)
        await redlock.shutdown()
        #expect(!nodes.hasKey("resource"))
    }

    @Test("Waiting for a loss returns nil at the release, and at cancellation", arguments: Store.all)
    func waitEnds(on store: Store) async throws {
        let nodes = try await startNodes(1, on: store)
        let redlock = try nodes.client()
        let lease = try await redlock.acquire("resource", ttl: .seconds(60), waitingUpTo: .zero)
        let cancelled = Task { await lease.waitForLoss() }
        cancelled.cancel()
        #expect(await cancelled.value == nil)
        let released = Task { await lease.waitForLoss() }
        await Task.yield()
        await lease.release()
        #expect(await released.value == nil)
        #expect(await lease.waitForLoss() == nil)
        await redlock.shutdown()
    }
}
