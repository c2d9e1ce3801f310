import CRedlockHiredis
import RedlockIO

/// The baseline: the lowest cost that the wire allows.
///
/// The bytes of each command are prepared once. A batch is one write to each node and usually one read from it.
/// hiredis' reader finds the ends of the replies, and creates no objects for them.
final class WireBaseline: CommandBaseline {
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
