import Redlock
import RedlockAdmin
import RedlockCommandSupport
import RedlockPlatform
import RedlockServers

/// The demo: two clients compete for a lock on five nodes, while nodes are killed and restarted.
@main
struct Demo {
    static let resource: Resource = "demo:invoice-42"
    static let ttl = Duration.seconds(3)
    /// Outlasts the TTL, which is enough on servers without failovers. The default of 36 s would be dull to watch.
    static let quarantine = Duration.seconds(4)

    private static let help = """
        usage: redlock-demo
        Starts five redis-servers on this machine, kills some of them while two
        clients compete for one lock, and shows what happens. Takes about 20 seconds.
        """

    static func main() async throws {
        do {
            let arguments = try Arguments([[UInt8]](of: CommandLine.self).dropFirst(), options: [.help])
            _ = try arguments.words(atMost: 0)
            if arguments.has("help") {
                Console.say(help)
                return
            }
        } catch {
            Console.complain("redlock-demo: \(error)\n\(help)")
            exit(Program.usageCode)
        }
        try await show()
    }

    private static func show() async throws {
        let cluster: LocalCluster
        do {
            cluster = try LocalCluster(nodes: 5, persistence: .none)
        } catch {
            print("the demo cannot start its servers: \(error); `make demo` installs what is missing")
            exit(1)
        }
        let transcript = Transcript(nodes: cluster.urls.count)
        transcript.introduce(cluster, resource: resource, ttl: ttl)

        let anna = try Contender("Anna", cluster: cluster, transcript: transcript)
        try await anna.redlock.initializeNodes(neverUsed: true)
        let bert = try Contender("Bert", cluster: cluster, transcript: transcript)
        try await play(cluster, transcript: transcript, anna, bert)
        await anna.redlock.shutdown()
        await bert.redlock.shutdown()
        cluster.stop()
        transcript.end()
    }

    private static func play(
        _ cluster: LocalCluster, transcript: Transcript, _ anna: Contender, _ bert: Contender
    ) async throws {
        transcript.announce(
            "The new servers are initialized, as by `redlock init --never-used`, so Anna gets the lock at once.")
        let annasWork = Task { await anna.work(for: .seconds(60), waitingUpTo: .seconds(20)) }
        await transcript.waitForHolder()
        transcript.announce("Anna works. Bert requests the lock too, and has to wait.")
        let bertsWork = Task { await bert.work(for: .milliseconds(1_500), waitingUpTo: .seconds(60)) }
        try await Task.sleep(for: .milliseconds(1_200))

        transcript.announce(
            "kill -9 of all five nodes. They come back empty. Anna reclaims her lock and keeps working; Bert waits.")
        for node in cluster.nodes { node.kill() }
        for node in cluster.nodes { try node.start() }
        try await Task.sleep(for: .seconds(5))

        transcript.announce(
            "kill -9 of nodes 1 and 2. Anna has three of five: a quorum. She keeps the lock and renews it.")
        cluster.nodes[0].kill()
        cluster.nodes[1].kill()
        try await Task.sleep(for: .seconds(2))

        transcript.announce(
            "kill -9 of node 3. Two of five are not a quorum. Anna is told to stop before her lease expires.")
        cluster.nodes[2].kill()
        await annasWork.value

        transcript.announce(
            "Nobody can acquire the lock now. Then the nodes come back, and Bert gets it after their quarantine.")
        for node in cluster.nodes[..<3] { try node.start() }
        await bertsWork.value
    }
}
