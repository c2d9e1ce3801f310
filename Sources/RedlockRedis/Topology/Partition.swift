internal import RedlockCore

/// One of the parts into which the names of locks are divided, so that the shards of a cluster share the load.
package struct Partition: Hashable, Sendable {
    /// The allowed numbers of partitions. Each costs a client a thread, and a connection to each node.
    package static let counts = 1...256
    /// The end of the key in which a cluster keeps the number of partitions.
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

    /// `{redlock}` for a single partition. Otherwise the slots are cut into `count` equal ranges, and the tag is the first of
    /// `{redlock-COUNT-0}`, `{redlock-COUNT-1}`, … whose slot is in the range with this index.
    var tag: [UInt8] {
        guard count > 1 else { return [UInt8]("{redlock}".utf8) }
        let candidates = (0...).lazy.map { [UInt8]("{redlock-\(count)-\($0)}".utf8) }
        return candidates.first { HashSlot.of($0) * count / HashSlot.count == index }!
    }
}

/// How a cluster assigns keys to slots: "Key distribution model" and "Hash tags" in the Redis Cluster specification.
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

    /// The bytes between the first `{` and the next `}`; nil if there are none.
    package static func tag(of key: [UInt8]) -> ArraySlice<UInt8>? {
        guard let open = key.firstIndex(of: UInt8(ascii: "{")),
            let close = key[open...].firstIndex(of: UInt8(ascii: "}")), close > open + 1
        else { return nil }
        return key[(open + 1)..<close]
    }
}
