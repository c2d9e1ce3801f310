import Redlock
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

/// What nodes say about who holds a lock.
@Suite("The name of a holder", .throttled(.servers))
struct HolderTests {
    private func host() -> String {
        var name = [CChar](repeating: 0, count: 256)
        _ = unsafe gethostname(&name, name.count - 1)
        return String(decoding: name.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// The value of a key while it is held, and the names of the connections.
    private func look(
        _ cluster: LocalCluster, urls: [String]? = nil, _ holder: Redlock.Configuration.Holder
    ) async throws -> (value: String, clients: String, events: [Redlock.Event]) {
        let (redlock, events) = try Redlock.observed(urls ?? cluster.urls) { $0.holder = holder }
        let lease = try await redlock.acquire("lock:r", ttl: .seconds(30), waitingUpTo: .seconds(10))
        let value = cluster.values(of: "lock:r")[0] ?? ""
        let clients = cluster.nodes[0].command("CLIENT", "LIST")
        try await lease.extend()
        await lease.release()
        await redlock.shutdown()
        #expect(!cluster.hasKey("lock:r"))
        guard case .string(let list) = clients else { return (value, "", events.events) }
        return (value, list, events.events)
    }

    @Test("a key's value has the owner ID, host, PID, start time and label, and connections are named")
    func named() async throws {
        let cluster = try await startCluster(nodes: 1)
        let (value, clients, _) = try await look(cluster, .process(adding: "nightly report"))
        let words = value.split(separator: " ")
        try #require(words.count == 6, "\(value)")
        #expect(words[0].count == 40)
        #expect(words[1] == host())
        #expect(words[2] == "pid=\(getpid())")
        #expect(words[3].wholeMatch(of: /start=20\d\d-\d\d-\d\dT\d\d:\d\d:\d\dZ/) != nil)
        #expect(words[4...] == ["nightly", "report"])
        #expect(value.utf8.count <= 40 + 1 + 128)
        #expect(clients.contains("name=redlock:\(host()):\(getpid()) "), "\(clients)")
    }

    @Test("an anonymous holder stores only its owner ID, and does not name its connections")
    func anonymous() async throws {
        let cluster = try await startCluster(nodes: 1)
        let (value, clients, _) = try await look(cluster, .anonymous)
        #expect(value.utf8.count == 40)
        #expect(!clients.contains("name=redlock"))
    }

    @Test("a node that denies CLIENT SETNAME still votes, and nothing is reported")
    func refusedName() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.nodes[0].command("ACL", "SETUSER", "u", "on", ">p", "~*", "&*", "+@all", "-client|setname")
        let (_, clients, events) = try await look(
            cluster, urls: ["redis://u:p@127.0.0.1:\(cluster.nodes[0].port)"], .process)
        #expect(!clients.contains("name=redlock"))
        #expect(!events.contains { $0.reason?.contains("CLIENT") == true })
    }

    @Test(
        "a holder label that is too long or not printable ASCII is refused",
        arguments: [String(repeating: "x", count: 41), "a\nb", "ä"])
    func badText(text: String) {
        var configuration = Redlock.Configuration()
        configuration.holder = .process(adding: text)
        let error = #expect(throws: RedlockError.self) {
            try Redlock(nodes: ["redis://127.0.0.1:1"], configuration: configuration)
        }
        #expect(error?.code == .invalidArgument)
        #expect(error?.message.contains("40 bytes") == true, "\(error?.message ?? "")")
    }
}
