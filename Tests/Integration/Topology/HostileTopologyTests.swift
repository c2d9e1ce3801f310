import Redlock
import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Servers that lie about the topology, and proxies", .timeLimit(.minutes(3)), .throttled(.servers))
struct HostileTopologyTests {
    @Test(
        "A malformed reply, an oversized reply or a redirect loop is an error",
        arguments: ["redis+cluster://HOST", "redis+sentinel://HOST/main", "redis://HOST"],
        [
            HostileServer.Behaviour.sends("*1\r\n*3\r\n:0\r\n:16383\r\n:1\r\n"), .sends("*100000\r\n"), .floods,
            .sends(String(repeating: "*1\r\n$1\r\na\r\n", count: 5)),
            .answers(error: "MOVED 1 :0"), .redirects(to: "MOVED"), .redirects(to: "ASK"),
        ])
    func hostile(form: String, behaviour: HostileServer.Behaviour) async throws {
        let server = try HostileServer(behaviour)
        let (redlock, _) = try Redlock.observed([form.replacing("HOST", with: "127.0.0.1:\(server.port)")]) {
            ($0.nodeTimeout, $0.connectTimeout) = (.seconds(1), .seconds(1))
        }
        let start = ContinuousClock.now
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("r", ttl: .seconds(9), waitingUpTo: .seconds(1), autoRenew: false)
        }
        await redlock.shutdown()
        #expect([.unavailable, .accessDenied].contains(error?.code))
        #expect(Double(server.connections.count) < 60 * (start.duration(to: .now) / .seconds(1) + 1))
    }

    @Test("If the connection closes at INFO, the error suggests a proxy such as twemproxy")
    func twemproxy() async throws {
        let (proxy, shell) = (try HostileServer(.closesAtInfo), try await startCluster(nodes: 1))
        try await shell.expect("$RUN --node \(proxy.url) -n r -- true", exits: 69, saying: "twemproxy")
        try await shell.expect("$R doctor --time-limit 60s --node \(proxy.url)", exits: 69, saying: "twemproxy")
    }

    @Test("A node that has worked is not suspected of TLS or twemproxy when it closes new connections")
    func noHintAfterSuccess() async throws {
        let cluster = try await startCluster(nodes: 1)
        let forwarder = try LinkProxy(links: [LinkSettings(port: cluster.nodes[0].port)])
        try forwarder.start()
        defer { forwarder.stop() }
        let (redlock, events) = try Redlock.observed(["redis://127.0.0.1:\(forwarder.ports[0])"])
        await events.nodesConnected(1)
        cluster.nodes[0].kill()
        let error = await #expect(throws: RedlockError.self) {
            try await redlock.acquire("r", waitingUpTo: .seconds(1))
        }
        #expect(error?.description.contains("twemproxy") == false)
        await redlock.shutdown()
    }

    @Test("The doctor finds a server that refuses the keys of a fenced lock, and its advice cures that")
    func fencedKeys() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.onAll("ACL", "SETUSER", "default", "resetkeys", "~app:*")
        let (doctor, job) = ("$R doctor --time-limit 60s --json --key-prefix app:", "$RUN --key-prefix app: --fencing")
        try await cluster.expect("\(doctor) | grep noFencing", saying: "~{PREFIX*", "~*redlock:fencing-low-water-mark")
        cluster.onAll("ACL", "SETUSER", "default", "~{app:*", "~*redlock:fencing-low-water-mark")
        try await cluster.expect("! \(doctor) | grep noFencing && \(job) r -- true")
    }

    @Test("Behind one endpoint that shards its keys, the error and the doctor name a prefix that cures fenced locks")
    func shardedEndpoint() async throws {
        // Without INFO, a member of a cluster looks like a single server.
        let cluster = try await startCluster(
            nodes: 1, options: ["--cluster-enabled", "yes", "--rename-command", "INFO", ""], isInitialized: false)
        cluster.onAll("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
        let (job, cure) = ("$RUN --quarantine off", "--key-prefix '{app}:'")
        try await cluster.expect("\(job) --wait 1m r -- true")
        try await cluster.expect("\(job) -n --fencing r -- true", exits: 69, saying: "'{app}:'")
        try await cluster.expect("$R doctor --time-limit 60s --json | grep noFencing", saying: cure)
        try await cluster.expect("\(job) \(cure) --fencing r -- true")
    }

    @Test("Every script touches only the keys that it declares")
    func declaredKeys() async throws {
        let server = try await startCluster(nodes: 1)
        let monitor = try Conversation(["redis-cli", "-p", "\(server.nodes[0].port)", "monitor"])
        await monitor.skip(to: "OK")
        try await server.expect(
            """
            for kind in '' --shared '--permits 2' --fencing '--fencing s' '--at-least 10ms' '--once 2030-01-01T03:00'; do
                $RUN --ttl 3s $kind r -- sleep 1.1 & $RUN --ttl 3s $kind r -- $R status $LOOK r; wait
            done 2>&1
            """)
        let redlock = try Redlock.forTest(server.urls)
        await withTaskGroup { group in
            for index in 0..<64 {
                group.addTask { try? await redlock.withLock("r\(index)", waitingUpTo: .zero) { try await $0.extend() } }
            }
        }
        await redlock.shutdown()
        server.nodes[0].command("ECHO", "end")
        var (declared, touched): ([Substring], Int) = ([], 0)
        while let line = await monitor.readLine(), !line.contains("ECHO") {
            let words = line.dropLast().split(separator: "\" \"")
            if !line.contains(" lua] ") {
                declared = words[0].contains("EVAL") ? Array(words[3..<3 + (Int(words[2]) ?? 0)]) : []
            } else if !["time", "publish"].contains(where: words[0].lowercased().hasSuffix) {
                #expect(declared.contains(words[1]), "\(line)")
                touched += 1
            }
        }
        #expect(touched > 100)
        monitor.process.signal(15)
    }
}
