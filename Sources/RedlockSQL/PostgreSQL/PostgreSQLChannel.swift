internal import RedlockCore

/// The channel on which clients learn what becomes of a key, and the advisory locks that show who listens to it.
///
/// NOTIFY makes all commits of a server wait for each other, so it is used only if somebody listens. A subscriber has a shared
/// advisory lock on the number of the channel. Others find out by trying to get that lock. That is cheap, whereas `pg_locks` copies
/// every lock of the server.
package struct PostgreSQLChannel {
    /// The number that a subscriber locks instead of all channels beyond ``PostgreSQLSubscriptions/counted``.
    static let anyChannel = Int64(bitPattern: "redlock: any channel".utf8.digest)

    package let number: Int64

    /// A name has 63 bytes at most, so it is made from a hash. If two keys share a channel, a client asks for its lock too early,
    /// and no more.
    package init(_ key: [UInt8]) {
        number = Int64(bitPattern: key.digest)
    }

    var name: String { "redlock:" + String(UInt64(bitPattern: number), radix: 16) }

    /// Notifies a channel that its key is free, unless nobody listens. Its value is 0. The arguments are expressions of SQL.
    static func notification(name: String, number: String) -> String {
        """
        CASE WHEN \(isFree("\(number)::bigint")) AND \(isFree("(\(anyChannel))::bigint")) THEN 0
        ELSE length(pg_notify(\(name)::text, '\(String(decoding: Channel.Message.free.payload, as: UTF8.self))')::text) END
        """
    }

    private static func isFree(_ number: String) -> String {
        "CASE WHEN pg_try_advisory_lock(\(number)) THEN pg_advisory_unlock(\(number)) ELSE false END"
    }
}

/// The subscriptions of one connection.
struct PostgreSQLSubscriptions {
    /// Subscriptions with advisory locks of their own. A connection then has at most 25 locks, and the server has capacity for 64 for
    /// each (`max_locks_per_transaction`). More would use up the share of other programs.
    static let counted = 24

    /// By the names of their channels.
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
        // A subscription that was refused has no lock.
        guard keys.removeValue(forKey: channel.name) != nil else { return [unlisten] }
        return [unlisten, locks("unlock", channel: channel, isCounted: countedKeys.remove(key) != nil)]
    }

    /// The server counts how often a connection has locked a number, in one entry of its table.
    private func locks(_ verb: String, channel: PostgreSQLChannel, isCounted: Bool) -> PostgreSQLCall {
        return .text(
            "SELECT pg_advisory_\(verb)_shared($1::bigint)",
            [.text(String(isCounted ? channel.number : PostgreSQLChannel.anyChannel))])
    }
}
