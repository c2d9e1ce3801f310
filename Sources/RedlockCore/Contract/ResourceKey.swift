/// A resource name, or a ``NameList`` of several names, for use as a dictionary key.
package struct ResourceKey: Hashable, Sendable {
    package let bytes: [UInt8]
    /// The hash of the bytes, cached because a name can be long. The lowest bit is set if the bytes are a ``NameList``.
    private let digest: Int

    /// Creates a key, and computes its hash. For speed, the bytes are hashed eight at a time; `Array` would hash each
    /// byte separately.
    package init(bytes: [UInt8], isList: Bool = false) {
        self.bytes = bytes
        var hasher = Hasher()
        var start = 0
        while start + 8 <= bytes.count {
            hasher.combine((0..<8).reduce(0 as UInt64) { $0 | UInt64(bytes[start &+ $1]) &<< (8 &* $1) })
            start += 8
        }
        hasher.combine((start..<bytes.count).reduce(0 as UInt64) { $0 << 8 | UInt64(bytes[$1]) })
        hasher.combine(bytes.count)
        digest = hasher.finalize() & ~1 | (isList ? 1 : 0)
    }

    /// 32 bits of the hash. Different keys may have the same value.
    var shortDigest: Int32 { Int32(truncatingIfNeeded: digest >> 1) }
    var isList: Bool { digest & 1 == 1 }
    /// One key for each resource in the ``NameList``, or `[self]` if this key is not a list.
    var names: [ResourceKey] { isList ? NameList.names(in: bytes).map { ResourceKey(bytes: $0) } : [self] }

    package func hash(into hasher: inout Hasher) { hasher.combine(digest) }
}
