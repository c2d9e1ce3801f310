/// Schedules clean-ups, which delete the rows of released and expired locks. Each clean-up scans one page: the next
/// ``pageRows`` rows of the table.
///
/// A busy client scans about two rows for each row that it may have inserted, so clean-ups keep up with new locks.
struct Cleaning {
    /// The number of rows that one clean-up scans.
    static let pageRows = 500
    /// The time between clean-ups while the client acquires few locks, in nanoseconds.
    static let interval: Int64 = 1_000_000_000

    /// The statement timeout of a clean-up. While an old transaction is open, a scan may have to skip millions of
    /// deleted rows. Lock commands wait for the scan, so the timeout is short.
    static let longestMilliseconds = 100
    /// The delay before a failed clean-up is retried, in nanoseconds.
    static let retryDelay: Int64 = 5_000_000_000

    /// The key after which the next clean-up starts, in hexadecimal; nil until `recordWrite` is called.
    private var cursor: String?
    private var writes = 0
    private var due = Int64.min
    private var retryAt = Int64.min

    /// Records a command that may insert a row.
    mutating func recordWrite(_ key: [UInt8]) {
        // Cap the count, because a high count would cause a long burst of clean-ups.
        writes = min(writes + 1, Self.pageRows)
        // Start the first scan near this key, at a random prefix such as "job:" for "job:42". A short-lived process
        // scans only one page, and its earlier runs probably left rows with similar keys.
        if cursor == nil { cursor = key.prefix(Int.random(in: 0...key.count)).hexadecimal }
    }

    /// Starts a clean-up if one is due, and returns its cursor. Returns nil if no clean-up is due.
    ///
    /// - Parameter isIdle: Whether no commands are waiting to be sent.
    mutating func begin(isIdle: Bool, at now: Int64) -> String? {
        let isBehind = writes >= Self.pageRows / 2
        let isDueWhileIdle = writes > 0 && isIdle && now >= due
        guard now >= retryAt, isBehind || isDueWhileIdle else { return nil }
        writes = max(writes - Self.pageRows / 2, 0)
        due = now + Self.interval
        return cursor
    }

    /// Advances the cursor after a successful clean-up.
    ///
    /// - Parameter last: The last key of the page; nil if the page was empty. After an empty page, the scan starts
    ///   over.
    mutating func end(at last: String?) { cursor = last ?? "" }

    mutating func fail(at now: Int64) { retryAt = now + Self.retryDelay }
}
