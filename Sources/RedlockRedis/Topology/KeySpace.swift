internal import RedlockCore
internal import RedlockIO

/// The naming of a client's keys on a Redis node.
///
/// The rule: *on a cluster, all keys of a partition begin with the same hash tag.* The tag puts the keys on one shard,
/// which acts as the node. A script needs all its keys in one hash slot, and the ``DataLossMarker`` detects a loss only
/// on its own server.
package struct KeySpace: Hashable, Sendable {
    package let prefix: [UInt8]
    package let partition: Partition
    /// The hash tag that is prepended to every key. The tag is empty on a single server. It is also empty on a cluster
    /// with one partition, if the prefix already contains a hash tag.
    package private(set) var tag: [UInt8] = []
    package private(set) var isOnCluster = false

    /// A suffix of hexadecimal digits that makes the notification channels specific to this client, so that a release
    /// wakes one waiter instead of all. If two clients have the same suffix, they only receive unnecessary
    /// notifications.
    package var ownChannel = "0"

    /// Creates the key space for a single server.
    package init(prefix: [UInt8] = [], partition: Partition = Partition()) {
        self.prefix = prefix
        self.partition = partition
    }

    /// This key space, adapted for a cluster by adding the hash tag.
    var onCluster: KeySpace {
        var keys = self
        keys.isOnCluster = true
        if partition.count > 1 || HashSlot.tag(of: prefix) == nil { keys.tag = partition.tag }
        return keys
    }

    package var marker: [UInt8] { tag + prefix + DataLossMarker.name.utf8 }
    package var slot: Int { HashSlot.of(marker) }

    /// The key of the low-water mark, the value that is used in place of a missing fencing counter. If all other keys
    /// share a hash tag, this key gets the same tag, so that it is on the same shard. This matters even without a
    /// cluster, because a proxy may shard the keys.
    package var lowWaterMark: [UInt8] { sharedTag + Command.lowWaterMarkKey.utf8 }

    /// The key of the sorted set that has a copy of each counter until the low-water mark reaches it. The name ends
    /// like that of the mark, so that one ACL pattern covers both.
    package var recentCounters: [UInt8] { sharedTag + "recent:".utf8 + Command.lowWaterMarkKey.utf8 }

    /// A key that is never written, for the ``CommandTrial``. The ACL pattern of either the locks or the mark covers it.
    var trial: [UInt8] { tag + prefix + "trial:".utf8 + Command.lowWaterMarkKey.utf8 }

    private var sharedTag: [UInt8] { HashSlot.tag(of: marker).map { [UInt8]("{".utf8) + $0 + "}".utf8 } ?? [] }

    /// The key that stores the number of partitions. The key's name does not depend on that number, so all clients read
    /// the same key.
    var partitionCount: [UInt8] { KeySpace(prefix: prefix).onCluster.tag + prefix + Partition.countKey.utf8 }

    func tagged(_ command: Command) -> Command {
        var tagged = command
        let names = command.names.map { tag + $0 }
        tagged.key = command.mode == .several ? NameList.joined(names) : names[0]
        return tagged
    }

    /// The last word of the channel that all followers of a lock share.
    static let leaderChannel = "leader"

    /// What follows the key in the name of a channel.
    func channelSuffix(of topic: Channel.Topic) -> String { " \(topic == .leader ? Self.leaderChannel : ownChannel)" }

    func untagged(_ push: Push) -> Push {
        guard case .message(let message, let key) = push else { return push }
        let suffix = channelSuffix(of: message.topic).utf8.count
        return .message(message, key: [UInt8](key.dropFirst(tag.count).dropLast(suffix)))
    }
}
