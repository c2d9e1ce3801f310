import CRedlockHiredis
import RedlockIO

/// The wire with the blocking calls of hiredis, as they are usually used: each command is formatted when it is sent,
/// and each reply becomes an object.
final class HiredisBaseline: CommandBaseline {
    private let nodes: [NodeClient]
    private let acquires: [CommandWords]
    private let releases: [CommandWords]

    /// - Parameters:
    ///   - keyPrefix: The prefix of the keys: one key for each command of a pipeline.
    ///   - depth: The deepest pipeline.
    init(_ addresses: [NodeAddress], keyPrefix: String, depth: Int) throws(BenchError) {
        nodes = try BaselineCommands.connect(addresses)
        let commands = BaselineCommands(keyPrefix: keyPrefix, depth: depth)
        acquires = commands.acquires.map { CommandWords($0) }
        releases = commands.releases.map { CommandWords($0) }
    }

    func serve(
        acquires acquiring: some Collection<Int>, releases releasing: some Collection<Int>
    ) throws(BenchError) {
        for node in nodes {
            for index in acquiring { node.append(acquires[index]) }
            for index in releasing { node.append(releases[index]) }
        }
        // hiredis writes appended commands only when an answer is requested. So write to all nodes before reading
        // from one.
        for node in nodes { try node.flush() }
        for node in nodes {
            for _ in acquiring { try node.readReply(expecting: REDIS_REPLY_STATUS) }
            for _ in releasing { try node.readReply(expecting: REDIS_REPLY_INTEGER) }
        }
    }
}
