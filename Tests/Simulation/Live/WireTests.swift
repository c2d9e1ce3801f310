import Redlock
import RedlockCore
import RedlockJSON
import RedlockServers
import RedlockSimulation
import RedlockTestSupport
import Testing

@testable import RedlockLive
@testable import RedlockSimulationTests

@Suite("Input and output of live runs", .throttled(.servers))
struct WireTests {
    private static let token = String(repeating: "0123456789", count: 3) + "abcdefabcd"
    private static let digest = String(repeating: "d", count: 40)

    private static func wire(_ words: [String]) -> [UInt8] {
        Array("*\(words.count)\r\n".utf8) + words.flatMap { Array("$\($0.utf8.count)\r\n\($0)\r\n".utf8) }
    }

    @Test("a reservation has no owner ID, and may last longer than the TTL")
    func reservation() {
        var options = SimulationOptions()
        options.ttl = options.fallbackDelay
        let (reserved, held) = ("redlock:reserved ff00000000000000", "\(Self.token) web-1")
        #expect(LiveKeys.ownerID(in: reserved).isEmpty)
        #expect(LiveKeys.ownerID(in: held) == Self.token)
        #expect(LiveKeys.longestLife(of: reserved, options) > 2 * options.ttl)
        #expect(LiveKeys.longestLife(of: held, options) == options.ttl)
    }

    @Test("the longest reservation is the lifetime that the library gives to an entry in the wait queue")
    func longestReservation() async throws {
        let cluster = try await onOwnThread { try LocalCluster(nodes: 1) }
        let node = cluster.nodes[0]
        node.declareEmpty()
        var soak = FaultSchedule(seed: 1)
        soak.options = .soak
        let configuration = Redlock.Configuration(soak, client: 0)
        let redlock = try Redlock(nodes: cluster.urls, configuration: configuration)
        #expect(node.command("SET", "r", Self.token, "PX", "600000") == .status("OK"))
        let waiter = Task { try await redlock.acquire("r", ttl: .seconds(2), waitingUpTo: .seconds(600)) }
        var entry: [Substring] = []
        try await eventually("the waiter is in the queue") {
            let firstEntry = "return redis.call('ZRANGE', redis.call('KEYS', '*queue*')[1], 0, 0)[1]"
            guard case .string(let member) = node.command("EVAL", firstEntry, "0") else { return false }
            entry = member.split(separator: " ")
            return true
        }
        waiter.cancel()
        await redlock.shutdown()
        // An entry begins with its order, its expiry, and its lifetime in milliseconds.
        let lifetime = try #require(Int64(entry[2]))
        #expect(LiveKeys.longestReservation(.soak) / 1_000_000 == lifetime)
    }

    @Test("the sniffer reads commands, however they are split", arguments: [1, 2, 7, 1_000])
    func sniffer(size: Int) {
        let commands = [
            ["PING"], ["SET", "redlock:live:3", Self.token, "NX", "PX", "100"],
            ["EVALSHA", Self.digest, "1", "redlock:live:3", Self.token], ["GET", ""],
        ]
        let bytes = commands.flatMap(Self.wire)
        var sniffer = CommandSniffer()
        var found: [[String]] = []
        for start in stride(from: 0, to: bytes.count, by: size) {
            sniffer.feed(Array(bytes[start..<min(start + size, bytes.count)])) { words in
                found.append(words.map { String(decoding: $0, as: UTF8.self) })
            }
        }
        #expect(found == commands)
    }

    @Test("the sniffer splits a script for many keys")
    func manyKeys() {
        var sniffer = CommandSniffer()
        var found: [[String]] = []
        sniffer.feed(Self.wire(["EVAL", "script", "2", "a", "b", Self.token + Self.digest, "100"])) { words in
            found.append(words.map { String(decoding: $0, as: UTF8.self) })
        }
        #expect(found == [["EVAL", "a", Self.token, "100"], ["EVAL", "b", Self.digest, "100"]])
    }

    @Test("the sniffer gives up on bytes that are not a command, and keeps no more than its limit")
    func nonsense() {
        var sniffer = CommandSniffer()
        var count = 0
        for _ in 0..<100 { sniffer.feed([UInt8](repeating: 65, count: 1_000)) { _ in count += 1 } }
        sniffer.feed(Self.wire(["PING"])) { _ in count += 1 }
        #expect(count == 0)
    }

    @Test("an owner ID is found after its key, and the digest of a script is not an owner ID")
    func token() throws {
        let resources = LiveKeys.resourcesByKey(count: 5)
        func find(_ words: [String]) -> WireOwnerID.Match? {
            WireOwnerID.find(in: words.map { Array($0.utf8) }, resources: resources)
        }
        let found = try #require(find(["EVALSHA", Self.digest, "1", "redlock:live:3", Self.token]))
        #expect(found.ownerID == Self.token)
        #expect(found.resource == 3)
        #expect(found.isRelease, "nothing follows the token")
        #expect(find(["SET", "redlock:live:3", Self.token, "NX", "PX", "100"])?.isRelease == false)
        #expect(find(["EVALSHA", Self.digest, "1", "redlock:live:3", Self.token, "100"])?.isRelease == false)
        #expect(find(["EVALSHA", Self.digest, "1", "other", Self.token]) == nil)
        #expect(find(["GET", "redlock:live:3"]) == nil)
    }

    @Test("client reports and commands round-trip through their line format")
    func lines() {
        var report = ClientReport(.lost, at: 123, worker: 2)
        report.hold = 7
        report.value = -5
        report.text = "the end of validity is near"
        #expect(ClientReport(line: report.line) == report)
        #expect(ClientReport(line: ClientReport(.ready, at: 1).line) == ClientReport(.ready, at: 1))
        for line in ["", "granted", "granted x 0 0 0 0 0 ", "dance 1 0 0 0 0 0 "] {
            #expect(ClientReport(line: line) == nil)
        }
        let orders: [ClientOrder] = [
            .acquire(worker: 1, resource: 2, ttl: 3, wait: 4, autoRenew: true), .extend(worker: 0, ttl: 9),
            .release(worker: 3), .cancel(worker: 1), .write(worker: 0, delay: 10), .work(client: 1, start: 3), .stop,
            .shutdown,
        ]
        for order in orders { #expect(ClientOrder(line: order.line) == order) }
        for line in ["", "acquire 1", "work 1", "extend a b", "dance"] { #expect(ClientOrder(line: line) == nil) }
    }

    @Test("each client is configured with the run's settings and its own")
    func configuration() throws {
        let schedule = try RunDescription(
            text:
                "workload script\nnode-timeout 70ms\nloss-margin 20ms\nfenced-clients 1\nclient-settings quarantine=7s,drift-factor=2%"
        ).schedule()
        let clients = [0, 1].map { Redlock.Configuration(schedule, client: $0) }
        #expect(clients.map(\.fencing) == [true, false] && clients.map(\.driftFactor) == [0.02, 0.01])
        #expect(clients.map(\.quarantine) == [.fixed(.seconds(7)), .automatic])
        #expect(clients.allSatisfy { $0.nodeTimeout == .milliseconds(70) && $0.lossMargin == .milliseconds(20) })
    }

    @Test("a schedule is stretched as a whole; times within a round trip scale with the delays")
    func stretching() throws {
        let scenario = try Scenario(named: "gc-pause-during-acquire")
        let live = scenario.live(stretch: 3)
        #expect(live.options.ttl == 3 * scenario.schedule.options.ttl)
        let ask = try #require(live.script.first)
        let pause = try #require(live.faults.first)
        #expect(ask.at == SimulationOptions.milliseconds(300))
        #expect(pause.at > ask.at && pause.at < ask.at + 2 * live.options.delay)
        // Logs are synced every real second, so this TTL is not stretched.
        #expect(try Scenario(named: "power-loss-everysec").live(stretch: 3).options.ttl == 2_000_000_000)
    }

    @Test("a soak has faults throughout, and the same faults for the same seed")
    func soak() {
        let options = SimulationOptions.soak
        let length = SimulationOptions.milliseconds(120_000)
        let schedule = FaultSchedule(soak: 7, options, .tolerated, lasting: length)
        #expect(schedule == FaultSchedule(soak: 7, options, .tolerated, lasting: length))
        #expect(schedule.faults.allSatisfy { $0.at < length })
        for part in 0..<6 {
            let part = Int64(part) * length / 6..<Int64(part + 1) * length / 6
            #expect(schedule.faults.contains { part.contains($0.at) })
        }
        #expect(
            !schedule.faults.contains { $0.kind == .skewNode && $0.amount > 0 }, "nothing that is not tolerated")
    }

    @Test(
        "a SET is found under a key with a prefix or a suffix",
        arguments: ["lock:redlock:live:3", "{redlock:live:3}:1"])
    func decoratedKey(key: String) {
        let words = ["SET", key, "owner", "NX", "PX", "100"].map { Array($0.utf8) }
        #expect(WireOwnerID.find(in: words, resources: LiveKeys.resourcesByKey(count: 5))?.resource == 3)
    }
}
