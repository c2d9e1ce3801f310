package import RedlockCore

extension Command {
    /// What a node keeps beside the key of a lock.
    package enum SideKey: String, CaseIterable, Sendable {
        /// The ``WaitQueue``.
        case queue
        /// The readers, or the holders of permits.
        case holders

        /// `r{r}:redlock-queue` for the resource `r`. It begins with the lock's key, so an ACL pattern for that covers it. The braces put
        /// it into the same hash slot, for proxies that spread keys. A key with braces of its own gets `/` instead.
        package func beside(_ key: [UInt8]) -> [UInt8] {
            var sideKey: [UInt8] = []
            write(beside: key, to: &sideKey)
            return sideKey
        }

        func write(beside key: [UInt8], to bytes: inout [UInt8]) {
            bytes += key
            if key.contains(UInt8(ascii: "}")) {
                bytes += "/".utf8
            } else {
                bytes += "{".utf8
                bytes += key
                bytes += "}:".utf8
            }
            bytes += suffix.utf8
        }

        package var suffix: String { "redlock-\(rawValue)" }
    }
}
