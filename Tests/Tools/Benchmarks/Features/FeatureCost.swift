import RedlockCommandSupport
import RedlockHost
import RedlockPlatform
import RedlockServers

/// What one script of a ``Feature`` has cost.
struct FeatureCost: Sendable {
    let seconds: Double
    /// The processor time of the script and all its processes.
    let cpuSeconds: Double
    /// The peak memory of the script's largest process.
    let megabytes: Double
    var requests: Double?
    var serverCPUSeconds: Double?
}

extension FeatureCost {
    /// Runs a script, and prints its cost. The kernel keeps one peak of memory for all children of a process, so each
    /// script needs a parent of its own.
    static let subcommand = Subcommand(
        "cost", operands: "SCRIPT", summary: "runs a script, and prints its time, processor time and memory",
        run: { arguments in
            let start = Stopwatch.nanoseconds
            let script = "exec >/dev/null; " + (try arguments.words(atMost: 1).joined())
            let outcome = try ChildProcess.run(["bash", "-ec", script])
            let seconds = Double(Stopwatch.nanoseconds - start) / 1e9
            guard outcome.status == .exited(0) else {
                Console.say(outcome.text)
                return 1
            }
            let (cpuSeconds, megabytes) = ProcessUsage.children
            Console.say("\(seconds) \(cpuSeconds) \(megabytes)")
            return 0
        })

    /// Measures a feature's floor and then the feature, on a new server. Blocks the calling thread.
    static func measure(_ feature: Feature, size: Int) throws -> (own: FeatureCost, floor: FeatureCost) {
        let (server, other, folder) = (try feature.store.start(), try BenchStore.redis.start(), try TemporaryFolder())
        defer { withExtendedLifetime(folder) { for server in [server, other] { server.stop() } } }
        let variables = [
            "N=\(size)", "REDLOCK=\(buildFolder)/redlock", "SIM=\(buildFolder)/redlock-sim",
            "LOAD=\(executablePath) \(Workload.subcommand.name)", "REDLOCK_NODES=\(server.url)", "PORT=\(server.port)",
            "OTHER=\(other.url)", "FOLDER=\(folder.path)", "ETCDCTL_API=3",
        ]
        func run(_ script: String) throws -> FeatureCost {
            let before = try server.requests()
            let cpuBefore = try server.cpuSeconds?()
            let outcome = try ChildProcess.run(["env"] + variables + [executablePath, subcommand.name, script])
            let figures = outcome.lines.last?.split(separator: " ").compactMap { Double($0) } ?? []
            guard outcome.status == .exited(0), figures.count == 3 else {
                throw BenchError("\(feature.title) has failed at size \(size): \(script)\n\(outcome.text)")
            }
            let requests = try before.flatMap { before in try server.requests().map { $0 - before } }
            let serverCPU = try cpuBefore.flatMap { before in try server.cpuSeconds.map { try $0() - before } }
            return FeatureCost(
                seconds: figures[0], cpuSeconds: figures[1], megabytes: figures[2], requests: requests,
                serverCPUSeconds: serverCPU)
        }
        _ = try run("$REDLOCK init --never-used; $REDLOCK init --never-used --node $OTHER; " + feature.preparation)
        let floor = try run(feature.floor.script)
        return (try run(feature.script), floor)
    }
}
