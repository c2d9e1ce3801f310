import Redlock
import RedlockAdmin
import RedlockHost
import RedlockPlatform
import RedlockServers
import RedlockTestSupport
import RedlockTesting
import Testing

@testable import RedlockIntegrationSupport

@Suite("redlock init", .throttled(.servers))
struct InitTests {
    @Test("`--never-used` ends the wait on new nodes, and refuses nodes that are in use")
    func neverUsed() async throws {
        let cluster = try await startCluster(nodes: 3, persistence: .none, isInitialized: false)
        let declare = "$R init --never-used --quarantine 1s"
        try await cluster.expect("\(declare) && \(declare) && $RUN -n r -- true", saying: "declared empty", "ready")
        try await RedisNode(server: cluster.nodes[1]).restart()
        try await cluster.expect("$R init --quarantine 1s")
        try await RedisNode(server: cluster.nodes[0]).restart()
        try await cluster.expect(declare, exits: 69, saying: "node has been used", "no node was declared empty")
        #expect(cluster.values(of: "redlock:node")[0] == nil)
    }

    @Test("A second `--never-used` completes the first, also beside it")
    func interrupted() async throws {
        let cluster = try await startCluster(nodes: 3, isInitialized: false)
        await (try cluster.start("exec $R init --quarantine 1h")).skip(to: "waiting")
        try await cluster.expect("$R init --never-used --node \(cluster.urls[0])")
        try await cluster.expect("seq 8 | xargs -P 8 -I {} $R init --never-used --quarantine 1h")
        #expect(cluster.values(of: "redlock:node").allSatisfy { $0?.contains(" empty ") == true })
    }

    @Test("`--never-used` refuses nodes that were emptied just after it had declared them")
    func emptiedSoon() async throws {
        let cluster = try await startCluster(nodes: 3, isInitialized: false)
        try await cluster.expect("$R init --never-used")
        for node in cluster.nodes.prefix(2) { node.command("FLUSHALL") }
        try await cluster.expect("$R init --never-used", exits: 69, saying: "node has been used")
        // A new process takes the emptied nodes for new ones.
        try await cluster.start("exec $R init").skip(to: "waiting")
        try await cluster.expect("$R init --never-used", exits: 69, saying: "node has been used")
    }

    @Test("Nodes that refuse writes are not called ready", arguments: ["maxmemory", "min-replicas-to-write"])
    func refusedWrites(setting: String) async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.nodes[0].command("CONFIG", "SET", setting, "1")
        for option in ["", "--never-used"] { try await cluster.expect("$R init \(option)", exits: 69) }
    }

    @Test("Plain `init` waits for a server that is still starting")
    func lateServer() async throws {
        let cluster = try await startCluster(nodes: 1)
        cluster.nodes[0].kill()
        let call = try cluster.start("exec $R init --quarantine 1s")
        await call.skip(to: "waiting for a quorum")
        try await RedisNode(server: cluster.nodes[0]).restart()
        await call.skip(to: "the nodes are ready")
    }

    @Test("Plain `init` begins the quarantine, and returns when it has ended")
    func waits() async throws {
        let cluster = try await startCluster(nodes: 1, isInitialized: false)
        try await cluster.expect("$R init --quarantine 2s", saying: "is new", "waiting 2 s", "the nodes are ready")
        #expect(try await Redlock.firstAnswer(of: cluster.urls[0], quarantine: .seconds(2)) == "granted")
        #expect(try await Redlock.firstAnswer(of: cluster.urls[0]).hasPrefix("quarantined"))
    }

    @Test("Plain `init` outlasts a restart during its wait")
    func restartMeanwhile() async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .none, isInitialized: false)
        let call = try cluster.start("exec $R init --quarantine 6s")
        await call.skip(to: "waiting")
        try await RedisNode(server: cluster.nodes[0]).restart()
        await call.expect(exit: 0, ["the nodes are ready to grant locks"])
    }

    @Test("Plain `init` needs only a quorum, and `--never-used` all nodes")
    func minority() async throws {
        let cluster = try await startCluster(nodes: 3)
        cluster.nodes[0].kill()
        try await cluster.expect("$R init", saying: "refused", "a quorum of the nodes is ready")
        try await cluster.expect("$R init --never-used", exits: 69, saying: "no node was declared empty")
        cluster.nodes[1].kill()
        try await cluster.expect("$R init", exits: 69)
    }

    @Test("A job on a new server points to the help, and starts once the server is declared empty")
    func waitingJob() async throws {
        let cluster = try await startCluster(nodes: 1, isInitialized: false)
        let job = try cluster.start("exec $RUN --quarantine 1h -n r -- echo started")
        let message = await job.skip(to: "redlock help quarantine")
        #expect(!message.contains("--never-used") && !message.contains("off"))
        try await cluster.expect("$R help quarantine", saying: "--never-used", "durable=true", "two holders")
        try await cluster.expect("$R init --never-used --quarantine 1h", saying: "declared empty")
        await job.expect(exit: 0, ["started"])
    }

    @Test("`--never-used` is refused once a client has noticed a loss, even if a new process came first")
    func afterLoss() async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .none)
        let job = try cluster.start("exec $RUN --ttl 2m --quarantine 130s r -- sh -c 'echo started; read line'")
        await job.skip(to: "started")
        job.process.signal(SIGSTOP)
        try await cluster.restart()
        #expect(try await Redlock.firstAnswer(of: cluster.urls[0]).contains("is new"))
        try await eventually("the marker is stored") { cluster.hasKey("redlock:node") }
        job.process.signal(SIGCONT)
        try await eventually("the key is back") { cluster.hasKey("r") }
        try await cluster.expect("$R init --never-used --quarantine 130s", exits: 69, saying: "node has been used")
        job.write("finish")
        await job.expect(exit: 0)
    }

    @Test("A terminal shows the time that is left", .enabled(if: Terminal.isAvailable))
    func countdown() async throws {
        let cluster = try await startCluster(nodes: 1, isInitialized: false)
        let run = CLI.line(["run", "--quarantine", "1h", "r", "--", "echo", "started"], on: cluster.urls)
        let terminal = try Terminal(running: run)
        #expect(await terminal.read { $0.contains("ends in") }.contains("\r\u{1b}[Kredlock: the quarantine ends in 3"))
        try await cluster.expect("$R init --never-used --quarantine 1h")
        #expect(await terminal.read { _ in false }.contains("started"))
        #expect(await terminal.status() == .exited(0))
    }

    @Test("The library initializes new nodes with its own key prefix, and refuses after a loss")
    func library() async throws {
        let cluster = try await startCluster(nodes: 3, persistence: .none, isInitialized: false)
        let (redlock, _) = try Redlock.observed(cluster.urls) { ($0.quarantine, $0.keyPrefix) = (.endless, "app:") }
        for _ in 1...2 { try await redlock.initializeNodes(neverUsed: true) }
        #expect(await redlock.answer() == "granted")
        try await cluster.restart()
        try await eventually("the client has noticed") { cluster.hasKey("app:redlock:node") }
        let error = await #expect(throws: RedlockError.self) { try await redlock.initializeNodes(neverUsed: true) }
        #expect(error?.code == .unavailable && error?.message.contains("node has been used") == true)
        let waiting = Task { try await redlock.initializeNodes() }
        waiting.cancel()
        await #expect(throws: RedlockError.self) { try await waiting.value }
        await redlock.shutdown()
    }
}
