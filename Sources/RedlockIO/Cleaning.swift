/// Schedules clean-ups, which delete what does not expire by itself: SQL rows, and fencing counters in etcd. Each
/// clean-up scans one page of keys.
///
/// A busy client scans about two keys for each key that it may have created, so clean-ups keep up with new locks.
package struct Cleaning {
    /// The time between clean-ups while the client acquires few locks, in nanoseconds.
    static let interval: Int64 = 1_000_000_000
    /// The delay before a failed clean-up is retried, in nanoseconds.
    static let retryDelay: Int64 = 5_000_000_000

    private let pageKeys: Int
    /// The key after which the next clean-up starts; nil until `recordWrite` is called.
    private var cursor: [UInt8]?
    private var writes = 0
    private var due = Int64.min
    /// No clean-up begins before this time: one is under way, or has failed.
    private var blockedUntil = Int64.min

    /// - Parameter pageKeys: The number of keys that one clean-up scans.
    package init(pageKeys: Int) { self.pageKeys = pageKeys }

    /// Records a command that may create a key.
    package mutating func recordWrite(_ key: [UInt8]) {
        // Cap the count, because a high count would cause a long burst of clean-ups.
        writes = min(writes + 1, pageKeys)
        // Start the first scan near this key, at a random prefix such as "job:" for "job:42". A short-lived process
        // scans only one page, and its earlier runs probably left similar keys.
        if cursor == nil { cursor = Array(key.prefix(Int.random(in: 0...key.count))) }
    }

    /// Starts a clean-up if one is due, and returns its cursor. Returns nil if no clean-up is due.
    ///
    /// - Parameter isIdle: Whether no commands are waiting to be sent.
    package mutating func begin(isIdle: Bool, at now: Int64) -> [UInt8]? {
        let isBehind = writes >= pageKeys / 2
        let isDueWhileIdle = writes > 0 && isIdle && now >= due
        guard now >= blockedUntil, isBehind || isDueWhileIdle else { return nil }
        writes = max(writes - pageKeys / 2, 0)
        due = now + Self.interval
        blockedUntil = .max
        return cursor
    }

    /// Advances the cursor after a successful clean-up.
    ///
    /// - Parameter last: The last key of the page; nil if the page was not full. The scan then starts over, or it
    ///   would follow rising names forever.
    package mutating func end(at last: [UInt8]?) {
        cursor = last ?? []
        blockedUntil = .min
    }

    package mutating func fail(at now: Int64) { blockedUntil = now + Self.retryDelay }
}
