internal import RedlockCore
internal import RedlockIO

/// A request's place in the wait queue of a key.
///
/// Each waiter has a row in the lock table, so that waiters never wait for each other's commits, nor the holder for
/// theirs. The rule: *an acquire fails if its queue has a valid row that sorts before its own. It then
/// neither changes nor locks the key's row.*
///
/// | Column | Value |
/// | --- | --- |
/// | `resource` | the byte 0xFF, which no text has; the queue's name; the request's order |
/// | `owner` | empty |
/// | `expires` | the entry's expiry, less ``backdating`` |
/// | `fencing_token` | the entry's lifetime in ms, negated. An entry that expires later than that predates a clock change |
/// | `holder` | the waiter's label |
///
/// Transactions do not see each other's entries until they commit, so a release can notify a waiter that is leaving, or
/// miss one that is joining. Therefore a request also passes the turn on after it has left, and if it is refused a free
/// lock.
struct SQLPlace: Hashable, Sendable {
    /// The milliseconds by which `expires` precedes an entry's expiry. To every reader that knows no queues, the row is
    /// then that of a free lock. It is also the time after which a clean-up deletes such a row.
    static let backdating: Int64 = 10_000
    static let queueBytes = 1 + WaitQueue.nameDigits

    let key: [UInt8]
    /// The start of the `resource` of all rows in the queue.
    let queue: [UInt8]
    let entry: WaitQueue.Entry

    /// - Parameter entry: Nil for a request that ranks behind all waiters.
    init(_ key: [UInt8], entry: WaitQueue.Entry? = nil) {
        self.key = key
        queue = [0xff] + WaitQueue.name(of: key)
        self.entry = entry ?? WaitQueue.Entry()
    }

    /// The `resource` of this request's row.
    var row: [UInt8] { queue + entry.order.description.utf8 }
    var lifetime: Int64 { Int64(entry.milliseconds) }
}

extension SQLPlace {
    /// The result of ``SQLStatement/places(_:renewingAs:)`` for one place.
    struct State {
        /// The lock's holder; nil if the lock is free.
        let holder: OwnerID?
        let ahead: Int

        init(_ result: SQLResult) {
            holder = result.row[0].map { OwnerID($0.utf8) ?? .anonymous }
            ahead = Int(min(max(result[1] ?? 0, 0), Int64(Limits.waiters)))
        }
    }

    /// Returns this place's part of the result of ``SQLStatement/places(_:renewingAs:)``, for a ``State``.
    func result(in rows: [String?: [String?]]) -> SQLResult {
        SQLResult(row: [rows[key.hexadecimal]?[0], rows[queue.hexadecimal]?[0]])
    }
}
