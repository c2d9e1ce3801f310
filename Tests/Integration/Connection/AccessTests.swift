import Redlock
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// The permissions that docs/operations/checklist.md recommends: they are enough, and each one is needed.
@Suite("Access permissions", .throttled(.servers))
struct AccessTests {
    /// The line of an ACL file, as the page shows it: `user redlock on >PASSWORD …`.
    private static let rules: [String] = {
        let page = TextFile.lines(of: "docs/operations/checklist.md")
        let line = page.first { $0.hasPrefix("    user redlock ") } ?? ""
        return line.split(separator: " ").dropFirst().map { $0 == ">PASSWORD" ? ">secret" : String($0) }
    }()

    private static let permissions = rules.filter { $0.hasPrefix("+") }
    /// The permissions behind the announcements that wake waiters. Without them, waiters depend on the fallback delay.
    private static let notifications = ["+publish", "+subscribe", "+unsubscribe"]

    private func cluster(_ rules: [String]) async throws -> (cluster: LocalCluster, urls: [String]) {
        let cluster = try await startCluster(nodes: 1)
        #expect(cluster.nodes[0].command(["ACL", "SETUSER"] + rules) == .status("OK"))
        return (cluster, cluster.nodes.map { "redis://redlock:secret@127.0.0.1:\($0.port)" })
    }

    /// Acquires, extends and releases as that user. Returns whether every step succeeded.
    private func works(
        _ cluster: LocalCluster, _ urls: [String], fencing: Bool = false, wait: Duration = .seconds(10)
    ) async throws -> Bool {
        let (redlock, events) = try Redlock.observed(urls) {
            $0.fencing = fencing
            // A user who cannot read the data-loss marker waits for a whole quarantine.
            $0.quarantine = .fixed(.seconds(3))
        }
        var didAll = true
        do {
            let lease = try await redlock.acquire("lock:r", ttl: .seconds(30), waitingUpTo: wait)
            let before = lease.validUntil
            do { try await lease.extend(ttl: .seconds(60)) } catch { didAll = false }
            didAll = didAll && lease.validUntil > before
            await lease.release()
        } catch {
            didAll = false
        }
        await redlock.shutdown()
        // A denied question is reported, but the lock works without its answer.
        let failed = events.events.contains {
            $0.kind == .nodeUnverified || $0.votes.contains { $0.kind == .errorReply }
        }
        return didAll && !failed && !cluster.hasKey("lock:r")
    }

    /// Hands over inside a process, and wakes a waiter in another one, whose fallback delay is too long to help.
    private func wakes(_ cluster: LocalCluster, _ urls: [String]) async throws -> Bool {
        let (holder, holderEvents) = try Redlock.observed(urls)
        let (waiter, events) = try Redlock.observed(urls) {
            $0.fallbackDelay = .seconds(3_000)
            $0.retryDelay = .seconds(60)
        }
        let lease = try await holder.acquire("lock:w", ttl: .seconds(60), waitingUpTo: .seconds(10))
        let next = Task.immediate {
            await (try holder.acquire("lock:w", ttl: .seconds(60), waitingUpTo: .seconds(3_000))).release()
        }
        let task = Task {
            await (try waiter.acquire("lock:w", ttl: .seconds(60), waitingUpTo: .seconds(3_000))).release()
        }
        await events.wait { $0.kind == .retry && ($0.attempt ?? 0) >= 2 }
        await lease.release()
        _ = try await (next.value, task.value)
        await holder.shutdown()
        await waiter.shutdown()
        return !(events.events + holderEvents.events).contains { $0.kind == .notificationsDenied }
    }

    @Test("The documented ACL rules are sufficient, with and without fencing", arguments: [false, true])
    func enough(fencing: Bool) async throws {
        #expect(Self.permissions.count > 5)
        let (cluster, urls) = try await cluster(Self.rules)
        #expect(try await works(cluster, urls, fencing: fencing))
        #expect(try await wakes(cluster, urls))
        // The server refused nothing, not even inside scripts.
        #expect(cluster.nodes[0].command("ACL", "LOG") == .array([]))
    }

    @Test("The documented ACL user can run the runbook's commands, and the doctor passes a single server")
    func runbook() async throws {
        let (cluster, urls) = try await cluster(Self.rules)
        cluster.onAll("ACL", "SETUSER", "default", "off")
        let settings = "export REDLOCK_NODES=\(urls[0]) REDLOCK_KEY_PREFIX=lock:"
        let job = try cluster.start(
            "\(settings); $R init --never-used; exec $RUN --every 1d report -- sh -c 'echo runs $REDLOCK_RUN; exec sleep 600'"
        )
        await job.skip(to: "runs ")
        try await cluster.expect(
            """
            set -e; \(settings)
            $R doctor $LOOK --node-timeout 1m; $R list $LOOK | grep report; $R status $LOOK report
            owner=$($R status $LOOK --json report | grep -o "owner_id.:.[0-9a-f]*" | head -n 1 | cut -c 12-)
            $R break $LOOK --owner $owner report
            """, saying: "is held by", "deleted on 1 of 1")
        await job.expect(exit: 76)
    }

    /// Without PING and CLIENT SETNAME a node still counts as connected. Refused commands would only fill the node's
    /// log.
    @Test(
        "Locking fails if any required ACL permission is removed",
        arguments: permissions.filter {
            !["+ping", "+client|setname", "+config|get", "+scan", "+getrange", "+mget", "+exists", "+evalsha"].contains(
                $0)
                && !$0.hasPrefix("+@")
                && !notifications.contains($0)
        })
    func needed(_ permission: String) async throws {
        let (cluster, urls) = try await cluster(Self.rules + ["-" + permission.dropFirst()])
        #expect(try await !works(cluster, urls, wait: .seconds(1)), "it works without \(permission)")
    }

    @Test("Readers need sorted sets, and exclusive locks do not", arguments: ["", "-@sortedset"])
    func beside(rule: String) async throws {
        let (cluster, urls) = try await cluster(Self.rules + (rule.isEmpty ? [] : [rule]))
        #expect(try await works(cluster, urls))
        // Without a wait queue nobody is woken, so a waiter has to ask again. The TTL is too long to help it.
        let redlock = try Redlock.forTest(urls)
        let (waiter, events) = try Redlock.observed(urls) { $0.fallbackDelay = .seconds(1) }
        let lease = try await redlock.acquire("lock:w", ttl: .seconds(600), waitingUpTo: .seconds(10))
        let next = Task { try await waiter.acquire("lock:w", ttl: .seconds(30), waitingUpTo: .seconds(60)) }
        await events.wait { $0.kind == .retry }
        await lease.release()
        try await next.value.release()
        await waiter.shutdown()
        let reader = try? await redlock.acquire("lock:s", .shared, ttl: .seconds(30), waitingUpTo: .zero)
        #expect((reader != nil) == rule.isEmpty)
        await reader?.release()
        await redlock.shutdown()
    }

    @Test("A key outside the ACL key patterns fails with accessDenied")
    func otherKeys() async throws {
        let (cluster, urls) = try await cluster(Self.rules)
        let redlock = try Redlock.forTest(urls)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("other:r", ttl: .seconds(30), waitingUpTo: .zero)
        }
        #expect(error?.code == .accessDenied)
        #expect(error?.votes.first?.detail?.contains("NOPERM") == true, "\(error?.description ?? "")")
        #expect(!cluster.hasKey("other:r"))
        await redlock.shutdown()
    }
}
