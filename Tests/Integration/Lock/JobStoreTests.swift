import Redlock
import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Jobs are the same on every store", .timeLimit(.minutes(5)), .throttled(.servers))
struct JobStoreTests {
    @Test("A caller that is cancelled is told of a success that could not be stored")
    func successNotStored() async throws {
        let cluster = try await startCluster(nodes: 1)
        let redlock = try Redlock.forTest(cluster.urls)
        let job = Task {
            try await redlock.once("job", run: "1", ttl: .seconds(5), waitingUpTo: .zero) { _ in
                cluster.onAll("CONFIG", "SET", "maxmemory", "1")
            }
        }
        try await eventually("the write is refused") { cluster.nodes[0].text("INFO", "errorstats").contains("OOM") }
        job.cancel()
        let error = await #expect(throws: RedlockError.self) { try await job.value }
        #expect(error?.code == .notRecorded)
        await redlock.shutdown()
    }

    @Test("Storing a success is retried during a shutdown, but not after a release", arguments: [false, true])
    func whileStoring(isReleased: Bool) async throws {
        let cluster = try await startCluster(nodes: 1)
        let redlock = try Redlock.forTest(cluster.urls)
        let held = Locked<Lease?>(nil)
        let call = Task {
            try await redlock.once("job", run: "1", ttl: .seconds(3_600), waitingUpTo: .zero) { run in
                held.withLock { $0 = run.lease }
                cluster.onAll("CONFIG", "SET", "maxmemory", "1")
                return true
            }
        }
        try await eventually("the success is refused") { cluster.nodes[0].text("INFO", "errorstats").contains("OOM") }
        let lease = try #require(held.withLock { $0 })
        if isReleased {
            await lease.release()
            #expect(await #expect(throws: RedlockError.self) { try await call.value }?.code == .notRecorded)
        } else {
            async let shutdown: Void = redlock.shutdown()
            await lease.waitForLoss()
            cluster.onAll("CONFIG", "SET", "maxmemory", "0")
            #expect(try await call.value == true)
            await shutdown
        }
    }

    @Test("A caller that is cancelled while it cannot read the record gives up the lock")
    func cancelledWhileReading() async throws {
        let cluster = try await startCluster(nodes: 1)
        let redlock = try Redlock.forTest(cluster.urls)
        cluster.onAll("SET", "job:redlock-job", "foreign")
        let monitor = try Conversation(["redis-cli", "-p", "\(cluster.nodes[0].port)", "monitor"])
        defer { monitor.process.signal(15) }
        await monitor.skip(to: "OK")
        let call = Task { try await redlock.once("job", run: "a", waitingUpTo: .zero) { _ in } }
        while await monitor.readLine()?.contains("job:redlock-job") == false {}
        call.cancel()
        await #expect(throws: CancellationError.self) { try await call.value }
        #expect(cluster.nodes[0].command("EXISTS", "job") == .integer(0))
    }

    @Test("Jobs work on three nodes of each store", arguments: Store.available)
    func onNodes(store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        try await JobChecks(one: nodes.client(), other: nodes.client()).all()
        withExtendedLifetime(nodes) {}
    }

    @Test("Jobs work on Redis Cluster, with and without partitions", arguments: [1, 4])
    func onCluster(partitions: Int) async throws {
        let cluster = try await LocalShards.start(isInitialized: false)
        try await initialize([cluster.url], partitions: partitions)
        var configuration = Redlock.Configuration.forTest
        configuration.partitions = partitions
        func client() throws -> Redlock { try Redlock(nodes: [cluster.url], configuration: configuration) }
        try await JobChecks(one: client(), other: client()).all()
        withExtendedLifetime(cluster) {}
    }

    @Test("A node that has lost the record of a run gets it again from the next client that asks")
    func restored() async throws {
        let nodes = try await startNodes(3, on: .redis)
        let redlock = try nodes.client()
        let key = "job@a:redlock-run"
        try await redlock.once("job", run: "a", waitingUpTo: .zero, rememberedFor: .seconds(86_400)) { _ in }
        try await nodes.waitUntilAllHave(key)
        nodes[0].delete(key)
        #expect(try await redlock.once("job", run: "a", waitingUpTo: .zero) { _ in true } == nil)
        await redlock.shutdown()
        #expect((.seconds(80_000) ... .seconds(86_400)).contains(nodes[0].lifetime(of: key)))
    }

    @Test("A run fails if its body releases the lease")
    func released() async throws {
        let redlock = try await startNodes(1, on: .memory).client()
        await #expect(throws: RedlockError.self) {
            try await redlock.once("job", run: "a", waitingUpTo: .zero) { await $0.lease.release() }
        }
        #expect(try await redlock.jobStatus(of: "job")?.lastFailure != nil)
    }

    @Test("A holder whose lease has ended while it read the record begins no attempt")
    func lostWhileReading() async throws {
        let nodes = try await startNodes(1, on: .redis)
        let (redlock, events) = try nodes.observed()
        nodes.occupy("job:redlock-job", for: .seconds(600))
        let call = Task {
            try await redlock.once("job", run: "a", ttl: .seconds(60), waitingUpTo: .zero) { _ in }
        }
        await events.wait(for: .acquired)
        nodes.delete("job")
        await events.wait(for: .lost)
        nodes.delete("job:redlock-job")
        #expect(await #expect(throws: RedlockError.self) { try await call.value }?.code == .expired)
        #expect(try await redlock.jobStatus(of: "job") == nil)
    }

    @Test("A foreign value in the place of a record stops a job only if too few other nodes are left")
    func foreignValue() async throws {
        let nodes = try await startNodes(3, on: .redis)
        let redlock = try nodes.client()
        nodes[0].occupy("a:redlock-job", for: .seconds(600))
        #expect(try await redlock.once("a", run: "1", waitingUpTo: .zero) { _ in true } == true)
        nodes.occupy("b:redlock-job", for: .seconds(600))
        let error = await #expect(throws: RedlockError.self) { try await redlock.jobStatus(of: "b") }
        #expect(error?.description.contains("'b:redlock-job' does not contain a job record; delete it") == true)
        let refusal = await #expect(throws: RedlockError.self) {
            try await redlock.once("b", run: "1", ttl: .seconds(5), waitingUpTo: .seconds(60)) { _ in }
        }
        #expect(refusal?.code == .unavailable)
        nodes.delete("b:redlock-job")
        #expect(try await redlock.jobStatus(of: "b") == nil)
    }

    @Test(
        "A run is not marked done if its body returns because it was cancelled",
        arguments: ["caller", "shutdown", "loss"])
    func cancelled(by cause: String) async throws {
        let nodes = try await startNodes(3, on: .memory)
        let (redlock, other) = (try nodes.client(), try nodes.client())
        let (leases, began) = AsyncStream<Lease>.makeStream()
        let call = Task {
            try await redlock.once("job", run: "a", ttl: .seconds(60), waitingUpTo: .zero) { run in
                began.yield(run.lease)
                try? await Task.sleep(for: .seconds(600))
            }
        }
        let lease = await leases.first { _ in true }
        switch cause {
        case "caller": call.cancel()
        case "shutdown": await redlock.shutdown()
        default:
            try await nodes.takeAway("job")
            _ = try? await lease?.extend()
        }
        let error = await #expect(throws: (any Error).self) { try await call.value }
        let code: RedlockError.Code = cause == "loss" ? .lost : .shutDown
        #expect(cause == "caller" ? error is CancellationError : (error as? RedlockError)?.code == code)
        let attempt = try await other.once(
            "job", run: "a", waitingUpTo: .zero, policy: JobPolicy(retryDelay: .milliseconds(1))
        ) { $0.attempt }
        #expect(attempt == (cause == "loss" ? 2 : 1))
    }
}

/// What two clients expect of jobs. One set of servers serves all checks, because some stores take seconds to start.
private struct JobChecks {
    private struct Failure: Error {}

    let one: Redlock
    let other: Redlock

    func all() async throws {
        try await runsAreRememberedOneByOne()
        try await runsAndPlainLockExcludeEachOther()
        try await attemptsAreCountedOverAllClients()
        try await scheduledRunsNeitherOverlapNorRepeat()
        await one.shutdown()
        await other.shutdown()
    }

    @discardableResult
    private func attempt(
        _ job: String, run: String, by redlock: Redlock, attempts: Int = 3, _ body: () async throws -> Void = {}
    ) async throws -> Int? {
        let policy = JobPolicy(attempts: attempts, retryDelay: .milliseconds(10))
        return try await redlock.once(job, run: run, waitingUpTo: .seconds(60), policy: policy) { run in
            try await body()
            return run.attempt
        }
    }

    private func runsAreRememberedOneByOne() async throws {
        let longest = (String(repeating: "j", count: 512), String(repeating: "@", count: 128))
        let runs = [("a", "v2"), ("a", "v1"), ("a", "b@c"), ("a@b", "c"), ("a", "é 💥'\""), longest]
        for (job, run) in runs { #expect(try await attempt(job, run: run, by: one) == 1) }
        for (job, run) in runs { #expect(try await attempt(job, run: run, by: other) == nil) }
        #expect(try await other.jobStatus(of: "a")?.lastSuccess?.run == "é 💥'\"")
        #expect(try await other.jobStatus(of: "unknown") == nil)
    }

    private func runsAndPlainLockExcludeEachOther() async throws {
        try await attempt("b", run: "done", by: one)
        try await attempt("b", run: "slow", by: one) { () throws in
            #expect(try await other.tryAcquire("b") == nil)
            let error = await #expect(throws: RedlockError.self) {
                try await other.once("b", run: "next", waitingUpTo: .zero) { _ in }
            }
            #expect(error?.code == .heldByAnother)
            #expect(try await attempt("b", run: "done", by: other) == nil)
            #expect(try await other.jobStatus(of: "b")?.running?.run == "slow")
        }
    }

    private func attemptsAreCountedOverAllClients() async throws {
        for redlock in [one, other, one] {
            await #expect(throws: Failure.self) { try await attempt("c", run: "v1", by: redlock) { throw Failure() } }
        }
        let error = await #expect(throws: RedlockError.self) { try await attempt("c", run: "v1", by: other) }
        #expect(error?.code == .attemptsExhausted && error?.message.hasSuffix("`rerun: true`") == true)
        #expect(try await attempt("c", run: "v1", by: other, attempts: 4) == 4)
        let status = try #require(await one.jobStatus(of: "c"))
        #expect(status.running == nil && status.lastSuccess?.number == 4)
        #expect(status.lastFailure?.failure == "threw JobChecks.Failure")
    }

    private func scheduledRunsNeitherOverlapNorRepeat() async throws {
        let steps = Locked<[String]>([])
        let schedules = [one, other].map { redlock in
            Task {
                try await redlock.runOnSchedule("d", .every(.seconds(1))) { run in
                    steps.withLock { $0.append(run.name) }
                    try await Task.sleep(for: .milliseconds(1_200))
                    steps.withLock { $0.append(run.name) }
                }
            }
        }
        try await eventually("two runs have ended") { steps.withLock { $0.count >= 4 } }
        for schedule in schedules { schedule.cancel() }
        #expect(steps.withLock { $0[0] == $0[1] && $0[1] != $0[2] && $0[2] == $0[3] })
    }
}
