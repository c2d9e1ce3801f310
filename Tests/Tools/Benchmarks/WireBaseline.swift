import CRedlockHiredis
import RedlockIO
import RedlockRedis

/// The baseline: the lowest cost that the wire allows.
///
/// The bytes of each command are prepared once. A batch is one write to each node and usually one read from it.
/// hiredis' reader finds the ends of the replies, and creates no objects for them.
final class WireBaseline {
    private let nodes: [NodeClient]
    private let acquires: [[UInt8]]
    private let releases: [[UInt8]]
    private var batch: [UInt8] = []

    /// - Parameters:
    ///   - keyPrefix: The prefix of the keys: one key for each command of a pipeline.
    ///   - depth: The deepest pipeline.
    init(_ addresses: [NodeAddress], keyPrefix: String, depth: Int) throws(BenchError) {
        nodes = try BaselineCommands.connect(addresses)
        let commands = BaselineCommands(keyPrefix: keyPrefix, depth: depth)
        acquires = commands.acquires.map(Self.bytes)
        releases = commands.releases.map(Self.bytes)
    }

    /// The bytes of an array of strings ("Redis serialization protocol").
    static func bytes(_ words: [String]) -> [UInt8] {
        var bytes = [UInt8]("*\(words.count)\r\n".utf8)
        for word in words { bytes += Array("$\(word.utf8.count)\r\n\(word)\r\n".utf8) }
        return bytes
    }

    /// Sends these commands to all nodes, and then reads the answers.
    func serve(
        acquires acquiring: some Collection<Int>, releases releasing: some Collection<Int>
    ) throws(BenchError) {
        batch.removeAll(keepingCapacity: true)
        for index in acquiring { batch += acquires[index] }
        for index in releasing { batch += releases[index] }
        for node in nodes { try node.write(batch) }
        for node in nodes {
            try node.readReplies(acquiring.count, expecting: REDIS_REPLY_STATUS)
            try node.readReplies(releasing.count, expecting: REDIS_REPLY_INTEGER)
        }
    }
}

extension WireBaseline {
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
