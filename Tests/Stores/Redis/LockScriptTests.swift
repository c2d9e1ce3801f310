import RedlockCore
import RedlockIO
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockRedis

/// Rare states that the random commands of Tests/Stores/Contract seldom reach, set up directly on a server.
@Suite(.throttled(.servers))
struct LockScriptTests {
    private static let (holders, queue) = ("k{k}:redlock-holders", "k{k}:redlock-queue")
    private static let permit = Mode.permit(0, of: 2)
    private static let acquire = Verb.acquire(milliseconds: 60_000, .contended)
    private static let entry = WaitQueue.Entry(order: .init(arrival: .seconds(9)), milliseconds: 60_000)

    private let cluster: LocalCluster
    private var server: LocalNode { cluster.nodes[0] }

    init() throws { cluster = try LocalCluster(nodes: 1) }

    @discardableResult
    private func send(_ verb: Verb, by owner: UInt64, _ mode: Mode = .exclusive, entry: WaitQueue.Entry? = nil)
        -> Answer
    {
        cluster.answer(to: Command(.verb(verb), key: [0x6b], ownerID: OwnerID(number: owner), mode: mode, entry: entry))
    }

    private func number(_ words: String...) -> Int64? {
        if case .integer(let number) = server.command(words) { number } else { nil }
    }

    /// Lets a holder of the first permit expire, while a holder of the second keeps the keys alive.
    private func expireFirstPermit() {
        send(Self.acquire, by: 1, Self.permit)
        send(Self.acquire, by: 2, .permit(1, of: 2))
        #expect(number("ZADD", Self.holders, "XX", "CH", "1", "0 \(OwnerID(number: 1))") == 1)
    }

    @Test("A first marker that arrives late is refused, because a flush may have followed its time")
    func lateMarker() throws {
        server.command("FLUSHALL")
        let now = Nanoseconds.seconds(try #require(number("EVAL", "return tonumber(redis.call('TIME')[1])", "0")))
        var formatter = CommandFormatter()
        let client = try BlockingClient(port: server.port)
        let replies = [now - .seconds(6), now + .seconds(60)].map {
            let marker = DataLossMarker(incarnation: "a", id: 1, cause: .firstUse, noticedAt: $0)
            return client.send(formatted: formatter.format(Command(marker: marker.description, insteadOf: nil)))
        }
        #expect(replies == [.integer(0), .integer(1)])
    }

    @Test("An expired permit is neither extended nor restored once another client has taken it")
    func expiredPermit() {
        expireFirstPermit()
        #expect(send(.extend(milliseconds: 60_000), by: 1, Self.permit) == .missing)
        #expect(send(Self.acquire, by: 3, Self.permit) == .granted)
        #expect(number("ZCARD", Self.holders) == 2, "the expired holder is removed")
        #expect(send(.repair(milliseconds: 60_000), by: 1, Self.permit).vote == .heldByAnother)
    }

    @Test("Holders whose lock key was deleted do not count, and are removed", arguments: [1, 300])
    func orphanedHolders(count: UInt64) {
        for owner in 1...count { send(Self.acquire, by: owner, .shared) }
        server.command("DEL", "k")
        #expect(send(.extend(milliseconds: 60_000), by: 1, .shared) == .missing)
        #expect(send(Self.acquire, by: 999, Self.permit) == .granted)
        #expect(number("ZCARD", Self.holders) == 1)
    }

    @Test("A semaphore whose holders were evicted grants nothing until its key expires")
    func evictedHolders() {
        send(Self.acquire, by: 1, Self.permit)
        server.command("DEL", Self.holders)
        #expect(send(Self.acquire, by: 2, Self.permit).vote == .heldByAnother)
    }

    @Test("A holder restores its permit if only the set of holders was evicted")
    func repairAfterEviction() {
        send(Self.acquire, by: 1, Self.permit)
        server.command("DEL", Self.holders)
        #expect(send(.extend(milliseconds: 60_000), by: 1, Self.permit) == .missing)
        #expect(send(.repair(milliseconds: 60_000), by: 1, Self.permit) == .repaired)
        #expect(send(Self.acquire, by: 2, Self.permit).vote == .heldByAnother)
    }

    @Test("The release of the last live holder leaves no key")
    func lastHolder() {
        expireFirstPermit()
        send(.release(), by: 2, .permit(1, of: 2))
        #expect(number("DBSIZE") == 0)
    }

    @Test("A reader beyond the limit gets an error, and no grant")
    func readerLimit() {
        send(Self.acquire, by: 1, .shared)
        let fill = "for i = 2, \(Limits.readers) do redis.call('ZADD', KEYS[1], 1e15, i) end"
        server.command("EVAL", fill, "1", Self.holders)
        #expect(send(Self.acquire, by: 2, .shared).errorKind != nil)
    }

    @Test("A repair gives a key that is still there the whole TTL")
    func repair() {
        send(Self.acquire, by: 1)
        #expect(send(.repair(milliseconds: 600_000), by: 1) == .granted)
        #expect(number("PTTL", "k") ?? 0 > 60_000)
    }

    @Test(
        "A queue expires, a release reserves the lock for its head, and a grant ends the wait",
        arguments: [Mode.exclusive, .shared])
    func waiter(mode: Mode) {
        send(Self.acquire, by: 1)
        #expect(send(Self.acquire, by: 2, mode, entry: Self.entry).vote == .heldByAnother)
        #expect(number("PTTL", Self.queue) ?? 0 > 0)
        send(.release(), by: 1)
        #expect(number("EXISTS", "k") == 1)
        #expect(send(Self.acquire, by: 2, mode, entry: Self.entry) == .granted)
        #expect(number("EXISTS", Self.queue) == 0)
    }

    @Test("A new waiter removes an expired entry behind a live one, so that dead waiters cannot fill the queue")
    func deadWaiter() {
        send(Self.acquire, by: 1)
        let expiry = WallClock.microseconds / 1_000 + 60_000
        server.command("ZADD", Self.queue, "0", "00 \(expiry) 120000 0 r", "0", "000 1 120000 0 r")
        send(Self.acquire, by: 2, entry: Self.entry)
        #expect(number("ZCARD", Self.queue) == 2)
    }

    @Test("Malformed entries of a queue block nobody")
    func malformedEntry() {
        server.command("ZADD", Self.queue, "0", "0 garbage")
        #expect(send(Self.acquire, by: 1) == .granted)
    }

    @Test("Without TIME, readers get the server's error", arguments: [acquire, .release()])
    func readerWithoutTime(verb: Verb) {
        server.command("ACL", "SETUSER", "default", "-time")
        guard case .failed(let error) = send(verb, by: 1, .shared) else { Issue.record("no error"); return }
        #expect(!error.text.contains("nil") && !error.text.contains("attempt to"))
    }

    @Test("The data-loss marker is replaced only if it has the expected value")
    func marker() {
        func replace(_ new: String, _ old: String...) -> BlockingClient.Answer? {
            server.command(["EVAL", Script.replaceMarker.source, "1", "m", new, ""] + old)
        }
        let replies = [replace("a"), replace("b"), replace("b", "x"), replace("c", "a")]
        #expect(replies == [1, 0, 0, 1].map { .integer($0) })
        #expect(server.command("GET", "m") == .string("c"))
    }

    @Test(
        "A batch treats each lock by its own state, even without MGET", arguments: [false, true],
        [Verb.release(), .extend(milliseconds: 600_000)])
    func batch(isMGETDenied: Bool, verb: Verb) throws {
        if isMGETDenied { server.command("ACL", "SETUSER", "default", "-mget") }
        let owner = OwnerID(number: 1)
        let values = [
            "own": "\(owner)", "awaited": "\(owner)", "other": "x", "reserved": "\(StoredValue.reservedPrefix)0",
        ]
        for (key, value) in values { server.command("SET", key, value, "PX", "60000") }
        server.command("ZADD", "awaited{awaited}:redlock-queue", "0", "0")
        var (batch, formatter) = (BatchScript(), CommandFormatter())
        for key in ["own", "awaited", "other", "reserved", "missing"] {
            let command = Command(.verb(verb), key: Array(key.utf8), ownerID: owner)
            batch.append(command, form: try #require(BatchScript.Form(command)))
        }
        let results: [Int64] = verb == .release() ? [1, 2, 0, 0, 0] : [1, 1, -1, 0, 0]
        #expect(
            try BlockingClient(port: server.port).send(formatted: formatter.format(batch))
                == .array(results.map { .integer($0) }))
    }

    @Test("In a batch of renewals, each kind of lock gets its own answer and its own TTL")
    func mixedBatch() throws {
        let cluster = try LocalCluster(nodes: 1)
        let locks: [(key: [UInt8], mode: Mode)] = [
            (Array("a".utf8), .shared), (NameList.joined([Array("b".utf8), Array("c".utf8)]), .several),
            (Array("d".utf8), .permit(1, of: 2)), (Array("e".utf8), .exclusive),
        ]
        var (batch, formatter) = (BatchScript(), CommandFormatter())
        for (index, (key, mode)) in locks.enumerated() {
            func command(_ verb: Verb, owner: UInt64) -> Command {
                Command(.verb(verb), key: key, ownerID: OwnerID(number: owner), mode: mode)
            }
            #expect(cluster.answer(to: command(.acquire(milliseconds: 100_000, .contended), owner: 1)) == .granted)
            batch.append(command(.extend(milliseconds: 1_000_000 * Int64(index + 1)), owner: 1), form: .extend)
            batch.append(command(.extend(milliseconds: 9_000_000), owner: 2), form: .extend)
        }
        let reply = try BlockingClient(port: cluster.nodes[0].port).send(formatted: formatter.format(batch))
        #expect(reply == .array([1, 0, 1, -1, 1, -1, 1, -1].map { .integer($0) }))
        for (key, thousands) in [("a", 1), ("b", 2), ("c", 2), ("d", 3), ("e", 4)] {
            let rounded = "return math.ceil(redis.call('TTL', KEYS[1]) / 1000)"
            #expect(cluster.nodes[0].command("EVAL", rounded, "1", key) == .integer(.init(thousands)), "\(key)")
        }
    }

    @Test("A release that also leaves a queue is not batched")
    func releaseWithEntry() {
        #expect(
            BatchScript.Form(Command(.verb(.release()), key: [1], ownerID: OwnerID(number: 1), entry: Self.entry))
                == nil)
    }
}
