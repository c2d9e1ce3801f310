import Redlock
import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Locks that an operator takes away from their holders.
@Suite("Breaking a lock", .throttled(.servers))
struct BreakTests {
    @Test(
        "after breakLock, a waiter gets the lock at once, and the old holder's next extension fails",
        arguments: Store.available)
    func wakes(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let (holder, connections) = try nodes.observed()
        // So that it gets the key of every node.
        await connections.nodesConnected(3)
        let (waiter, events) = try nodes.observed { $0.fallbackDelay = .seconds(3_600) }
        let lease = try await holder.acquire("r", ttl: .seconds(60), waitingUpTo: .seconds(10))
        try await nodes.waitUntilAllHave("r")
        let waiting = Task { try await waiter.acquire("r", ttl: .seconds(60), waitingUpTo: .seconds(600)) }
        await events.wait(for: .retry)
        try await eventually("the waiter is subscribed") { nodes.allSatisfy { $0.subscribers(to: "r") != 0 } }

        let token = try #require(try await waiter.status(of: "r").owner?.id)
        // Enough digits to be the only one.
        #expect(try await waiter.breakLock("r", ownerID: String(token.prefix(12))) == 3)
        let next = try await waiting.value
        await #expect(throws: RedlockError.self) { try await lease.extend() }
        #expect(await lease.waitForLoss()?.code == .lost)

        // The owner ID is that of a lease that is over. Its successor stays.
        #expect(try await holder.breakLock("r", ownerID: token) == 0)
        #expect(try await waiter.status(of: "r").state == .held)
        try await next.extend()
        await next.release()
        await lease.release()
        await holder.shutdown()
        await waiter.shutdown()
    }

    @Test("breakLock leaves the lock in place if `ifHolder` does not match the holder")
    func otherHolder() async throws {
        let nodes = try await startNodes(1, on: .memory)
        let redlock = try nodes.client()
        let lease = try await redlock.acquire("r", ttl: .seconds(60), waitingUpTo: .zero)
        let token = try #require(try await redlock.status(of: "r").owner?.id)
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.breakLock("r", ownerID: token, ifHolder: "somebody else")
        }
        #expect(error?.code == .heldByAnother)
        #expect(nodes.hasKey("r"))
        #expect(try await redlock.breakLock("r", ownerID: token, ifHolder: "pid=") == 1)
        for bad in ["", "1234567", "r", String(repeating: "0", count: 41), "ABCDEF0123"] {
            let error = await #expect(throws: RedlockError.self) { try await redlock.breakLock("r", ownerID: bad) }
            #expect(error?.code == .invalidArgument)
        }
        await lease.release()
        await redlock.shutdown()
    }

    private static let token = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b"

    private func hold(_ cluster: LocalCluster) {
        for node in cluster.nodes { node.command("SET", "r", "\(Self.token) web-3 pid=7", "PX", "600000") }
    }

    @Test("redlock break deletes only keys with the given owner ID, and prints the lock's new state")
    func command() async throws {
        let cluster = try await startCluster(nodes: 3)
        hold(cluster)
        let other = try await CLI.run(["break", "r", "--owner", "00000000"], on: cluster.urls)
        #expect(other.status == .exited(1))
        #expect(other.lines[0].hasPrefix("no responding node has a key with this owner ID; 'r' is held by web-3"))
        let named = try await CLI.run(["break", "r", "--owner", Self.token, "--if-holder", "web-4"], on: cluster.urls)
        #expect(named.status == .exited(75))
        #expect(cluster.hasKey("r"))
        let done = try await CLI.run(["break", "r", "--owner", "9f86d081884c"], on: cluster.urls)
        #expect(done.status == .exited(0))
        #expect(done.lines == ["deleted on 3 of 3 nodes. Now 'r' is free."])
        #expect(!cluster.hasKey("r"))
        #expect(try await CLI.run(["break", "r"], on: cluster.urls).lines[0].contains("--owner is required"))
        #expect(try await CLI.run(["break", "r", "--owner", "x"], on: cluster.urls).status == .exited(64))
    }

    @Test(
        "redlock break asks for confirmation on a terminal, and deletes nothing without a yes",
        .enabled(if: Terminal.isAvailable))
    func confirmation() async throws {
        let cluster = try await startCluster(nodes: 1)
        hold(cluster)
        let line = "\(Programs.redlock) break --node-timeout 30s --node \(cluster.urls[0]) r --owner \(Self.token)"
        let hesitant = try Terminal(running: line)
        _ = await hesitant.read { $0.contains("[y/N]") }
        hesitant.type("n\n")
        #expect(await hesitant.status() == .exited(1))
        #expect(cluster.hasKey("r"))
        let certain = try Terminal(running: line)
        _ = await certain.read { $0.contains("[y/N]") }
        certain.type("y\n")
        #expect(await certain.status() == .exited(0))
        #expect(!cluster.hasKey("r"))
        hold(cluster)
        #expect(await (try Terminal(running: line + " --yes")).status() == .exited(0))
        #expect(!cluster.hasKey("r"))
    }

    @Test("break removes a reader, a permit, several names, and a minimum hold")
    func breaks() async throws {
        let token = String(repeating: "a", count: 40)
        let cluster = try await startCluster(nodes: 3)
        let end = (time(nil) + 600) * 1_000
        let values = [
            "redlock:readers", "redlock:permits 2", token,
        ]
        for (key, row) in [("k0", "r"), ("k1", "1")] {
            cluster.onAll("ZADD", "\(key){\(key)}:redlock-holders", "\(end)", "\(row) \(token)")
        }
        for (index, value) in values.enumerated() { cluster.onAll("SET", "k\(index)", value, "PX", "600000") }
        // The first node is wrong about the kind of lock and its holder.
        cluster.nodes[0].command("SET", "k2", values[0], "PX", "600000")
        cluster.nodes[0].command("ZADD", "k2{k2}:redlock-holders", "\(end)", "r \(token) liar")
        try await cluster.expect("$R status $LOOK k2", saying: "is held by an unnamed client")
        let command = "$R break $LOOK --owner \(token.prefix(12))"
        try await cluster.expect("\(command) --if-holder liar k2", exits: 75)
        try await cluster.expect("\(command) --if-holder '' k2", exits: 64)
        cluster.onAll("ACL", "SETUSER", "default", "-del")
        try await cluster.expect("\(command) k2", exits: 69)
        cluster.onAll("ACL", "SETUSER", "default", "+del")
        cluster.nodes[0].command("ZADD", "k2{k2}:redlock-holders", "\(end)", "r \(token) liar")
        try await cluster.expect("\(command) k0 k1 k2")
        #expect(TestNodes(cluster).map(\.keyCount) == [0, 0, 0])
    }
}
