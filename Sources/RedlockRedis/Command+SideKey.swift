package import RedlockCore

extension Command {
    /// The additional keys that a Redis node stores for a lock, besides the lock key itself.
    package enum SideKey: String, CaseIterable, Sendable {
        /// The key that stores the ``WaitQueue``.
        case queue
        /// The key that stores the readers of a shared lock, or the permit holders of a semaphore.
        case holders

        /// Returns the name of this side key, such as `r{r}:redlock-queue` for the lock key `r`. The name begins with
        /// the lock key, so that the same ACL pattern covers both keys. The braces put both keys in the same hash slot,
        /// for proxies that shard keys. If the lock key already contains braces, the name is `KEY/redlock-queue`
        /// instead.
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
