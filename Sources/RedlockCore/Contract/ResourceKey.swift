/// The name of a resource, as a key for look-ups; or a ``NameList`` of several.
package struct ResourceKey: Hashable, Sendable {
    package let bytes: [UInt8]
    /// The hash of the bytes, computed once because there may be many bytes. The lowest bit says whether they are a list.
    private let digest: Int

    /// Hashes eight bytes at a time. An array hashes them one by one.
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

    /// A part of the hash. Different keys may have the same.
    var shortDigest: Int32 { Int32(truncatingIfNeeded: digest >> 1) }
    var isList: Bool { digest & 1 == 1 }
    /// The names of the list, or the one name.
    var names: [ResourceKey] { isList ? NameList.names(in: bytes).map { ResourceKey(bytes: $0) } : [self] }

    package func hash(into hasher: inout Hasher) { hasher.combine(digest) }
}
