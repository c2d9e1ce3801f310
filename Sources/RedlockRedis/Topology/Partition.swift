internal import RedlockCore

/// A subset of all resource names. Resources are divided into partitions to spread the load over the shards of a
/// cluster.
package struct Partition: Hashable, Sendable {
    /// The allowed range for the number of partitions. For each partition, a client needs one thread and one connection
    /// per node.
    package static let counts = 1...256
    /// The name, without prefix and hash tag, of the key that stores the number of partitions on a cluster.
    package static let countKey = "redlock:partitions"

    package let index: Int
    package let count: Int

    package init(_ index: Int = 0, of count: Int = 1) {
        self.index = index
        self.count = count
    }

    /// The partition of a key: its hash slot modulo the count. So keys with the same `{tag}` share a partition.
    package init(ofKey key: [UInt8], count: Int) {
        self.init(HashSlot.of(key) % count, of: count)
    }

    package static func all(_ count: Int) -> [Partition] { (0..<count).map { Partition($0, of: count) } }

    /// The hash tag of this partition's keys: `{redlock}` if there is only one partition. Otherwise each partition gets
    /// an equal range of hash slots. Its tag is `{redlock-COUNT-N}`, with the lowest N that hashes into that range.
    var tag: [UInt8] {
        guard count > 1 else { return [UInt8]("{redlock}".utf8) }
        let candidates = (0...).lazy.map { [UInt8]("{redlock-\(count)-\($0)}".utf8) }
        return candidates.first { HashSlot.of($0) * count / HashSlot.count == index }!
    }
}

/// The mapping of keys to cluster slots. See "Key distribution model" and "Hash tags" in the Redis Cluster
/// specification.
package enum HashSlot {
    static let count = 16_384

    static func of(_ key: [UInt8]) -> Int {
        // CRC-16/XMODEM.
        var crc: UInt16 = 0
        for byte in tag(of: key) ?? key[...] {
            crc ^= UInt16(byte) << 8
            for _ in 0..<8 { crc = crc & 0x8000 == 0 ? crc << 1 : crc << 1 ^ 0x1021 }
        }
        return Int(crc) % count
    }

    /// Returns the key's hash tag: the bytes between the first `{` and the next `}`, or nil if there are none.
    package static func tag(of key: [UInt8]) -> ArraySlice<UInt8>? {
        guard let open = key.firstIndex(of: UInt8(ascii: "{")),
            let close = key[open...].firstIndex(of: UInt8(ascii: "}")), close > open + 1
        else { return nil }
        return key[(open + 1)..<close]
    }
}
