internal import RedlockCore
internal import RedlockIO

/// Which keys a client uses on a Redis node.
///
/// A cluster runs a script only if its keys are in one hash slot, and the ``DataLossMarker`` speaks only for the server that has it. The
/// rule: *on a cluster, all keys of a partition begin with one hash tag.* So they are on one shard, and that shard is the node.
package struct KeySpace: Hashable, Sendable {
    package let prefix: [UInt8]
    package let partition: Partition
    /// The bytes before every key: empty on a single server, and if the prefix has a hash tag of its own.
    package private(set) var tag: [UInt8] = []
    package private(set) var isOnCluster = false

    /// Ends the names of the channels on which only this client is notified, so that a release wakes one waiter and not all.
    /// Hexadecimal digits. Clients that share them only get needless notifications.
    package var ownChannel = "0"

    /// The keys on a single server.
    package init(prefix: [UInt8] = [], partition: Partition = Partition()) {
        self.prefix = prefix
        self.partition = partition
    }

    /// The same client's keys on a cluster.
    var onCluster: KeySpace {
        var keys = self
        keys.isOnCluster = true
        if partition.count > 1 || HashSlot.tag(of: prefix) == nil { keys.tag = partition.tag }
        return keys
    }

    package var marker: [UInt8] { tag + prefix + DataLossMarker.name.utf8 }
    package var slot: Int { HashSlot.of(marker) }

    /// The key of the low-water mark of the fencing counters. If all keys have one hash tag, it has that tag too, because a proxy that looks
    /// like a single server may shard its keys.
    package var lowWaterMark: [UInt8] {
        let ownTag = HashSlot.tag(of: marker).map { [UInt8]("{".utf8) + $0 + "}".utf8 }
        return (ownTag ?? []) + Command.lowWaterMarkKey.utf8
    }

    /// The key that has the number of partitions. It is the same for any number.
    var partitionCount: [UInt8] { KeySpace(prefix: prefix).onCluster.tag + prefix + Partition.countKey.utf8 }

    func tagged(_ command: Command) -> Command {
        var tagged = command
        let names = command.names.map { tag + $0 }
        tagged.key = command.mode == .several ? NameList.joined(names) : names[0]
        return tagged
    }

    func untagged(_ push: Push) -> Push {
        guard case .message(let message, let key) = push else { return push }
        let suffix = ownChannel.utf8.count + 1
        return .message(message, key: [UInt8](key.dropFirst(tag.count).dropLast(suffix)))
    }
}
