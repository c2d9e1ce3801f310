import Redlock
import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// What a running job and a service see when their servers restart or fail over. Neither has any options.
@Suite("A running job and a service with default settings", .throttled(.servers))
struct RunningJobTests {
    enum Event: String, CaseIterable {
        case restart = "One server restarts"
        case emptyRestart = "One server comes back empty"
        case rollingRestart = "Three come back empty, in turn"
        case promotion = "A replica takes over the address"
        case latePromotion = "The same, 15 s after a crash"
        case sentinel = "Sentinel fails over, as planned"
        case cluster = "A cluster fails over, as planned"
        case slot = "The hash slot moves"
    }

    @Test(
        "In each server event, a running job keeps its lock and no second job starts",
        .slowInCI("each event begins a quarantine"))
    func keepsItsLock() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for event in Event.allCases { group.addTask { try await run(through: event) } }
        }
    }

    private func run(through event: Event) async throws {
        let (urls, happen) = try await servers(for: event)
        let nodes = "REDLOCK_NODES=\(urls.joined(separator: ","))"
        let redlock = ["env", nodes, Programs.redlock]
        #expect(try await Programs.run(redlock + ["init", "--never-used"]).status == .exited(0), "\(event)")
        let work = "trap 'exit 0' TERM; echo started; while :; do sleep 0.1; done"
        let job = try Conversation(redlock + ["run", "job", "--", "sh", "-c", work])
        await job.skip(to: "started")

        let client = try Redlock(nodes: urls)
        try await client.withLock("first request", waitingUpTo: .zero) { _ in }
        let service = Task { await serveRequests(with: client) }
        defer { service.cancel() }

        try await happen()
        let start = ContinuousClock.now
        async let second = Programs.run(redlock + ["run", "job", "--", "true"])
        #expect(try await Programs.run(redlock + ["run", "other", "--", "true"]).status == .exited(0), "\(event)")
        #expect(ContinuousClock.now - start > .seconds(10), "\(event): a new lock did not wait")
        #expect(try await second.status == .exited(75), "\(event)")
        job.process.signal(15)
        #expect(await job.finish().status == .exited(0), "\(event)")
        service.cancel()
        let (failures, longestWait) = await service.value
        #expect(!failures.isEmpty && failures.allSatisfy { $0.code == .unavailable }, "\(event)")
        #expect(longestWait < .seconds(30), "\(event): a request waited for the whole quarantine")
        try await client.withLock("last request", waitingUpTo: .zero) { _ in }
        await client.shutdown()
        print("\(event.rawValue): \(failures.count) requests failed, and the longest took \(longestWait)")
        withExtendedLifetime(happen) {}
    }

    /// Locks ten new resources a second, one after the other, until the task is cancelled.
    private func serveRequests(with client: Redlock) async -> (failures: [RedlockError], longestWait: Duration) {
        var failures: [RedlockError] = []
        var longestWait = Duration.zero
        for number in 1... {
            let start = ContinuousClock.now
            do {
                try await client.withLock("request:\(number)", waitingUpTo: .zero) { _ in }
            } catch let error as RedlockError {
                failures.append(error)
            } catch {
                break
            }
            longestWait = max(longestWait, .now - start)
            try? await Task.sleep(for: .milliseconds(100))
        }
        return (failures, longestWait)
    }

    /// Starts servers. The closure lets the event happen, and keeps the servers alive.
    private func servers(for event: Event) async throws -> (urls: [String], happen: () async throws -> Void) {
        switch event {
        case .restart, .emptyRestart, .rollingRestart:
            let cluster = try await startCluster(
                nodes: event == .rollingRestart ? 3 : 1, persistence: event == .restart ? .everySecond : .none)
            func happen() async throws {
                for node in cluster.nodes {
                    node.kill()
                    try await onOwnThread { try node.start() }
                }
            }
            return (cluster.urls, happen)
        case .promotion, .latePromotion:
            let cluster = try await startCluster(nodes: 2, persistence: .none)
            try await cluster.nodes[1].follow(cluster.nodes[0])
            func happen() async throws {
                try await eventually("the replica follows") { cluster.nodes[1].command("EXISTS", "job") == .integer(1) }
                cluster.nodes[0].kill()
                if event == .latePromotion { try await Task.sleep(for: .seconds(15)) }
                cluster.nodes[1].command("REPLICAOF", "NO", "ONE")
                cluster.nodes[1].command("CONFIG", "SET", "port", "\(cluster.nodes[0].port)")
            }
            return ([cluster.urls[0]], happen)
        case .sentinel:
            let set = try await onOwnThread { try LocalSentinels() }
            try await onOwnThread { try set.waitUntilWatched() }
            func happen() async throws {
                try await onOwnThread { try set.failOver() }
                try await eventually("all Sentinels name the replica") {
                    set.sentinels.nodes.allSatisfy {
                        "\($0.command("SENTINEL", "get-master-addr-by-name", "main") as Any)".contains(
                            "\(set.servers.nodes[1].port)")
                    }
                }
            }
            return ([set.url], happen)
        case .cluster:
            let cluster = try await LocalShards.start(hasReplicas: true)
            let replica = try #require(cluster.replica(of: cluster.owner(of: "{redlock}")))
            func happen() async throws {
                replica.command("CLUSTER", "FAILOVER")
                try await eventually("it is promoted") { cluster.primaries.contains { $0.port == replica.port } }
            }
            return ([cluster.url], happen)
        case .slot:
            let cluster = try await LocalShards.start(shards: 2)
            func happen() async throws {
                let finish = try await onOwnThread { try cluster.beginToMove(slotOf: "{redlock}") }
                try await Task.sleep(for: .seconds(3))
                finish()
            }
            return ([cluster.url], happen)
        }
    }
}
