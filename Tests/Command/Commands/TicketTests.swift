import FoundationEssentials
import Redlock
import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// Leases that pass from one process to another.
@Suite("Tickets", .throttled(.servers))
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

    @Test("a ticket round-trips through its text form, and malformed tickets are rejected")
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
        #expect(cluster.values(of: "r").allSatisfy { $0?.hasSuffix(" deploy 7") == true })
        let other = try await CLI.run(["acquire", "--nonblock", "-E", "9", "r"], on: cluster.urls)
        #expect(other.status == .exited(9))

        for node in cluster.nodes { node.command("PEXPIRE", "r", "50000") }
        #expect(try await CLI.run(["extend", ticket], on: cluster.urls).status == .exited(0))
        #expect(TestNodes(cluster).allSatisfy { $0.lifetime(of: "r") > .seconds(50) })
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
            #expect(bad.lines.first?.hasSuffix("invalid ticket; expected the output of `redlock acquire`") == true)
        }
    }

    @Test("acquire also sets its key on a node that connects after the quorum has granted")
    func slowNode() async throws {
        let cluster = try await startCluster(nodes: 3)
        cluster.nodes[2].pause()
        let program = try cluster.start("exec $ACQUIRE r")
        try await eventually("a quorum has the key") {
            cluster.nodes.prefix(2).allSatisfy { RedisNode(server: $0).value(of: "r") != nil }
        }
        // No event shows that a program does not exit.
        try await Task.sleep(for: .milliseconds(200))
        cluster.nodes[2].resume()
        await program.expect(exit: 0)
        #expect(!cluster.values(of: "r").contains(nil))
    }

    @Test("extend also reaches a node that connects after the quorum has extended")
    func slowNodeInExtension() async throws {
        let cluster = try await startCluster(nodes: 3)
        let ticket = try await cluster.expect("$ACQUIRE r")[0]
        cluster.onAll("EXPIRE", "r", "600")
        cluster.nodes[2].pause()
        let program = try cluster.start("exec $R extend $LOOK --connect-timeout 30s \(ticket)")
        try await eventually("a quorum has extended the key") {
            cluster.nodes.prefix(2).allSatisfy { RedisNode(server: $0).lifetime(of: "r") > .seconds(600) }
        }
        // No event shows that a program does not exit.
        try await Task.sleep(for: .milliseconds(200))
        cluster.nodes[2].resume()
        await program.expect(exit: 0)
        #expect(TestNodes(cluster)[2].lifetime(of: "r") > .seconds(600))
    }

    @Test("A signal while acquire waits for a hung node leaves no lock")
    func signalBesideHungNode() async throws {
        let cluster = try await startCluster(nodes: 3)
        try await initialize(cluster.urls)
        let healthy = cluster.nodes.prefix(2).map { RedisNode(server: $0) }
        cluster.nodes[2].pause()
        let program = try cluster.start("exec $R acquire --connect-timeout 60s r")
        try await eventually("a quorum has the key") { healthy.allSatisfy { $0.value(of: "r") != nil } }
        program.process.signal(SIGTERM)
        await program.expect(end: .signalled(SIGTERM))
        #expect(healthy.allSatisfy { $0.value(of: "r") == nil })
    }

    @Test("The fourth field of a ticket is its fencing token")
    func fencingTokenOfTicket() async throws {
        let cluster = try await startCluster(nodes: 1)
        let token = try await cluster.expect("$ACQUIRE --fencing r 2>/dev/null | cut -d. -f4")[0]
        try await cluster.expect("$R status $LOOK --json r", saying: "\"fencing_token\":\(token)")
    }

    @Test("release deletes by owner ID, also on nodes in quarantine, with other settings, and twice")
    func release() async throws {
        let cluster = try await startCluster(nodes: 3)
        try await initialize(cluster.urls, keyPrefix: "p:")
        let ticket = try await cluster.expect("$ACQUIRE --key-prefix p: --ttl 1h r")[0]
        let (release, one) = ("$R release --node-timeout 10s \(ticket)", "--node \(cluster.urls[0])")
        try await cluster.expect("$R extend \(one) \(ticket)", exits: 64, saying: "needs a quorum of 2")
        try await cluster.expect("\(release) \(one)", exits: 69, saying: "a different node list")
        #expect(cluster.values(of: "p:r")[0] == nil)
        try await cluster.expect(release, saying: "--key-prefix 'p:'")
        #expect(!cluster.hasKey("p:r"))
        try await cluster.expect(release, exits: 76)
        try await cluster.expect(
            "t=$($ACQUIRE --ttl 60s r); REDLOCK_NODES=${REDLOCK_NODES//127.0.0.1/localhost} $R release --node-timeout 10s $t"
        )
        let error = await #expect(throws: RedlockError.self) {
            try await Redlock.forTest(cluster.urls).adopt(LeaseTicket(ticket)!, autoRenew: false)
        }
        #expect(error?.message.contains("key prefix 'p:'") == true)
    }

    @Test("extend does not report a lease as lost while an unreachable node could complete its quorum")
    func extend() async throws {
        let cluster = try await startCluster(nodes: 3)
        let (redlock, _) = try Redlock.observed(cluster.urls) { _ in }
        let lease = try await redlock.acquire("r", ttl: .seconds(60), waitingUpTo: .zero)
        let ticket = LeaseTicket(lease).description
        let token = String(ticket.split(separator: ".")[1])
        await lease.release()
        await redlock.shutdown()
        let extend = "$R extend --node-timeout 10s \(ticket)"
        cluster.nodes[0].kill()
        try await cluster.expect(extend, exits: 76)
        cluster.nodes[1].command("SET", "r", token, "PX", "60000")
        try await cluster.expect(extend, exits: 69, saying: "may still be held")
    }

    @Test("acquire leaves no lock if nobody gets its ticket")
    func noTicket() async throws {
        let cluster = try await startCluster(nodes: 1)
        for output in [">/dev/full", ">&-", ">&3"] {
            try await cluster.expect("exec 3> >(:); wait $!; $ACQUIRE --ttl 60s r \(output)", exits: 74)
            #expect(!cluster.hasKey("r"))
        }
        // With a full pipe, the lease ends, or a signal comes, between the grant and the ticket.
        let full =
            "exec 3< <(:) 4<>/dev/fd/3; dd if=/dev/zero of=/dev/fd/4 oflag=nonblock 2>/dev/null; exec $ACQUIRE >&4"
        try await cluster.expect("\(full) --ttl 500ms other", exits: 74)
        let program = try cluster.start("\(full) --ttl 60s r")
        try await TestNodes(cluster).waitUntilAllHave("r")
        program.process.signal(SIGTERM)
        await program.expect(end: .signalled(SIGTERM))
        #expect(!cluster.hasKey("r"))
    }

    @Test("redlock acquire ignores REDLOCK_TTL, and redlock release exits with 76 if the lock was lost")
    func ticket() async throws {
        let cluster = try await startCluster(nodes: 1)
        let ticket = try await cluster.expect("REDLOCK_TTL=48s $ACQUIRE deploy")[0]
        #expect(TestNodes(cluster)[0].lifetime(of: "deploy") > .seconds(1_800))
        cluster.onAll("SET", "deploy", "another client", "EX", "3600")
        try await cluster.expect("$R release --node-timeout 10s \(ticket)", exits: 76)
    }
}
