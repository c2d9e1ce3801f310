import LocalCluster
import Platform
import Redlock
import Testing

/// Releases without a script. The last node announces a release, so the first one shows how the others get it.
///
/// Only Valkey 9 and Redis 8.4 have the commands: put such a `redis-server` first in PATH to test them.
@Suite("Releases without a script")
struct DeleteCommandTests {
    private func cycle(_ redlock: Redlock) async throws {
        await (try redlock.acquire("r", ttl: .seconds(60), waitingUpTo: .seconds(10))).release()
    }

    /// Repeats the cycle until the condition holds. A lease that a busy machine holds for over 100 ms is released by a script.
    private func cycle(_ redlock: Redlock, until condition: () -> Bool) async throws {
        for _ in 0..<100 where !condition() { try await cycle(redlock) }
        #expect(condition())
    }

    /// The command that the node has, as its statistics name it; nil for none.
    private func deleteCommand(of node: LocalNode) -> String? {
        let trials = [["delifeq", "r", "x"], ["delex", "r", "IFEQ", "x"]]
        defer { node.command("CONFIG", "RESETSTAT") }
        return trials.first { node.command($0) == .integer(0) }?[0]
    }

    @Test("A server gets its own command if it has one, and the script otherwise", arguments: [false, true])
    func used(fencing: Bool) async throws {
        let cluster = try await startCluster(nodes: 2)
        let command = deleteCommand(of: cluster.nodes[0])
        let redlock = try Redlock.observed(cluster.urls) { $0.fencing = fencing }.redlock
        try await cycle(redlock) {
            "\(cluster.nodes[0].command("INFO", "commandstats") as Any)".contains("cmdstat_\(command ?? "del"):")
        }
        #expect(!cluster.hasKey("r"))
        await redlock.shutdown()
    }

    @Test("A user without the right to the command releases by the script")
    func denied() async throws {
        let cluster = try await startCluster(nodes: 2)
        if let command = deleteCommand(of: cluster.nodes[0]) {
            #expect(cluster.nodes[0].command("ACL", "SETUSER", "default", "-\(command)") == .status("OK"))
        }
        let redlock = try Redlock.patient(cluster.urls)
        try await cycle(redlock)
        #expect(!cluster.hasKey("r"))
        await redlock.shutdown()
    }

    @Test("A lease that was adopted is released, although its keys have the label of another process")
    func adopted() async throws {
        let cluster = try await startCluster(nodes: 2)
        let first = try Redlock.patient(cluster.urls)
        let second = try Redlock.observed(cluster.urls) { $0.holder = .anonymous }.redlock
        let ticket = try await first.acquire("r", ttl: .seconds(60), waitingUpTo: .seconds(10)).detach()
        await (try second.adopt(ticket)).release()
        #expect(!cluster.hasKey("r"))
        await first.shutdown()
        await second.shutdown()
    }

    @Test("A server that lacks the command of its version is sent it once, and the script from then on")
    func lacking() async throws {
        let releases = Locked<[String]>([])
        let server = try HostileServer(.lacksDelete(releases: releases))
        let cluster = try await startCluster(nodes: 1)
        let redlock = try Redlock.observed([server.url] + cluster.urls) { $0.quarantine = .off }.redlock
        var sinceDelete: [String] { releases.withLock { Array($0.drop { $0 != "DELIFEQ" }) } }
        try await cycle(redlock) { sinceDelete.count >= 3 }
        #expect(sinceDelete == ["DELIFEQ", "EVAL", "EVALSHA"])
        await redlock.shutdown()
        withExtendedLifetime(server) {}
    }
}
