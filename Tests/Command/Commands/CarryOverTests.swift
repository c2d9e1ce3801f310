import Redlock
import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockRedis
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock admin carry-over", .throttled(.servers))
struct CarryOverTests {
    @Test("carry-over gives new nodes the records of jobs and the minimum holds, and no short leases")
    func carryOver() async throws {
        let (old, new) = (try await startCluster(nodes: 1), try await startCluster(nodes: 1))
        try await old.expect(
            "$RUN --once 2026-12-01 a -- true; $RUN --at-least 1h $'{b\\xff}:fencing' -- true; $ACQUIRE --ttl 30s c")
        old.onAll("SET", "d", String(repeating: "x", count: 300_000))
        let carry = "REDLOCK_NODES='\(old.urls[0])|\(new.urls[0])' $R admin carry-over $LOOK"
        TestNodes(new)[0].refuse(.outOfMemory)
        try await old.expect(carry, exits: 69, saying: "3 could not be copied")
        TestNodes(new)[0].accept()
        try await old.expect("\(carry) a", saying: "new list: 2")
        try await old.expect(carry, saying: "new list: 3")
        #expect(TestNodes(new)[0].keyCount == 3)
        try await new.expect("$RUN --once 2026-12-01 a -- true", exits: 77)
        try await new.expect("$RUN -n $'{b\\xff}:fencing' -- true", exits: 75)
        TestNodes(new)[0].deleteAll()
        try await old.expect(carry.replacing("|", with: ","), saying: "of the nodes: 3")
        try await new.expect("$RUN --once 2026-12-01 a -- true", exits: 77)
        try await old.expect("\(carry) ''", exits: 64)
        try await old.expect("\(carry) --key-prefix p $(printf %01024d 0)", exits: 64, saying: "1025 bytes")
        old.nodes[0].kill()
        try await old.expect(carry, exits: 69, saying: "too few of the old nodes")
    }

    @Test("carry-over with one list fails while a node lacks a record")
    func carryOverToOneNode() async throws {
        let cluster = try await startCluster(nodes: 3)
        try await cluster.expect("$RUN --once 1 a -- true")
        TestNodes(cluster)[0].deleteAll()
        TestNodes(cluster)[0].refuse(.outOfMemory)
        try await cluster.expect("$R admin carry-over $LOOK", exits: 69)
    }

    @Test("A hold on one node is known by its mark: status names it, and carry-over copies it with a warning")
    func minorityHold() async throws {
        let cluster = try await startCluster(nodes: 3)
        cluster.nodes[0].command("SET", "a", String(repeating: "1", count: 32) + "686f6c64", "EX", "3600")
        try await cluster.expect("$R status $LOOK a", exits: 1, saying: "except for requests with a minimum hold")
        try await cluster.expect("$RUN -n --at-least 1h a -- true", exits: 75, saying: "--owner 111111111111")
        try await cluster.expect("$R admin carry-over $LOOK", saying: "if it is stale")
        #expect(!cluster.values(of: "a").contains(nil))
    }

    @Test("carry-over copies job records in pages")
    func recordsInPages() async throws {
        let (old, new) = (try await startCluster(nodes: 1), try await startCluster(nodes: 1))
        try await old.expect("$RUN --once 0 a -- true")
        old.onAll("EVAL", "for i=1,200 do redis.call('copy','a@0:redlock-run','a@'..i..':redlock-run') end", "0")
        // The delay makes the commands of a page gather, as on a network.
        let proxy = try LinkProxy(links: [delayed(new.nodes[0].port)])
        try proxy.start()
        defer { proxy.stop() }
        new.onAll("CONFIG", "RESETSTAT")
        try await old.expect(
            "REDLOCK_NODES='\(old.urls[0])|redis://127.0.0.1:\(proxy.ports[0])' $R admin carry-over $LOOK",
            saying: "new list: 202")
        #expect(try #require(InfoText(new.nodes[0].text("INFO"))["total_reads_processed"].flatMap { Int($0) }) < 200)
    }

    private func delayed(_ port: UInt16) -> LinkSettings {
        var link = LinkSettings(host: "127.0.0.1", port: port)
        link.delay = 20_000_000
        return link
    }

    @Test("carry-over copies all locks, even if they exceed one batch")
    func carryOverInSteps() async throws {
        let (old, new) = (try await startCluster(nodes: 1), try await startCluster(nodes: 1))
        try await old.expect("$RUN --at-least 1h a -- true")
        old.onAll("EVAL", "for i=1,200 do redis.call('copy','a',i) end", "0")
        try await old.expect(
            "REDLOCK_NODES='\(old.urls[0])|\(new.urls[0])' $R admin carry-over $LOOK", saying: "new list: 201")
        #expect(TestNodes(new)[0].keyCount == 201)
    }
}
