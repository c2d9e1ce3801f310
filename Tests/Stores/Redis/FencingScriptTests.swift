import RedlockCore
import RedlockIO
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockRedis

/// The effects and replies of the fencing scripts on a real server.
@Suite(.throttled(.servers))
struct FencingScriptTests {
    private func run(_ cluster: LocalCluster, _ operation: Command.Operation, ownerID: UInt64 = 1) -> Answer {
        cluster.answer(to: Command(operation, key: [UInt8]("k".utf8), ownerID: OwnerID(number: ownerID)))
    }

    private func acquire(_ cluster: LocalCluster, _ number: Int64, ownerID: UInt64 = 1) -> Answer {
        run(cluster, .verb(.acquire(milliseconds: 60_000, .fenced(proposedToken: number))), ownerID: ownerID)
    }

    private func acquire(_ cluster: LocalCluster, name: String, token: Int64) -> Answer {
        defer { cluster.nodes[0].command("DEL", name) }
        let acquire = Verb.acquire(milliseconds: 60_000, .fenced(proposedToken: token))
        return cluster.answer(to: Command(.verb(acquire), key: [UInt8](name.utf8), ownerID: OwnerID(number: 1)))
    }

    @Test("A counter's key expires, also that of 0.1.0, and the counter outlives its key")
    func expiry() throws {
        let cluster = try LocalCluster(nodes: 1)
        let node = cluster.nodes[0]
        // Far ahead of the node's clock, so the mark does not reach it.
        let token: Int64 = 4_000_000_000_000_001
        node.command("SET", "{k}:fencing", String(token - 1))
        #expect(acquire(cluster, name: "k", token: 100) == .tooLow(token - 1))
        #expect(acquire(cluster, name: "k", token: token) == .granted)
        #expect(node.command("PERSIST", "{k}:fencing") == .integer(1))
        node.command("DEL", "{k}:fencing")
        #expect(acquire(cluster, name: "k", token: 100) == .tooLow(token))
        #expect(acquire(cluster, name: "other", token: WallClock.microseconds) == .granted, "one clock moves one name")
        // A client of 0.1.0 writes only the key, and a clean-up only the mark.
        node.command("SET", "{k}:fencing", "99")
        #expect(acquire(cluster, name: "k", token: 100) == .tooLow(token))
        node.command("DEL", "{k}:fencing")
        node.command("SET", Command.lowWaterMarkKey, String(token + 5))
        #expect(acquire(cluster, name: "k", token: 100) == .tooLow(token + 5))
    }

    @Test("A counter beyond all clocks has no TTL and no copy, so an operator can correct it")
    func hugeCounter() throws {
        let cluster = try LocalCluster(nodes: 1)
        #expect(acquire(cluster, name: "k", token: Limits.highestFencingToken - 1) == .granted)
        #expect(cluster.nodes[0].command("PTTL", "{k}:fencing") == .integer(-1))
        cluster.nodes[0].command("SET", "{k}:fencing", "99")
        #expect(acquire(cluster, name: "k", token: 100) == .granted)
    }

    @Test("A new name raises the mark, which replaces the counters that are over a minute older")
    func markReplacesCounters() throws {
        let cluster = try LocalCluster(nodes: 1)
        let start: Int64 = 1_700_000_000_000_000
        for number in 0..<Int64(100) {
            #expect(acquire(cluster, name: "invoice:\(number)", token: start + number * 10_000_000) == .granted)
        }
        #expect(cluster.nodes[0].command("ZCARD", "recent:" + Command.lowWaterMarkKey) == .integer(6))
        #expect(acquire(cluster, name: "late", token: start + 980_000_000) == .granted, "no order between names")
        cluster.nodes[0].command("DEL", "{invoice:93}:fencing", "{invoice:94}:fencing")
        #expect(acquire(cluster, name: "invoice:93", token: 1) == .tooLow(start + 930_000_000))
        #expect(acquire(cluster, name: "invoice:94", token: 1) == .tooLow(start + 940_000_000))
    }

    @Test("After a burst, each new name removes a limited number of counters", arguments: [0, 1_000_000])
    func burst(mark: Int) throws {
        let cluster = try LocalCluster(nodes: 1)
        let (node, recent) = (cluster.nodes[0], "recent:" + Command.lowWaterMarkKey)
        let fill = "for number = 1, \(2 * Script.countersPerExpiry) do redis.call('ZADD', KEYS[1], number, number) end"
        node.command("EVAL", fill, "1", recent)
        node.command("SET", Command.lowWaterMarkKey, String(mark))
        #expect(acquire(cluster, name: "a", token: WallClock.microseconds) == .granted)
        #expect(node.command("ZCARD", recent) == .integer(Int64(Script.countersPerExpiry) + 1))
        #expect(node.command("GET", Command.lowWaterMarkKey) == .string(String(max(mark, Script.countersPerExpiry))))
        #expect(acquire(cluster, name: "b", token: WallClock.microseconds) == .granted)
        #expect(node.command("ZCARD", recent) == .integer(2))
    }

    @Test("The low-water mark is used in place of a missing fencing counter")
    func lowWaterMarkReplacesNumber() throws {
        let cluster = try LocalCluster(nodes: 1)
        let node = cluster.nodes[0]
        node.command("SET", Command.lowWaterMarkKey, "500")
        #expect(acquire(cluster, 500) == .tooLow(500))
        #expect(run(cluster, .verb(.raise(to: 500))) == .tooLow(500))
        #expect(node.command("EXISTS", "{k}:fencing") == .integer(0))
        #expect(run(cluster, .verb(.raise(to: 501))) == .granted)
        // An existing number counts, whatever the low-water mark is.
        node.command("SET", Command.lowWaterMarkKey, "900")
        #expect(run(cluster, .verb(.raise(to: 502))) == .granted)
        #expect(node.command("GET", Command.lowWaterMarkKey) == .string("900"))
    }

    @Test(
        "A low-water mark that is not a number is an error, and nothing is set",
        arguments: ["x", "-1", "6755399441055744"])
    func invalidLowWaterMarkCases(value: String) throws {
        let cluster = try LocalCluster(nodes: 1)
        cluster.nodes[0].command("SET", Command.lowWaterMarkKey, value)
        guard case .failed(let error) = acquire(cluster, 100), case let text = error.text else {
            throw CancellationError()
        }
        #expect(
            text.hasPrefix(
                "FENCING the key of the low-water mark (redlock:fencing-low-water-mark) holds no whole number below"))
        #expect(cluster.nodes[0].command("EXISTS", "k") == .integer(0))
        // The script reads the low-water mark only if the number is missing.
        cluster.nodes[0].command("SET", "{k}:fencing", "99")
        #expect(acquire(cluster, 100) == .granted)
    }

    // MARK: Which numbers are accepted

    @Test("Only a token above the stored fencing counter is accepted")
    func higherOnly() throws {
        let cluster = try LocalCluster(nodes: 1)
        cluster.nodes[0].command("SET", "{k}:fencing", "100")
        #expect(acquire(cluster, 100) == .tooLow(100))
        #expect(cluster.nodes[0].command("EXISTS", "k") == .integer(1))
        #expect(run(cluster, .verb(.raise(to: 100))) == .tooLow(100))
        #expect(run(cluster, .verb(.raise(to: 99))) == .tooLow(100))
        #expect(run(cluster, .verb(.raise(to: 101))) == .granted)
        #expect(cluster.nodes[0].command("GET", "{k}:fencing") == .string("101"))
    }

    @Test("A lock that another client holds is unchanged, and so is its fencing counter")
    func heldByAnother() throws {
        let cluster = try LocalCluster(nodes: 1)
        #expect(acquire(cluster, 100, ownerID: 2) == .granted)
        guard case .refused(_, let left?, OwnerID(number: 2), 0) = acquire(cluster, 200) else {
            throw CancellationError()
        }
        #expect((1...60_000).contains(left.millisecondsRoundedUp))
        guard case .refused = run(cluster, .verb(.raise(to: 300))) else { throw CancellationError() }
        #expect(cluster.nodes[0].command("GET", "{k}:fencing") == .string("100"))
        // A key without a TTL, or one that is not a string, also counts as another client's.
        cluster.nodes[0].command("SET", "k", "foreign")
        #expect(acquire(cluster, 200) == .refused(remaining: .forever, owner: .foreign))
        cluster.nodes[0].command("DEL", "k")
        cluster.nodes[0].command("RPUSH", "k", "x")
        #expect(acquire(cluster, 200) == .refused(remaining: .forever, owner: .foreign))
        cluster.nodes[0].command("DEL", "k")
        #expect(run(cluster, .verb(.raise(to: 300))) == .missing)
        #expect(cluster.nodes[0].command("GET", "{k}:fencing") == .string("100"))
    }

    @Test(
        "A stored value that is not a number is an error, and nothing is set",
        arguments: [
            "", "no number", "-1", "1.5", "1e3", "0x10", " 7", "nan", "inf", "6755399441055744", "9007199254740990",
            "9007199254740991", "9007199254740992", "9223372036854775807", "99999999999999999999999",
        ])
    func invalidNumber(value: String) throws {
        let cluster = try LocalCluster(nodes: 1)
        cluster.nodes[0].command("SET", "{k}:fencing", value)
        let error = Answer.failed(
            .other,
            "FENCING the key of the counter holds no whole number below 6755399441055744; "
                + "see docs/operations/maintenance.md#correcting-a-fencing-counter")
        #expect(acquire(cluster, 100) == error)
        #expect(cluster.nodes[0].command("EXISTS", "k") == .integer(0))
        cluster.nodes[0].command("SET", "k", "0000000000000000000000000000000100000000")
        #expect(run(cluster, .verb(.raise(to: 100))) == error)
        #expect(cluster.nodes[0].command("GET", "{k}:fencing") == .string(value))
    }

    @Test("A fencing counter key of the wrong type is an error, and the lock is not set")
    func wrongType() throws {
        let cluster = try LocalCluster(nodes: 1)
        cluster.nodes[0].command("RPUSH", "{k}:fencing", "1")
        guard case .failed(let error) = acquire(cluster, 100), case let text = error.text else {
            throw CancellationError()
        }
        #expect(text.hasPrefix("FENCING the key of the counter: WRONGTYPE"))
        #expect(cluster.nodes[0].command("EXISTS", "k") == .integer(0))
    }

    @Test("Fencing tokens up to the maximum are stored exactly, and higher tokens are refused")
    func highestNumber() throws {
        let cluster = try LocalCluster(nodes: 1)
        #expect(acquire(cluster, Limits.highestFencingToken - 2) == .granted)
        #expect(run(cluster, .verb(.raise(to: Limits.highestFencingToken - 1))) == .granted)
        #expect(cluster.nodes[0].command("GET", "{k}:fencing") == .string("6755399441055743"))
        #expect(
            run(cluster, .verb(.raise(to: Limits.highestFencingToken - 1))) == .tooLow(Limits.highestFencingToken - 1))
        let error = Answer.failed(.other, "FENCING the proposed token is too high")
        #expect(run(cluster, .verb(.raise(to: Limits.highestFencingToken + 1))) == error)
        #expect(run(cluster, .verb(.raise(to: Limits.highestFencingToken))) == .granted)
        cluster.nodes[0].command("DEL", "k", "{k}:fencing")
        #expect(acquire(cluster, Limits.highestFencingToken + 1) == error)
        #expect(cluster.nodes[0].command("EXISTS", "k", "{k}:fencing") == .integer(0))
    }
}
