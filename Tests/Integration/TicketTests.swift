import FoundationEssentials
import Redlock
import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

/// Leases that pass from one process to another.
@Suite("Tickets")
struct TicketTests {
    @Test("another client adopts a detached lease, with its fencing token", arguments: Store.all)
    func handOn(on store: Store) async throws {
        let nodes = try await startNodes(3, on: store)
        let first = try nodes.observed { $0.fencing = true }.redlock
        let second = try nodes.client()
        let lease = try await first.acquire("r", ttl: .seconds(60), waitingUpTo: .seconds(10))
        try await nodes.waitUntilAllHave("r")
        let ticket = try await lease.detach()
        #expect(!lease.isValid)
        await lease.release()
        await first.shutdown()
        #expect(nodes.hasKey("r"), "neither the release nor the shutdown ends the lock")

        let written = try JSONEncoder().encode([ticket])
        let adopted = try await second.adopt(
            try JSONDecoder().decode([LeaseTicket].self, from: written)[0], autoRenew: false)
        #expect(adopted.isValid)
        #expect(adopted.id == lease.id)
        #expect(adopted.fencingTokenIfAny == lease.fencingTokenIfAny && lease.fencingTokenIfAny != nil)
        try await adopted.extend()
        await adopted.release()
        try await nodes.waitUntilNoneHas("r")

        let error = await #expect(throws: RedlockError.self) { try await second.adopt(ticket, autoRenew: false) }
        #expect(error?.code == .lost)
        await second.shutdown()
    }

    @Test("a ticket is one word, and other words are no tickets")
    func text() throws {
        let token = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b"
        let word = "redlock1.\(token).10000.42.612f62..1"
        let ticket = try #require(LeaseTicket(word))
        #expect(ticket.resource == "a/b" && ticket.ttl == .seconds(10) && ticket.fencingToken == 42)
        #expect(ticket.description == word)
        #expect(LeaseTicket("redlock1.\(token).10000.-.61..1")?.fencingToken == nil)
        for bad in [
            "", "x", "redlock2.\(token).10000.-.61..1", "redlock1.\(token).0.-.61..1",
            "redlock1.\(token).10000.0.61..1",
            "redlock1.\(token).10000.-...1", "redlock1.\(token).10000.-.6..1", "redlock1.\(token).10000.-.zz..1",
            "redlock1.\(token.dropLast()).10000.-.61..1", word + "\n", word + ".61",
        ] { #expect(LeaseTicket(bad) == nil, "\(bad)") }
    }

    @Test("a script acquires, extends and releases a lock in steps that are different processes")
    func script() async throws {
        let cluster = try await startCluster(nodes: 3)
        let (lines, status) = try await CLI.run(
            ["acquire", "--ttl", "60s", "--holder", "deploy 7", "r"], on: cluster.urls)
        #expect(status == .exited(0), "\(lines)")
        try #require(lines.count == 1)
        let ticket = lines[0]
        // Each step ends when a quorum has answered.
        #expect(cluster.values(of: "r").count { $0?.hasSuffix(" deploy 7") == true } >= 2)
        let other = try await CLI.run(["acquire", "--nonblock", "-E", "9", "r"], on: cluster.urls)
        #expect(other.status == .exited(9))

        for node in cluster.nodes { node.command("PEXPIRE", "r", "50000") }
        #expect(try await CLI.run(["extend", ticket], on: cluster.urls).status == .exited(0))
        #expect(TestNodes(cluster).count { $0.lifetime(of: "r") > .seconds(50) } >= 2)
        let release = try Conversation(
            CLI.words(["release"], on: cluster.urls) + ["-"])
        release.write(ticket)
        #expect(await release.finish().status == .exited(0))
        #expect(cluster.values(of: "r").count { $0 == nil } >= 2)

        for step in ["extend", "release"] {
            let late = try await CLI.run([step, ticket], on: cluster.urls)
            #expect(late.status == .exited(76))
            #expect(late.lines.first?.contains("ticket's lease") == true)
            let bad = try await CLI.run([step, "nonsense"], on: cluster.urls)
            #expect(bad.status == .exited(64))
            #expect(bad.lines.first?.hasSuffix("invalid ticket; give the line that `redlock acquire` printed") == true)
        }
    }
}
