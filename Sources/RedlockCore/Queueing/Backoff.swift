// The delays before a refused request retries.
//
// The rule: *if the lock is held, the request waits for a release notification, or until the keys expire. After split
// votes or an outage, the request waits for a random time.* A lost notification is harmless, because the request
// checks the lock after `fallbackDelay` anyway, with an attempt or as a ``Standby``.
//
// The request polls at `retryDelay` if another library holds the lock, or if this process cannot subscribe.

extension Rules {
    /// The retry delay if too few nodes were available. Jitter keeps clients from retrying at the same time.
    package static func retryDelay(_ delay: Nanoseconds, jitter: Nanoseconds, random: UInt64) -> Nanoseconds {
        delay + Nanoseconds(upTo: jitter, random: random)
    }

    /// The time after which a waiter retries if no notification arrives: between `delay` and 1.5 times `delay`.
    package static func fallbackDelay(_ delay: Nanoseconds, random: UInt64) -> Nanoseconds {
        delay + Nanoseconds(upTo: delay / 2, random: random)
    }

    /// The backoff after `splits` consecutive attempts with split votes. The first retry is immediate. Later delays are
    /// random, so that one of the competing clients soon retries alone and wins. The maximum delay is a multiple of the
    /// round-trip time, and grows exponentially, as in Ethernet (IEEE 802.3).
    static func splitDelay(after splits: UInt8, roundTrip: Nanoseconds, atMost limit: Nanoseconds, random: UInt64)
        -> Nanoseconds
    {
        let range = min(min(roundTrip, limit) * (1 << Int64(2 * splits - 2) - 1), limit)
        return Nanoseconds(upTo: range, random: random)
    }
}
