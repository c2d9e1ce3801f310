import RedlockCore
import RedlockIO
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockRedis

@Suite(.throttled(.servers))
struct TopologyTests {
    private let sender = NodeAddress.Endpoint.tcp(host: "seed", port: 1)

    private func range(_ first: Int64, _ last: Int64, _ members: (host: Reply, port: Int64)...) -> Reply {
        .list([.integer(first), .integer(last)] + members.map { .list([$0.host, .integer($0.port)]) })
    }

    @Test("A key has the slot that the server computes")
    func slots() throws {
        let server = try LocalCluster(nodes: 1, options: ["--cluster-enabled", "yes"])
        for key in ["123456789", "{a}b", "a{}{b}", "a{{b}}", "a}{b", "é", "a{b"] {
            #expect(
                server.nodes[0].command("CLUSTER", "KEYSLOT", key) == .integer(Int64(HashSlot.of([UInt8](key.utf8)))))
        }
    }

    @Test("The hash slots of the partitions are spread evenly over the slot range", arguments: [2, 12, 256])
    func spread(count: Int) {
        #expect(Partition.all(count).map { HashSlot.of($0.tag) * count / HashSlot.count } == Array(0..<count))
    }

    @Test("Tags and partitions never change, because clients of all versions must agree on them")
    func stable() {
        #expect(
            Partition.all(3).map { String(decoding: $0.tag, as: UTF8.self) } == [
                "{redlock-3-2}", "{redlock-3-0}", "{redlock-3-1}",
            ])
        #expect(Partition(ofKey: [UInt8]("123456789".utf8), count: 12).index == 0x31c3 % 12)
    }

    @Test(
        "A member without a host gets the queried node's host, and also its port if it is the only member"
    )
    func endpoints() throws {
        let map = try SlotMap(.list([range(0, 9, (.text(""), 2)), range(10, 19, (.text("::1"), 3))]), from: sender)
        #expect([0, 19, 20].map { map.owner(of: $0)?.endpoint.description } == ["seed:2", "[::1]:3", nil])
        #expect(
            try SlotMap(.list([range(0, 9, (.null, 2))]), from: sender).owner(of: 0)?.endpoint.description == "seed:2")
        for (host, owner) in [("", "seed:1"), ("other", "other:2")] {
            #expect(
                try SlotMap(.list([range(0, 9, (.text(host), 2))]), from: sender).owner(of: 0)?.endpoint.description
                    == owner)
        }
    }

    @Test("A member has the host name that it announces")
    func hostName() throws {
        let member = Reply.list([.text("10.0.0.1"), .integer(2), .text("id"), .list([.text("hostname"), .text("a")])])
        let map = try SlotMap(.list([.list([.integer(0), .integer(9), member])]), from: sender)
        #expect(map.owner(of: 0)?.hostName == "a")
    }

    @Test("A missing partition count is accepted only if the client did not try to store its own")
    func missingCount() {
        #expect(PartitionCheck.verdict(.success([.null]), keys: KeySpace()) == .same)
        let failure = ConnectionFailure("key redlock:partitions: OOM", kind: .notReady)
        #expect(PartitionCheck.verdict(.success([.error("OOM"), .null]), keys: KeySpace()) == .unknown(failure))
    }

    @Test("The tag of a partition comes before that of the prefix")
    func taggedPrefix() {
        let partition = Partition(1, of: 2)
        #expect(KeySpace(prefix: Array("{a}".utf8), partition: partition).onCluster.tag == partition.tag)
    }

    @Test("A client remembers a limited number of members")
    func members() throws {
        let map = try SlotMap(.list((1...100).map { range($0, $0, (.text("host"), $0)) }), from: sender)
        #expect(map.members.count == SlotMap.maximumMembers && map.shards == 100)
    }

    @Test("The member that sent the reply is remembered first, and only once")
    func senderComesFirst() throws {
        let reply = Reply.list([range(0, 9, (.text("other"), 2)), range(10, 19, (.text("seed"), 1))])
        #expect(try SlotMap(reply, from: sender).members.map(\.endpoint.description) == ["seed:1", "other:2"])
    }

    @Test("A malformed entry gives its slots no owner, and spoils no other entry")
    func malformed() throws {
        let entries = [
            .list([.integer(0), .integer(1), .list([.null])]),
            .null, .list([]), range(1, 0, (.null, 1)), range(0, 1), range(0, 1, (.null, 0)),
            range(0, 1, (.null, 65_536)),
            range(0, 1, (.text("a\u{1b}b"), 1)), range(0, 1, (.text(String(repeating: "a", count: 256)), 1)),
        ]
        let map = try SlotMap(.list(entries + [range(2, 3, (.text("a"), 1))]), from: sender)
        #expect(map.owner(of: 0) == nil && map.owner(of: 2) != nil)
        #expect(throws: ConnectionFailure.self) { try SlotMap(.ok, from: sender) }
    }

    @Test("Topology lookups are rate-limited per second")
    func lookups() throws {
        let known = KnownServers(loop: try EventLoop())
        // A new second may begin meanwhile.
        let admitted = (0..<1_000).count { _ in known.admitLookup() }
        #expect((KnownServers.lookupsPerSecond..<10 * KnownServers.lookupsPerSecond).contains(admitted))
    }

    @Test(
        "All usual spellings of a URL are accepted",
        arguments: [
            ("redis+sentinel://b,a:1/main/2", "a:1,b:26379/main/2"), ("sentinel://a/m", "a:26379/m/0"),
            ("redis-sentinel://u:p@a/m", "a:26379/m/0"), ("valkey+sentinel://[::1]/m%2Fn", "[::1]:26379/m/n/0"),
            ("redis+cluster://b,a", "a:6379,b:6379/0"), ("cluster://a/", "a:6379/0"), ("Valkey-Cluster://a:7", "a:7/0"),
        ])
    func spellings(url: String, database: String) throws {
        #expect(try NodeAddress(url).databaseDescription == database)
    }

    @Test(
        "A wrong URL is answered with the right form, and without its secrets",
        arguments: [
            ("redis+sentinel://a,b", "/NAME"), ("redis-sentinel://:secret@a#main", "#"),
            ("sentinel://a,a/m", "lists a member twice"),
            ("redis+sentinel://a/m?sentinel-password=x@secret", "%40"),
        ])
    func mistakes(url: String, advice: String) {
        let text = #expect(throws: NodeAddress.ParseError.self) { try NodeAddress(url) }?.description ?? ""
        #expect(text.contains(advice) && !text.contains("secret"), "\(text)")
    }

    @Test("The same Sentinels may be several nodes, for different primaries")
    func sameSentinels() throws {
        #expect(try NodeLists(["sentinel://a/one", "sentinel://a/two"]).addresses.count == 2)
        #expect(throws: NodeAddress.ParseError.self) { try NodeLists(["sentinel://a/one", "sentinel://a/one/1"]) }
    }
}
