/// The pause before the next dial. It doubles with each failure, and is random in its upper half, so that clients do not dial in step.
struct ReconnectBackoff: Sendable {
    static let firstDelay = Nanoseconds.milliseconds(10)
    static let longestDelay = Nanoseconds.seconds(1)

    /// The dials and short connections that have failed in a row.
    private var failures: Int64 = 0

    mutating func nextDelay(random: UInt64) -> Nanoseconds {
        let half = min(Self.firstDelay * (1 << min(failures, 10)), Self.longestDelay) / 2
        failures += 1
        return half + Nanoseconds(upTo: half, random: random)
    }

    /// Only a lasting connection resets the backoff. Otherwise a node that answers and then closes would be dialled 100 times a second.
    mutating func recordConnection(lasting time: Nanoseconds) {
        if time >= Self.longestDelay { failures = 0 }
    }
}
