import RedlockCore
import RedlockTestSupport
import Testing

@testable import RedlockRedis

/// The order of replies within one write, which a test cannot control on a real server. FailoverServiceTests has a real
/// `FLUSHALL`.
@Suite("The check of a node's marker after lock commands", .throttled(.computation))
struct MarkerCheckTests {
    private static let acquire = Command.Operation.verb(.acquire(milliseconds: 1))
    private static let marker = Reply.text("record")
    /// The statistics of a server that does not count evictions.
    private static let stats = Reply.text("")

    private var reader = AnswerReader()
    private var answers: [Answer] = []

    init() { reader.markerCheck = MarkerCheck(marker: Self.marker, handshake: .server(ServerInfo())) }

    /// Returns the number of reads with which the write ends.
    @discardableResult
    private mutating func write(_ operations: Command.Operation...) -> Int {
        reader.expect(operations.map { AnswerReader.Expectation($0) })
        return reader.expectMarkerIfNeeded()
    }

    private mutating func receive(_ replies: Reply...) throws {
        for reply in replies { try reader.read(reply, into: &answers) }
    }

    private mutating func receiveProbe(marker: Reply, evictions: Int? = nil, policy: String = "noeviction") throws {
        try receive(.text("run_id:a"), .text("role:master"), .list([.text("1700000000"), .text("0")]), marker)
        try receive(evictions.map(Self.stats) ?? .text(""), .text("maxmemory:9\r\nmaxmemory_policy:\(policy)"))
    }

    private static func stats(evictions: Int) -> Reply {
        .text("# Stats\r\nexpired_keys:7\r\nevicted_keys:\(evictions)\r\nevicted_clients:0\r\n")
    }

    /// Lets a probe show a server that can evict.
    private mutating func probeCache(evictions: Int) throws {
        write(.ask(.identity))
        try receiveProbe(marker: Self.marker, evictions: evictions, policy: "volatile-lru")
        answers = []
    }

    @Test("An eviction discards a grant whatever the server's policy was", arguments: ["noeviction", "volatile-lru"])
    mutating func readsEvictions(policy: String) throws {
        write(.ask(.identity))
        try receiveProbe(marker: Self.marker, evictions: 3, policy: policy)
        write(Self.acquire)
        try receive(.ok, Self.marker, Self.stats(evictions: 4))
        #expect(answers.last?.errorKind != nil)
    }

    @Test("After an eviction, only the answers that a lost key could explain fail, even if the marker has changed")
    mutating func evicted() throws {
        try probeCache(evictions: 0)
        let extend = Command.Operation.verb(.extend(milliseconds: 1))
        write(Self.acquire, Self.acquire, extend, extend, extend, .verb(.release()))
        try receive(.ok, .null, .integer(1), .integer(0), .integer(-1), .integer(1))
        try receive(.text("new"), Self.stats(evictions: 1))
        #expect(answers.map { $0.errorKind != nil } == [true, false, false, true, true, false])
    }

    @Test("Grants fail until a probe has told the engine of the eviction")
    mutating func untilProbe() throws {
        try probeCache(evictions: 0)
        for isKnown in [false, false, true] {
            if isKnown { try probeCache(evictions: 1) }
            write(Self.acquire)
            try receive(.ok, Self.marker, Self.stats(evictions: 1))
            #expect((answers.last == .granted) == isKnown)
        }
    }

    @Test("A probe that finds an eviction discards the grant before it")
    mutating func evictedBeforeProbe() throws {
        try probeCache(evictions: 0)
        write(Self.acquire, .ask(.identity))
        try receive(.ok)
        try receiveProbe(marker: Self.marker, evictions: 1)
        #expect(answers.count == 2 && answers[0].errorKind != nil)
    }

    @Test("Only a write with lock commands ends with a read of the marker")
    mutating func readsOnce() {
        let reads = [
            write(.ask(.clock)), write(Self.acquire, Self.acquire), write(),
            write(.replaceMarker("first", insteadOf: nil)),
            write(Self.acquire, .ask(.clock)),
        ]
        #expect(reads == [0, 2, 0, 0, 2])
    }

    @Test("Releases alone read the evictions only on a server that has evicted", arguments: [0, 1])
    mutating func releases(evictions: Int) throws {
        try probeCache(evictions: evictions)
        let reads = [write(.verb(.release())), write(Self.acquire, .verb(.release()))]
        #expect(reads == [1 + evictions, 2])
    }

    @Test("A grant waits for the marker, and no later answer overtakes it")
    mutating func order() throws {
        write(
            .replaceMarker("first", insteadOf: nil), Self.acquire, .replaceMarker("new", insteadOf: nil),
            .verb(.release()))
        try receive(.error("ERR first"), .ok, .integer(0), .integer(1))
        #expect(answers == [.failed(.other, "ERR first")])
        try receive(Self.marker, Self.stats)
        #expect(answers.dropFirst() == [.granted, .refused(), .released])
    }

    @Test("Each of several writes in flight waits for its own read of the marker")
    mutating func pipelined() throws {
        write(Self.acquire)
        write(.verb(.release()))
        try receive(.ok, Self.marker, Self.stats, .integer(1))
        #expect(answers == [.granted])
        write(.verb(.extend(milliseconds: 1)))
        try receive(Self.marker, .integer(0), Self.marker, Self.stats)
        #expect(answers == [.granted, .released, .missing])
    }

    @Test(
        "A grant is discarded if the marker is missing, different or unreadable",
        arguments: [Reply.null, .text("other"), .error("LOADING")])
    mutating func changed(marker: Reply) throws {
        write(Self.acquire)
        #expect(throws: ReplyReader.ProtocolError.markerChanged) { try receive(.ok, marker, Self.stats) }
        #expect(answers.isEmpty)
    }

    @Test("The answers of a batch script wait for the marker too")
    mutating func batch() throws {
        reader.expect([AnswerReader.Expectation(.verb(.release()), count: 3)])
        write()
        try receive(.list([1, 0, 0].map { .integer($0) }))
        #expect(answers.isEmpty)
        try receive(Self.marker)
        #expect(answers == [.released, .missing, .missing])
    }

    @Test("A new marker that a probe has reported is valid for later grants")
    mutating func probeBeforeGrant() throws {
        write(.ask(.identity), Self.acquire)
        try receiveProbe(marker: .text("new"))
        try receive(.ok, .text("new"), Self.stats)
        #expect(answers.count == 2 && answers.last == .granted)
    }

    @Test("A probe that finds a new marker discards the grant before it")
    mutating func probeAfterGrant() throws {
        write(Self.acquire, .ask(.identity))
        try receive(.ok)
        #expect(throws: ReplyReader.ProtocolError.markerChanged) { try receiveProbe(marker: .null) }
        #expect(answers.isEmpty)
    }

    @Test("The reply to a repeated AUTH is not taken for the marker or for a grant")
    mutating func signInAgain() throws {
        write(.verb(.release()))
        try receive(.integer(1))
        let skips = [reader.skipNextExpected(), reader.skipNextExpected()]
        #expect(skips == [true, false], "only one AUTH is in flight")
        write(Self.acquire)
        try receive(Self.marker, .ok, .null, Self.marker, Self.stats)
        #expect(answers.map(\.vote) == [.granted, .heldByAnother])
    }
}
