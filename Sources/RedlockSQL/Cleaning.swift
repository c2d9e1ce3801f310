/// When a client deletes the rows of locks that have ended, and where in the table.
///
/// Each client reads rows twice as fast as it may add them, so the clean-up keeps up with any rate of locks.
struct Cleaning {
    /// Rows that one clean-up reads.
    static let pageRows = 500
    /// The time between two clean-ups of a client that acquires few locks, in nanoseconds.
    static let interval: Int64 = 1_000_000_000

    /// The server ends a clean-up after so many milliseconds, because commands wait behind it. While an old transaction is open, the
    /// server keeps the rows that were deleted, and a page may lie behind millions of them.
    static let longestMilliseconds = 100
    /// The time after a clean-up that failed, in nanoseconds.
    static let retryDelay: Int64 = 5_000_000_000

    /// The key after which the next page begins, as hexadecimal digits; nil before the first write.
    private var cursor: String?
    private var writes = 0
    private var due = Int64.min
    private var retryAt = Int64.min

    /// Counts a command that may add a row.
    mutating func recordWrite(_ key: [UInt8]) {
        // The limit prevents a burst of clean-ups after a pause.
        writes = min(writes + 1, Self.pageRows)
        // A short process cleans one page only. The rows of its predecessors are near its own key, or before it.
        if cursor == nil { cursor = key.prefix(Int.random(in: 0...key.count)).hexadecimal }
    }

    /// Returns the cursor of a clean-up that is to begin now; nil if none is due.
    ///
    /// - Parameter isIdle: Whether no command waits.
    mutating func begin(isIdle: Bool, at now: Int64) -> String? {
        let isBehind = writes >= Self.pageRows / 2
        let isDueWhileIdle = writes > 0 && isIdle && now >= due
        guard now >= retryAt, isBehind || isDueWhileIdle else { return nil }
        writes = max(writes - Self.pageRows / 2, 0)
        due = now + Self.interval
        return cursor
    }

    /// - Parameter last: The last key of the page; nil if the page was empty.
    mutating func end(at last: String?) { cursor = last ?? "" }

    mutating func fail(at now: Int64) { retryAt = now + Self.retryDelay }
}
