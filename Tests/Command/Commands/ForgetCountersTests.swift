import Redlock
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock admin forget-counters", .throttled(.servers))
struct ForgetCountersTests {
    @Test(
        "A prefix with a hash tag has its own low-water mark, and only a command with that prefix deletes its counters")
    func hashTag() async throws {
        let cluster = try await startCluster(nodes: 1)
        for key in ["{app}:r:fencing", "{app}:r}:fencing"] { cluster.onAll("SET", key, "1700000000000000") }
        try await cluster.expect("$R admin forget-counters --older-than 30d", saying: "0 deleted", "2 kept because")
        cluster.onAll("DEL", "redlock:fencing-low-water-mark")
        try await cluster.expect("$R admin forget-counters --older-than 30d --key-prefix '{app}:'", saying: "2 deleted")
        #expect(cluster.hasKey("redlock:fencing-low-water-mark"), "a client without a prefix may lock '{app}:r' too")
        cluster.onAll("SET", "{app}redlock:fencing-low-water-mark", "4000000000000000")
        try await cluster.expect(
            "$RUN --quarantine 3s --key-prefix '{app}:' --fencing r -- printenv REDLOCK_FENCING_TOKEN",
            saying: "4000000000000001")
    }

    @Test("The message about a server that hangs names the time that was waited", .slowInCI("it waits for 10 s"))
    func hangingServer() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.nodes[0].pause()
        try await cluster.expect("! $R admin forget-counters --older-than 30d", saying: "within 10 s")
    }

    @Test("forget-counters deletes old counters on each node, and the next token is higher on any clock")
    func forgetting() async throws {
        let cluster = try await startCluster(nodes: 3)
        let nodes = cluster.urls.flatMap { ["--node", $0] }
        let old = "1700000000000000"
        for node in cluster.nodes {
            node.command("SET", "{r}:fencing", old)
            node.command("SET", "{new}:fencing", "4000000000000000")
        }
        let dry = try await CLI.run(["admin", "forget-counters", "--older-than", "30d", "--dry-run"] + nodes)
        #expect(dry.status == .exited(0), "\(dry.lines)")
        #expect(
            dry.lines.count == 3
                && dry.lines.allSatisfy { $0.contains(": 2 counters, 1 would be deleted, low-water mark 1") })
        #expect(cluster.values(of: "{r}:fencing") == [old, old, old])
        #expect(cluster.nodes[0].command("EXISTS", "redlock:fencing-low-water-mark") == .integer(0))

        for (numbers, deleted) in [(2, 1), (1, 0)] {
            let expected = "\"numbers\":\(numbers),\"deleted\":\(deleted)"
            let outcome = try await CLI.run(["admin", "forget-counters", "--older-than", "30d", "--json"] + nodes)
            #expect(outcome.status == .exited(0), "\(outcome.lines)")
            #expect(outcome.lines.count == 3 && outcome.lines.allSatisfy { $0.contains(expected) }, "\(outcome.lines)")
        }
        #expect(!cluster.hasKey("{r}:fencing"))
        for node in cluster.nodes {
            guard case .string(let lowWaterMark) = node.command("GET", "redlock:fencing-low-water-mark") else {
                Issue.record("no low-water mark")
                continue
            }
            #expect(Int64(lowWaterMark)! > Int64(old)!)
            // Acts as if this client's clock were years behind the low-water mark.
            node.command("SET", "redlock:fencing-low-water-mark", "4000000000000000")
        }
        let (redlock, events) = try Redlock.observed(cluster.urls) { $0.fencing = true }
        let lease = try await redlock.acquire("r", ttl: .seconds(30), waitingUpTo: .seconds(10))
        #expect(lease.fencingTokenIfAny == 4_000_000_000_000_001)
        #expect(events.events.contains { $0.kind == .fencingTokenRaised })
        await lease.release()
        await redlock.shutdown()

        cluster.nodes[1].command("SET", "redlock:fencing-low-water-mark", "4500000000000000")
        cluster.nodes[1].command("SET", "{new}:fencing", "4000000000000001")
        _ = try await CLI.run(["admin", "forget-counters", "--older-than", "30d"] + nodes)
        #expect(
            cluster.values(of: "{new}:fencing")[1] == "4000000000000001", "a wrong low-water mark stands for no number")

        // An unreachable node does not stop the command on the other nodes.
        cluster.nodes[0].kill()
        let partial = try await CLI.run(["admin", "forget-counters", "--older-than", "30d"] + nodes)
        #expect(partial.status == .exited(69))
        #expect(partial.lines.count == 3 && partial.lines[0].contains("; not finished: "), "\(partial.lines)")
        #expect(partial.lines[1...].allSatisfy { !$0.contains("not finished") })
        for words in [["--older-than", "59m"], [], ["--older-than", "30d", "--rate", "1"]] {
            let outcome = try await CLI.run(["admin", "forget-counters"] + words + nodes)
            #expect(outcome.status == .exited(64))
        }
    }
}
