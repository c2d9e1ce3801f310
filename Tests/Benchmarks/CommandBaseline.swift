import RedlockIO
import RedlockRedis

/// The cost of acquires and releases on the wire alone, on one blocking thread.
///
/// A batch is sent to all nodes, then all answers are read. With a depth of 1, a batch is one command; with a greater
/// depth, it is a pipeline.
protocol CommandBaseline: AnyObject {
    /// Sends these commands to all nodes, and reads the answers.
    func serve(
        acquires: some Collection<Int>, releases: some Collection<Int>
    ) throws(BenchError)
}

extension CommandBaseline {
    /// Runs cycles until the time is over. It blocks the calling thread.
    func run(depth: Int, for time: Duration, while mayRun: () -> Bool) throws(BenchError) -> Figures {
        var cycles = Samples()
        var halves = Samples()
        let cpu = ProcessUsage.cpuSeconds
        let start = Stopwatch.nanoseconds
        let end = start + time.nanoseconds
        var now = start
        while now < end, mayRun() {
            let begun = now
            try serve(acquires: 0..<depth, releases: 0..<0)
            let acquired = Stopwatch.nanoseconds
            try serve(acquires: 0..<0, releases: 0..<depth)
            now = Stopwatch.nanoseconds
            halves.add(acquired - begun)
            cycles.add(now - begun)
        }
        return Figures(
            cycles: cycles, acquires: halves, cyclesPerSample: depth, seconds: Double(now - start) / 1e9,
            cpuSeconds: ProcessUsage.cpuSeconds - cpu)
    }
}

/// The commands of a baseline: one acquire and one release for each key of a pipeline.
struct BaselineCommands {
    private static let ownerID = "0123456789012345678901234567890123456789"

    let acquires: [[String]]
    let releases: [[String]]

    /// - Parameter depth: The deepest pipeline.
    /// The release of the Redis documentation, which knows no waiters.
    static let release = Script(
        "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0")

    init(keyPrefix: String, depth: Int) {
        acquires = (0..<depth).map { ["SET", "\(keyPrefix)\($0)", Self.ownerID, "NX", "PX", "10000"] }
        releases = (0..<depth).map { ["EVALSHA", Self.release.digest, "1", "\(keyPrefix)\($0)", Self.ownerID] }
    }

    /// Connects to the nodes, and loads the script on each of them.
    static func connect(_ addresses: [NodeAddress]) throws(BenchError) -> [NodeClient] {
        var nodes: [NodeClient] = []
        for address in addresses {
            let node = try NodeClient(address)
            _ = try node.text(["SCRIPT", "LOAD", Self.release.source])
            nodes.append(node)
        }
        return nodes
    }
}
