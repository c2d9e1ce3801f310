// When a request that was refused asks again.
//
// The rule: *behind a holder, it waits for a notification, for the keys to expire, or for the fallback delay. After split votes or an
// outage, it waits for a random time.* A notification only makes the next attempt earlier, so none has to arrive. Another library
// sends none, so its key is polled at the retry delay. So is any key, if this process cannot receive notifications.

extension Rules {
    /// The pause after an outage. It is random, so that contenders do not come back in step.
    package static func retryDelay(_ delay: Nanoseconds, jitter: Nanoseconds, random: UInt64) -> Nanoseconds {
        delay + Nanoseconds(upTo: jitter, random: random)
    }

    /// How long a waiter that gets no notification waits: from `delay` to one and a half times that.
    package static func fallbackDelay(_ delay: Nanoseconds, random: UInt64) -> Nanoseconds {
        delay + Nanoseconds(upTo: delay / 2, random: random)
    }

    /// The pause after so many attempts in a row whose votes were split: none after the first, and then a random one whose range
    /// grows exponentially from the round trip, as in Ethernet (IEEE 802.3). So one of the contenders soon asks alone.
    static func splitDelay(after splits: UInt8, roundTrip: Nanoseconds, atMost limit: Nanoseconds, random: UInt64)
        -> Nanoseconds
    {
        let range = min(min(roundTrip, limit) * (1 << Int64(2 * splits - 2) - 1), limit)
        return Nanoseconds(upTo: range, random: random)
    }
}
