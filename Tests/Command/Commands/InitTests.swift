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
    @Test("`redlock init` ends the wait on new nodes, and refuses nodes that are in use")
    func initialize() async throws {
        let cluster = try await startCluster(nodes: 3, persistence: .none, isInitialized: false)
        let run = "$R run -n --node-timeout 10s r -- true"
        try await cluster.expect("$R init && $R init && \(run)", saying: "declared empty")
        try await RedisNode(server: cluster.nodes[0]).restart()
        try await cluster.expect("$R init", exits: 69, saying: "node has been used", "no node was declared empty")
        #expect(cluster.values(of: "redlock:node")[0] == nil)
    }

    @Test("A job on a new server names `redlock init`, and starts once that has run")
    func waitingJob() async throws {
        let cluster = try await startCluster(nodes: 1, isInitialized: false)
        let job = try cluster.start("exec $RUN --quarantine 1h -n r -- echo started")
        #expect(await job.skip(to: "redlock init").contains("quarantine: .off"))
        try await cluster.expect("$R init", saying: "declared empty")
        await job.expect(exit: 0, ["started"])
    }

    @Test("`redlock init` refuses once a client has noticed a loss, even if a new process came first")
    func afterLoss() async throws {
        let cluster = try await startCluster(nodes: 1, persistence: .none)
        let job = try cluster.start("exec $RUN --ttl 1m r -- sh -c 'echo started; read line'")
        await job.skip(to: "started")
        job.process.signal(SIGSTOP)
        try await cluster.restart()
        #expect(try await Redlock.firstAnswer(of: cluster.urls[0]).contains("redlock init"))
        try await eventually("the marker is stored") { cluster.hasKey("redlock:node") }
        job.process.signal(SIGCONT)
        try await eventually("the key is back") { cluster.hasKey("r") }
        try await cluster.expect("$R init", exits: 69, saying: "node has been used")
        job.write("finish")
        await job.expect(exit: 0)
    }

    @Test("A terminal shows the time that is left", .enabled(if: Terminal.isAvailable))
    func countdown() async throws {
        let cluster = try await startCluster(nodes: 1, isInitialized: false)
        let run = CLI.line(["run", "--quarantine", "1h", "r", "--", "echo", "started"], on: cluster.urls)
        let terminal = try Terminal(running: run)
        #expect(await terminal.read { $0.contains("ends in") }.contains("\r\u{1b}[Kredlock: the quarantine ends in 3"))
        try await cluster.expect("$R init")
        #expect(await terminal.read { _ in false }.contains("started"))
        #expect(await terminal.status() == .exited(0))
    }

    @Test("The library initializes new nodes with its own key prefix, and refuses after a loss")
    func library() async throws {
        let cluster = try await startCluster(nodes: 3, persistence: .none, isInitialized: false)
        let (redlock, _) = try Redlock.observed(cluster.urls) { ($0.quarantine, $0.keyPrefix) = (.endless, "app:") }
        for _ in 1...2 { try await redlock.initializeNodes() }
        #expect(await redlock.answer() == "granted")
        try await cluster.restart()
        try await eventually("the client has noticed") { cluster.hasKey("app:redlock:node") }
        let error = await #expect(throws: RedlockError.self) { try await redlock.initializeNodes() }
        #expect(error?.code == .unavailable && error?.message.contains("node has been used") == true)
        await redlock.shutdown()
    }
}
