/// The exponential backoff between connection attempts. The delay doubles with each failure, and is randomized between
/// 50% and 100%, so that clients do not all reconnect at the same time.
struct ReconnectBackoff: Sendable {
    static let firstDelay = Nanoseconds.milliseconds(10)
    static let longestDelay = Nanoseconds.seconds(1)

    /// The number of consecutive connections that failed to open, or closed soon after opening.
    private var failures: Int64 = 0

    mutating func nextDelay(random: UInt64) -> Nanoseconds {
        let half = min(Self.firstDelay * (1 << min(failures, 10)), Self.longestDelay) / 2
        failures += 1
        return half + Nanoseconds(upTo: half, random: random)
    }

    /// Resets the backoff only if the connection stayed open long enough. Otherwise the client would reconnect 100
    /// times a second to a node that closes each new connection.
    mutating func recordConnection(lasting time: Nanoseconds) {
        if time >= Self.longestDelay { failures = 0 }
    }
}
