internal import RedlockCore

/// The LISTEN/NOTIFY channel that tells the waiters for one key whose turn it is, and its followers of each change.
///
/// NOTIFY serializes commits across the whole server, so a release notifies only if there is a subscriber. Each
/// subscriber holds a shared advisory lock on the channel's number. A releasing client detects subscribers by trying to
/// acquire that lock exclusively. That is cheap, whereas reading `pg_locks` copies every lock of the server.
package struct PostgreSQLChannel {
    /// The advisory lock that means "any channel may have a subscriber". While it is held, every release sends a
    /// NOTIFY. A connection takes this lock when it has too many subscriptions to give each its own lock.
    static let anyChannel = Int64(bitPattern: "redlock: any channel".utf8.digest)

    package let number: Int64

    /// Derives the channel from a hash of the key, because a channel name is limited to 63 bytes. A hash collision is
    /// harmless: a waiter only retries too early.
    package init(_ key: [UInt8]) {
        number = Int64(bitPattern: key.digest)
    }

    var name: String { "redlock:" + String(UInt64(bitPattern: number), radix: 16) }

    /// Returns a SQL expression that sends a ``Channel/Message`` on the channel, unless there are no subscribers. The
    /// name and the number are SQL expressions too.
    ///
    /// - Parameter messages: A query that returns the message's payload, or no row. It runs only for subscribers.
    static func notification(_ messages: String, name: String, number: String) -> String {
        """
        CASE WHEN \(isFree("\(number)::bigint")) AND \(isFree("(\(anyChannel))::bigint")) THEN 0
        ELSE (SELECT count(pg_notify(\(name)::text, payload)) FROM (\(messages)) message (payload)) END
        """
    }

    private static func isFree(_ number: String) -> String {
        "CASE WHEN pg_try_advisory_lock(\(number)) THEN pg_advisory_unlock(\(number)) ELSE false END"
    }
}

/// The subscriptions of one connection.
struct PostgreSQLSubscriptions {
    /// The maximum number of subscriptions that get their own advisory lock. All others share one more lock,
    /// ``PostgreSQLChannel/anyChannel``. The limit leaves room for other programs in the server's shared lock table,
    /// which is sized for 64 locks per connection (`max_locks_per_transaction`).
    static let counted = 24

    /// The subscribed keys, by channel name.
    private(set) var keys: [String: [UInt8]] = [:]
    private var countedKeys: Set<[UInt8]> = []

    mutating func add(_ key: [UInt8]) -> [PostgreSQLCall] {
        let channel = PostgreSQLChannel(key)
        keys[channel.name] = key
        if countedKeys.count < Self.counted { countedKeys.insert(key) }
        return [
            .text("LISTEN \"\(channel.name)\""), locks("lock", channel: channel, isCounted: countedKeys.contains(key)),
        ]
    }

    mutating func remove(_ key: [UInt8]) -> [PostgreSQLCall] {
        let channel = PostgreSQLChannel(key)
        let unlisten = PostgreSQLCall.text("UNLISTEN \"\(channel.name)\"")
        // Skip the unlock if the key was never subscribed, as when the client's subscription limit was exceeded.
        guard keys.removeValue(forKey: channel.name) != nil else { return [unlisten] }
        return [unlisten, locks("unlock", channel: channel, isCounted: countedKeys.remove(key) != nil)]
    }

    /// Returns the query that acquires or releases a subscription's advisory lock. Several subscriptions can share one
    /// lock: PostgreSQL reference-counts the lock, and stores only one entry for it.
    private func locks(_ verb: String, channel: PostgreSQLChannel, isCounted: Bool) -> PostgreSQLCall {
        return .text(
            "SELECT pg_advisory_\(verb)_shared($1::bigint)",
            [.text(String(isCounted ? channel.number : PostgreSQLChannel.anyChannel))])
    }
}
