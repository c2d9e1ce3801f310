import RedlockCore
import RedlockIO
import RedlockRedis
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockBenchmarks

/// The baseline sends the same commands as the library, and nothing else.
@Suite("The baseline of the bench", .throttled(.servers))
struct BaselineTests {
    private func formatted(_ operation: Command.Operation, _ key: String) -> String {
        var formatter = CommandFormatter()
        var bytes: [UInt8] = []
        let command = Command(operation, key: Array(key.utf8), ownerID: OwnerID(number: 0))
        bytes += formatter.format(command)
        return String(decoding: bytes, as: UTF8.self)
    }

    /// The bytes of a command, with zeros instead of the owner ID.
    private func text(_ words: [String]) -> String {
        let digits = String(repeating: "0", count: 40)
        return String(
            decoding: WireBaseline.bytes(
                words.map { $0.utf8.count == 40 && $0 != Script.release.digest ? digits : $0 }),
            as: UTF8.self)
    }

    @Test("The acquires of a baseline are the library's, byte for byte, except for the owner ID")
    func commands() {
        let commands = BaselineCommands(keyPrefix: "baseline:", depth: 12)
        #expect(commands.acquires.count == 12 && commands.releases.count == 12)
        for index in [0, 9, 11] {
            #expect(
                text(commands.acquires[index]) == formatted(.verb(.acquire(milliseconds: 10_000)), "baseline:\(index)"))
        }
    }

    @Test("The baseline sets its keys on all nodes, and deletes them")
    func cycles() throws {
        let cluster = try LocalCluster(nodes: 3, persistence: .none)
        defer { cluster.stop() }
        let addresses = try cluster.urls.map { try NodeAddress($0) }
        let baseline = try WireBaseline(addresses, keyPrefix: "f:", depth: 300)
        try baseline.serve(acquires: 0..<300, releases: 0..<0)
        let clients = try addresses.map { try NodeClient($0) }
        for client in clients { #expect(try client.text(["GET", "f:299"]).utf8.count == 40) }
        // A held key is not granted again, and the baseline reports that.
        #expect(throws: BenchError.self) { try baseline.serve(acquires: 0..<1, releases: 0..<0) }
        let next = try WireBaseline(addresses, keyPrefix: "f:", depth: 300)
        try next.serve(acquires: 0..<0, releases: 0..<300)
        let figures = try next.run(depth: 2, for: .milliseconds(20)) { true }
        #expect(figures.cycles > 0 && figures.cycles % 2 == 0)
        for client in clients { #expect(try client.text(["GET", "f:0"]) == "") }
    }
}
